/*
 * The lock on one server, as in src/lua and src/lock: acquire, renew, restore, release, cancel, the queue and its
 * grants, and their faults. README.md describes what is omitted, and how to read a counterexample.
 *
 * Each client runs repeatedly. It uses a new token as soon as nothing of the old one is left. Numbers that
 * only increase (fencing tokens, positions in the queue) are reduced to their order, so the number of runs is not
 * limited.
 *
 * Time passes in ticks. The age of an attempt is the number of ticks since it was sent. The key lives for T ticks
 * after the server has executed the command. The child must have ended before its last confirmed attempt is older
 * than K. Everything else may take any time, as if it were frozen or delayed.
 *
 * An execution contains at most FAULTS faults: a delayed or lost command, a broken connection, a killed process,
 * or lost data.
 *
 * -DLIVENESS checks that no live waiter waits forever. A tick is then also a fault if a client is about to act.
 */
#define N 2 /* clients */
#ifndef FAULTS
#define FAULTS 1
#endif
#define NONE N
#define T 2
#ifdef BREAK_LATE_KILL
#define K T
#else
#define K (T - 1)
#endif

#define ANY(condition) (condition(0) || condition(1))
#define EACH(what) what(0) what(1)

#define may_fail (faults < FAULTS)
#define fails faults++
byte faults;

mtype = { TRY, WAIT, RENEW, RESTORE, RELEASE, CANCEL, CANCEL_LATE }; /* commands; CANCEL_LATE leaves a tombstone */
mtype = { OK, HELD, GONE, TAKEN, UNKNOWN };                          /* their results */

/* The server. */
byte key_token = NONE;
byte key_fence;
byte key_left;
bit key_granted;
byte last;        /* the stored fencing token; 0: none */
byte clock;       /* the smallest new fencing token */
byte position[N]; /* in the queue; 0: none */
bit listens[N];   /* as far as the server can see */
bit tombstone[N];

/* The network: a command or its reply, and a command that was given up but may still arrive. */
mtype request[N];
mtype answer[N];
bit at_once; /* the reply is read in the next step, because a delay would not change anything */
mtype late;
byte late_of, late_fence;

/* The clients. */
byte fence[N];
byte queue_number[N]; /* with which it joins the queue again; 0: none */
bit child[N];
byte confirmed[N]; /* the age of the last confirmed attempt, while a child runs */
byte sent[N];      /* the age of the current attempt */
bit waiting[N];
#ifdef LIVENESS
bit has_asked[N]; /* has sent a request since the last tick or message; only once, so that time passes */
#define has_acted(c) has_asked[c]
#define acts has_asked[me] = 1
#else
#define has_acted(c) false
#define acts skip
#endif

/* Only used by the properties. */
byte highest;    /* the largest fencing token so far */
byte latest;     /* the fencing token of the last holder, without grants */
bit lost[N];     /* the server has lost the key of this client */
bit fences_lost; /* the server has lost all fencing tokens since the last acquisition */

/* Variables of the current step, which are 0 between steps. */
byte first, v, new_number, who, value;
mtype reply, command;

/* --- Properties --- */

#define runs(c) (child[c] && !lost[c])

/* Two children never run at the same time, unless the server has lost a key. */
#define exclusion !(runs(0) && runs(1))

/* A client that acquires the lock without a grant never overtakes a live waiter or a grant. */
#define is_ahead(d) (d != who && position[d] != 0 && listens[d] && (position[who] == 0 || position[d] < position[who]))

#ifdef LIVENESS
ltl queue_moves { [] (waiting[0] -> <> !waiting[0]) }
#endif

/* --- Numbers --- */

#define has_fence(c) || fence[c] == v
#define less_fence(c) fence[c] = fence[c] - (fence[c] > v);
#define has_queue_number(c) || position[c] == v || queue_number[c] == v
#define less_queue_number(c) \
    position[c] = position[c] - (position[c] > v); \
    queue_number[c] = queue_number[c] - (queue_number[c] > v);

inline compress_fences()
{
    clock = (clock > last -> clock : 0); /* the limit was exceeded */
    latest = (fences_lost -> 0 : latest);
    v = 1;
    do
    :: v > highest && v > clock -> break
    :: else ->
        if
        :: key_fence == v || last == v || clock == v || highest == v || latest == v ||
            late_fence == v EACH(has_fence) -> v++
        :: else ->
            key_fence = key_fence - (key_fence > v);
            last = last - (last > v);
            clock = clock - (clock > v);
            highest = highest - (highest > v);
            latest = latest - (latest > v);
            late_fence = late_fence - (late_fence > v);
            EACH(less_fence)
        fi
    od
}

#define find_last_number(c) \
    new_number = (position[c] > new_number -> position[c] : new_number); \
    new_number = (queue_number[c] > new_number -> queue_number[c] : new_number);

