"""Runs a reproduction on a temporary Kafka cluster on 127.0.0.1."""
import argparse
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from relay import Relay

REPRODUCED, NOT_REPRODUCED, INCONCLUSIVE = 0, 1, 2
HERE = Path(__file__).resolve().parent
CLUSTER_ID = "cmVwcm9kdWN0aW9uLTAwMQ"
# Everything else has Kafka's default, unless a script sets it.
PROPERTIES = {
    "controller.listener.names": "CONTROLLER",
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
}
SINGLE_BROKER = {
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
}


class ClientError(Exception):
    """An exception of the Java client."""


def require(condition: bool, what: str) -> None:
    if not condition:
        raise RuntimeError(f"expected {what}")


def happens_within(seconds: float, condition: Callable[[], object], interval: float = 0.5) -> bool:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with suppress(ClientError):
            if condition():
                return True
        time.sleep(interval)
    return False


def wait_for(what: str, condition: Callable[[], object]) -> None:
    require(happens_within(120, condition), what)


def report(what: str, expected: object, control: object, observed: object) -> bool:
    """Prints a result, and returns whether it differs from the expected one. The control must not differ."""
    print(f"{what}\n  expected: {expected}\n  control:  {control}\n  observed: {observed}")
    require(control == expected, "a correct result in the control")
    return observed != expected


class Client:
    """A JVM that runs Client.java."""

    def __init__(self, cluster: Cluster, node: int, bootstrap: str = "bootstrap.servers") -> None:
        port = cluster.port(node, "PLAINTEXT" if bootstrap == "bootstrap.servers" else "CONTROLLER")
        command = [*cluster.java, str(HERE / "Client.java"), bootstrap, f"127.0.0.1:{port}"]
        self.process = cluster.spawn(command, "client.log", stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def call(self, method: str, *arguments: object) -> Any:
        assert self.process.stdin and self.process.stdout
        print(json.dumps([method, *arguments]), file=self.process.stdin, flush=True)
        response = json.loads(self.process.stdout.readline())
        if "error" in response:
            raise ClientError(response["error"])
        return response["result"]

    def create_topic(
        self, topic: str, replicas: list[int], properties: dict[str, str] | None = None, partitions: int = 1
    ) -> None:
        wait_for("live brokers", lambda: set(replicas) <= set(self.call("listBrokers")))
        self.call("createTopic", topic, partitions, replicas, properties or {})
        self.await_state(topic, isr=sorted(replicas))

    def await_state(self, topic: str, **state: object) -> None:
        wait_for(f"{state} in {topic}", lambda: state.items() <= self.call("describe", topic).items())

    def write(self, topic: str, keys: Iterable[object], value: str | None = "value") -> None:
        for key in keys:
            self.call("send", topic, str(key), value)
            require(self.call("awaitAcks", 60) == 1, "an acknowledgement")

    def read_keys(self, topic: str) -> list[int]:
        return [int(key) for key, _ in self.call("read", topic, True)]

    def read_value(self, topic: str, key: str, check_crcs: bool = True) -> str | None:
        return dict(self.call("read", topic, check_crcs)).get(key)


class Node:
    """A broker, a controller or both. Node 1 is the only voter, unless the properties say otherwise."""

    def __init__(
        self, cluster: Cluster, number: int, roles: str, properties: dict[str, Any] | None = None, relay: bool = False
    ) -> None:
        self.cluster = cluster
        self.number = number
        self.data = cluster.directory / f"data{number}"
        self.is_formatted = False

        names = [{"broker": "PLAINTEXT", "controller": "CONTROLLER"}[role] for role in roles.split(",")]
        advertised = {name: cluster.port(number, name) for name in names}
        self.ports = dict(advertised)
        if relay:
            self.ports[names[0]] += 20
            self.relay = Relay(advertised[names[0]], self.ports[names[0]])

        self.properties = PROPERTIES | {
            "node.id": number,
            "process.roles": roles,
            "log.dirs": self.data,
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in self.ports.items()),
            "advertised.listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in advertised.items()),
            "controller.quorum.voters": f"1@127.0.0.1:{cluster.port(1, 'CONTROLLER')}",
        } | (properties or {})

    def start(self, environment: dict[str, str] | None = None, initial_controllers: str = "") -> Node:
        cluster = self.cluster
        file = cluster.directory / f"node{self.number}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in self.properties.items() if value is not None))

        if cluster.wavetank:
            command = [cluster.wavetank, "--config", str(file), "--set", f"cluster.id={CLUSTER_ID}"]
            command += ["--set", "wavetank.conduct=kafka"]
            if initial_controllers:
                command += ["--set", f"wavetank.initial.controllers={initial_controllers}"]
        else:
            command = [*cluster.java, "kafka.Kafka", str(file)]
            if not self.is_formatted:
                voters = ["--initial-controllers", initial_controllers] if initial_controllers else []
                cluster.client.call("format", ["format", "-t", CLUSTER_ID, "-c", str(file), *voters])
                self.is_formatted = True

        self.process = cluster.spawn(command, f"node{self.number}.log", env=os.environ | (environment or {}))
        for port in self.ports.values():
            self.await_listener(port)
        return self

    def await_listener(self, port: int) -> None:
        def is_listening() -> bool:
            require(self.process.poll() is None, f"node {self.number} to keep running")
            with socket.socket() as connection:
                return connection.connect_ex(("127.0.0.1", port)) == 0

        wait_for(f"a listener on port {port}", is_listening)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(120)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def list_segments(self, topic: str) -> list[Path]:
        return sorted(self.data.glob(f"{topic}-0/*.log"))


