"""Runs Wavetank or Apache Kafka with the files of a node, on loopback, and gives it the rows."""

import os
import shutil
import subprocess
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cluster import START_SECONDS_MAX, Command, Kafka, Process, free_port, wait_for
from servers import Server
from table import HERE, SCRAM_USERS, Listener, Node, Row, with_plain
from wire import ADMIN, NO_START, REFUSED, Connection, Refused

OF_NODES = with_plain('username="node" password="right" user_node="right" user_admin="right" user_ann="right"')
ADD_SCRAM = [word for user in SCRAM_USERS for word in ["--add-scram", f"SCRAM-SHA-256=[name={user},password=right]"]]
SCENARIO = """
schema = 1
name = "light"
about = "Something to connect for."
cluster = { brokers = 1 }
topics.orders = { replicas = 1 }
load.writers = { produce = "orders", rate = "1/s" }
timeline = { phases = [{ name = "steady", for = "1s" }] }
expect = {}
"""


@dataclass
class Answer:
    outcome: str
    # What the program has logged.
    log: str


def properties_text(properties: dict[str, str]) -> str:
    def escaped(letter: str) -> str:
        return letter if " " <= letter <= "~" and letter != "\\" else f"\\u{ord(letter):04x}"

    return "".join(f"{name}={''.join(map(escaped, value))}\n" for name, value in properties.items())


def write_files(node: Node, folder: Path) -> list[tuple[int, Listener]]:
    """Returns the listeners with their ports. The first is that between brokers."""
    controller = node.controller or Listener("SASL_PLAINTEXT", {}, [])
    named = {"INSIDE": Listener("SASL_PLAINTEXT", OF_NODES, [])}
    named |= {f"L{number}": listener for number, listener in enumerate(node.listeners)}
    named["CONTROLLER"] = Listener(controller.protocol, controller.properties or OF_NODES, controller.rows)
    ports = {name: free_port() for name in named}
    properties = {
        "node.id": "1",
        "process.roles": "broker,controller",
        "log.dirs": f"{HERE}/data",
        "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
        "listener.security.protocol.map": ",".join(f"{name}:{it.protocol}" for name, it in named.items()),
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@localhost:{ports['CONTROLLER']}",
        "inter.broker.listener.name": "INSIDE",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "num.network.threads": "1",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": ";".join(f"User:{name}" for name in ["node", "admin", "CN=admin", *node.admins]),
        **node.properties,
    }
    for name, listener in named.items():
        properties |= {f"listener.name.{name.lower()}.{key}": value for key, value in listener.properties.items()}
    folder.mkdir()
    (folder / "server.properties").write_text(properties_text(properties).replace(HERE, str(folder)))
    for file, content in node.files.items():
        (folder / file).write_bytes(content.encode() if isinstance(content, str) else content)
    return [(ports[name], listener) for name, listener in named.items()]


def attempt(port: int, row: Row) -> str:
    connection = Connection(port)
    try:
        return row.attempt(connection) or connection.rights()
    except Refused:
        return REFUSED
    except TimeoutError as error:
        raise TimeoutError(f"no answer for the row `{row.name}`") from error
    finally:
        connection.socket.close()


def has_started(process: Process, port: int) -> bool:
    """Waits until the node knows its users of SCRAM, which come with the metadata, or has ended."""

    def lets_itself_in() -> bool:
        with suppress(ConnectionError):
            return attempt(port, Row("the node's own login", lambda it: it.plain("node", "right"))) == ADMIN
        return False

    if not wait_for(lambda: not process.is_alive() or lets_itself_in(), START_SECONDS_MAX, pause=0.05):
        raise TimeoutError("a node has neither started nor ended")
    return process.is_alive()


class Program(ABC):
    def __init__(self, work: Path) -> None:
        self.work = work

    @abstractmethod
    def node_command(self, folder: Path, java_options: str) -> Command:
        """Prepares the data of a node in the folder."""

    @abstractmethod
    def try_servers(self, servers: list[Server]) -> list[Answer]: ...

    def try_node(self, node: Node) -> list[Answer]:
        """An answer for each of its rows."""
        folder = self.work / "".join(letter if letter.isalnum() else "-" for letter in node.name)
        listeners = write_files(node, folder)
        options = node.java_options.replace(HERE, str(folder))
        outcomes = [NO_START] * len(node.rows())
        environment = os.environ | {"KAFKA_OPTS": options}
        with Process(self.node_command(folder, options), folder / "log", cwd=folder, env=environment) as process:
            if has_started(process, listeners[0][0]):
                with ThreadPoolExecutor(6) as pool:
                    begun = [pool.submit(attempt, port, row) for port, listener in listeners for row in listener.rows]
                outcomes = [it.result() for it in begun]
        log = (folder / "log").read_text(errors="replace")
        return [Answer(outcome, log) for outcome in outcomes]

    def write_client(self, server: Server, address: str) -> Path:
        file = self.work / f"client-{address}.properties"
        file.write_text(properties_text(server.client_properties() | {"bootstrap.servers": address}))
        return file


class Wavetank(Program):
    def __init__(self, work: Path, simctl: Path) -> None:
        super().__init__(work)
        self.simctl = str(simctl.resolve())

    def node_command(self, folder: Path, java_options: str) -> Command:
        return [self.simctl, "serve", "--config", "server.properties", "--log", "debug", *ADD_SCRAM]

    def try_servers(self, servers: list[Server]) -> list[Answer]:
        (self.work / "light.toml").write_text(SCENARIO)
        return [self.try_server(server) for server in servers]

    def try_server(self, server: Server) -> Answer:
        clients = []

        def connect(address: str) -> None:
            command = [self.simctl, "run", "light.toml", "--dry-run", "--on", f"kafka:{address}"]
            command += ["--command-config", str(self.write_client(server, address))]
            clients.append(subprocess.Popen(command, cwd=self.work, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))

        outcome = server.outcome(connect)
        return Answer(outcome, clients[0].communicate(timeout=60)[0].decode())


class ApacheKafka(Program):
    def __init__(self, work: Path) -> None:
        super().__init__(work)
        self.kafka = Kafka()
        self.formatted = work / "formatted"
        write_files(Node("formatted", []), self.formatted)
        self.kafka.format(self.formatted / "server.properties", *ADD_SCRAM)

    def node_command(self, folder: Path, java_options: str) -> Command:
        shutil.copytree(self.formatted / "data", folder / "data")
        return self.kafka.node(folder / "server.properties", *java_options.split())

    def try_servers(self, servers: list[Server]) -> list[Answer]:
        command = self.kafka.java(Path(__file__).with_name("Connect.java"))
        with Process(command, self.work / "clients.log", cwd=self.work, stdin=subprocess.PIPE) as client:
            return [Answer(self.try_server(server, client.child), "") for server in servers]

    def try_server(self, server: Server, client: subprocess.Popen[bytes]) -> str:
        def connect(address: str) -> None:
            assert client.stdin
            client.stdin.write(f"{self.write_client(server, address)}\n".encode())
            client.stdin.flush()

        return server.outcome(connect)
