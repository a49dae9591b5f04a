"""The clusters of the table. Each has SASL with the super user `admin` and the user `team`, and ACLs."""

import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cluster import ROOT, Command, StartError, is_free
from old_versions import proxy

CACHE = ROOT / "target" / "clusters"
PASSWORD = "not-a-secret"
PREFIX = "team."
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
# kfake has no releases, and names an older franz-go than it needs.
KFAKE = ["github.com/twmb/franz-go@v1.22.6", "github.com/twmb/franz-go/pkg/kfake@v0.0.0-20260918054303-01f206a7e32c"]
START_SECONDS_MAX = 180
FETCH, LIST_OFFSETS, METADATA, OFFSET_FETCH, FIND_COORDINATOR, DELETE_TOPICS = 1, 2, 3, 9, 10, 20
REDPANDA = {METADATA: 8, FETCH: 11, LIST_OFFSETS: 4, FIND_COORDINATOR: 3, OFFSET_FETCH: 7, DELETE_TOPICS: 5}
EVENT_HUBS = {METADATA: 5, FETCH: 6}
# SLF4J comes first, so that Maven takes its version of slf4j-api and not Kafka's.
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>local</groupId><artifactId>kafka</artifactId>
<version>1</version><dependencies>
<dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>2.0.20</version></dependency>
<dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>{}</version></dependency>
</dependencies></project>"""

UNUSED_PORTS = iter(range(25100, 29000))
PORTS_LOCK = threading.Lock()


@dataclass
class Ports:
    clients: int
    # It has the broker's own versions.
    administrator: int


@dataclass
class Kind:
    name: str
    title: str
    # It gets simctl, and a folder.
    run: Callable[[Path, Path], AbstractContextManager[Ports]]


def free_ports(count: int) -> list[int]:
    with PORTS_LOCK:
        return [next(port for port in UNUSED_PORTS if is_free(port)) for _ in range(count)]


@contextmanager
def started(command: Command, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("wb") as file:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def await_port(process: subprocess.Popen[bytes], port: int, folder: Path) -> None:
    deadline = time.monotonic() + START_SECONDS_MAX
    while process.poll() is None and time.monotonic() < deadline:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.1)
    raise StartError(f"nothing listens at port {port}; the logs are in {folder}")


def write_properties(file: Path, listeners: Mapping[str, int], more: Mapping[str, object]) -> Path:
    """Those of a broker. The listeners INSIDE and CONTROLLER have no login."""
    protocols = {name: "PLAINTEXT" if name in ("INSIDE", "CONTROLLER") else "SASL_PLAINTEXT" for name in listeners}
    users = f'{PLAIN} required user_admin="{PASSWORD}" user_team="{PASSWORD}";'
    properties: dict[str, object] = {
        "listeners": addresses(listeners),
        "advertised.listeners": addresses({name: port for name, port in listeners.items() if name != "CONTROLLER"}),
        "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()),
        "inter.broker.listener.name": "INSIDE",
        "sasl.enabled.mechanisms": "PLAIN",
        "super.users": "User:admin;User:ANONYMOUS",
        "log.dirs": file.with_suffix(""),
        "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 2,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 2,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
    }
    for name, protocol in protocols.items():
        if protocol != "PLAINTEXT":
            properties[f"listener.name.{name.lower()}.plain.sasl.jaas.config"] = users
    file.write_text("".join(f"{name}={value}\n" for name, value in {**properties, **more}.items()))
    return file


def addresses(listeners: Mapping[str, int]) -> str:
    return ",".join(f"{name}://127.0.0.1:{port}" for name, port in listeners.items())


def of_quorum(controller: int) -> dict[str, object]:
    return {
        "node.id": 1,
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{controller}",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    }


def java_with_kafka(version: str) -> list[str]:
    folder = CACHE / f"kafka-{version}"
    if not (folder / "installed").exists():
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "pom.xml").write_text(POM.format(version))
        subprocess.run(["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"], cwd=folder, check=True)
        (folder / "installed").touch()
    quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
    return ["java", "-Xmx400m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", quiet, "-cp", f"{folder}/libs/*"]


@contextmanager
def kafka_with_zookeeper(version: str, _simctl: Path, folder: Path) -> Iterator[Ports]:
    """Two brokers, of which only the controller creates and deletes topics."""
    java = java_with_kafka(version)
    zookeeper, *ports = free_ports(5)
    settings = folder / "zookeeper.properties"
    lines = [f"dataDir={folder}/zookeeper", f"clientPort={zookeeper}", "clientPortAddress=127.0.0.1"]
    settings.write_text("\n".join([*lines, "admin.enableServer=false\n"]))
    with ExitStack() as stack:
        command: Command = [*java, "org.apache.zookeeper.server.ZooKeeperServerMain", settings]
        await_port(stack.enter_context(started(command, folder / "zookeeper.log")), zookeeper, folder)
        for node in (0, 1):
            more = {"broker.id": node, "zookeeper.connect": f"127.0.0.1:{zookeeper}"}
            more["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
            file = write_properties(folder / f"{node}.properties", {"CLIENTS": ports[node], "INSIDE": ports[node + 2]}, more)
            broker = stack.enter_context(started([*java, "kafka.Kafka", file], folder / f"{node}.log"))
            await_port(broker, ports[node], folder)
        yield Ports(clients=ports[1], administrator=ports[1])


@contextmanager
def kafka(version: str, _simctl: Path, folder: Path) -> Iterator[Ports]:
    java = java_with_kafka(version)
    clients, inside, controller = free_ports(3)
    listeners = {"CLIENTS": clients, "INSIDE": inside, "CONTROLLER": controller}
    file = write_properties(folder / "1.properties", listeners, of_quorum(controller))
    storage: Command = [*java, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAABQ", "-c", file]
    subprocess.run(storage, check=True, stdout=subprocess.DEVNULL)
    with started([*java, "kafka.Kafka", file], folder / "1.log") as broker:
        await_port(broker, clients, folder)
        yield Ports(clients=clients, administrator=clients)


@contextmanager
def kfake(_simctl: Path, folder: Path) -> Iterator[Ports]:
    module = CACHE / "kfake"
    module.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(Path(__file__).with_name("kfake.go"), module / "main.go")
    (module / "go.mod").write_text("module brokers\n")
    subprocess.run(["go", "get", *KFAKE], cwd=module, check=True)
    subprocess.run(["go", "build", "-buildvcs=false", "."], cwd=module, check=True)
    ports = free_ports(3)
    with started([module / "brokers", PASSWORD, *map(str, ports)], folder / "kfake.log") as brokers:
        await_port(brokers, ports[2], folder)
        yield Ports(clients=ports[2], administrator=ports[2])


@contextmanager
def wavetank(newest: Mapping[int, int], simctl: Path, folder: Path) -> Iterator[Ports]:
    front, clients, direct, inside, controller = free_ports(5)
    listeners = {"CLIENTS": clients, "DIRECT": direct, "INSIDE": inside, "CONTROLLER": controller}
    more = of_quorum(controller) | {"cluster.id": "AAAAAAAAAAAAAAAAAAAABQ"}
    more["advertised.listeners"] = addresses({"CLIENTS": front, "DIRECT": direct, "INSIDE": inside})
    file = write_properties(folder / "1.properties", listeners, more)
    with started([simctl, "serve", "--config", file], folder / "1.log") as broker, proxy(front, clients, newest):
        await_port(broker, clients, folder)
        yield Ports(clients=front, administrator=direct)


KINDS = [
    Kind("kafka-2.8", "Kafka 2.8.2 with ZooKeeper, 2 brokers", partial(kafka_with_zookeeper, "2.8.2")),
    Kind("kafka-3.9", "Kafka 3.9.1", partial(kafka, "3.9.1")),
    Kind("kafka-4.3", "Kafka 4.3.1", partial(kafka, "4.3.1")),
    Kind("kfake", "franz-go's kfake, 3 brokers", kfake),
    Kind("redpanda-versions", "Wavetank with Redpanda's versions", partial(wavetank, REDPANDA)),
    Kind("event-hubs-versions", "Wavetank with Event Hubs' versions", partial(wavetank, EVENT_HUBS)),
]
