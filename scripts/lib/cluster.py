"""The scripts' launcher: finds programs and free ports, and runs nodes of Wavetank or Apache Kafka on 127.0.0.1."""

import argparse
import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any, Self

ROOT = Path(__file__).resolve().parents[2]
CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAABQ"
# What a Wavetank node prints when clients can use it.
READY = b"connect with"
START_SECONDS_MAX = 300
STOP_SECONDS_MAX = 120

# A node's controller listens so far above its port for clients.
CONTROLLER_OFFSET = 10_000
# These and their controllers' ports avoid those of `cargo test`, and those of outgoing connections. Each script
# begins at a random place, so that two scripts rarely collide.
PORTS = deque(range(13_000, 19_000, 10))
PORTS.rotate(random.randrange(len(PORTS)))
PORTS_LOCK = threading.Lock()

# The reference broker: the golden files and the recorded results come from this release.
KAFKA_VERSION = os.environ.get("KAFKA_VERSION", "4.3.1")
KAFKA_DIR = Path(os.environ.get("APACHE_KAFKA_DIR", "target/apache-kafka")).resolve()
LOG4J = ["org.apache.logging.log4j:log4j-core:2.26.1", "org.apache.logging.log4j:log4j-slf4j-impl:2.26.1"]
# A JVM that starts quickly, and one whose speed is worth measuring.
QUICK_JVM = ("-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
SERVER_JVM = ("-Xms768m", "-Xmx768m", "-XX:+UseG1GC")

type Command = Sequence[str | Path]
type Properties = Mapping[str, object]


class StartError(Exception):
    """The nodes cannot be started."""


def program(name: str) -> Path:
    """The argparse type of a program such as simctl, given by its path or by its name on the PATH."""
    found = shutil.which(name) or shutil.which(Path(name).absolute())
    if not found:
        raise argparse.ArgumentTypeError(f"{name} is not a program")
    return Path(found).absolute()


def broker_program() -> Path:
    """The `wavetank-broker` that $BROKER names, or else that of this clone, which is built first."""
    if "BROKER" in os.environ:
        return Path(os.environ["BROKER"]).resolve()
    build = ["cargo", "build", "--quiet", "--package", "wavetank-server", "--bin", "wavetank-broker"]
    subprocess.run(build, check=True, cwd=ROOT)
    return ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug/wavetank-broker"


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def free_ports(count: int) -> range:
    """Up to ten consecutive ports, which the next calls do not return. Those of their controllers are free too."""
    assert count <= 10
    with PORTS_LOCK:
        for _ in range(len(PORTS)):
            PORTS.rotate()
            ports = range(PORTS[0], PORTS[0] + count)
            if all(is_free(port) and is_free(port + CONTROLLER_OFFSET) for port in ports):
                return ports
    raise StartError("no free ports")


def free_port() -> int:
    return free_ports(1)[0]


def wait_for(condition: Callable[[], bool], seconds: float, pause: float = 0.25) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause)
    return True


def node_properties(
    node: int, ports: Mapping[int, int], brokers: Collection[int] = (), voters: Collection[int] = ()
) -> dict[str, object]:
    """The roles and listeners of a node. `ports` is by node id. By default all nodes are brokers and voters."""
    controllers = {voter: f"127.0.0.1:{ports[voter] + CONTROLLER_OFFSET}" for voter in voters or ports}
    listeners = {}
    if node in (brokers or ports):
        listeners["broker"] = f"PLAINTEXT://127.0.0.1:{ports[node]}"
    if node in controllers:
        listeners["controller"] = f"CONTROLLER://{controllers[node]}"
    return {
        "node.id": node,
        "process.roles": ",".join(listeners),
        "listeners": ",".join(listeners.values()),
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": ",".join(f"{voter}@{address}" for voter, address in controllers.items()),
    }


def set_options(properties: Properties) -> list[str]:
    return [f"--set={name}={value}" for name, value in properties.items()]


def write_properties(file: Path, properties: Properties) -> Path:
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return file


