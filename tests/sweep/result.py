"""Plays one case, and describes its result as facts that a user can observe."""

import asyncio
import json
import re
import time
from dataclasses import dataclass, field
from typing import Any

import faults
import past
from cases import LAYOUTS, Case
from injector import Injector, Point
from program import Program
from scenarios import SCENARIOS
from server import NO_ANSWER
from sites import Pool
from stage import ADMIN, TESTED, TTL_S, Stage

LIMIT_S = 100
HOSTS = (TESTED, "partner", "other", "next")
Facts = dict[str, object]

# Every scenario has these facts if there is no fault.
SOUND: Facts = {"error": "", "overlap": False, "fences": "rising", "slow": False, "warning": "", "blocked": False,
                "losses": 0, "unreported": 0, "past": True}


@dataclass
class Result:
    case: Case
    facts: Facts = field(default_factory=dict)
    trace: list[Point] = field(default_factory=list)
    messages: list[str] = field(default_factory=list)
    met_all_faults: bool = False


async def read_records(stage: Stage) -> list[dict[str, Any]]:
    """Returns what --status --json shows for each server that works."""
    run = await stage.administer(ADMIN, "--status --json")
    shown = json.loads("".join(line for line in run.lines if not line.startswith("redislock:")))
    return shown if len(stage.sites) == 1 else [server["locks"][0] for server in shown if server["locks"]]


def is_free(record: dict[str, Any]) -> bool:
    """Returns true if no run has left its lock or its position in the queue behind."""
    kinds = {holder["kind"] for holder in record["holders"]}
    return record["waiting"] == 0 and kinds.isdisjoint({"held", "granted", "shared"})


def without_past(record: dict[str, Any]) -> dict[str, Any]:
    """Removes the runs that have ended before the scenario. The member "past" says whether yesterday's was there."""
    hosts = (past.YESTERDAY, faults.EARLIER)
    before = [run for run in record["history"] if run["host"] in hosts and run["status"] == 0]
    return record | {
        "past": any(run["host"] == past.YESTERDAY for run in before),
        "runs": record["runs"] - len(before),
        "history": [run for run in record["history"] if run not in before],
        "hosts": [entry for entry in record["hosts"] if entry["host"] != past.YESTERDAY],
    }


def record_facts(records: list[dict[str, Any]], majority: int) -> Facts:
    """A server of a quorum may miss a run, but none may count one twice. So the fullest record counts."""
    records = [without_past(record) for record in records]
    facts: Facts = {name: max(record[name] for record in records) for name in ("past", "runs", "skips", "losses")}
    of_once = [record["once"] for record in records if record["once"]]
    facts["unreported"] = max((once["unreported"] for once in of_once), default=0)
    newest = [once for once in of_once if once["success"] and once["success"]["host"] != past.YESTERDAY]
    facts["failures"] = max((once["failures"] for once in newest or of_once), default=0)  # a success resets them
    facts["blocked"] = sum(map(is_free, records)) < majority
    history = max((record["history"] for record in records), key=len)
    facts["history"] = ", ".join(f"{run['host']} {run['status']}" for run in history)
    facts["hosts"] = ", ".join(sorted({entry["host"] for record in records for entry in record["hosts"]}))
    return facts


async def run_facts(stage: Stage) -> Facts:
    facts: Facts = {"overlap": stage.has_overlap}
    facts["fences"] = "rising" if stage.fences == sorted(set(stage.fences)) else "not rising"
    for host in HOSTS:
        if run := stage.runs.get(host):
            end = f"exit {await run.process.status()}" if run.process.ended.is_set() else "no exit"
            facts[host] = "ran, " * run.events.count("job") + end
    # With any other status, the messages explain it.
    lines = stage.runs[TESTED].lines if re.search("exit [01]$", str(facts.get(TESTED))) else []
    facts["warning"] = "\n".join(line for line in lines if line.startswith("redislock:"))
    return facts


async def set_up(case: Case, stage: Stage) -> None:
    scenario, layout = SCENARIOS[case.scenario], LAYOUTS[case.layout]
    for site in stage.sites[:layout.count - layout.down]:
        await site.reset(stage.program.scripts.values())
    stage.publish_addresses()
    if scenario.has_past:
        await past.store(stage, scenario.past_options)
    for step, targets in zip(case.steps, layout.targets):
        await faults.prepare(step.fault, stage, [stage.sites[index] for index in targets])


async def observe(stage: Stage, result: Result) -> None:
    scenario = SCENARIOS[result.case.scenario]
    await set_up(result.case, stage)
    injector = Injector(result.case, stage)
    stage.inject, result.trace = injector.inject, injector.trace
    began = time.monotonic()
    await scenario.play(stage, scenario.options)
    is_slow = time.monotonic() - began > scenario.seconds + TTL_S - 1  # somebody has waited for a lock to expire
    result.met_all_faults = len(injector.reached) == len(result.case.steps)

    await stage.settle()
    for proxy in stage.proxies:
        await proxy.deliver(proxy.late + proxy.last)
    if stage.snapshots:
        await asyncio.sleep(began + faults.EARLIER_TTL_S - time.monotonic())
    record = record_facts(await read_records(stage), len(stage.sites) // 2 + 1)
    await stage.run("next", scenario.next_options)
    result.facts = {"error": "", "slow": is_slow, **await run_facts(stage), **record}


async def play(case: Case, program: Program, pool: Pool) -> Result:
    layout = LAYOUTS[case.layout]
    working = [pool.take(layout.kind) for _ in range(layout.count - layout.down)]
    down = [layout.kind(pool.folder) for _ in range(layout.down)]
    stage = Stage(program, working + down, pool.folder)
    result = Result(case)
    try:
        await asyncio.wait_for(observe(stage, result), LIMIT_S)
    except (asyncio.TimeoutError, ValueError, *NO_ANSWER) as error:
        result.facts = {"error": repr(error), **await run_facts(stage)}
    finally:
        result.messages = [f"{host}: {line}" for host, run in stage.runs.items() for line in run.lines
                           if line.startswith("redislock:")]
        stage.close()
        for site in stage.sites:
            site.is_reusable &= site in working and result.facts.get("error") == ""
            pool.give_back(site)
    return result
