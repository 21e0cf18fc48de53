/*
 * --list: prints the locks as a table, as JSON or as metrics, and reports what is missing.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "admin/admin.h"
#include "admin/print/metrics.h"
#include "admin/read/names.h"
#include "admin/print/table.h"
#include "admin/print/view.h"
#include "base/clock.h"
#include "base/log.h"

static int report_gaps(const struct names *names)
{
    const struct config *config = names->inspection->config;
    const struct gaps *gaps = &names->gaps;
    char storage[sizeof(gaps->why) + 128];
    struct text line = TEXT_OVER(storage);
    text_addf(&line, "the list is not complete: %s", gaps->why);
    if (gaps->locks > 1)
        text_addf(&line, "; and %zu more lock%s", gaps->locks - 1, gaps->locks > 2 ? "s" : "");
    if (!failure_info(gaps->result)->is_temporary)
        return report_failure(config, line.at, gaps->result);
    log_error("%s", line.at);
    return report_failure_status(config, gaps->result);
}

/* Ends the output, and reports what is missing. */
static int finish_list(const struct names *names)
{
    const struct config *config = names->inspection->config;
    if (output_finish() != STATUS_OK)
        return STATUS_OS;
    if (names->gaps.result != NO_FAILURE)
        return report_gaps(names);
    if (names->count == names->others && !config->json && !config->metrics) {
        if (config->pattern != NULL)
            log_notice("no lock matches '%s'", config->pattern);
        else
            log_notice("there are no locks under '%s'", config->prefix);
    }
    return STATUS_OK;
}

static int print_metrics(struct names *names)
{
    const struct inspection *inspection = names->inspection;
    const int64_t limit_ms = inspection->config->connect_timeout_ms;
    struct metrics *metrics = metrics_open(names->count);
    const char *name;
    if (metrics == NULL) {
        log_error("out of memory");
        return STATUS_OS;
    }
    while ((name = names_read_next(names, names->count, limit_ms)) != NULL)
        metrics_add(metrics, name, inspection->state);
    metrics_print(metrics);
    free(metrics);
    return finish_list(names);
}

/* Returns the width of the terminal, or SIZE_MAX for a file or a pipe. */
static size_t output_width(void)
{
    struct winsize size;
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : SIZE_MAX;
}

static struct columns choose_columns(const struct names *names, size_t width)
{
    if (width == SIZE_MAX)
        return table_full_columns;
    struct columns columns = table_columns_for(width);
    for (size_t i = 0; i < names->count; i++)
        (void)table_widen_names(&columns, width, names->at[i].text);
    return columns;
}

static void print_row(const struct text *row, size_t width)
{
    char storage[TABLE_ROW_MAX];
    struct text line = TEXT_OVER(storage);
    (void)table_add_cut(&line, row->at, width);
    (void)puts(line.at);
}

/* Prints all locks that can be read, and then what is missing. */
static int print_locks(struct names *names)
{
    struct inspection *inspection = names->inspection;
    const struct config *config = inspection->config;
    char storage[TABLE_ROW_MAX];
    struct text row = TEXT_OVER(storage);
    const char *name;
    const size_t width = output_width();
    const struct columns columns = choose_columns(names, width);
    table_add_head(&row, &columns);
    if (!config->json)
        print_row(&row, width);
    inspection->printed_json = false;
    while ((name = names_read_next(names, names->count, config->connect_timeout_ms)) != NULL) {
        if (config->json) {
            inspection_print_json(inspection, name);
            continue;
        }
        row = TEXT_OVER(storage);
        table_add_row(&row, &columns, name, inspection->state);
        print_row(&row, width);
    }
    if (config->json)
        inspection_end_json(inspection);
    return finish_list(names);
}

static int list_once(struct names *names)
{
    struct inspection *inspection = names->inspection;
    inspect_ask_once(inspection->inspector, false);
    enum failure result = names_refresh(names);
    waiting_end(&inspection->waiting);
    if (names->shows_progress)
        log_status(NULL);
    if (result != NO_FAILURE)
        return inspection_report_failure(inspection, names->gaps.why, result);
    return inspection->config->metrics ? print_metrics(names) : print_locks(names);
}

/* With --watch but without a terminal, prints the table again and again until it is stopped. */
static int list(struct inspection *inspection)
{
    int64_t watch_ms = inspection->config->watch_ms;
    struct names names = {.inspection = inspection, .shows_progress = isatty(STDERR_FILENO) == 1};
    int status = list_once(&names);
    while (status == STATUS_OK && watch_ms > 0) {
        struct deadline next_frame = {clock_boot_ms() + watch_ms, -1};
        (void)deadline_wait(-1, 0, &next_frame);
        status = list_once(&names);
    }
    names_free(&names);
    return status;
}

static int list_or_watch(struct inspection *inspection)
{
    const struct config *config = inspection->config;
    bool is_live = config->watch_ms > 0 && !config->json && isatty(STDOUT_FILENO) == 1 &&
                   isatty(STDIN_FILENO) == 1;
    return is_live ? view_show(inspection) : list(inspection);
}

int command_list(const struct config *config)
{
    struct tally tally = inspection_servers(config, list_or_watch, NULL);
    return inspection_finish(config, &tally);
}
