"""Generates a cluster, its clients and its faults from a seed, and writes them as a scenario."""

import json
import random
from dataclasses import dataclass, replace
from typing import Any

from untidy import (
    CONTROLLER_ID,
    Group,
    Properties,
    Topic,
    generate_assignment,
    generate_group,
    generate_producer,
    generate_topic,
    host_name,
    keeps_quorum,
)

# How long a plan goes on after its last fault began. A failover can take a broker session, an election and two request
# timeouts, so whatever still makes no progress after this time has stopped.
SETTLE_SECONDS = 80
RECOVERY_SECONDS = 20
# Even a brief fault can stall a group for a whole session of a member.
MIN_OBSERVED_SECONDS = 55
# The range of `startup` in examples/brokers/apache-kafka.toml.
KAFKA_STARTUP_SECONDS = (1, 3)
# The topics, with their records per second and partition. With equal rates, all producers would send in lockstep.
RATES = {"orders": 2.0, "clicks": 1.9, "audit": 1.7}

RESTARTING_FAULTS = ["kill", "stop", "power_off"]
NODE_FAULTS = [*RESTARTING_FAULTS, "pause", "isolate"]
# The numbers of brokers and of dedicated controllers. Without the latter, every broker is a voter.
LAYOUTS = [(3, 0), (3, 0), (3, 0), (4, 0), (5, 0), (3, 1), (3, 1), (4, 1), (2, 3)]
GROUP = "billing"


@dataclass(frozen=True)
class Fault:
    kind: str
    nodes: list[int]
    """Without nodes, the fault hits a member of the group. A cut drops the traffic between its two nodes."""
    start: int
    end: int
    """In seconds since the first fault."""

    def target(self) -> str | list[str]:
        hosts = [host_name(node) for node in self.nodes] or [f"read-{GROUP}-1"]
        if self.kind == "cut":
            return " | ".join(hosts)
        return hosts if len(hosts) > 1 else hosts[0]

    def describe(self) -> str:
        hosts = "+".join(map(host_name, self.nodes)) or "a consumer"
        return f"{self.kind} {hosts} {self.start}-{self.end} s"


@dataclass(frozen=True)
class Plan:
    seed: int
    brokers: int
    controllers: int
    config: Properties
    hardware: Properties
    offsets_assignment: list[list[int]]
    topics: dict[str, Topic]
    producers: dict[str, Properties]
    """By topic."""
    group: Group
    faults: list[Fault]

    @property
    def fault_seconds(self) -> int:
        return max(fault.end for fault in self.faults)

    def describe(self) -> str:
        return f"{self.brokers}+{self.controllers}: {', '.join(fault.describe() for fault in self.faults)}"


def generate_node_fault(source: random.Random, nodes: list[int], start: int, end: int) -> Fault:
    # `isolate` takes a single host.
    kinds = [kind for kind in NODE_FAULTS if kind != "isolate" or len(nodes) == 1]
    return Fault(source.choice(kinds), nodes, start, end)


def generate_faults(
    source: random.Random, shape: str, brokers: list[int], voters: list[int], replicas: list[int]
) -> list[Fault]:
    """Takes the replicas of one partition, with its leader first."""
    leader, follower = replicas[:2]
    victim = source.choice(replicas)
    other = source.choice(sorted({*brokers, *voters} - {victim}))

    if shape == "brief":
        return [generate_node_fault(source, [victim], 0, source.randint(1, 3))]
    if shape == "one node":
        return [generate_node_fault(source, [victim], 0, SETTLE_SECONDS)]
    if shape == "two at once":
        return [generate_node_fault(source, sorted([victim, other]), 0, SETTLE_SECONDS)]
    if shape == "two in turn":
        delay = source.choice([4, 20])
        end = delay + SETTLE_SECONDS
        return [generate_node_fault(source, [victim], 0, end), generate_node_fault(source, [other], delay, end)]
    if shape == "cut":
        # A link to one of several voters may have no traffic.
        peers = [follower, *voters] if len(voters) == 1 else [follower]
        return [Fault("cut", [leader, source.choice(peers)], 0, SETTLE_SECONDS)]
    if shape == "unclean":
        # The leader commits alone for a while, and fails just before its follower returns.
        absence = Fault(source.choice(["kill", "stop", "isolate"]), [follower], 0, 26)
        return [absence, Fault(source.choice(["kill", "power_off"]), [leader], 25, 25 + SETTLE_SECONDS)]
    return [Fault("kill", [], 0, source.randint(1, 3))]


