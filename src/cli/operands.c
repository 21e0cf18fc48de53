/*
 * Reads the words after the options, such as NAME and COMMAND. Of the words after NAME, only the
 * first one can be an option of redislock. The rest belongs to the command.
 */
#include "cli/operands.h"

#include <limits.h>
#include <string.h>

#define TRY_HELP "; try 'redislock -h'"

static bool reject_operands(struct text *why, const char *message)
{
    text_add(why, message);
    return false;
}

static bool read_name(struct config *config, const char *name, struct text *why)
{
    if (name[0] == '\0')
        return reject_operands(why, "the name of the lock is empty");
    if (strlen(name) > CONFIG_NAME_MAX)
        return reject_operands(why, "the name of the lock is longer than 512 bytes");
    config->name = name;
    return true;
}

/*
 * Sets the command to /bin/sh -c LINE. "--" is added only if LINE looks like an option, because not
 * every shell accepts it.
 */
static bool set_shell_command(struct config *config, char *line)
{
    static char shell[] = "/bin/sh";
    static char option[] = "-c";
    static char end_of_options[] = "--";
    char **word = config->shell_command;
    *word++ = shell;
    *word++ = option;
    if (line[0] == '-' || line[0] == '+')
        *word++ = end_of_options;
    *word = line;
    config->command = config->shell_command;
    return true;
}

/* Reads -c LINE after NAME, and refuses other options. */
static bool read_option_after_name(struct config *config, char **words, struct text *why)
{
    static const char with_value[] = "--command=";
    char *word = words[0];
    char *line = NULL;
    if (strncmp(word, with_value, strlen(with_value)) == 0) {
        line = word + strlen(with_value);
    } else if (strcmp(word, "-c") == 0 || strcmp(word, "--command") == 0) {
        line = *++words;
        if (line == NULL)
            return reject_operands(why, "--command needs a value (LINE)");
    } else {
        /* the value of the option may be a password */
        size_t length = word[1] == '-' ? strcspn(word, "=") : 2;

        text_addf(
            why,
            "put '%.*s' before the lock's name '%.*s', or -- before a COMMAND that begins with -",
            text_cut_length(word, length, 60), word,
            text_cut_length(config->name, strlen(config->name), 60), config->name);
        return false;
    }
    if (words[1] != NULL)
        return reject_operands(why, "--command accepts only one LINE; put it in quotes");
    return set_shell_command(config, line);
}

/* Reads NAME [--] COMMAND..., NAME -c LINE, or NAME after -c LINE. */
static bool read_command(struct config *config, char **words, char *shell_line, struct text *why)
{
    static const char both[] = "--command and a COMMAND cannot be used together";
    if (words[0] == NULL)
        return reject_operands(why, shell_line != NULL ? "NAME is missing" TRY_HELP
                                                       : "NAME and COMMAND are missing" TRY_HELP);
    if (!read_name(config, *words++, why))
        return false;
    if (words[0] != NULL && strcmp(words[0], "--") == 0)
        words++;
    else if (words[0] != NULL && words[0][0] == '-')
        return read_option_after_name(config, words, why) &&
               (shell_line == NULL || reject_operands(why, both));
    if (shell_line != NULL)
        return words[0] == NULL ? set_shell_command(config, shell_line)
                                : reject_operands(why, both);
    if (words[0] == NULL) {
        text_addf(why, "COMMAND is missing after the lock's name '%.*s'",
                  text_cut_length(config->name, strlen(config->name), 60), config->name);
        if (!option_is_mode(config->name))
            return reject_operands(why, TRY_HELP);
        text_addf(why, "; did you mean '--%s'?", config->name);
        return false;
    }
    config->command = words;
    return true;
}

static const char *mode_name(enum config_mode mode)
{
    const struct option *option = options;
    while (option->mode != mode)
        option++;
    return option->name;
}

/* Reads the names, TOKEN or GLOB of a mode that does not run a command. */
static bool read_other(struct config *config, char **words, struct text *why)
{
    static const struct {
        int least;
        int most;
        const char *too_many; /* continues a message that begins with the option */
    } limits[] = {
        [MODE_ATTACH] = {1, 1, "accepts only one NAME, and does not run a COMMAND"},
        [MODE_ACQUIRE] = {1, 1, "accepts only one NAME, and does not run a COMMAND"},
        [MODE_EXTEND] = {1, 2, "accepts only NAME and TOKEN"},
        [MODE_RELEASE] = {1, 2, "accepts only NAME and TOKEN"},
        [MODE_CHECK] = {0, 2, "accepts only NAME and TOKEN"},
        [MODE_STATUS] = {1, INT_MAX, ""},
        [MODE_LIST] = {0, 1, "accepts only one GLOB; put it in quotes"},
        [MODE_UNLOCK] = {1, 1, "accepts only one NAME"},
        [MODE_PAUSE] = {1, 1, "accepts only DUR and one NAME"},
        [MODE_RESUME] = {1, 1, "accepts only one NAME"},
        [MODE_RESET] = {1, 1, "accepts only one NAME"},
        [MODE_FORGET] = {1, 1, "accepts only one NAME"},
        [MODE_DOCTOR] = {0, 0, "does not accept a NAME"},
    };
    int count = 0;
    while (words[count] != NULL)
        count++;
    bool of_existing = config->mode == MODE_STATUS || config->mode == MODE_UNLOCK ||
                       config->mode == MODE_PAUSE || config->mode == MODE_RESUME ||
                       config->mode == MODE_RESET || config->mode == MODE_FORGET;
    if (count < limits[config->mode].least)
        return reject_operands(why, of_existing
                                        ? "NAME is missing; 'redislock --list' shows all names"
                                        : "NAME is missing" TRY_HELP);
    if (count > limits[config->mode].most) {
        text_addf(why, "--%s %s", mode_name(config->mode), limits[config->mode].too_many);
        return false;
    }
    switch (config->mode) {
    case MODE_LIST:
        config->pattern = words[0];
        return true;
    case MODE_STATUS:
        config->names = words;
        for (int i = 0; i < count; i++) {
            if (!read_name(config, words[i], why))
                return false;
        }
        if (count > 1)
            config->name = NULL;
        return true;
    default:
        if (count == 1 && limits[config->mode].most == 2 &&
            strncmp(words[0], "redislock1:", 11) == 0) /* messages must not contain the token */
            return reject_operands(why, "NAME is missing before the TOKEN");
        config->token = count == 2 ? words[1] : NULL;
        return count == 0 || read_name(config, words[0], why);
    }
}

bool operands_read(struct config *config, char **words, char *shell_line, struct text *why)
{
    config->operands = words;
    if (config->mode == MODE_RUN ? read_command(config, words, shell_line, why)
                                 : read_other(config, words, why))
        return true;
    while (*words != NULL && strcmp(*words, "--") != 0 && !option_has_wrong_dash(*words))
        words++;
    if (*words == NULL || !option_has_wrong_dash(*words))
        return false;
    *why = text_over(why->at, why->capacity); /* the other error is only a consequence */
    return reject_operands(why, "an option begins with " TEXT_DASH "; type - or -- instead");
}
