"""Starts a case on Apache Kafka, imports the cluster, injects the fault and observes the clients."""

import json
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any

from cluster import (
    CONTROLLER_OFFSET,
    KAFKA_DIR,
    START_SECONDS_MAX,
    Command,
    Kafka,
    Process,
    archive_option,
    free_port,
    is_listening,
    node_properties,
    write_properties,
)
from outcome import Event, measure
from untidy import OFFSETS_TOPIC, Case, Fault, Group, Topic, host_name, keeps_quorum

# The workload's jar and the class-data archives.
BUILD = KAFKA_DIR / "differential"
WORKLOAD = BUILD / "workload.jar"
NODE_ARCHIVE = BUILD / "node.jsa"
RECOVERY_SECONDS_MAX = 60
SIGNALS = {"kill": signal.SIGKILL, "stop": signal.SIGTERM, "pause": signal.SIGSTOP}
JVM_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xms256m", "-Xmx256m"]
# The JVM's own warnings would go to standard output, among the events.
JVM_OPTIONS += ["-Xlog:disable"]
SMALL_NODE = {
    "auto.create.topics.enable": "false",
    "background.threads": 2,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "num.io.threads": 2,
    "num.network.threads": 1,
}

# Clusters start one at a time, so that their JVMs leave CPU time to those that are being observed.
STARTING = threading.Lock()
# Makes all cases end, with their processes.
CANCELLED = threading.Event()


class CaseError(Exception):
    """A case could not be carried out, so it says nothing about the prediction."""


class KafkaCluster:
    """The nodes and the clients of a case."""

    def __init__(self, case: Case, logs: Path) -> None:
        self.kafka = Kafka(jvm=JVM_OPTIONS)
        self.case = case
        self.logs = logs
        self.ports = {node: free_port() for node in case.nodes}
        self.bootstrap = ",".join(f"127.0.0.1:{self.ports[broker]}" for broker in case.racks)
        self.processes: dict[int | str, Process] = {}
        self.faulty: set[int] = set()
        self.events: list[Event] = []
        self.bytes_read = 0

    @contextmanager
    def running(self) -> Iterator[None]:
        self.logs.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory() as data:
            try:
                with STARTING:
                    self.start(Path(data))
                yield
            finally:
                for process in self.processes.values():
                    process.kill()

    def start(self, data: Path) -> None:
        if CANCELLED.is_set():
            raise CaseError("cancelled")

        plan = self.logs / "case.json"
        plan.write_text(json.dumps(asdict(self.case)))
        files = [self.write_config(node, data) for node in self.case.nodes]
        archive = archive_option(BUILD / "clients.jsa")
        clients = self.kafka.java(archive, "Workload", plan, self.bootstrap, *files, classes=WORKLOAD)
        with (self.logs / "clients.out").open("wb") as events:
            self.launch("clients", clients, stdout=events)
        self.require(lambda: bool(self.events), "the nodes were not formatted")
        self.start_nodes(self.case.nodes)
        self.require(lambda: self.is_served(0), "the clients did not start")

    def write_config(self, node: int, data: Path) -> Path:
        properties = {**SMALL_NODE, **self.case.config, "log.dirs": data / str(node)}
        properties |= node_properties(node, self.ports, self.case.racks, self.case.voters)
        if node in self.case.racks:
            properties["broker.rack"] = self.case.racks[node]
        return write_properties(self.logs / f"{node}.properties", properties)

    def launch(self, name: int | str, command: Command, **options: Any) -> None:
        # Linux shares CPU time between process sessions, so a starting JVM does not starve the others.
        self.processes[name] = Process(command, self.logs / f"{name}.log", start_new_session=True, **options)

    def start_nodes(self, nodes: list[int]) -> dict[int, int]:
        """Returns when each node began to accept connections."""
        for node in nodes:
            self.launch(node, self.kafka.node(self.logs / f"{node}.properties", archive_option(NODE_ARCHIVE)))
        self.faulty.clear()

        # A lost quorum returns with its controllers. Their brokers listen only after the old broker sessions have
        # expired, and that wait is for the simulation to predict.
        controllers = [] if keeps_quorum(self.case.voters, nodes) else self.case.voters
        listening_ns: dict[int, int] = {}

        def all_listen() -> bool:
            for node in set(nodes) - set(listening_ns):
                if is_listening(self.ports[node] + (CONTROLLER_OFFSET if node in controllers else 0)):
                    listening_ns[node] = time.time_ns()
            return len(listening_ns) == len(nodes)

        self.require(all_listen, "a node did not start")
        return listening_ns

    def read_events(self) -> None:
        with (self.logs / "clients.out").open("rb") as file:
            file.seek(self.bytes_read)
            for line in file:
                if not line.endswith(b"\n"):
                    break
                self.bytes_read += len(line)
                self.events.append(json.loads(line))

    def wait(self, seconds: float, until: Callable[[], bool] = lambda: False) -> bool:
        deadline = time.monotonic() + seconds
        while not until() and time.monotonic() < deadline:
            if CANCELLED.wait(0.1):
                raise CaseError("cancelled")
            for name, process in self.processes.items():
                if name not in self.faulty and not process.is_alive():
                    raise CaseError(f"a process exited; see {name}.log")
            self.read_events()
        return until()

    def require(self, condition: Callable[[], bool], otherwise: str) -> None:
        if not self.wait(START_SECONDS_MAX, condition):
            raise CaseError(otherwise)

    def is_served(self, first_event: int) -> bool:
        """Whether every partition has acknowledged a record and every group has committed, since this event."""
        succeeded = [event for event in self.events[first_event:] if event.get("outcome") == "ok"]
        served = {event.get("load") or (event["topic"], event["partition"]) for event in succeeded}
        partitions = sum(len(self.case.topics[topic].assignment) for topic in self.case.producers)
        return len(served) == partitions + len(self.case.groups)

    def inject(self, fault: Fault) -> dict[str, Any]:
        """Returns when each host came back, when the observation ended, and the outcome."""
        self.faulty.update(fault.nodes)
        fault_ns = time.time_ns()
        for node in fault.nodes:
            self.processes[node].child.send_signal(SIGNALS[fault.kind])
        self.wait(fault.seconds)

        if fault.kind == "pause":
            for node in fault.nodes:
                self.processes[node].child.send_signal(signal.SIGCONT)
            back_ns = dict.fromkeys(fault.nodes, time.time_ns())
        else:
            stopping = [self.processes[node] for node in fault.nodes]
            self.require(lambda: not any(process.is_alive() for process in stopping), "a node did not stop")
            back_ns = self.start_nodes(fault.nodes)

        # What does not recover has an outage until the end.
        self.wait(2)
        first_event = len(self.events)
        self.wait(RECOVERY_SECONDS_MAX, lambda: self.is_served(first_event))
        end = round((time.time_ns() - fault_ns) / 1e9, 2)
        self.processes["clients"].stop()
        self.read_events()

        back = {host_name(node): round((back_ns[node] - fault_ns) / 1e9, 2) for node in fault.nodes}
        outcome = measure(self.events, fault_ns, fault.seconds, end)
        return {"fault_ns": fault_ns, "back": back, "end": end, "outcome": asdict(outcome)}