class Cluster:
    def __init__(self, options: argparse.Namespace, bootstrap_node: int) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="kafka-reproduction-"))
        self.first_port: int = options.port
        self.wavetank: str | None = options.wavetank
        self.processes: list[subprocess.Popen[str]] = []
        self.java = ["java", "-Xmx300m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{options.libs}/*"]
        self.java.append(f"-Dlog4j2.configurationFile={HERE}/log4j2.properties")
        self.client = Client(self, bootstrap_node)

    def port(self, node: int, listener: str) -> int:
        return self.first_port + node + (10 if listener == "CONTROLLER" else 0)

    def spawn(self, command: list[str], log_name: str, **options: Any) -> subprocess.Popen[str]:
        with (self.directory / log_name).open("a") as log:
            options.setdefault("stdout", log)
            self.processes.append(subprocess.Popen(command, stderr=log, text=True, **options))
        return self.processes[-1]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__)
    parser.add_argument("libs", type=Path, help="the directory of Kafka's jars")
    parser.add_argument("--port", type=int, default=23000, help="the first of 40 free ports (default: %(default)s)")
    parser.add_argument("--keep", action="store_true", help="keep the logs and data")
    parser.add_argument("--wavetank", metavar="PROGRAM", help="run this wavetank-broker instead of Kafka's server")
    options = parser.parse_args()

    if not any(options.libs.glob("kafka_2*.jar")):
        parser.error(f"{options.libs} does not contain Kafka's jars")
    if not shutil.which("javac"):
        parser.error("a JDK is required")
    # The scripts delete data and change configurations, so they must never reach another cluster.
    for port in range(options.port, options.port + 40):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except (OSError, OverflowError):
            parser.error(f"port {port} is not available; choose another --port")
    return options


def run(reproduce: Callable[[Cluster, Client], bool], bootstrap_node: int = 1) -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(INCONCLUSIVE))
    cluster = Cluster(options, bootstrap_node)
    outcome = INCONCLUSIVE
    try:
        outcome = REPRODUCED if reproduce(cluster, cluster.client) else NOT_REPRODUCED
    except Exception:  # noqa: BLE001 (Python's exit code 1 would mean "not reproduced")
        traceback.print_exc()
    finally:
        for process in cluster.processes:
            process.kill()
            process.wait()
        if options.keep or outcome == INCONCLUSIVE:
            print(f"Logs and data: {cluster.directory}")
        else:
            shutil.rmtree(cluster.directory)

    print(["REPRODUCED", "NOT REPRODUCED", "INCONCLUSIVE"][outcome])
    sys.exit(outcome)