inline compress_queue_numbers()
{
    new_number = 0;
    EACH(find_last_number)
    v = 1;
    do
    :: v >= new_number -> break
    :: else ->
        if
        :: false EACH(has_queue_number) -> v++
        :: else -> EACH(less_queue_number) new_number--
        fi
    od
}

/* --- The scripts --- */

inline key_clear()
{
    key_token = NONE;
    key_fence = 0;
    key_left = 0;
    key_granted = 0
}

/* add_holder of lib/holders.lua */
inline add_holder(token, granted, ttl)
{
    new_number = last + 1;
#ifndef BREAK_CLOCK
    new_number = (clock > new_number -> clock : new_number);
#endif
    assert(new_number > highest); /* fencing tokens increase */
    highest = new_number;
    last = new_number;
    key_token = token;
    key_fence = new_number;
    key_granted = granted;
    key_left = ttl
}

#define earlier(d) first = (position[d] != 0 && (first == NONE || position[d] < position[first]) -> d : first);

inline find_first()
{
    first = NONE;
    EACH(earlier)
}

/* grant_to_waiters of lib/queue.lua; `me` acquires the lock itself */
inline grant_to_waiters(me)
{
    find_first();
    do
    :: first == NONE || first == me -> break
    :: else ->
        if
        :: listens[first] ->
            if
            :: key_token != NONE -> break
            :: else ->
                add_holder(first, 1, 1);
                position[first] = 0;
#ifdef LIVENESS
                has_asked[first] = 0;
#endif
            fi
        :: else ->
#ifdef BREAK_DEAD_WAITER
            break
#else
            position[first] = 0
#endif
        fi;
        find_first()
    od
}

inline note_acquired()
{
    latest = key_fence;
    fences_lost = 0
}

inline acquire(waits)
{
    if
    :: tombstone[who] -> reply = GONE
    :: !tombstone[who] && key_token == who ->
        key_left = T;
        if
        :: key_granted -> key_granted = 0; note_acquired(); grant_to_waiters(who)
        :: else
        fi;
        reply = OK
    :: !tombstone[who] && key_token != who ->
#ifdef BREAK_OVERTAKE_QUEUE
        first = NONE;
#else
        grant_to_waiters(who);
#endif
        if
#ifdef BREAK_OVERTAKE_GRANT
        :: (first == NONE || first == who) && (key_token == NONE || key_granted) ->
#else
        :: (first == NONE || first == who) && key_token == NONE ->
#endif
            assert(!key_granted && !ANY(is_ahead)); /* no waiter is overtaken */
            position[who] = 0;
            add_holder(who, 0, T);
            note_acquired();
            reply = OK
        :: else ->
            if
            :: waits && queue_number[who] != 0 -> position[who] = queue_number[who]
            :: waits && queue_number[who] == 0 -> compress_queue_numbers(); position[who] = new_number + 1
            :: else
            fi;
            reply = HELD
        fi
    fi
}

inline renew()
{
    if
#ifdef BREAK_RENEW_TOKEN
    :: key_token != NONE ->
#else
    :: key_token == who && key_fence == value && !key_granted ->
#endif
        key_left = T;
        reply = OK
#ifdef BREAK_BLIND_RENEWAL
    :: else -> key_token = who; key_fence = value; key_granted = 0; key_left = T; reply = OK
#else
    :: else -> reply = (key_token == NONE -> GONE : TAKEN)
#endif
    fi
}

inline restore()
{
    if
    :: key_token == who && key_fence == value && !key_granted -> key_left = T; reply = OK
    :: key_token != NONE && !(key_token == who && key_fence == value && !key_granted) -> reply = TAKEN
    :: key_token == NONE ->
        if
#ifndef BREAK_RESTORE_FENCE
        :: last > value || tombstone[who] -> reply = GONE
#endif
        :: else ->
            last = value;
            key_token = who;
            key_fence = value;
            key_granted = 0;
            key_left = T;
            reply = OK
        fi
    fi
}

/* A confirmed holder was the last to acquire the lock, unless the server has lost the fencing tokens. */
inline check_confirmed()
{
    assert(reply != OK || latest <= value || fences_lost)
}

inline release()
{
    if
#ifdef BREAK_RELEASE_TOKEN
    :: key_token != NONE ->
#else
    :: key_token == who && key_fence == value && !key_granted ->
#endif
        key_clear();
        reply = OK
    :: else -> reply = (key_token == NONE -> GONE : TAKEN)
    fi;
    grant_to_waiters(NONE)
}

inline cancel(with_tombstone)
{
    tombstone[who] = tombstone[who] || with_tombstone;
    if
    :: key_token == who -> key_clear()
    :: else
    fi;
    position[who] = 0;
    grant_to_waiters(NONE);
    reply = OK
}

