"""Runs a plan in the simulation, and reads what is compared from the run's files."""

import csv
import json
import shlex
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fault_plan import Plan
from outcome import measure
from untidy import host_name

HISTORY_FILE = "history.jsonl"
EXIT_VIOLATION = 1
# The checks that a record violates if it is written twice.
DUPLICATE_CHECKS = {"no-duplicate", "producer-order"}


class RunError(Exception):
    """A plan could not be compared."""


@dataclass(frozen=True)
class Run:
    controllers: list[str | None]
    """The active controller when each fault began, and when the last one ended. `None` is a node without a fault."""
    stopped: tuple[str, ...]
    metrics: dict[str, float]
    """Latencies are in milliseconds, and other times in seconds."""
    guards: dict[str, str]
    """The risk of each guard that the run reports."""
    has_duplicates: bool
    """Whether the run has failed because an idempotent producer's records were written twice."""


def read_result(folder: Path) -> Any:
    return json.loads((folder / "latest/result.json").read_text())


def fails_only_for_duplicates(result: dict[str, Any]) -> bool:
    violated = {check["slug"] for check in result["checks"] if check["outcome"] == "violated"}
    return "no-duplicate" in violated and violated <= DUPLICATE_CHECKS and not result["crashes"]


def find_active_controller(timeline: dict[str, Any], at_ns: int) -> str:
    lane = next(lane for lane in timeline["lanes"] if (lane["name"], lane["aspect"]) == ("quorum", "leader"))
    states = [state for state in lane["states"] if state["at_ns"] <= at_ns]
    # A state reads like "b2 epoch 1".
    return str(states[-1]["text"].split()[0])


def read_run(plan: Plan, folder: Path) -> Run:
    result = read_result(folder)
    timeline = json.loads((folder / "latest/timeline.json").read_text())
    faults = csv.DictReader((folder / "latest/faults.csv").read_text().splitlines())
    events = map(json.loads, (folder / HISTORY_FILE).read_text().splitlines())

    # A failed run omits `lost 0`.
    has_duplicates = fails_only_for_duplicates(result)
    if "lost" not in result["metrics"] and not has_duplicates:
        raise RunError(f"the run in {folder} has not counted the lost records")
    lost = result["metrics"].get("lost", {"value": 0})["value"]

    phase = next(window for window in result["windows"] if window["name"] == "faults")
    outcome = measure(events, phase["start_ns"], plan.fault_seconds, (phase["end_ns"] - phase["start_ns"]) / 1e9)
    metrics = {"lost": lost, "outage": outcome.outage, "failover": outcome.failover}
    metrics["stall"] = max(float(fault["no_progress_s"]) for fault in faults)
    for row in result["measured"]["phases"]:
        if row["phase"] == "steady":
            metrics[f"p50 {row['topic']}"] = row["latency"]["p50_us"] / 1e3

    faulty = {host_name(node) for fault in plan.faults for node in fault.nodes}
    controllers = []
    for seconds in [*(fault.start for fault in plan.faults), plan.fault_seconds]:
        controller = find_active_controller(timeline, phase["start_ns"] + seconds * 10**9)
        controllers.append(controller if controller in faulty else None)

    guards = {risk["guard"]: risk["risk"] for risk in result.get("kafka_risks", [])}
    return Run(controllers, tuple(outcome.stopped), metrics, guards, has_duplicates)


def run_plan(plan: Plan, command: list[str], folder: Path, *, may_duplicate: bool = False) -> Run:
    """Takes the command line of `simctl run`. The run must pass, or with `may_duplicate` fail only for duplicates."""
    folder.mkdir(parents=True, exist_ok=True)
    options = ["--quiet", f"--out={folder}", f"--history={folder / HISTORY_FILE}"]
    ran = subprocess.run([*command, *options], capture_output=True, text=True, check=False)
    is_tolerated = may_duplicate and ran.returncode == EXIT_VIOLATION and fails_only_for_duplicates(read_result(folder))
    if ran.returncode != 0 and not is_tolerated:
        raise RunError(f"exit code {ran.returncode} of {shlex.join(command)}\n{ran.stdout}{ran.stderr}")
    return read_run(plan, folder)
