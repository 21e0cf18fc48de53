/*
 * The lock on three servers, as in src/lock/quorum.c: rounds of votes, a common fencing token, renewals, servers that
 * get the lock again, and a server that restarts without its data. README.md describes what is omitted.
 *
 * The servers are asked in any order, and others may act in between. The release is a single step, because a key
 * of a child that has ended may expire at any moment anyway. Client 0 runs once, and client 1 makes up to ROUNDS
 * attempts. An execution contains at most FAULTS faults: a restart without data, or a message that arrives late or
 * never and gets no reply.
 *
 * There is no time. A key may expire at any moment, except while the child of its owner runs and the key was set
 * or renewed in the owner's last successful round or later, because the child must end first. A child may end at
 * any moment.
 */
#ifndef ROUNDS
#define ROUNDS 2
#endif
#ifndef FAULTS
#define FAULTS 1
#endif
#define MAJORITY 2
#define NOBODY 2
#define ORPHAN 3 /* its owner has given it up, so it will be released or cancelled or will expire */

mtype = { ACQUIRE, CONFIRM };

/* The servers. */
byte owner[3] = NOBODY;
byte fence_at[3]; /* in the key */
byte last[3];     /* the stored fencing token; 0: none */
byte clock[3];    /* the smallest new fencing token */

/* The clients. */
bit child[2];
byte fence[2];
bit takes[2]; /* has an attempt that is not too late */

/* A message that may still arrive, although its client does not wait for it any more. */
mtype late;
byte late_at, late_of, late_value, late_fence;

/* Only used by the properties and the expiry of keys. */
byte faults, latest;
bit kept[3];   /* set or renewed since the start of the owner's last successful round */
bit lost[2];   /* the restart has taken the majority from this client */
bit passed;    /* another child has started after that of client 0, with a larger fencing token */
byte highest;  /* 0 between steps */

#define may_fail (faults < FAULTS)
#define may_delay (may_fail && late == 0)
#define votes_of(c) ((owner[0] == c) + (owner[1] == c) + (owner[2] == c))
#define larger(a, b) (a > b -> a : b)
#define runs(c) (child[c] && !lost[c])
#define exclusion !(runs(0) && runs(1))

/* --- The servers --- */

inline clear(m)
{
    owner[m] = NOBODY;
    fence_at[m] = 0;
    kept[m] = 0
}

/* Only CONFIRM stores the fencing token. */
inline vote(m, c)
{
    owner[m] = c;
    fence_at[m] = larger(last[m] + 1, clock[m]);
    kept[m] = 1
}

inline raise(m, number)
{
    last[m] = larger(last[m], number);
    fence_at[m] = number
}

inline forget_late()
{
    late = 0; late_at = 0; late_of = 0; late_value = 0; late_fence = 0
}

inline delay(what, m, value_there)
{
    faults++;
    late = what; late_at = m; late_of = me; late_value = value_there; late_fence = fence[me];
    printf("client %d: %e to server %d is delayed\n", me, what, m)
}

inline arrive()
{
    printf("client %d: %e arrives late at server %d\n", late_of, late, late_at);
    if
    :: late == ACQUIRE && owner[late_at] == NOBODY -> vote(late_at, late_of)
    :: late == CONFIRM && owner[late_at] == late_of && fence_at[late_at] == late_value ->
        raise(late_at, late_fence)
    :: else
    fi;
    forget_late()
}

/* A server loses its data. Its clock is later than every fencing token. */
inline restart(m)
{
    printf("server %d restarts without data\n", m);
    faults++;
    if
    :: owner[m] < NOBODY -> lost[owner[m]] = lost[owner[m]] || votes_of(owner[m]) <= MAJORITY
    :: else
    fi;
    clear(m);
#ifndef BREAK_CLOCK
    highest = larger(larger(last[0], last[1]), larger(last[2], latest));
    highest = larger(highest, larger(fence[0], fence[1]));
    clock[m] = larger(clock[m], highest + 1);
    highest = 0;
#endif
    last[m] = 0
}

#ifdef BREAK_LATE_START
#define is_safe(m) (owner[m] < NOBODY && child[owner[m]] && kept[m])
#else
#define is_safe(m) (owner[m] < NOBODY && (takes[owner[m]] || (child[owner[m]] && kept[m])))
#endif
#define expires(m) \
    :: d_step { owner[m] != NOBODY && !is_safe(m) -> \
            printf("the key of client %d expires on server %d\n", owner[m], m); clear(m) }
#define restarts(m) :: d_step { may_fail -> restart(m) }

active proctype World()
{
    /* the servers have different fencing tokens */
    last[0] = 2;
end:
    do
    expires(0)
    expires(1)
    expires(2)
    restarts(0)
    restarts(1)
    restarts(2)
    :: d_step { late != 0 -> arrive() }
    od
}

