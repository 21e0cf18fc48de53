/*
 * Draws the live view of --list --watch. The view uses the alternate screen, and each frame
 * overwrites the last one, so that it does not flicker.
 */
#include "admin/print/view.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "admin/read/names.h"
#include "admin/print/table.h"
#include "base/clock.h"
#include "base/log.h"

#define ENTER_SCREEN   "\033[?1049h\033[?25l"
#define LEAVE_SCREEN   "\033[?25h\033[?1049l"
#define HOME           "\033[H"
#define CLEAR_TO_RIGHT "\033[K\r\n"
#define CLEAR_BELOW    "\033[J"
#define BAR_WIDTH      10
#define BAR_COLUMNS    (BAR_WIDTH + 3) /* "[######----] " */
#define SCREEN_BYTES   65536
#define OTHERS_MAX     100 /* keys of other programs that a frame may read */

struct view {
    struct names names;
    struct termios terminal_before;
    sigset_t mask_before;
    int signals_fd;
    size_t height;
    size_t width;
    struct columns columns;
    bool has_bars;
    struct text screen; /* the next frame, written at once */
    char storage[SCREEN_BYTES];
};

static void show(const char *text)
{
    (void)fputs(text, stdout);
    (void)fflush(stdout);
}

static bool open_screen(struct view *view)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGWINCH};
    sigset_t blocked;
    sigemptyset(&blocked);
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
        sigaddset(&blocked, signals[i]);
    if (tcgetattr(STDIN_FILENO, &view->terminal_before) != 0)
        return false;
    sigprocmask(SIG_BLOCK, &blocked, &view->mask_before);
    view->signals_fd = signalfd(-1, &blocked, SFD_CLOEXEC | SFD_NONBLOCK);
    struct termios raw = view->terminal_before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    raw.c_cc[VSUSP] = _POSIX_VDISABLE; /* a stopped view would leave the shell on this screen */
    if (view->signals_fd < 0 || tcsetattr(STDIN_FILENO, TCSANOW, &raw) != 0)
        return false;
    show(ENTER_SCREEN);
    return true;
}

static void close_screen(const struct view *view)
{
    show(LEAVE_SCREEN);
    tcsetattr(STDIN_FILENO, TCSANOW, &view->terminal_before);
    close(view->signals_fd);
    sigprocmask(SIG_SETMASK, &view->mask_before, NULL);
}

static void begin_frame(struct view *view)
{
    struct winsize size;
    view->height = 24;
    view->width = 80;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 && size.ws_col > 0) {
        view->height = size.ws_row;
        view->width = size.ws_col;
    }
    view->screen = TEXT_OVER(view->storage);
    text_add(&view->screen, HOME "\r\n"); /* the title follows at the end */
}

/* Chooses the columns for the first `count` names. Returns false if one of them is cut. */
static bool fit_names(struct view *view, size_t count, bool has_bars)
{
    const size_t reserved = has_bars ? BAR_COLUMNS + 1 : 1;
    const size_t width = view->width > reserved ? view->width - reserved : 1;
    bool all_fit = true;
    view->has_bars = has_bars;
    view->columns = table_columns_for(width);
    for (size_t i = 0; i < count; i++)
        all_fit = table_widen_names(&view->columns, width, view->names.at[i].text) && all_fit;
    return all_fit;
}

static void add_line(struct view *view, const char *line)
{
    (void)table_add_cut(&view->screen, line, view->width - 1);
    text_add(&view->screen, CLEAR_TO_RIGHT);
}

static void add_title(struct view *view)
{
    const struct config *config = view->names.inspection->config;
    const char *searched = config->pattern != NULL ? config->pattern : config->prefix;
    char storage[TABLE_ROW_MAX];
    struct text line = TEXT_OVER(storage);
    text_addf(&line, "redislock: %zu locks %s '", view->names.count - view->names.others,
              config->pattern != NULL ? "match" : "under");
    text_add_visible(&line, searched);
    text_add(&line, "'; q quits");
    text_add(&view->screen, HOME);
    add_line(view, line.at);
}

static void add_column_titles(struct view *view)
{
    char storage[TABLE_ROW_MAX];
    struct text line = TEXT_OVER(storage);
    text_addf(&line, "%*s", view->has_bars ? BAR_COLUMNS : 0, "");
    table_add_head(&line, &view->columns);
    add_line(view, line.at);
}

