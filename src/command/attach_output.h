/* The standard error on which the background process of --attach prints why it stops the script. */
#ifndef REDISLOCK_COMMAND_ATTACH_OUTPUT_H
#define REDISLOCK_COMMAND_ATTACH_OUTPUT_H

#include <sys/types.h>

/*
 * Returns a copy of our standard error if it is the journal, or a deleted file as with Debian's
 * cron. Otherwise returns -1. Call this before background_start, which leaves the copy open.
 */
int attach_output_keep(void);

/*
 * Returns a new descriptor of the script's present standard error, or -1. Returns a copy of `kept`
 * (from attach_output_keep) instead if the present one cannot be opened, is /dev/null, or is the
 * same file.
 */
int attach_output_open(pid_t script, int pidfd, int kept);

#endif
