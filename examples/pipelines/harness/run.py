"""One run of a pipeline: its folder, its ports, its processes and its verdict."""

import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, NamedTuple, Self

LOOPBACK = "127.0.0.1"
# Below the ports of outgoing connections, so that none of those takes the port of a killed broker.
PORTS = range(20000, 32000)
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
POLL_SECONDS = 0.5
WAIT_SECONDS = 180
# A check ends when its result has not changed for this long: a right one may still get duplicates, a wrong one records.
STABLE_SECONDS_IF_RIGHT = 3
STABLE_SECONDS_IF_WRONG = 30

Command = Sequence[str | Path]


class Failure(Exception):
    """The pipeline cannot go on; the message says why."""


def exit_on_signals() -> None:
    """Lets a signal unwind the stack, so that the run ends its processes."""
    for number in STOP_SIGNALS:
        signal.signal(number, lambda received, _: sys.exit(128 + received))


class Process(NamedTuple):
    popen: subprocess.Popen[bytes]
    stop_signal: signal.Signals


class Run:
    """A context that ends all its processes, however it is left."""

    def __init__(self, name: str, keep: bool, tamper: str | None) -> None:
        self.name = name
        self.tamper = tamper
        self.folder = Path(tempfile.mkdtemp(prefix=f"wavetank-{name}-"))
        self._keep = keep
        self._began = time.monotonic()
        self._ports = iter(random.sample(PORTS, len(PORTS)))
        self._processes: dict[str, Process] = {}
        self._checks: list[bool] = []
        self._passed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _: object, error: BaseException | None, __: TracebackType | None) -> None:
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        for name in reversed(list(self._processes)):
            self.kill(name)
        if self._passed and not self._keep:
            shutil.rmtree(self.folder)
        else:
            self.say(f"logs and data: {self.folder}")
        if isinstance(error, Exception) and not isinstance(error, Failure):
            traceback.print_exception(error)
            raise Failure(repr(error)) from error

    def say(self, text: str) -> None:
        print(f"[{time.monotonic() - self._began:4.0f} s] {text}", flush=True)

    def free_port(self) -> int:
        for port in self._ports:
            with socket.socket() as probe:
                try:
                    probe.bind((LOOPBACK, port))
                except OSError:
                    continue
                return port
        raise Failure(f"no port from {PORTS.start} to {PORTS.stop} is free")

    def fill_in(self, template: Path, **values: object) -> Path:
        """Copies a file into the run's folder, with the values in place of `{{name}}`."""
        text = template.read_text()
        for name, value in values.items():
            text = text.replace("{{" + name + "}}", str(value))
        copy = self.folder / template.name
        copy.write_text(text)
        return copy

    def log(self, name: str) -> Path:
        return self.folder / f"{name}.log"

    def start(
        self,
        name: str,
        command: Command,
        env: Mapping[str, str] | None = None,
        stop_signal: signal.Signals = signal.SIGKILL,
        **popen_options: Any,
    ) -> None:
        """Starts a server in a process group of its own. The run fails if it ends by itself."""
        with self.log(name).open("ab") as log:
            popen = subprocess.Popen(
                command,
                cwd=self.folder,
                env={**os.environ, **(env or {})},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                **popen_options,
            )
        self._processes[name] = Process(popen, stop_signal)

    def kill(self, name: str) -> None:
        """Ends a server and its children."""
        popen, stop_signal = self._processes[name]
        try:
            os.killpg(popen.pid, stop_signal)
        except ProcessLookupError:
            pass  # It has ended by itself, and left no child.
        popen.wait()
        del self._processes[name]

    def pause(self, seconds: float = POLL_SECONDS) -> None:
        """Sleeps, and fails if a server has ended."""
        time.sleep(seconds)
        for name, (popen, _) in self._processes.items():
            if popen.poll() is not None:
                raise Failure(f"{name} ended with code {popen.returncode}; see {self.log(name)}")

    def wait_until(self, what: str, holds: Callable[[], object], *retried: type[Exception]) -> None:
        """Waits for a condition. The exceptions in `retried` mean "not yet"."""
        deadline = time.monotonic() + WAIT_SECONDS
        last_error = ""
        while time.monotonic() < deadline:
            try:
                if holds():
                    self.say(what)
                    return
                last_error = ""
            except retried as error:
                last_error = f" ({error})"
            self.pause()
        raise Failure(f"waited {WAIT_SECONDS} s in vain until {what}{last_error}")

    def check(self, what: str, expected: Iterable[Hashable], read: Callable[[], Iterable[Hashable]]) -> None:
        """Checks that `read` comes to return exactly the expected items, in any order, and prints the counts."""
        wanted = Counter(expected)
        found = Counter(read())
        began = changed = time.monotonic()
        while time.monotonic() - changed < (STABLE_SECONDS_IF_RIGHT if found == wanted else STABLE_SECONDS_IF_WRONG):
            if time.monotonic() - began > WAIT_SECONDS:
                raise Failure(f"{what}: still changing after {WAIT_SECONDS} s")
            self.pause()
            if (latest := Counter(read())) != found:
                found, changed = latest, time.monotonic()
        surplus = list((found - wanted).elements())
        faults = {
            "missing": list((wanted - found).elements()),
            "duplicated": [item for item in surplus if item in wanted],
            "unexpected": [item for item in surplus if item not in wanted],
        }
        self._checks.append(found == wanted)
        counts = ", ".join(f"{len(items)} {kind}" for kind, items in faults.items())
        self.say(f"{'ok' if found == wanted else 'WRONG'}: {what}: {found.total()} of {wanted.total()}, {counts}")
        for kind, items in faults.items():
            if items:
                self.say(f"    first {kind}: {items[0]}")

    def verdict(self) -> bool:
        self._passed = bool(self._checks) and all(self._checks)
        word = "PASS" if self._passed else "FAIL"
        print(f"{word} {self.name}: {sum(self._checks)} of {len(self._checks)} checks hold", flush=True)
        return self._passed

    def stay(self) -> None:
        self.say("everything keeps running; Ctrl-C ends it")
        try:
            while True:
                self.pause()
        except SystemExit:
            pass  # The verdict gives the exit code.