inline apply()
{
    if
    :: command == TRY -> acquire(0)
    :: command == WAIT -> acquire(1)
    :: command == RENEW -> renew(); check_confirmed()
    :: command == RESTORE -> restore(); check_confirmed()
    :: command == RELEASE -> release()
    :: command == CANCEL -> cancel(0)
    :: command == CANCEL_LATE -> cancel(1)
    fi
}

/* The result of OK depends on the age of the attempt. */
#define dated(command) (command == TRY || command == WAIT || command == RENEW || command == RESTORE)

/* A command arrives. SUBSCRIBE precedes WAIT on the same connection. */
#define arrives(c) :: d_step { request[c] != 0 -> who = c; command = request[c]; value = fence[c]; \
        printf("client %d: %e arrives\n", c, command); \
        request[c] = 0; listens[c] = listens[c] || command == WAIT; apply(); \
        lost[c] = lost[c] && !(reply == OK && dated(command)); assert(exclusion); \
        fence[c] = (reply == OK && (command == TRY || command == WAIT) -> key_fence : fence[c]); \
        answer[c] = reply; at_once = (reply != OK || !dated(command)); \
        printf("client %d: the reply is %e; key of %d, fencing token %d\n", c, reply, key_token, key_fence); compress() }
/* A command arrives that its client has given up, so no client reads the reply. */
#define arrives_late \
    d_step { late != 0 -> who = late_of; command = late; value = late_fence; \
        printf("client %d: %e arrives late\n", who, command); \
        late = 0; late_of = 0; late_fence = 0; apply(); \
        printf("(reply %e; key of %d, fencing token %d)\n", reply, key_token, key_fence); compress() }
#define never_arrives d_step { late != 0 -> late = 0; late_of = 0; late_fence = 0; compress() }

inline compress()
{
    compress_fences();
    compress_queue_numbers();
    clear_step()
}

inline clear_step()
{
    first = 0; v = 0; new_number = 0; reply = 0; command = 0; who = 0; value = 0
}

/* The key is deleted, or all data. In this case the clock is later than the last fencing token. */
inline lose_key()
{
    fails;
    if
    :: key_token != NONE -> lost[key_token] = 1
    :: else
    fi;
    key_clear()
}

#define forget(c) position[c] = 0; tombstone[c] = 0;

active proctype Server() provided (!at_once)
{
    do
    EACH(arrives)
    :: arrives_late
    :: never_arrives
    :: d_step { may_fail && key_token != NONE -> printf("the key is deleted\n"); lose_key(); compress() }
    :: d_step { may_fail -> printf("the server loses all data\n"); lose_key(); last = 0; clock = highest + 1; 
            fences_lost = 1; EACH(forget) compress() }
    od
}

/* --- Time and the watchdog process --- */

/* redislock or the watchdog process ends the child before the key can expire. */
#define overdue(c) (child[c] && confirmed[c] >= K)
#define ages(c) \
    confirmed[c] = (child[c] && confirmed[c] < T -> confirmed[c] + 1 : confirmed[c]); \
    sent[c] = ((dated(request[c]) || answer[c] != 0) && sent[c] < T -> sent[c] + 1 : sent[c]);
#define acting(c) (request[c] != 0 || answer[c] != 0 || (key_token == c && key_granted && waiting[c]))

#define may_ask_again(c) has_asked[c] = 0;

inline tick()
{
    printf("a tick\n");
    EACH(ages)
    key_left = key_left - (key_left > 0);
    if
    :: key_left == 0 && key_token != NONE -> printf("the key expires\n"); key_clear(); compress()
    :: else
    fi
}

active proctype Clock() provided (!at_once)
{
    do
#ifdef LIVENESS
    :: d_step { !(ANY(overdue) || ANY(acting)) -> tick(); EACH(may_ask_again) }
    :: d_step { !ANY(overdue) && ANY(acting) && may_fail -> fails; tick(); EACH(may_ask_again) }
#else
    :: d_step { !ANY(overdue) -> tick() }
#endif
    od
}

#define ends(c) :: d_step { child[c] -> printf("client %d: its child ends\n", c); child[c] = 0; confirmed[c] = 0 }

/* A child ends by itself, or redislock or the watchdog process kills it. */
active proctype Children() provided (!at_once)
{
    do
    EACH(ends)
    od
}

/* --- A client --- */

#define send(what) atomic { request[me] = what; sent[me] = 0 }

/* Sets result to the reply, or to UNKNOWN if the client does not wait any more. The client continues in the same
 * step, because a pause here would be the same as one before the reply. */