/* --- A client --- */

/* The reply of a server in this phase. */
#define ASK     0 /* no reply yet */
#define YES     1
#define GONE    2 /* the client's key does not exist */
#define NO      3
#define SILENT  4
#define REFUSED 5 /* the key did not exist and was not set again */
#define DONE    6 /* the step after YES is finished, too */
#define BACK    7 /* has the lock again, but does not count yet */

#define count_of(what) ((reply[0] == what) + (reply[1] == what) + (reply[2] == what))
#define any_of(what) (reply[0] == what || reply[1] == what || reply[2] == what)
#define ask_all reply[0] = ASK; reply[1] = ASK; reply[2] = ASK
#define know_none value[0] = 0; value[1] = 0; value[2] = 0
#define EACH(what) what(0) what(1) what(2)

/* If there was no reply to a new fencing token, the stored one counts. */
#define is_ours(m) \
    (owner[m] == me && value[m] != 0 && (fence_at[m] == value[m] || fence_at[m] == fence[me]))

/* The steps of a phase, which set `reply[m]`. The last one includes what follows it. */
#define votes(m) \
    :: atomic { reply[m] == ASK && owner[m] == NOBODY -> d_step { \
            vote(m, me); value[m] = fence_at[m]; reply[m] = YES; \
            printf("client %d: server %d votes for it, fence %d\n", me, m, value[m]) }; goto voted } \
    :: atomic { reply[m] == ASK && owner[m] != NOBODY -> reply[m] = NO; goto voted } \
    :: atomic { reply[m] == ASK && may_delay -> d_step { delay(ACQUIRE, m, 0); reply[m] = NO }; goto voted }

#ifdef BREAK_NO_WRITE_BACK
#define raises(m) :: atomic { reply[m] == YES -> reply[m] = DONE; goto written }
#else
#define raises(m) \
    :: atomic { reply[m] == YES && owner[m] == me -> d_step { \
            raise(m, fence[me]); value[m] = fence[me]; reply[m] = DONE }; goto written } \
    :: atomic { reply[m] == YES && owner[m] != me -> reply[m] = NO; goto written } \
    :: atomic { reply[m] == YES && may_delay -> d_step { delay(CONFIRM, m, value[m]); reply[m] = NO }; goto written }
#endif

#define renews(m) \
    :: atomic { reply[m] == ASK -> d_step { \
            if \
            :: is_ours(m) -> value[m] = fence_at[m]; kept[m] = 1; reply[m] = (on_trial[m] -> BACK : YES) \
            :: else -> on_trial[m] = 0; reply[m] = (value[m] == 0 || owner[m] == NOBODY -> GONE : NO) \
            fi; \
            printf("client %d: renews on server %d: %d\n", me, m, reply[m]) }; goto renewed } \
    :: atomic { reply[m] == ASK && value[m] != 0 && may_fail -> d_step { \
            faults++; reply[m] = SILENT; \
            printf("client %d: RENEW to server %d is lost\n", me, m) }; goto renewed }

/* rejoin_voter of quorum.c: ACQUIRE, then CONFIRM. */
#ifdef BREAK_JOIN_ALONE
#define joins(m) (counted || value[m] == 0)
#define trial counted
#else
#define joins(m) counted
#ifdef BREAK_NO_TRIAL
#define trial 0
#else
#define trial 1 /* a server that joins counts after a majority was renewed without it */
#endif
#endif
#define comes_back(m) \
    :: atomic { reply[m] == GONE && joins(m) && (owner[m] == NOBODY || owner[m] == me) -> d_step { \
            if \
            :: owner[m] == NOBODY -> vote(m, me) \
            :: else \
            fi; \
            raise(m, fence[me]); value[m] = fence[me]; reply[m] = BACK; on_trial[m] = trial; \
            printf("client %d: joins server %d\n", me, m) }; goto returned } \
    :: atomic { reply[m] == GONE && joins(m) && owner[m] == NOBODY && may_delay -> d_step { \
            vote(m, me); value[m] = fence_at[m]; delay(CONFIRM, m, fence_at[m]); reply[m] = BACK; on_trial[m] = trial; \
            printf("client %d: joins server %d\n", me, m) }; goto returned } \
    :: atomic { reply[m] == GONE && joins(m) && owner[m] != NOBODY && owner[m] != me -> \
            value[m] = 0; reply[m] = REFUSED; goto returned } \
    :: atomic { reply[m] == GONE && joins(m) && may_delay -> d_step { \
            value[m] = 0; delay(ACQUIRE, m, 0); reply[m] = REFUSED }; goto returned } \
    :: atomic { reply[m] == GONE && !joins(m) -> d_step { \
            if \
            :: value[m] != 0 && owner[m] == NOBODY && may_restore(m) -> \
                last[m] = value[m]; owner[m] = me; fence_at[m] = value[m]; kept[m] = 1; reply[m] = BACK; \
                printf("client %d: restores its key on server %d\n", me, m) \
            :: else -> reply[m] = REFUSED \
            fi }; goto returned }
