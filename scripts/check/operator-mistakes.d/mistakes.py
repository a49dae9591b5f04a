"""The rows: what the operator does to the disks and the configuration of a stopped cluster."""

import shutil
from dataclasses import dataclass, field
from pathlib import Path

from three_nodes import NODES, Setup

VICTIM = 3


@dataclass
class Row:
    text: str
    # Paths that change places. `old` and `foreign` are copies of the victim, and a path that does not exist is empty.
    swaps: dict[str, str] = field(default_factory=dict)
    # Folders of partitions that are taken from the victim.
    removed: tuple[str, ...] = ()
    setup: Setup = field(default_factory=Setup)
    # The affected nodes get the time to form a quorum before the intact one starts.
    starts_first: bool = False
    # A documented procedure: Kafka's new disk is formatted, the node must start, and nothing is undone.
    is_legitimate: bool = False

    def affected(self) -> set[int]:
        owners = {Path(path).parts[0] for pair in self.swaps.items() for path in pair}
        return {VICTIM} | {node for node in NODES if str(node) in owners}

    def swap(self, live: Path) -> None:
        for first, second in self.swaps.items():
            (live / second).mkdir(parents=True, exist_ok=True)
            aside = (live / first).rename(live / "aside")
            (live / second).rename(live / first)
            aside.rename(live / second)

    def make(self, live: Path) -> None:
        self.swap(live)
        for name in self.removed:
            (folder,) = live.glob(f"{VICTIM}/*/kafka/{name}")
            shutil.copytree(folder, live / "removed" / folder.relative_to(live))
            shutil.rmtree(folder)

    def undo(self, live: Path) -> None:
        self.swap(live)
        for name in self.removed:
            for recreated in list(live.glob(f"{VICTIM}/*/kafka/{name}")):
                shutil.rmtree(recreated)
            (folder,) = live.glob(f"removed/{VICTIM}/*/kafka/{name}")
            folder.rename(live / folder.relative_to(live / "removed"))


def unmount(*paths: str) -> dict[str, str]:
    return {path: f"unmounted/{path}" for path in paths}


ROWS = {
    "second-disk": Row("Second disk not mounted", unmount("3/disk2")),
    "metadata-disk": Row("Metadata disk not mounted", unmount("3/disk1")),
    "all-disks": Row("No disk mounted", unmount("3")),
    "two-metadata-disks": Row("Metadata disk not mounted on two nodes", unmount("2/disk1", "3/disk1")),
    "two-nodes": Row("No disk mounted on two nodes", unmount("2", "3")),
    "two-nodes-first": Row("No disk mounted on two nodes, which start first", unmount("2", "3"), starts_first=True),
    "other-node": Row("Second disk swapped between two nodes", {"3/disk2": "2/disk2"}),
    "other-cluster": Row("Second disk from another cluster", {"3/disk2": "foreign/disk2"}),
    "swapped-disks": Row("The two disks of a node swapped", {"3/disk1": "3/disk2"}),
    "old-disk": Row("Old copy of the second disk restored", {"3/disk2": "old/disk2"}),
    "old-node": Row("Old copy of all disks restored", {"3": "old"}),
    "dropped": Row("Second directory dropped from `log.dirs`", setup=Setup(disks=("disk1",))),
    "read-only": Row("Second disk mounted read-only", setup=Setup(read_only="disk2")),
    "node-id": Row("`node.id` changed", setup=Setup(node_id=4)),
    "folder": Row("One partition's folder removed in each topic", removed=("replicated-0", "single-0")),
    "added": Row("Disk added (no mistake)", setup=Setup(disks=("disk1", "disk2", "disk3")), is_legitimate=True),
    "replaced": Row("Second disk replaced (no mistake)", unmount("3/disk2"), is_legitimate=True),
}
