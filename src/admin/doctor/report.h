/*
 * The lines that --doctor prints, its advice after a failure, and its exit status.
 */
#ifndef REDISLOCK_ADMIN_DOCTOR_REPORT_H
#define REDISLOCK_ADMIN_DOCTOR_REPORT_H

#include "base/clock.h"
#include "base/failure.h"
#include "cli/options.h"

struct doctor {
    const struct config *config;
    int status;     /* of the first failure */
    bool has_nodes; /* the current URL leads to a Sentinel or a cluster */
};

/* Prints one line to stdout. Control characters are escaped. */
void doctor_print(const char *verdict, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void doctor_printv(const char *verdict, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));

#define doctor_ok(...)   doctor_print("ok", __VA_ARGS__)
#define doctor_warn(...) doctor_print("warning", __VA_ARGS__)

/* Prints a failure. The first one determines the exit status. */
void doctor_fail(struct doctor *doctor, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The same for a request, with the status and the advice for this kind of failure. */
void doctor_fail_request(struct doctor *doctor, enum failure failure, const char *why);

/* Returns the deadline for a step that starts now. */
struct deadline doctor_deadline(const struct doctor *doctor);

#endif
