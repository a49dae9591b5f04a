"""Runs three combined nodes of Wavetank or Apache Kafka. Node N has its mount points at `live/N/disk1` and so on."""

import subprocess
from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from cluster import (
    Command,
    Kafka,
    Process,
    archive_option,
    free_ports,
    node_properties,
    wait_for,
    write_properties,
)
from plain_client import RequestError, describe

NODES = (1, 2, 3)
SESSION_SECONDS = 5
# Runs a command in a mount namespace of its own, in which the first argument is read-only.
WITH_READ_ONLY = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@"']


class MountError(Exception):
    """This system does not let us mount a folder read-only."""


def check_read_only_mount(folder: Path) -> None:
    """Call it before a row that needs the mount, or a failed mount would pass for a node that refuses to start."""
    try:
        tried = subprocess.run([*WITH_READ_ONLY, folder, "true"], capture_output=True, text=True, check=False)
    except FileNotFoundError as error:
        raise MountError("unshare is not installed") from error
    if tried.returncode != 0:
        advice = "on Ubuntu, allow it with `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`"
        raise MountError(f"cannot mount in a user namespace ({tried.stderr.strip()}); {advice}")


@dataclass(frozen=True)
class Setup:
    """How a node is started."""

    disks: tuple[str, ...] = ("disk1", "disk2")
    read_only: str | None = None
    node_id: int | None = None
    cluster_id: str = "b3BlcmF0b3IgbWlzdGFrZQ"
    is_broker: bool = True


class Nodes(ABC):
    # A node that neither serves nor ends within this time counts as waiting.
    start_seconds: int

    def __init__(self, work: Path) -> None:
        self.work = work
        self.live = work / "live"
        self.ports = dict(zip(NODES, free_ports(len(NODES)), strict=True))
        self.processes: dict[int, Process] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    @abstractmethod
    def command(self, config: Path, setup: Setup, has_new_disk: bool) -> Command:
        """Formats the new disks if the program needs that, and returns the command that starts the node."""

    @abstractmethod
    def has_started(self, node: int) -> bool: ...

    def write_config(self, node: int, setup: Setup) -> Path:
        node_id = setup.node_id or node
        ports = {node_id if it == node else it: port for it, port in self.ports.items()}
        brokers = [it for it in ports if it != node_id or setup.is_broker]
        properties = node_properties(node_id, ports, brokers) | {
            "cluster.id": setup.cluster_id,
            "log.dirs": ",".join(f"{self.live}/{node}/{disk}/kafka" for disk in setup.disks),
            "broker.session.timeout.ms": SESSION_SECONDS * 1000,
            "broker.heartbeat.interval.ms": 500,
            "replica.high.watermark.checkpoint.interval.ms": 1000,
            "log.cleaner.dedupe.buffer.size": 2 << 20,
        }
        return write_properties(self.live / f"{node}.properties", properties)

    def start(self, node: int, setup: Setup, step: str, has_new_disk: bool = False) -> None:
        for disk in setup.disks:
            (self.live / str(node) / disk).mkdir(parents=True, exist_ok=True)
        command = self.command(self.write_config(node, setup), setup, has_new_disk)
        if setup.read_only:
            command = [*WITH_READ_ONLY, f"{self.live}/{node}/{setup.read_only}", *command]
        self.processes[node] = Process(command, self.live / f"{node}-{step}.log")

    def alive(self) -> set[int]:
        return {node for node, process in self.processes.items() if process.is_alive()}

    def serving(self) -> set[int]:
        return {node for node in self.alive() if self.has_started(node)}

    def wait_for_start(self) -> None:
        """Waits until each node serves or has ended. A single node has no quorum, and is not waited for."""
        wait_for(lambda: len(self.alive()) < 2 or self.serving() == self.alive(), self.start_seconds)

    def kill(self, nodes: Iterable[int] = NODES) -> None:
        for node in self.processes.keys() & nodes:
            self.processes.pop(node).kill()


class Wavetank(Nodes):
    start_seconds = 30

    def __init__(self, work: Path, simctl: Path) -> None:
        super().__init__(work)
        self.simctl = simctl.resolve()

    def command(self, config: Path, setup: Setup, has_new_disk: bool) -> Command:
        return [self.simctl, "serve", "--config", config]

    def has_started(self, node: int) -> bool:
        return self.processes[node].is_ready()


class ApacheKafka(Nodes):
    start_seconds = 180

    def __init__(self, work: Path) -> None:
        super().__init__(work)
        self.kafka = Kafka()

    def command(self, config: Path, setup: Setup, has_new_disk: bool) -> Command:
        if has_new_disk:
            self.kafka.format(config, "--ignore-formatted", cluster_id=setup.cluster_id)
        return self.kafka.node(config, archive_option(self.work / "classes.jsa"))

    def has_started(self, node: int) -> bool:
        """Kafka opens its port once it is unfenced."""
        try:
            describe(self.ports[node])
        except RequestError:
            return False
        return True
