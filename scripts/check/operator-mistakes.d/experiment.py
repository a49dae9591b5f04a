"""Prepares the data of a cluster once, and tries each row on a copy of it."""

import json
import signal
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cluster import StartError, wait_for
from mistakes import VICTIM, Row
from plain_client import (
    BATCH_RECORDS,
    Partition,
    RequestError,
    State,
    create_topic,
    describe,
    has_batch,
    produce,
)
from three_nodes import NODES, SESSION_SECONDS, Nodes, Setup

REPLICAS = {"replicated": [VICTIM, 2, 1], "single": [VICTIM]}
PARTITION_COUNT = 6
PARTITIONS = [Partition(topic, number) for topic in REPLICAS for number in range(PARTITION_COUNT)]
# Long enough for a fencing and the election after it.
SETTLE_SECONDS = 2 * SESSION_SECONDS + 2
RECOVER_SECONDS = 30
# Long enough for all that a node does on its disks before it has a quorum.
INTERRUPT_SECONDS = 2


@dataclass
class Batch:
    """Acknowledged records."""

    partition: Partition
    offset: int
    value: str


@dataclass
class Outcome:
    """Each list has one number for each topic."""

    # During the mistake: what the affected nodes do, and the partitions that have a leader, that acknowledge a write,
    # and that give it an offset which was given out before.
    start: str
    led: list[int]
    written: list[int]
    reused: list[int]
    # After it: the lost records that were acknowledged before it, all lost records, and what has not recovered.
    lost_old: list[int]
    lost: list[int]
    defects: list[str]


def count(partitions: list[Partition], each: int = 1) -> list[int]:
    return [sum(each for it in partitions if it.topic == topic) for topic in REPLICAS]


def copy(source: Path, target: Path) -> None:
    """Unlike `shutil`, it keeps preallocated indexes sparse."""
    subprocess.run(["cp", "-a", source, target], check=True)


def find_leaders(nodes: Nodes) -> dict[Partition, State]:
    """The partitions that a serving node claims to lead."""
    states: dict[Partition, State] = {}
    for node in nodes.serving():
        with suppress(RequestError):
            states |= {it: state for it, state in describe(nodes.ports[node]).items() if state.leader == node}
    return states


def wait_for_isr(nodes: Nodes, partitions: list[Partition], members: set[int], seconds: float) -> bool:
    """Waits until each partition has a leader, and just its replicas on these nodes are in sync."""

    def is_reached() -> bool:
        states = find_leaders(nodes)
        return all(it in states and states[it].isr == members & set(REPLICAS[it.topic]) for it in partitions)

    return bool(members) and wait_for(is_reached, seconds)


def write(nodes: Nodes, value: str) -> list[Batch]:
    """Tries to write one batch to each partition that has a leader."""
    batches: dict[Partition, Batch] = {}

    def write_remaining() -> bool:
        states = find_leaders(nodes)
        for it in states.keys() - batches.keys():
            with suppress(RequestError):
                batches[it] = Batch(it, produce(nodes.ports[states[it].leader], it, value), value)
        return states.keys() <= batches.keys()

    wait_for(write_remaining, SESSION_SECONDS)
    return list(batches.values())


def require(condition: bool, what: str) -> None:
    if not condition:
        raise StartError(f"the preparation has failed: {what}")


def write_all(nodes: Nodes, value: str) -> list[Batch]:
    require(wait_for_isr(nodes, PARTITIONS, set(NODES), nodes.start_seconds), "a replica is not in sync")
    batches = write(nodes, value)
    require(len(batches) == len(PARTITIONS), "a write was not acknowledged")
    return batches


def create_cluster(nodes: Nodes, setup: Setup) -> None:
    for node in NODES:
        nodes.start(node, setup, "first", has_new_disk=True)
    nodes.wait_for_start()
    require(nodes.serving() == set(NODES), "a node has not started")
    for topic, replicas in REPLICAS.items():
        create_topic(nodes.ports[VICTIM], topic, PARTITION_COUNT, replicas, min(2, len(replicas)))
        # One topic at a time, so that each is spread evenly over the disks.
        wait_for_isr(nodes, [it for it in PARTITIONS if it.topic == topic], set(NODES), nodes.start_seconds)


def stored_on(nodes: Nodes, disk: str) -> list[Partition]:
    return [it for it in PARTITIONS if (nodes.work / f"prepared/{disk}/kafka/{it}").exists()]


def elect_first_controller(nodes: Nodes) -> None:
    """Makes node 1, which no row touches, the active controller, by restarting node 2 until it loses an election.

    An active controller that comes back empty may end just because the others still follow it, which would hide a loss.
    """
    file = nodes.live / "1/disk1/kafka/__cluster_metadata-0/quorum-state"
    for _ in range(20):
        if wait_for(lambda: json.loads(file.read_text())["leaderId"] == 1, nodes.start_seconds / 6):
            return
        nodes.kill([2])
        wait_for(lambda: json.loads(file.read_text())["leaderId"] != 2, SESSION_SECONDS)
        nodes.start(2, Setup(is_broker=False), "controller")
    require(False, "node 1 wins no election")