def prepare() -> None:
    """Compiles the workload, and runs a single node once to record the archives that speed up a JVM's startup."""
    kafka = Kafka()
    source = Path(__file__).with_name("Workload.java")
    if NODE_ARCHIVE.exists() and NODE_ARCHIVE.stat().st_mtime > source.stat().st_mtime:
        return

    for archive in BUILD.glob("*.jsa"):
        archive.unlink()
    kafka.compile(BUILD / "classes", source)
    subprocess.run(["jar", "cf", WORKLOAD, "-C", BUILD / "classes", "."], check=True)

    topics = dict.fromkeys(["orders", OFFSETS_TOPIC], Topic([[1]], {}))
    groups = {name: Group("orders", 1, {"group.protocol": name}) for name in ["classic", "consumer"]}
    config = {"offsets.topic.num.partitions": 1}
    case = Case({1: "east"}, [1], [], config, topics, {"orders": {}}, groups, Fault("stop", [1], 0))
    cluster = KafkaCluster(case, BUILD)
    with cluster.running():
        cluster.processes["clients"].stop()
        cluster.processes[1].stop()


def observe(cluster: KafkaCluster, simctl: Path, scenario: Path) -> dict[str, Any]:
    """Writes the imported scenario, and returns what the fault did."""
    with cluster.running():
        cluster.wait(3)
        scenario.unlink(missing_ok=True)
        options = ["--from", f"kafka:{cluster.bootstrap}", "--watch", "10s", "--sample-records"]
        imported = subprocess.run([simctl, "init", scenario, *options], capture_output=True, text=True, check=False)
        if imported.returncode != 0:
            raise CaseError(f"the import failed: {imported.stderr.strip()}")
        return cluster.inject(cluster.case.fault)
