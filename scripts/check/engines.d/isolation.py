"""Namespaces and cgroups for one engine. Its daemons reach nothing else, and end with the first process."""

import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from trials import Bench, StepError

SECONDS_MAX = 1800
# What the engines write whatever their options say.
STATE = ("/var/lib", "/var/log", "/var/cache", "/etc", "/opt", "/usr/libexec")
UNSHARE = ["unshare", "--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--kill-child", "--mount-proc"]
ENTER = 'for group in $GROUPS_TO_JOIN; do echo $$ >"$group/cgroup.procs" || exit; done; exec "$@"'
# The shell is the first process, and so waits for orphans.
FIRST = '"$@"; exit'


def hierarchies() -> Iterator[tuple[Path, str, str]]:
    """For each hierarchy of cgroups: where it is mounted, its controllers, and the cgroup of this process."""
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text().splitlines()]
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, own = line.split(":", 2)
        for _, place, kind, options, *_ in mounts:
            is_it = kind == "cgroup" and set(controllers.split(",")) <= set(options.split(","))
            if is_it or (kind == "cgroup2" and not controllers):
                yield Path(place), controllers, own
                break


def run(command: list[str], folder: Path) -> None:
    """The new cgroups are below ours, so that our limits hold for the engine too."""
    groups = []
    try:
        for place, controllers, own in hierarchies():
            group = place / own.lstrip("/") / f"wavetank-engines-{os.getpid()}"
            group.mkdir()
            groups.append(group)
            if "cpuset" in controllers.split(","):
                for name in ("cpuset.cpus", "cpuset.mems"):
                    (group / name).write_text((group.parent / name).read_text())
        # No client may find the user's own engine, cluster or proxy.
        environment = {"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin", "HOME": str(folder)}
        environment["GROUPS_TO_JOIN"] = " ".join(map(str, groups))
        whole = ["sh", "-c", ENTER, "sh", *UNSHARE, "sh", "-c", FIRST, "sh", *command]
        done = subprocess.run(whole, env=environment, stdin=subprocess.DEVNULL, timeout=SECONDS_MAX, check=False)
        if done.returncode != 0 and not (folder / "commands.log").exists():
            raise StepError(f"unshare has ended with {done.returncode}")
    except subprocess.TimeoutExpired:
        pass
    finally:
        remove(groups)


def remove(groups: list[Path]) -> None:
    for _ in range(100):
        for group in groups:
            for folder, _, _ in os.walk(group, topdown=False):
                try:
                    os.rmdir(folder)
                except OSError:
                    # A paused container cannot end.
                    if (state := Path(folder, "freezer.state")).exists():
                        state.write_text("THAWED")
        if not any(map(Path.exists, groups)):
            return
        time.sleep(0.2)


def mount_cgroups() -> str:
    """Commands that leave only the cgroups of the current namespace to be seen."""
    lines = ["umount --recursive --lazy /sys/fs/cgroup"]
    found = list(hierarchies())
    if len(found) > 1:
        lines.append("mount -t tmpfs -o mode=755 none /sys/fs/cgroup")
    for place, controllers, _ in found:
        options = f"none,{controllers}" if controllers.startswith("name=") else controllers
        kind = f"cgroup -o {options}" if controllers else "cgroup2"
        lines += [f"mkdir -p {place}", f"mount -t {kind} cgroup {place}"]
    return "\n".join(lines)


# The kubelet and systemd would change settings of the whole machine.
PROTECT_KERNEL = "for part in kernel vm fs; do mount --bind -o ro /proc/sys/$part /proc/sys/$part; done"


def furnish(bench: Bench) -> None:
    bench.shell(f"{mount_cgroups()}\n{PROTECT_KERNEL}\nmount -t tmpfs none /run\nmount -t tmpfs none /dev/shm")
    for place in STATE:
        changes = bench.folder / "changes" / place.strip("/").replace("/", "-")
        layers = f"lowerdir={place},upperdir={changes}/upper,workdir={changes}/work"
        bench.shell(f"mkdir -p {changes}/upper {changes}/work; mount -t overlay -o {layers} none {place}")
    bench.shell("hostname bench; ip link set lo up; mount --make-rshared /")
    bench.shell("cd /etc; rm -f hostname hosts resolv.conf; : >resolv.conf; echo 127.0.0.1 localhost bench >hosts")