inline read_result()
{
    if
    :: answer[me] != 0 -> result = answer[me]; at_once = 0; answer[me] = 0
    :: request[me] != 0 && may_fail -> fails; result = UNKNOWN; late = request[me]; late_of = me;
        late_fence = fence[me]; request[me] = 0
    :: request[me] != 0 && may_fail && late != 0 -> fails; result = UNKNOWN; request[me] = 0
    fi
}

inline end_run()
{
    queue_number[me] = 0; fence[me] = 0; waits = 0; unanswered = 0; stopping = 0; waiting[me] = 0; listens[me] = 0
}

inline clear_result()
{
    result = 0;
    sent[me] = 0
}

#define nothing_left ((late == 0 || late_of != me) && key_token != me && position[me] == 0)

active [N] proctype Client() provided (!at_once || answer[_pid - 3] != 0)
{
    byte me = _pid - 3;
    mtype result;
    bit waits, unanswered, stopping;

idle:
    atomic {
        nothing_left && !has_acted(me) -> acts; tombstone[me] = 0; lost[me] = 0; listens[me] = 0;
        if
        :: waits = 1
        :: true
        fi
    };

    goto acquiring;

half_open:
    atomic { listens[me] = 0; goto idle };

acquiring:
    send((waits -> WAIT : TRY));
    atomic {
        read_result();
        if
        :: result == OK && sent[me] <= K ->
            printf("client %d: its child starts\n", me);
            child[me] = 1;
#ifdef BREAK_COUNT_FROM_REPLY
            confirmed[me] = 0;
#else
            confirmed[me] = sent[me];
#endif
            waiting[me] = 0; queue_number[me] = 0; listens[me] = 0;
            assert(exclusion);
            clear_result();
            goto holding
        :: result == OK && sent[me] > K -> clear_result(); goto too_late
        :: result == HELD && waits ->
            waiting[me] = 1;
            queue_number[me] = (position[me] != 0 -> position[me] : queue_number[me]);
            clear_result();
            goto in_queue
        :: result == HELD && !waits -> clear_result(); goto give_up
        :: result == UNKNOWN -> unanswered = 1; clear_result(); goto acquiring
        :: result == UNKNOWN -> unanswered = 1; clear_result(); goto give_up
        :: result == UNKNOWN -> waiting[me] = 0; clear_result(); end_run(); goto idle /* killed */
        fi
    };

in_queue:
    if
    :: atomic { !has_acted(me) -> acts; goto acquiring }
    :: atomic { may_fail -> fails; listens[me] = 0; goto acquiring } /* the connection is broken */
    :: atomic { waiting[me] = 0; goto give_up }
    :: atomic { may_fail -> fails; end_run(); goto idle } /* killed */
    :: atomic { may_fail -> fails; end_run(); listens[me] = 1; goto half_open } /* the server does not notice it */
    fi;

too_late:
    send(RELEASE);
    atomic {
        read_result();
        fence[me] = 0; listens[me] = 0;
#ifndef BREAK_SAME_TOKEN
        unanswered = unanswered || result == UNKNOWN; /* a RELEASE may still arrive, so the token is not used again */
#endif
        clear_result();
        if
        :: unanswered -> goto give_up
        :: else -> goto acquiring
        fi
    };

holding:
    if
    :: atomic { !child[me] -> goto releasing }
#ifdef BREAK_EARLY_RELEASE
    :: goto releasing
#endif
    :: atomic { child[me] && !stopping && !has_acted(me) -> acts }
    :: atomic { child[me] && may_fail -> fails; child[me] = 0; confirmed[me] = 0;
            printf("client %d: killed together with its child\n", me); end_run(); goto idle }
    fi;
    send(RENEW);
    atomic {
        read_result();
        if
        :: result == GONE && child[me] -> clear_result()
        :: else -> goto judged
        fi
    };
    send(RESTORE);
    atomic {
        read_result();
        unanswered = unanswered || result == UNKNOWN;
judged:
        if
        :: result == OK && child[me] ->
#ifdef BREAK_COUNT_FROM_REPLY
            confirmed[me] = 0
#else
            confirmed[me] = sent[me]
#endif
        :: result == TAKEN || result == GONE -> stopping = 1
        :: else
        fi;
        clear_result();
        goto holding
    };

releasing:
    send(RELEASE);
    atomic {
        read_result();
        if
        :: result == UNKNOWN -> clear_result(); goto releasing
        :: clear_result()
        fi;
        if
        :: unanswered -> goto give_up
        :: else -> end_run(); goto idle
        fi
    };

give_up:
    waiting[me] = 0;
    if
    :: atomic { !unanswered && !waits -> end_run(); goto idle }
    :: else
    fi;
    send((unanswered -> CANCEL_LATE : CANCEL));
    atomic { read_result(); clear_result(); end_run(); goto idle }
}
