/*
 * The live view of --list --watch on a terminal.
 */
#ifndef REDISLOCK_ADMIN_PRINT_VIEW_H
#define REDISLOCK_ADMIN_PRINT_VIEW_H

#include "admin/inspection.h"

/* Shows the locks until q or a signal ends the view. Returns the exit status. */
int view_show(struct inspection *inspection);

#endif