class Process:
    """A started program, which a `with` block kills in the end. It logs to `log`, or else to our standard error.

    It is ready when it listens at `port`, or without one when it prints that it is, as Wavetank does.
    `options` are those of Popen.
    """

    def __init__(self, command: Command, log: Path | None = None, port: int | None = None, **options: Any) -> None:
        self.command = command
        self.log = log
        self.port = port
        self.options = options
        self.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        """Starts it, or starts it again after its end, without waiting."""
        self.printed = tempfile.TemporaryFile()  # noqa: SIM115 (`kill` closes it)
        with self.log.open("ab") if self.log else nullcontext() as log:
            output = log if self.port else self.printed
            options: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": log, **self.options}
            self.child: subprocess.Popen[Any] = subprocess.Popen(self.command, **options)

    @property
    def pid(self) -> int:
        return self.child.pid

    def is_alive(self) -> bool:
        return self.child.poll() is None

    def is_ready(self) -> bool:
        return is_listening(self.port) if self.port else READY in os.pread(self.printed.fileno(), 1 << 16, 0)

    def wait_until_ready(self) -> None:
        if not wait_for(lambda: self.is_ready() or not self.is_alive(), START_SECONDS_MAX, pause=0.02):
            raise self.start_error("did not get ready")
        if not self.is_alive():
            raise self.start_error("has ended")

    def start_error(self, what: str) -> StartError:
        if self.log is None:
            return StartError(f"a node {what}")
        return StartError(f"a node {what}; {self.log} has:\n{self.log.read_text(errors='replace')}")

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()
        self.printed.close()

    def stop(self) -> bool:
        """Ends it by SIGTERM, and returns whether it has stopped in good order."""
        self.child.terminate()
        return self.wait_for_end()

    def wait_for_end(self) -> bool:
        """Kills it if it takes too long, and returns whether it has stopped in good order."""
        wait_for(lambda: not self.is_alive(), STOP_SECONDS_MAX, pause=0.02)
        self.kill()
        return self.child.returncode == 0


@contextmanager
def running(command: Command, log: Path | None = None, port: int | None = None) -> Iterator[Process]:
    """A process that is ready for clients, and is killed in the end."""
    with Process(command, log, port) as process:
        process.wait_until_ready()
        yield process


class Cluster:
    """Started processes by their node ids, and the ports for clients."""

    def __init__(self, processes: Mapping[int, Process], ports: range, folder: Path) -> None:
        self.processes = processes
        self.ports = ports
        self.folder = folder

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def wait_until_ready(self) -> None:
        for process in self.processes.values():
            process.wait_until_ready()

    def ended(self) -> list[int]:
        return [number for number, process in self.processes.items() if not process.is_alive()]

    def kill(self) -> None:
        for process in self.processes.values():
            process.kill()

    def stop(self) -> list[int]:
        """Stops all at once, and returns those that have not stopped in good order."""
        for process in self.processes.values():
            process.child.terminate()
        return [number for number, process in self.processes.items() if not process.wait_for_end()]


def separate_nodes(command: Command, count: int, folder: Path) -> Cluster:
    """Starts Wavetank nodes that can be killed and started one by one. Node i has `folder`/i and `folder`/i.log."""
    ports = free_ports(count)
    nodes = dict(enumerate(ports, start=1))
    processes = {}
    for node in nodes:
        properties = node_properties(node, nodes) | {"cluster.id": CLUSTER_ID, "log.dirs": folder / str(node)}
        processes[node] = Process([*command, *set_options(properties)], folder / f"{node}.log")
    return Cluster(processes, ports, folder)


def nodes_with_parent(command: Command, count: int, folder: Path) -> Cluster:
    """Starts Wavetank nodes by `--brokers`. The only process of the cluster starts and stops them all."""
    ports = free_ports(count)
    options = [f"--brokers={count}", f"--data={folder}", f"--listen=127.0.0.1:{ports[0]}"]
    return Cluster({1: Process([*command, *options], folder / "1.log")}, ports, folder)


def kafka_artifacts(version: str) -> list[str]:
    return [f"org.apache.kafka:{name}:{version}" for name in ("kafka_2.13", "kafka-tools")]