def prepare(nodes: Nodes) -> list[Batch]:
    """Leaves a killed cluster in `prepared`: each replica has all records, and the victim was the last leader."""
    create_cluster(nodes, Setup(cluster_id="c29tZSBvdGhlciBjbHVzdA"))
    write_all(nodes, "foreign")
    nodes.processes[VICTIM].stop()
    nodes.kill()
    foreign = nodes.live.rename(nodes.work / "foreign")

    create_cluster(nodes, Setup())
    copy(foreign / str(VICTIM), nodes.live / "foreign")
    batches = write_all(nodes, "before the copy")
    nodes.processes[VICTIM].child.send_signal(signal.SIGSTOP)
    copy(nodes.live / str(VICTIM), nodes.live / "old")
    nodes.processes[VICTIM].child.send_signal(signal.SIGCONT)
    batches += write_all(nodes, "after the copy")
    # Lets the followers checkpoint their high watermarks.
    time.sleep(3)

    # If all were killed at once, the order of fencing at the next start would choose the last leader. So the followers
    # leave the ISR first. Fencing needs a quorum, so they come back as mere controllers.
    for node, remaining in [(1, {2, VICTIM}), (2, {VICTIM})]:
        nodes.kill([node])
        nodes.start(node, Setup(is_broker=False), "controller")
        require(wait_for_isr(nodes, PARTITIONS, remaining, nodes.start_seconds), f"node {node} is not fenced")
    nodes.kill([VICTIM])
    elect_first_controller(nodes)
    # Lets it fence the victim. No broker is left to show that.
    time.sleep(SETTLE_SECONDS)
    nodes.kill()
    nodes.live.rename(nodes.work / "prepared")

    on_second_disk = count(stored_on(nodes, f"{VICTIM}/disk2"))
    require(set(on_second_disk) == {PARTITION_COUNT // 2}, "the disks do not hold half of each topic")
    return batches


def interrupt_starts(nodes: Nodes, row: Row) -> None:
    """Starts the affected nodes without the others and kills them, then starts them again and stops them."""
    for interruption in (signal.SIGKILL, signal.SIGTERM):
        for node in row.affected():
            nodes.start(node, row.setup, "interrupted", has_new_disk=row.is_legitimate)
        time.sleep(INTERRUPT_SECONDS)
        for node in nodes.alive():
            nodes.processes[node].child.send_signal(interruption)
        # Like a supervisor, kills a node that takes too long to stop.
        wait_for(lambda: not nodes.alive(), SETTLE_SECONDS)
        nodes.kill()


def start_with_mistake(nodes: Nodes, row: Row) -> str:
    """Returns what the affected nodes do."""
    for node in row.affected():
        nodes.start(node, row.setup, "mistake", has_new_disk=row.is_legitimate)
    if row.starts_first:
        nodes.wait_for_start()
    for node in set(NODES) - row.affected():
        nodes.start(node, Setup(), "mistake")
    nodes.wait_for_start()
    if not wait_for_isr(nodes, PARTITIONS, nodes.serving(), SETTLE_SECONDS) and not nodes.serving():
        wait_for(lambda: not nodes.alive() & row.affected(), SETTLE_SECONDS)

    verbs = dict.fromkeys(nodes.alive(), "waits") | dict.fromkeys(nodes.serving(), "starts")
    return " or ".join(sorted({verbs.get(node, "exits") for node in row.affected()}))


def restart_without_mistake(nodes: Nodes, row: Row) -> None:
    """An intact node keeps running, unless it has ended."""
    nodes.kill(row.affected())
    if not row.is_legitimate:
        row.undo(nodes.live)
    for node in set(NODES) - nodes.alive():
        nodes.start(node, row.setup if row.is_legitimate and node == VICTIM else Setup(), "undone")
    nodes.wait_for_start()


def try_row(nodes: Nodes, row: Row, old: list[Batch], is_interrupted: bool) -> Outcome:
    copy(nodes.work / "prepared", nodes.live)
    row.make(nodes.live)
    if is_interrupted:
        interrupt_starts(nodes, row)
    start = start_with_mistake(nodes, row)
    led = list(find_leaders(nodes))
    new = write(nodes, "during the mistake")
    last_offsets = {batch.partition: batch.offset for batch in old}
    reused = [batch.partition for batch in new if batch.offset < last_offsets[batch.partition] + BATCH_RECORDS]

    # A partition whose only copy was on a replaced disk may stay offline. Its records count as lost.
    replaced = [it for disk in row.swaps for it in stored_on(nodes, disk)] if row.is_legitimate else []
    required = [it for it in PARTITIONS if it not in replaced or len(REPLICAS[it.topic]) > 1]
    restart_without_mistake(nodes, row)
    is_in_sync = wait_for_isr(nodes, required, nodes.serving(), RECOVER_SECONDS)
    # This write also brings the high watermarks up to date.
    writable = {batch.partition for batch in write(nodes, "after the mistake")}

    states = find_leaders(nodes)
    lost, offline = [], set()
    for batch in old + new:
        it, is_kept = batch.partition, None
        if it in states:
            with suppress(RequestError):
                is_kept = has_batch(nodes.ports[states[it].leader], it, batch.offset, batch.value)
        if is_kept is None and it in required:
            offline.add(it)
        elif not is_kept:
            lost.append(batch)

    defects = [f"node {node} is down" for node in sorted(set(NODES) - nodes.serving())]
    if offline:
        defects.append(f"{len(offline)} partitions are offline")
    elif not writable.issuperset(required):
        defects.append("writes fail")
    elif not is_in_sync:
        defects.append("replicas are out of sync")
    nodes.kill()

    return Outcome(
        start=start,
        led=count(led),
        written=count([batch.partition for batch in new]),
        reused=count(reused),
        lost_old=count([batch.partition for batch in lost if batch in old], BATCH_RECORDS),
        lost=count([batch.partition for batch in lost], BATCH_RECORDS),
        defects=defects,
    )