def generate(seed: int) -> Plan:
    source = random.Random(seed)
    count, controllers = source.choice(LAYOUTS)
    brokers = list(range(1, count + 1))
    voters = list(range(CONTROLLER_ID, CONTROLLER_ID + controllers)) or brokers
    shape = source.choice(["brief", "one node", "two at once", "two in turn", "cut", "unclean"] * 2 + ["consumer"])

    config: Properties = {"min.insync.replicas": source.choice([1, 2])}
    if source.random() < 0.2:
        config["broker.session.timeout.ms"] = source.choice([6000, 12_000])
    if source.random() < 0.2:
        config["replica.lag.time.max.ms"] = source.choice([5000, 10_000])
    latency_us = source.choice([200, 1000, 5000])
    hardware = {
        "profile": "ideal",
        "link": {"latency": f"{latency_us}us", "jitter": f"{latency_us // 10}us"},
        "disk": {"fsync": source.choice(["500us", "2ms", "10ms"])},
    }

    # The faults aim at the first partition of `orders`, so that topic is replicated.
    topics = {name: generate_topic(source, brokers) for name in list(RATES)[: source.randint(2, 3)]}
    while len(topics["orders"].assignment[0]) == 1:
        topics["orders"] = generate_topic(source, brokers)
    if shape == "unclean":
        assignment = [replicas[:2] for replicas in topics["orders"].assignment]
        topics["orders"] = Topic(assignment, {"min.insync.replicas": 1, "unclean.leader.election.enable": "true"})
    for topic in topics.values():
        if source.random() < 0.25:
            topic.config["flush.messages"] = 1

    # A timeout near the broker session would race with the failover, and the seed would decide the outage.
    request_timeout_ms = source.choice([30_000, 30_000, 30_000, 20_000])
    producers = {name: generate_producer(source, request_timeout_ms) for name in topics}
    group = generate_group(source, source.choice(list(topics)), request_timeout_ms, has_kip_848=True)
    group = replace(group, members=min(group.members, len(topics[group.topic].assignment)))
    if source.random() < 0.3:
        group.config["group.instance.id"] = "member"

    faults = generate_faults(source, shape, brokers, voters, topics["orders"].assignment[0])
    # A controlled shutdown that takes the quorum with it is a race, and the loser waits for five minutes.
    if not keeps_quorum(voters, [node for fault in faults for node in fault.nodes]):
        faults = [replace(fault, kind="kill") if fault.kind == "stop" else fault for fault in faults]

    offsets_assignment = generate_assignment(source, brokers, 3)
    return Plan(seed, count, controllers, config, hardware, offsets_assignment, topics, producers, group, faults)


def format_value(value: Any) -> str:
    """As inline TOML."""
    if isinstance(value, dict):
        return "{ " + ", ".join(f'"{key}" = {format_value(inner)}' for key, inner in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(format_value, value)) + "]"
    return json.dumps(value)


def format_assignment(assignment: list[list[int]]) -> str:
    return ",".join(":".join(map(str, replicas)) for replicas in assignment)


def fault_table(fault: Fault, startup_seconds: float) -> Properties:
    seconds: float = fault.end - fault.start
    end_key = "restart_after" if fault.kind in RESTARTING_FAULTS else "for"
    if end_key == "restart_after" and fault.nodes:
        seconds += startup_seconds
    return {"at": f"faults + {fault.start}s", fault.kind: fault.target(), end_key: f"{seconds:.2f}s"}


def format_scenario(plan: Plan, seed: int, *, is_for_model: bool) -> str:
    """The scenario for the run with this seed."""
    source = random.Random(seed)
    # Otherwise the faults of all seeds would begin at about the same point between two heartbeats.
    idle_seconds = source.uniform(0.1, 4)
    # Wavetank's nodes start at once, so they restart later.
    startup_seconds = source.uniform(*KAFKA_STARTUP_SECONDS) if is_for_model else 0

    tables: dict[str, Properties] = {}
    tables["cluster"] = {
        "brokers": plan.brokers,
        "controllers": plan.controllers,
        "conduct": "kafka",
        "config": plan.config,
        "offsets_assignment": format_assignment(plan.offsets_assignment),
    }
    tables["hardware"] = plan.hardware

    for name, topic in plan.topics.items():
        tables[f"topics.{name}"] = {"assignment": format_assignment(topic.assignment), "config": topic.config}
        tables[f"load.write-{name}"] = {
            "produce": name,
            "rate": f"{RATES[name] * len(topic.assignment):.1f}/s",
            "record": "100B",
            "partitioner": "round-robin",
            "config": plan.producers[name],
        }
    tables[f"load.read-{GROUP}"] = {
        "consume": plan.group.topic,
        "group": GROUP,
        "clients": plan.group.members,
        "config": plan.group.config,
    }

    loads = [name.removeprefix("load.") for name in tables if name.startswith("load.")]
    tables["timeline"] = {
        "phases": [
            {"name": "idle", "for": f"{idle_seconds:.2f}s", "measure": False, "pause": loads},
            {"name": "warmup", "for": "6s", "measure": False, "resume": loads},
            {"name": "steady", "for": "10s"},
            {"name": "faults", "for": f"{max(plan.fault_seconds + RECOVERY_SECONDS, MIN_OBSERVED_SECONDS)}s"},
        ],
        "faults": [fault_table(fault, startup_seconds) for fault in plan.faults],
        "early_end": True,
    }
    tables["expect"] = {"keep": "nothing", "allow": [{"what": "quorum-loss", "why": "the faults are generated"}]}

    lines = ["schema = 2", f'name = "plan-{plan.seed}"', 'about = "A plan of scripts/check/kafka-model."']
    for name, table in tables.items():
        lines += ["", f"[{name}]", *(f"{key} = {format_value(value)}" for key, value in table.items())]
    return "\n".join(lines) + "\n"
