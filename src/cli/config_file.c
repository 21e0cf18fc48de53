/*
 * Parses the configuration file. It looks like a shell script that sets variables, but nothing is
 * expanded.
 */
#include "cli/config_file.h"

#include <string.h>
#include <unistd.h>

#include "base/file.h"

#define BLANKS " \t"

static bool reject_line(struct text *why, const char *message)
{
    text_add(why, message);
    return false;
}

bool config_file_open(struct config_file *file, const char *path, char text[CONFIG_FILE_SIZE],
                      struct text *why)
{
    const char *unreadable;
    if (geteuid() == 0 && file_of_root_is_changeable(path, why))
        return false;
    ssize_t length = file_read(path, true, text, CONFIG_FILE_MAX + 1, &unreadable);
    if (length < 0)
        return reject_line(why, unreadable);
    if (length > CONFIG_FILE_MAX)
        return reject_line(why, "it is larger than 64 KiB");
    text[length] = '\0';
    if (strlen(text) < (size_t)length)
        return reject_line(why, text_is_utf16(text, (size_t)length) ? TEXT_IS_UTF16
                                                                    : "it contains a NUL byte");
    *file = (struct config_file){.rest = text, .from = {.source = SOURCE_FILE, .name = path}};
    return true;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* Removes blanks at both ends. */
static char *trim(char *text)
{
    size_t length = strlen(text);
    while (length > 0 && is_blank(text[length - 1]))
        text[--length] = '\0';
    return text + strspn(text, BLANKS);
}

/* A line ends with LF, CR LF or CR. If files were joined, any line can have a byte order mark. */
static char *take_line(struct config_file *file)
{
    char *line = file->rest;
    size_t length = strcspn(line, "\r\n");
    file->rest += length;
    file->rest += *file->rest == '\r';
    file->rest += *file->rest == '\n';
    file->from.line++;
    line[length] = '\0';
    return trim(line + text_byte_order_mark(line, length));
}

/* Returns the first # after a blank and outside of the quotes around the value, or NULL. */
static char *find_comment(char *value)
{
    if (value[0] == '#' && is_blank(value[1])) /* "#a" is a valid prefix */
        return value;
    char *at = value[0] == '"' || value[0] == '\'' ? strchr(value + 1, value[0]) : value;
    for (; at != NULL && *at != '\0'; at++) {
        if (is_blank(at[0]) && at[1] == '#')
            return at + 1;
    }
    return NULL;
}

/* Only the path of a file can be valid although it contains a blank and a #. */
static char *remove_comment(const struct option *option, char *value)
{
    char *comment = find_comment(value);
    if (comment != NULL && !(option_names_file(option) && access(value, F_OK) == 0))
        *comment = '\0';
    return trim(value);
}

/* Removes quotes around `value`. Returns NULL if there is only an opening quote. */
static char *unquote(char *value)
{
    size_t length = strlen(value);
    if (value[0] != '"' && value[0] != '\'')
        return value;
    if (length < 2 || value[length - 1] != value[0])
        return NULL;
    value[length - 1] = '\0';
    return value + 1;
}

/* Reads [export] REDISLOCK_<OPTION>=value [# comment]. */
static bool read_line(char *line, struct setting *setting, struct text *why)
{
    if (strncmp(line, "export", 6) == 0 && is_blank(line[6]))
        line += 6;
    char *equals = line + strcspn(line, "=:"); /* in "URL: redis://:a=b@h", the name ends early */
    if (*equals != '=')
        return reject_line(why, "the line does not have the form REDISLOCK_<OPTION>=value");
    *equals = '\0';
    const char *name = trim(line);
    if (option_add_misuse(why, name, NOT_FROM_FILE))
        return false;
    setting->option = option_by_variable(name);
    setting->erasable = unquote(remove_comment(setting->option, trim(equals + 1)));
    setting->value = setting->erasable;
    if (setting->value == NULL)
        text_addf(why, "the value of %s begins with a quote, but does not end with it", name);
    return setting->value != NULL;
}

bool config_file_next(struct config_file *file, struct setting *setting, struct text *why)
{
    while (*file->rest != '\0') {
        char *line = take_line(file);
        *setting = (struct setting){.from = file->from};
        if (*line != '\0' && *line != '#')
            return read_line(line, setting, why);
    }
    return false;
}