def fetch_jars(folder: Path, artifacts: Sequence[str]) -> None:
    """Fills `folder`/libs with these artifacts, each GROUP:NAME:VERSION, and their dependencies."""
    parts = [artifact.split(":") for artifact in artifacts]
    if all((folder / f"libs/{name}-{version}.jar").exists() for _, name, version in parts):
        return
    if not shutil.which("mvn"):
        raise StartError(f"Maven is needed to install Apache Kafka in {folder}")

    coordinates = "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>"
    dependencies = "".join(f"<dependency>{coordinates.format(*part)}</dependency>\n" for part in parts)
    project = f"<modelVersion>4.0.0</modelVersion>{coordinates.format('local', 'apache-kafka', 1)}"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "pom.xml").write_text(f"<project>{project}<dependencies>\n{dependencies}</dependencies></project>\n")
    maven = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"]
    if subprocess.call(maven, cwd=folder, stdout=sys.stderr) != 0:
        raise StartError(f"Maven could not install Apache Kafka in {folder}")


def archive_option(archive: Path) -> str:
    """The first JVM that stops cleanly archives its classes, which makes all later starts cheaper."""
    return f"-XX:{'SharedArchiveFile' if archive.exists() else 'ArchiveClassesAtExit'}={archive}"


class Kafka:
    """A release of Apache Kafka, which is installed from Maven Central if it is missing."""

    # The id of a controller that is not a broker.
    CONTROLLER = 101

    def __init__(self, version: str = KAFKA_VERSION, jvm: Sequence[str] = QUICK_JVM) -> None:
        self.home = KAFKA_DIR if version == KAFKA_VERSION else Path(f"{KAFKA_DIR}-{version}")
        self.jars = f"{self.home}/libs/*"
        self.jvm = jvm
        fetch_jars(self.home, kafka_artifacts(version) + LOG4J)

    def java(self, *words: str | Path, classes: Path | None = None) -> Command:
        """The command of a JVM with Kafka's jars, and these classes. Kafka logs warnings to standard error."""
        logging = f"-Dlog4j2.configurationFile={Path(__file__).with_name('log4j2.properties')}"
        return ["java", *self.jvm, logging, "-cp", f"{self.jars}:{classes}" if classes else self.jars, *words]

    def compile(self, classes: Path, *sources: Path) -> None:
        subprocess.run(["javac", "-proc:none", "-cp", self.jars, "-d", classes, *sources], check=True)

    def format(self, config: Path, *options: str, cluster_id: str = CLUSTER_ID) -> None:
        tool = ["-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "-t", cluster_id]
        # A user's name in the options need not be ASCII.
        environment = os.environ | {"LC_ALL": "C.UTF-8"}
        subprocess.run(self.java(*tool, "-c", config, *options), check=True, env=environment, stdout=subprocess.DEVNULL)

    def node(self, config: Path, *java_options: str) -> Command:
        return self.java(*java_options, "kafka.Kafka", config)

    def start_cluster(
        self, ports: range, folder: Path, more: Properties, has_own_controller: bool = False, **options: Any
    ) -> Cluster:
        """Starts a new cluster with a broker at each port. Node i has i.properties, i.log and data{i} in `folder`."""
        brokers = dict(enumerate(ports, start=1))
        controllers = {self.CONTROLLER: ports.stop} if has_own_controller else {}
        nodes = controllers | brokers
        replicas = min(3, len(brokers))
        common = {"group.initial.rebalance.delay.ms": 0}
        for prefix in "default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic":
            common[f"{prefix}.replication.factor"] = replicas
        for name in "min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr":
            common[name] = max(1, replicas - 1)

        configs = {}
        folder.mkdir(parents=True, exist_ok=True)
        for node in nodes:
            data = folder / f"data{node}"
            shutil.rmtree(data, ignore_errors=True)
            properties = {**node_properties(node, nodes, brokers, controllers), "log.dirs": data, **common}
            if node in brokers:
                properties["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{brokers[node]}"
            configs[node] = write_properties(folder / f"{node}.properties", {**properties, **more})
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.format, configs.values()))

        processes = {}
        for node, config in configs.items():
            port = brokers.get(node, nodes[node] + CONTROLLER_OFFSET)
            processes[node] = Process(self.node(config), folder / f"{node}.log", port, **options)
        return Cluster(processes, ports, folder)
