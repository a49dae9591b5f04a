"""The clusters of the table. Each has SASL with the super user `admin` and the user `team`, and ACLs."""

import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cluster import CLUSTER_ID, ROOT, Kafka, free_ports, running, write_properties
from old_versions import proxy

CACHE = ROOT / "target" / "clusters"
PASSWORD = "not-a-secret"
PREFIX = "team."
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
# kfake has no releases, and names an older franz-go than it needs.
KFAKE = ["github.com/twmb/franz-go@v1.22.6", "github.com/twmb/franz-go/pkg/kfake@v0.0.0-20260918054303-01f206a7e32c"]
FETCH, LIST_OFFSETS, METADATA, OFFSET_FETCH, FIND_COORDINATOR, DELETE_TOPICS = 1, 2, 3, 9, 10, 20
REDPANDA = {METADATA: 8, FETCH: 11, LIST_OFFSETS: 4, FIND_COORDINATOR: 3, OFFSET_FETCH: 7, DELETE_TOPICS: 5}
EVENT_HUBS = {METADATA: 5, FETCH: 6}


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


def write_config(file: Path, listeners: Mapping[str, int], more: Mapping[str, object]) -> Path:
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
    return write_properties(file, {**properties, **more})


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


@contextmanager
def kafka_with_zookeeper(version: str, _simctl: Path, folder: Path) -> Iterator[Ports]:
    """Two brokers, of which only the controller creates and deletes topics."""
    release = Kafka(version)
    zookeeper, *ports = free_ports(5)
    settings = {"dataDir": folder / "zookeeper", "clientPort": zookeeper, "clientPortAddress": "127.0.0.1"}
    file = write_properties(folder / "zookeeper.properties", settings | {"admin.enableServer": "false"})
    with ExitStack() as stack:
        command = release.java("org.apache.zookeeper.server.ZooKeeperServerMain", file)
        stack.enter_context(running(command, folder / "zookeeper.log", zookeeper))
        for node in (0, 1):
            more = {"broker.id": node, "zookeeper.connect": f"127.0.0.1:{zookeeper}"}
            more["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
            listeners = {"CLIENTS": ports[node], "INSIDE": ports[node + 2]}
            file = write_config(folder / f"{node}.properties", listeners, more)
            stack.enter_context(running(release.node(file), folder / f"{node}.log", ports[node]))
        yield Ports(clients=ports[1], administrator=ports[1])


@contextmanager
def kafka(version: str, _simctl: Path, folder: Path) -> Iterator[Ports]:
    release = Kafka(version)
    clients, inside, controller = free_ports(3)
    listeners = {"CLIENTS": clients, "INSIDE": inside, "CONTROLLER": controller}
    file = write_config(folder / "1.properties", listeners, of_quorum(controller))
    release.format(file)
    with running(release.node(file), folder / "1.log", clients):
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
    with running([module / "brokers", PASSWORD, *map(str, ports)], folder / "kfake.log", ports[2]):
        yield Ports(clients=ports[2], administrator=ports[2])


@contextmanager
def wavetank(newest: Mapping[int, int], simctl: Path, folder: Path) -> Iterator[Ports]:
    front, clients, direct, inside, controller = free_ports(5)
    listeners = {"CLIENTS": clients, "DIRECT": direct, "INSIDE": inside, "CONTROLLER": controller}
    more = of_quorum(controller) | {"cluster.id": CLUSTER_ID}
    more["advertised.listeners"] = addresses({"CLIENTS": front, "DIRECT": direct, "INSIDE": inside})
    file = write_config(folder / "1.properties", listeners, more)
    with running([simctl, "serve", "--config", file], folder / "1.log", clients), proxy(front, clients, newest):
        yield Ports(clients=front, administrator=direct)


KINDS = [
    Kind("kafka-2.8", "Kafka 2.8.2 with ZooKeeper, 2 brokers", partial(kafka_with_zookeeper, "2.8.2")),
    Kind("kafka-3.9", "Kafka 3.9.1", partial(kafka, "3.9.1")),
    Kind("kafka-4.3", "Kafka 4.3.1", partial(kafka, "4.3.1")),
    Kind("kfake", "franz-go's kfake, 3 brokers", kfake),
    Kind("redpanda-versions", "Wavetank with Redpanda's versions", partial(wavetank, REDPANDA)),
    Kind("event-hubs-versions", "Wavetank with Event Hubs' versions", partial(wavetank, EVENT_HUBS)),
]