/* Shows which part of the lease is left, if the holder has one. */
static void add_bar(struct text *row, const struct lock_state *state)
{
    const struct holder_state *holder = &state->holders[0];
    int64_t ttl_ms = state->holder_count > 0 ? holder->holder.ttl_ms : 0;
    if (ttl_ms <= 0 || holder->left_ms < 0) {
        text_addf(row, "%*s", BAR_COLUMNS, "");
        return;
    }
    text_add_char(row, '[');
    for (int64_t i = 0; i < BAR_WIDTH; i++)
        text_add_char(row, i < holder->left_ms * BAR_WIDTH / ttl_ms ? '#' : '-');
    text_add(row, "] ");
}

static void add_lock(struct view *view, const char *name)
{
    char storage[TABLE_ROW_MAX + BAR_WIDTH];
    struct text row = TEXT_OVER(storage);
    const struct lock_state *state = view->names.inspection->state;
    if (view->has_bars)
        add_bar(&row, state);
    table_add_row(&row, &view->columns, name, state);
    add_line(view, row.at);
}

/*
 * Reports in the last line what is missing, for example because a server does not answer for a
 * while.
 */
static void add_problem(struct view *view)
{
    const struct gaps *gaps = &view->names.gaps;
    char storage[TABLE_ROW_MAX];
    struct text line = TEXT_OVER(storage);
    if (gaps->result == NO_FAILURE)
        return;
    text_add_visible(&line, gaps->why);
    add_line(view, line.at);
}

static void draw(struct view *view)
{
    struct names *names = &view->names;
    const char *name;
    (void)names_refresh(names); /* add_problem shows a failure */
    begin_frame(view);
    size_t room = view->height > 4 ? view->height - 4 : 1;
    const struct gaps gaps = names->gaps; /* of the search, which the next frame may not repeat */
    size_t end = names->count < room + OTHERS_MAX ? names->count : room + OTHERS_MAX;
    if (!fit_names(view, end, true)) /* the column LEFT has the same information as the bar */
        (void)fit_names(view, end, false);
    add_column_titles(view);
    while (room > 0 &&
           (name = names_read_next(names, end, names->inspection->config->watch_ms)) != NULL) {
        add_lock(view, name);
        room--;
    }
    if (names->next < names->count)
        add_line(view, "…");
    add_problem(view);
    names->gaps = gaps;
    view->screen.length -= strlen("\r\n"); /* after the last line, the window would scroll */
    text_add(&view->screen, CLEAR_BELOW);
    add_title(view);
    show(view->screen.at);
}

/*
 * Returns 0 when the next frame is due, -1 after q, or the number of a signal that ends the view.
 */
static int wait_for_input(const struct view *view, int64_t until_ms)
{
    for (;;) {
        struct pollfd watched[2] = {{view->signals_fd, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
        if (poll(watched, 2, clock_poll_timeout(until_ms)) == 0)
            return 0;
        struct signalfd_siginfo info;
        if (read(view->signals_fd, &info, sizeof(info)) == (ssize_t)sizeof(info))
            return info.ssi_signo == SIGWINCH ? 0 : (int)info.ssi_signo;
        char key;
        if (watched[1].revents != 0 && (read(STDIN_FILENO, &key, 1) != 1 || key == 'q'))
            return -1;
    }
}

int view_show(struct inspection *inspection)
{
    static struct view view; /* too large for the stack */
    view = (struct view){.names.inspection = inspection};
    inspect_ask_once(inspection->inspector, true); /* the next frame repeats the request */
    enum failure result = names_refresh(&view.names);
    if (failure_info(result)->is_temporary) { /* there is nothing to show yet */
        inspect_ask_once(inspection->inspector, false);
        result = names_refresh(&view.names);
        waiting_end(&inspection->waiting);
        inspect_ask_once(inspection->inspector, true);
    }
    if (result != NO_FAILURE)
        return inspection_report_failure(inspection, view.names.gaps.why, result);
    if (!open_screen(&view)) {
        log_error("cannot use the terminal: %s", strerror(errno));
        return STATUS_OS;
    }
    int ended;
    do
        draw(&view);
    while ((ended = wait_for_input(&view, clock_boot_ms() + inspection->config->watch_ms)) == 0);
    close_screen(&view);
    names_free(&view.names);
    return ended < 0 ? STATUS_OK : STATUS_SIGNAL + ended;
}
