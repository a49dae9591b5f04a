"""Generates an untidy cluster, its clients and a fault from a seed."""

import random
from dataclasses import dataclass
from typing import Any

OFFSETS_TOPIC = "__consumer_offsets"
CONTROLLER_ID = 101

Properties = dict[str, Any]


@dataclass(frozen=True)
class Topic:
    assignment: list[list[int]]
    config: Properties


@dataclass(frozen=True)
class Group:
    topic: str
    members: int
    config: Properties


@dataclass(frozen=True)
class Fault:
    kind: str
    nodes: list[int]
    seconds: int


@dataclass(frozen=True)
class Case:
    racks: dict[int, str]
    """The rack of each broker."""
    voters: list[int]
    format_options: list[str]
    config: Properties
    topics: dict[str, Topic]
    producers: dict[str, Properties]
    """By topic."""
    groups: dict[str, Group]
    fault: Fault

    @property
    def nodes(self) -> list[int]:
        return sorted({*self.racks, *self.voters})


def host_name(node: int) -> str:
    """The name of a node in a scenario."""
    return f"c{node - CONTROLLER_ID + 1}" if node >= CONTROLLER_ID else f"b{node}"


def keeps_quorum(voters: list[int], lost: list[int]) -> bool:
    return 2 * len(set(voters) - set(lost)) > len(voters)


def generate_assignment(source: random.Random, brokers: list[int], partitions: int) -> list[list[int]]:
    replicas = min(len(brokers), source.choice([1, 2, 2, 2, 3, 3]))
    return [source.sample(brokers, replicas) for _ in range(partitions)]


def generate_topic(source: random.Random, brokers: list[int]) -> Topic:
    config: Properties = {}
    if source.random() < 0.6:
        config["min.insync.replicas"] = source.choice([1, 1, 2, 2, 3])
    if source.random() < 0.15:
        config["unclean.leader.election.enable"] = "true"
    return Topic(generate_assignment(source, brokers, source.randint(1, 3)), config)


def generate_producer(source: random.Random, request_timeout_ms: int) -> Properties:
    config: Properties = {"request.timeout.ms": request_timeout_ms, "linger.ms": source.choice([0, 5, 50])}
    guarantees: list[Properties] = [{}, {}, {}, {"acks": 1}, {"enable.idempotence": "false"}]
    config.update(source.choice(guarantees))
    if source.random() < 0.25:
        config["max.in.flight.requests.per.connection"] = 1
    if source.random() < 0.25:
        config["retry.backoff.ms"] = source.choice([20, 500])
    if source.random() < 0.25:
        config["delivery.timeout.ms"] = request_timeout_ms + 10_000
    if source.random() < 0.2:
        config["metadata.max.age.ms"] = 10_000
    return config


def generate_group(source: random.Random, topic: str, request_timeout_ms: int, has_kip_848: bool) -> Group:
    config: Properties = {"request.timeout.ms": request_timeout_ms, "auto.commit.interval.ms": 1000}
    if has_kip_848 and source.random() < 0.5:
        config["group.protocol"] = "consumer"
    else:
        assignor = source.choice(["RangeAssignor", "CooperativeStickyAssignor"])
        config["partition.assignment.strategy"] = f"org.apache.kafka.clients.consumer.{assignor}"
        config["session.timeout.ms"] = source.choice([10_000, 45_000])
    return Group(topic, source.choice([1, 1, 2]), config)


def generate_fault(
    source: random.Random, racks: dict[int, str], voters: list[int], session_ms: int, request_timeout_ms: int
) -> Fault:
    broker = source.choice(list(racks))
    rack = [other for other in racks if racks[other] == racks[broker]]
    pair = sorted(source.sample(sorted({*racks, *voters}), 2))
    nodes = source.choice([[broker], [broker], [broker], rack, rack, pair])

    # A controlled shutdown that takes the quorum with it is a race, and the loser waits for five minutes.
    kind = source.choice(["kill", "kill", "pause"] + (["stop"] if keeps_quorum(voters, nodes) else []))

    # The fault outlasts the failover. A request that waits for a lost follower blocks its connection until it times
    # out, and a client of a paused broker may have to wait for two timeouts.
    failover_ms = {"stop": 0, "kill": session_ms, "pause": session_ms + request_timeout_ms}[kind] + request_timeout_ms
    return Fault(kind, nodes, failover_ms // 1000 + 20)


def generate(seed: int) -> Case:
    source = random.Random(seed)
    layouts = [(3, [1, 2, 3]), (3, [1, 2, 3]), (3, [CONTROLLER_ID]), (3, [CONTROLLER_ID])]
    layouts += [(4, [1, 2, 3]), (4, [1, 2, 3, 4]), (3, [1])]
    count, voters = source.choice(layouts)
    brokers = list(range(1, count + 1))
    racks = dict(zip(brokers, source.sample(["east", "east", "west", "west", "south"], count), strict=True))

    release = source.choice(["3.7", "3.9", "4.0", "4.3", "4.3", "4.3"])
    format_options = ["--release-version", release]
    if release == "4.3" and source.random() < 0.3:
        format_options += ["--feature", "eligible.leader.replicas.version=0"]

    session_ms = source.choice([6000, 9000, 9000, 12_000])
    offsets = Topic(generate_assignment(source, brokers, source.randint(2, 4)), {"cleanup.policy": "compact"})
    config = {
        "broker.session.timeout.ms": session_ms,
        "broker.heartbeat.interval.ms": source.choice([1000, 2000, 2000]),
        "replica.lag.time.max.ms": source.choice([5000, 10_000, 30_000, 30_000]),
        "min.insync.replicas": source.choice([1, 2]),
        "offsets.topic.num.partitions": len(offsets.assignment),
    }

    names = ["orders", "clicks", "audit"][: source.randint(2, 3)]
    topics = {name: generate_topic(source, brokers) for name in names}
    request_timeout_ms = source.choice([4000, 8000, 15_000, 30_000])
    producers = {name: generate_producer(source, request_timeout_ms) for name in names}
    groups = {}
    for name in source.sample(["billing", "search", "fraud", "mail", "archive"], 2):
        groups[name] = generate_group(source, source.choice(names), request_timeout_ms, release >= "4.0")

    fault = generate_fault(source, racks, voters, session_ms, request_timeout_ms)
    return Case(racks, voters, format_options, config, {**topics, OFFSETS_TOPIC: offsets}, producers, groups, fault)
