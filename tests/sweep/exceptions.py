"""The table of results that may differ from the run without a fault."""

import itertools
import re
from collections.abc import Collection
from typing import NamedTuple

from cases import LAYOUTS
from faults import FAULTS, LOSE_LOCK, LOSE_RECORD
from result import Facts, Result


class Row(NamedTuple):
    """All texts except the reason are regular expressions, which must match completely."""

    reason: str
    faults: Collection[str]
    allows: dict[str, str]  # the values that facts may have
    scenarios: str = ".*"
    layouts: str = ".*"
    points: str = ".*"
    phases: str = ".*"  # at the time of the fault; see Stage.phase
    together_with: Collection[str] = ()  # if given, the row is only for pairs with one of these as the other fault
    minority: bool = False  # the row also applies if a majority of the servers is unharmed

    def applies(self, result: Result) -> bool:
        case, layout = result.case, LAYOUTS[result.case.layout]
        harmed = len({point.site for point in result.trace if point.fault}) + layout.down
        pairs = itertools.permutations((step.fault for step in case.steps), 2)
        if self.together_with and not any(one in self.faults and other in self.together_with for one, other in pairs):
            return False
        return bool(
            re.fullmatch(self.scenarios, case.scenario) and re.fullmatch(self.layouts, case.layout)
            and (self.minority or harmed > layout.count // 2)
            and any(point.fault in self.faults and re.fullmatch(self.points, point.name)
                    and re.fullmatch(self.phases, point.phase) for point in result.trace))


RAN, HELD = "ran, exit 0", "exit 75"
LASTING = {"drop", "loading", "readonly", "noauth", "outage", "password", "address", "restart", "failover"}
UNREACHED = {"late", "last", "long-restart", *LASTING}
KEY_WAS_MISSING = {"warning": ".* its key was missing when the command ended"}
NO_REPORT = {"unreported": "1", "history": "(other 0, )?tested None(, other 0)?"}
LEFT_BEHIND = {"blocked": "True", "next": HELD, "slow": "True", **NO_REPORT}
NO_RUN = {"runs": "[01]", "failures": "0", "history": "(other 0)?"}
BOTH_RAN = {"tested": RAN, "runs": "2", "skips": "0", "history": "tested 0, other 0|other 0, tested 0"}

TABLE = [
    Row("TERM before the job ends the run, and leaves the job to the other hosts.",
        {"term"}, {"tested": "exit 143", "other": RAN, "next": f"{RAN}|exit 0", "skips": "0", "hosts": "(other)?",
                   **NO_RUN}, phases="start|arrival|queue|turn", minority=True),
    Row("TERM ends the job, which has then failed.",
        {"term"}, {"tested": "(ran, )?exit 143", "other": RAN, "runs": "2", "skips": "0", "failures": "1",
                   "history": "(other 0, )?tested 143(, other 0)?"}, phases="job", minority=True),
    Row("TERM ends --resume before it has reached a majority.",
        {"term"}, {"next": HELD}, "resume", minority=True),
    Row("A failed run with --once delays the next one.",
        {"term"}, {"next": HELD}, "once|first-run", phases="job", minority=True),

    Row("A server that loses its data loses the earlier part of the record.",
        LOSE_RECORD, {"runs": "[01]", "skips": "0", "failures": "0", "history": r"(\w+ [01])?", "hosts": r"\w*"}),
    Row("A server without data does not have yesterday's run.",
        LOSE_RECORD - {"snapshot"}, {"past": "False"}),
    Row("If the server loses a success, the job runs again.",
        LOSE_RECORD, BOTH_RAN, "once-done|once-wait", phases="start|turn"),
    Row("If the server loses a release, the waiter waits out the lease of the holder.",
        LOSE_RECORD, {"slow": "True"}, phases="turn"),
    Row("If the server loses a pause, a waiter warns and starts its job.",
        LOSE_RECORD, {"overlap": "True", "warning": ".* Redis has lost the pause .*"}, "paused-waiter"),
    Row("If the server loses a pause, nobody restores it.",
        LOSE_RECORD, {"next": RAN, "warning": ".* there is no record of this name"}, "pause|paused-holder"),
    Row("If the other job ends just as a server of the quorum returns without data, this server counts a loss.",
        LOSE_RECORD, {"losses": "1"}, layouts=".of.", phases="arrival|queue", minority=True),
    Row("The lock of the earlier run in a snapshot is held until it expires.",
        {"snapshot"}, {"tested": HELD, "other": RAN, "next": RAN, "skips": "[12]"}, phases="start"),
    Row("--reset changes nothing while one server has the lock of the earlier run in a snapshot.",
        {"snapshot"}, {"tested": HELD}, "reset", minority=True),
    Row("The earlier run in a snapshot never reports its end.",
        {"snapshot"}, {"history": r"(\w+ \d+, ){0,2}earlier None"}, minority=True),
    Row("The holder reports that it has restored its lock.",
        LOSE_LOCK, {"warning": ".* has been restored; .*"}, phases="job"),
    Row("A shared holder cannot restore its entry beside the exclusive lock in a snapshot, so its job is stopped.",
        {"snapshot"}, {"tested": "ran, exit 79", "history": "tested 79(, earlier None)?"}, "shared", phases="job"),
    Row("The server with that snapshot counts a loss.",
        {"snapshot"}, {"losses": "1"}, "shared", phases="job", minority=True),
    Row("A server counts a loss if the key is missing at the release.",
        {"evict"}, {"losses": "1"}, minority=True),
    Row("The holder reports a key that is missing at the release.",
        {"evict"}, KEY_WAS_MISSING, phases="job|end"),
    Row("The release does not restore a missing key for the rest of --min-hold.",
        LOSE_LOCK, {"next": RAN}, "min-hold", phases="job|end"),
    Row("In the first second of its job, a holder does not listen. A run that arrives after an eviction runs too.",
        {"evict"}, {"overlap": "True", "unreported": "1", "failures": "1", **BOTH_RAN}, "held|wait|once-wait",
        phases="arrival"),
    Row("If the job of that holder lasts until its first renewal, it is stopped.",
        {"evict"}, {"other": "ran, exit 79", "history": "tested 0, other 79|other 79, tested 0"}, "held|wait|once-wait",
        phases="arrival"),

    Row("A run that has given up tries for only a second to have itself counted as skipped.",
        LASTING, {"skips": "0"}, "held|wait-in-vain", points=r"cancel\d+"),
    Row("A run does not wait for a minority, whose own record then lacks its report.",
        UNREACHED, NO_REPORT, layouts="1of3", points=r"release\d+", minority=True),
    Row("The last attempt may still be running while one server has its key, so the waiter stays until it expires.",
        UNREACHED, {"slow": "True"}, "last-attempt", "1of3", minority=True),
    Row("A server counts a loss if the release arrives after the key has expired.",
        {"late", "last"}, {"losses": "1"}, "last-attempt", "1of3", r"release\d+", minority=True),
    Row("--pause and --resume name a server that they have not reached.",
        {"down"}, {"warning": ".*(has reached only 2 of 3 servers; .*|Connection reset by peer)"}, "pause|resume",
        minority=True),
    Row("--reset logs in once to check the servers, and again to change them.",
        {"expired-login"}, {"tested": "exit 77"}, "reset", minority=True),
    Row("A quorum warns about a server that answers like a replica.",
        {"readonly"}, {"warning": ".* because replicas are read-only; .*"}, layouts="[12]of3", minority=True),
    Row("The outage is longer than the TTL, and the holder prints that it still tries to report its success.",
        {"long-restart"}, {"slow": "True", "warning": ".* cannot report that the job has succeeded: .*"}),
    Row("A run whose lock has expired stays counted as a crash after its late report.",
        {"long-restart"}, {"unreported": "1"}),
    Row("A waiter that listens to a frozen primary asks the new one only at the end of the holder's lease.",
        {"frozen-failover"}, {"slow": "True"}, "once-report|takeover|last-attempt"),

    Row("A run that ends tries for only a second to cancel a request without a reply. Its lock then has to expire.",
        LASTING - {"drop"}, LEFT_BEHIND, points=r"cancel\d+", together_with={"term", "last"}),
    Row("TERM ends a run that has not yet been able to cancel a request. Its lock then has to expire.",
        {"term"}, LEFT_BEHIND, points=r"cancel\d+", together_with=LASTING - {"drop"}),
    Row("TERM ends the repetitions of a release, with a warning. The lock then has to expire.",
        {"term"}, {**LEFT_BEHIND, "warning": ".* cannot release the lock: .*; it will expire.*", "runs": "[01]",
                   "failures": "0", "history": f"(other 0)?|{NO_REPORT['history']}"},
        phases="end", together_with=FAULTS),
    Row("If TERM ends the report of a success, another host runs the job again.",
        {"term"}, {"other": RAN, "next": RAN, "history": "other 0(, .* None)?"}, "once|first-run|once-report",
        phases="end", together_with=UNREACHED | LOSE_RECORD),
    Row("A server that loses its data also loses the tombstone that would stop a delayed request.",
        {"late", "last"}, LEFT_BEHIND, points=r"(acquire|restore)\d+", together_with=LOSE_RECORD),
    Row("A server that has lost its data counts a loss if the first release arrives before the key is restored.",
        LOSE_RECORD, {"losses": "1"}, together_with=FAULTS, minority=True),
    Row("If the job ends before its key is restored, the holder reports the missing key.",
        LOSE_RECORD, KEY_WAS_MISSING, phases="job", together_with=FAULTS),
]


def explain(result: Result, expected: Facts) -> tuple[Facts, set[str]]:
    """Returns the facts that differ without a reason, and the reasons for the others."""
    rows = [row for row in TABLE if row.applies(result)]
    wrong: Facts = {}
    reasons = set()
    for name, value in result.facts.items():
        if value == expected.get(name, value):
            continue
        for line in str(value).split("\n"):
            row = next((row for row in rows if name in row.allows and re.fullmatch(row.allows[name], line)), None)
            if row:
                reasons.add(row.reason)
            else:
                wrong[name] = line
    return wrong, reasons