#ifdef BREAK_RESTORE_FENCE
#define may_restore(m) true
#else
#define may_restore(m) (last[m] <= value[m])
#endif

/* A key exists until a release or a cancellation arrives, or until it expires. */
#define leave(m) \
    if \
    :: owner[m] == me -> clear(m); owner[m] = ORPHAN \
    :: else \
    fi;
inline give_up()
{
    EACH(leave)
    if
    :: late != 0 && late_of == me -> forget_late() /* a tombstone, or a value that does not exist any more */
    :: else
    fi;
    takes[me] = 0; lost[me] = 0; passed = passed && me == 1; fence[me] = 0;
    had = 0; was_passed = 0; counted = 0; stopping = 0;
    on_trial[0] = 0; on_trial[1] = 0; on_trial[2] = 0;
    know_none;
    ask_all
}
#define too_late \
    :: atomic { d_step { give_up(); printf("client %d: it is too late\n", me) }; goto end_attempt }

/* The consequences if the child may continue. */
#define keep(m) kept[m] = (owner[m] == me -> reply[m] == YES || reply[m] == BACK : kept[m]);
inline round_counts()
{
    assert(had);         /* the client had a majority at the start of the round */
    assert(!was_passed); /* no other child has started since its own */
    lost[me] = lost[me] && votes_of(me) < MAJORITY;
    assert(exclusion);
    EACH(keep)
    on_trial[0] = 0; on_trial[1] = 0; on_trial[2] = 0
}

#define child_ends \
    :: atomic { d_step { child[me] -> child[me] = 0; give_up(); \
            printf("client %d: its child ends\n", me) }; goto end_attempt }

active [2] proctype Client()
{
    byte me = _pid - 1;
    byte round;
    byte reply[3];
    byte value[3]; /* the known fencing token of the client's key; 0: none */
    bit on_trial[3];
    bit had, was_passed, counted, stopping;

end_attempt:
    atomic {
        round < (me == 0 -> 1 : ROUNDS);
        d_step { round++; takes[me] = 1; printf("client %d: a new token\n", me) }
    };
voting:
    if
    too_late
    EACH(votes)
    fi;
voted:
    atomic {
        if
        :: any_of(ASK) -> goto voting
        :: !any_of(ASK) && count_of(YES) < MAJORITY -> d_step { give_up() }; goto end_attempt
        :: else -> d_step {
                fence[me] = larger(value[0], value[1]);
                fence[me] = larger(fence[me], value[2]) }
        fi
    };
writing:
    if
    too_late
    EACH(raises)
    fi;
written:
    atomic {
        if
        :: any_of(YES) -> goto writing
        :: !any_of(YES) && count_of(DONE) < MAJORITY -> d_step { give_up() }; goto end_attempt
        :: else -> d_step {
                child[me] = 1;
                printf("client %d: its child starts, fence %d\n", me, fence[me]);
                lost[me] = lost[me] && votes_of(me) < MAJORITY;
                passed = (me == 1 && child[0] && !lost[1]);
                assert(lost[me] || fence[me] > latest); /* fencing tokens increase */
                latest = larger(latest, fence[me]);
                assert(exclusion);
                takes[me] = 0;
                ask_all }
        fi
    };

holding:
    if
    child_ends
#ifdef BREAK_EARLY_RELEASE
    :: d_step { !stopping -> EACH(leave) stopping = 1 } goto holding
#endif
    :: d_step { me == 0 && !stopping -> had = (votes_of(me) >= MAJORITY); was_passed = passed }
    fi;
renewing:
    if
    child_ends
    EACH(renews)
    fi;
renewed:
    atomic {
        if
        :: any_of(ASK) -> goto renewing
        :: else
        fi;
        d_step {
            counted = (count_of(YES) >= MAJORITY);
            if
            :: counted -> round_counts()
            :: else
            fi
        };
        goto returned
    };
returning:
    if
    child_ends
    EACH(comes_back)
    fi;
returned:
    atomic {
        if
        :: any_of(GONE) -> goto returning
        :: else
        fi;
        d_step {
#ifdef BREAK_COUNT_REJOINED
            if
            :: !counted && count_of(YES) + count_of(BACK) >= MAJORITY -> round_counts()
            :: else
            fi;
#endif
            stopping = !counted && count_of(NO) + count_of(REFUSED) >= MAJORITY;
            had = 0; was_passed = 0; counted = 0;
            ask_all
        };
        goto holding
    };
}
