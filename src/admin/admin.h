/*
 * The modes for administrators: one function for each. main() calls one of them and exits with the
 * status that it returns.
 */
#ifndef REDISLOCK_ADMIN_ADMIN_H
#define REDISLOCK_ADMIN_ADMIN_H

#include "cli/config.h"

/* --status NAME...: STATUS_HELD if one of the locks is held. */
int command_status(const struct config *config);

/*
 * --status --within: 0 if each job has succeeded in time, 2 if one has not, or else 3 if the state
 * of one is unknown.
 */
int command_status_within(const struct config *config);

/* The same if it cannot begin: prints the reason on stdout, and returns 3. */
int command_status_unknown(const char *reason);

/* --list [GLOB], also with --watch. */
int command_list(const struct config *config);

/* --unlock NAME: also STATUS_OK if the lock was free. */
int command_unlock(const struct config *config);

/* --pause DUR NAME, and --resume NAME, which is also STATUS_OK if there was no pause. */
int command_pause(const struct config *config);
int command_resume(const struct config *config);

/* --reset NAME: STATUS_HELD if a job is running; also STATUS_OK if there was nothing to reset. */
int command_reset(const struct config *config);

/* --forget NAME: STATUS_HELD if the name is in use; also STATUS_OK if it has no record. */
int command_forget(const struct config *config);

/* --doctor: prints a line for each check, and returns the status of the first failure. */
int command_doctor(const struct config *config);

#endif
