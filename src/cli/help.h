/* --help, -h and --version. These functions print to stdout, and return STATUS_OS if that fails. */
#ifndef REDISLOCK_CLI_HELP_H
#define REDISLOCK_CLI_HELP_H

#include "base/status.h"

enum exit_status help_print(void);
enum exit_status help_print_short(void); /* fits on a terminal with 24 lines */
enum exit_status help_print_version(void);

#endif
