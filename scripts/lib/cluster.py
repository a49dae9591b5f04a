"""Starts real nodes on 127.0.0.1 for the scripts, by `simctl serve` or `wavetank-broker`."""

import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# A node's controller listens so far above its port for clients.
CONTROLLER_OFFSET = 10_000
# What a node prints when clients can use it.
READY = b"connect with"
START_SECONDS_MAX = 300
STOP_SECONDS_MAX = 120

Command = Sequence[str | Path]


class StartError(Exception):
    """The nodes cannot be started."""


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


def free_ports(count: int) -> range:
    """The ports for clients of so many nodes. Those of their controllers are free too."""
    for first in range(23092, 29000, 10):
        ports = range(first, first + count)
        if all(is_free(port) and is_free(port + CONTROLLER_OFFSET) for port in ports):
            return ports
    raise StartError("no free ports")


def set_options(properties: Mapping[str, object]) -> list[str]:
    return [f"--set={name}={value}" for name, value in properties.items()]


class Process:
    """A node, or with `--brokers` the parent of several. It logs to `log`, or else to our standard error."""

    def __init__(self, command: Command, log: Path | None = None) -> None:
        self.command = command
        self.log = log
        self.start()

    def start(self) -> None:
        """Starts it, or starts it again after its end, without waiting."""
        self.printed = tempfile.TemporaryFile()  # noqa: SIM115 (`wait_until_ready` closes it)
        with self.log.open("ab") if self.log else nullcontext() as errors:
            self.child = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=self.printed, stderr=errors)

    def wait_until_ready(self) -> None:
        """Call it once after each start."""
        deadline = time.monotonic() + START_SECONDS_MAX
        with self.printed:
            while READY not in os.pread(self.printed.fileno(), 1 << 16, 0):
                if not self.is_alive():
                    raise self.start_error("has ended")
                if time.monotonic() > deadline:
                    raise self.start_error("did not get ready")
                time.sleep(0.02)

    def start_error(self, what: str) -> StartError:
        if self.log is None:
            return StartError(f"a node {what}")
        return StartError(f"a node {what}; {self.log} has:\n{self.log.read_text(errors='replace')}")

    @property
    def pid(self) -> int:
        return self.child.pid

    def is_alive(self) -> bool:
        return self.child.poll() is None

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()

    def stop(self) -> bool:
        """Ends it by SIGTERM, and returns whether it has stopped in good order."""
        self.child.terminate()
        return self.wait_for_end()

    def wait_for_end(self) -> bool:
        """Kills it if it takes too long, and returns whether it has stopped in good order."""
        try:
            self.child.wait(STOP_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self.kill()
        return self.child.returncode == 0


@contextmanager
def running(command: Command) -> Iterator[Process]:
    """A process that is ready for clients, and is stopped in the end."""
    process = Process(command)
    try:
        process.wait_until_ready()
        yield process
    finally:
        process.stop()


class Cluster:
    """Processes by their numbers from 1. Number i logs to `folder`/i.log."""

    def __init__(self, commands: Sequence[Command], ports: range, folder: Path) -> None:
        self.ports = ports
        self.folder = folder
        numbered = enumerate(commands, start=1)
        self.processes = {number: Process(command, folder / f"{number}.log") for number, command in numbered}

    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def wait_until_ready(self) -> None:
        for process in self.processes.values():
            process.wait_until_ready()

    def ended(self) -> list[int]:
        return [number for number, process in self.processes.items() if not process.is_alive()]

    def stop(self) -> list[int]:
        """Stops all at once, and returns those that have not stopped in good order."""
        for process in self.processes.values():
            process.child.terminate()
        return [number for number, process in self.processes.items() if not process.wait_for_end()]


def separate_nodes(command: Command, count: int, folder: Path) -> Cluster:
    """Starts nodes that can be killed and started one by one. Node i has the number i, and its data in `folder`/i."""
    ports = free_ports(count)
    nodes = dict(enumerate(ports, start=1))
    voters = ",".join(f"{node}@127.0.0.1:{port + CONTROLLER_OFFSET}" for node, port in nodes.items())
    commands = []
    for node, port in nodes.items():
        properties = {
            "node.id": node,
            "cluster.id": "AAAAAAAAAAAAAAAAAAAABQ",
            "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + CONTROLLER_OFFSET}",
            "controller.quorum.voters": voters,
            "log.dirs": folder / str(node),
        }
        commands.append([*command, *set_options(properties)])
    return Cluster(commands, ports, folder)


def nodes_with_parent(command: Command, count: int, folder: Path) -> Cluster:
    """Starts nodes by `--brokers`. The only process of the cluster starts and stops them all."""
    ports = free_ports(count)
    options = [f"--brokers={count}", f"--data={folder}", f"--listen=127.0.0.1:{ports[0]}"]
    return Cluster([[*command, *options]], ports, folder)
