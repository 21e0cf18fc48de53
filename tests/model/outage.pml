/*
 * One job with --once and -w during an outage of its server, as in src/lock/missing_holder.c, src/lock/lock.c and
 * src/job/members.c. The holder runs a shell script with a program. The other run may start at any moment.
 * README.md describes what is omitted.
 *
 * Each request is a single step. Time passes in ticks, and a request that is due is sent before the next tick. An
 * execution contains one fault of the server, of any length: a restart with its data, without them or from a snapshot,
 * refused logins, or an eviction. In addition, the holder may get TERM, and may be cut off from the server.
 */
#define T 6          /* the TTL */
#define RENEW 2      /* the age of the lease at its renewal */
#define STOP 5       /* and when the job is killed */
#define HEAD_START 2 /* ticks, so that a whole one lies in between */

/* The server. */
mtype = { EMPTY, RUNNING, FAILED, DONE }; /* its record of the holder's run */
mtype record = RUNNING, saved_record = EMPTY;
byte key_left = T, saved_left;
bit is_down, refuses_logins, had_fault;

/* The holder. */
bit shell = 1, program = 1, succeeded, is_cut, has_failed, has_exited;
byte age;     /* of its lease */
bit must_ask; /* in this tick: its connection was closed, or its last request has failed */

/* The other run. */
bit has_begun, saw_outage, may_renew;
bit has_asked;    /* in this tick */
byte known_left;  /* how long the lease of the holder that it has seen may last */
byte expiry_left; /* of the key that it has seen */
byte pause_left;

/* Only used by the properties. */
bit has_seen, met_outage, was_cut, was_lost, success_lost;

#define works (!is_down && !refuses_logins)
#define reaches (works && !is_cut)
#ifdef BREAK_RELEASE_AFTER_SHELL
#define job_runs shell
#else
#define job_runs (shell || program)
#endif
#ifdef BREAK_REPORT_WITHIN_LEASE
#define gives_up (age >= T)
#elif defined(BREAK_REFUSED_LOGIN_IS_FINAL)
#define gives_up (age >= T && !succeeded || refuses_logins)
#else
#define gives_up (age >= T && !succeeded)
#endif
#ifdef BREAK_WAIT_ONLY_IF_EMPTY
#define waits_for_known (known_left > 0 && record == EMPTY)
#else
#define waits_for_known (known_left > 0 && record != FAILED)
#endif
#ifdef BREAK_TRUST_OLD_EXPIRY
#define seen_left key_left
#else
#define seen_left (known_left > key_left -> known_left : key_left) /* a snapshot has an earlier expiry */
#endif
/* The waiter asks shortly before the key expires, because a lost key looks like an expired one afterwards. */
#ifdef BREAK_ASK_AFTER_EXPIRY
#define waiter_is_due false
#else
#define waiter_is_due (may_renew && expiry_left == 1 && !has_asked)
#endif

#define less(time) time = time - (time > 0)

inline assume_last_renewal()
{
    known_left = (may_renew && known_left > 0 -> T : known_left);
    may_renew = 0
}

inline close_connections()
{
    had_fault = 1;
    must_ask = 1;
    saw_outage = has_begun;
    met_outage = has_begun;
    assume_last_renewal()
}

inline go_back_to(old_record, old_left)
{
    success_lost = (record == DONE && old_record != DONE);
    was_lost = 1;
    record = old_record;
    key_left = old_left
}

inline tick()
{
    printf("a tick\n");
    saved_record = (had_fault -> EMPTY : saved_record);
    saved_left = (had_fault -> 0 : saved_left);
    less(key_left); less(saved_left); less(known_left); less(expiry_left); less(pause_left);
    age = age + (age < T);
    shell = shell && age < STOP;
    program = program && age < STOP;
    must_ask = has_failed || age >= RENEW;
    has_asked = 0
}

active proctype World()
{
end:
    do
    :: d_step { (!must_ask || has_exited) && !waiter_is_due -> tick() }
    :: d_step { !had_fault -> printf("a snapshot\n"); saved_record = record; saved_left = key_left }
    :: d_step { !had_fault -> printf("the server ends, and keeps its data\n"); is_down = 1; close_connections() }
    :: d_step { !had_fault -> printf("the server ends; only a snapshot remains, if any\n"); is_down = 1;
            close_connections(); go_back_to(saved_record, saved_left) }
    :: d_step { !had_fault -> printf("the server refuses logins\n"); refuses_logins = 1; close_connections() }
    :: d_step { !had_fault -> printf("the key is evicted\n"); had_fault = 1; go_back_to(record, 0) }
    :: d_step { !works -> printf("the server works again\n"); is_down = 0; refuses_logins = 0 }
    :: d_step { !was_cut -> printf("the holder is cut off\n"); is_cut = 1; was_cut = 1 }
    :: d_step { is_cut -> printf("the holder is connected again\n"); is_cut = 0 }
    :: d_step { shell -> printf("the job succeeds\n"); shell = 0; program = 0; succeeded = 1; must_ask = 1 }
    :: d_step { shell -> printf("TERM ends the shell\n"); shell = 0 }
    :: d_step { !shell && program -> printf("its program ends\n"); program = 0 }
    od
}

active proctype Holder()
{
end:
    do
    :: d_step { !has_exited && must_ask ->
        must_ask = 0;
        has_failed = !reaches;
        if
        :: reaches && job_runs -> printf("the holder renews or restores\n"); key_left = T; record = RUNNING; age = 0
        :: reaches && !job_runs ->
            printf("the holder releases\n"); key_left = 0; record = (succeeded -> DONE : FAILED); has_exited = 1
        :: else -> has_exited = !job_runs && gives_up
        fi }
    od
}

inline start_job()
{
    printf("the second job starts\n");
    assert(!program || was_lost);               /* the lock is held until the program has ended */
    assert(!program || !has_seen);              /* a waiter waits out the lease of a holder that it has seen before */
    assert(!program || !met_outage || was_cut); /* after an outage, the holder goes first */
    assert(!succeeded || !met_outage || was_cut || success_lost) /* and it still reports its success */
}

active proctype Other()
{
end:
    do
    :: atomic { pause_left == 0 ->
        has_begun = 1;
        has_asked = 1;
        if
        :: !works -> saw_outage = 1; met_outage = 1
        :: works && record == DONE -> break
        :: else ->
            if
#ifndef BREAK_NO_HEAD_START
            :: saw_outage && key_left <= HEAD_START -> printf("the other run pauses\n"); pause_left = HEAD_START
#endif
            :: else ->
                if
                :: key_left > 0 ->
                    printf("the other run sees the holder\n");
                    has_seen = has_seen || !was_lost;
                    may_renew = 1; known_left = seen_left; expiry_left = key_left
                :: key_left == 0 && waits_for_known ->
                    printf("the key is missing\n");
                    may_renew = may_renew && expiry_left > 0;
                    assume_last_renewal()
                :: else -> start_job(); break
                fi
            fi;
            saw_outage = 0
        fi }
    od
}
