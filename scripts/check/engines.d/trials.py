"""What all engines share: commands with a log, the brokers' settings, and the trials of hooks and of shards."""

import os
import signal
import subprocess
import time
import tomllib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
NODES = (1, 2, 3)
SECONDS_MAX = 240
# What a broker logs at SIGTERM, and at each start.
HANDED_OVER, OPENED = "leadership is handed over", "all logs are open"
SCENARIO = """schema = 2
name = "light"
about = "A writer and a reader."
cluster = {{ brokers = {brokers}, controllers = {controllers}, timers = "fast" }}
topics.orders = {{ partitions = 2, replicas = {brokers} }}
load.shop = {{ produce = "orders", rate = "50/s", record = "100B" }}
load.billing = {{ consume = "orders" }}
# The engine keeps the machine busy, so latencies would mean nothing.
timeline.phases = [
  {{ name = "calm", for = "2s", measure = false }},
  {{ name = "hurt", for = "{seconds}s", measure = false }},
]
timeline.faults = [{fault}]
expect.safety = "all"
expect.reach = [{reach}]
"""
FAULTS = {
    "kill": 'kill = "leader(orders/0)", restart_after = "6s"',
    "stop": 'stop = "leader(orders/0)", restart_after = "6s"',
    "pause": 'pause = "leader(orders/0)", for = "8s"',
    "isolate": 'isolate = "leader(orders/0)", for = "8s"',
    "cut": 'cut = "leader(orders/0) | c1", for = "8s"',
}
# Hooks that only leave files. Their `end` takes a while, so that an engine which does not wait is noticed.
MARKING_HOOKS = '[pause]\nbegin = "touch begun"\nend = "sleep 3; touch ended"\n'
FAILING_HOOKS = '[pause]\nbegin = "true"\nend = "false"\n'


class StepError(Exception):
    """A command has failed, or something is not as it should be."""


def require(is_so: object, otherwise: str) -> None:
    if not is_so:
        raise StepError(otherwise)


def properties(node: int | str, voters: str, listeners: str, roles: str = "broker,controller") -> list[str]:
    """The options of `simctl serve`, with short timeouts."""
    settings = {
        "node.id": node,
        "process.roles": roles,
        "listeners": listeners,
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": voters,
        "cluster.id": "wavetank-simulated-000",
        "broker.session.timeout.ms": 3000,
        "broker.heartbeat.interval.ms": 500,
        "replica.lag.time.max.ms": 4000,
    }
    return [f"--set={name}={value}" for name, value in settings.items()]


@dataclass
class Bench:
    title: str
    simctl: Path
    folder: Path
    image: Path
    rows: list[list[str]] = field(default_factory=list)
    daemons: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)

    def attempt(self, *command: object, text: str = "") -> subprocess.CompletedProcess[str]:
        words = list(map(str, command))
        try:
            done = subprocess.run(
                words, cwd=self.folder, input=text, capture_output=True, text=True, timeout=SECONDS_MAX, check=False
            )
        except subprocess.TimeoutExpired as error:
            raise StepError(f"{words[0]} has not ended") from error
        with (self.folder / "commands.log").open("a") as log:
            log.write(f"$ {' '.join(words)}\n{done.stdout}{done.stderr}exit {done.returncode}\n")
        return done

    def run(self, *command: object, text: str = "", code: int = 0) -> str:
        done = self.attempt(*command, text=text)
        lines = (done.stdout + done.stderr).splitlines()
        said = next((line for line in lines if line.startswith(("error", "FAIL", "INCONCLUSIVE"))), "".join(lines[-1:]))
        require(done.returncode == code, f"{Path(str(command[0])).name} has ended with {done.returncode}: {said}")
        return done.stdout.strip()

    def succeeds(self, *command: object) -> bool:
        return self.attempt(*command).returncode == 0

    def shell(self, script: str) -> str:
        return self.run("sh", "-ec", script)

    def write(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def spawn(self, name: str, *command: object) -> subprocess.Popen[bytes]:
        with (self.folder / f"{name}.log").open("wb") as log:
            words = list(map(str, command))
            return subprocess.Popen(words, cwd=self.folder, stdout=log, stderr=log, start_new_session=True)

    def daemon(self, name: str, *command: object) -> int:
        """It must run until the namespaces end."""
        self.daemons[name] = self.spawn(name, *command)
        return self.daemons[name].pid

    def wait_until(self, what: str, is_so: Callable[[], object], seconds: int = 120) -> None:
        deadline = time.monotonic() + seconds
        while not is_so():
            for name, daemon in self.daemons.items():
                if daemon.poll() is not None:
                    said = (self.folder / f"{name}.log").read_text(errors="replace").strip().rpartition("\n")[2]
                    raise StepError(f"{name} has ended: {said}")
            require(time.monotonic() < deadline, f"waited in vain until {what}")
            time.sleep(0.5)

    def note(self, file: str, trial: str, result: str) -> None:
        self.rows.append([self.title, file and f"`{file}`", trial, result])
        print(f"| {' | '.join(self.rows[-1])} |", flush=True)

    def trial(self, file: str, name: str, trial: Callable[..., str], *arguments: object) -> None:
        try:
            result = trial(*arguments)
        except StepError as error:
            result = f"WRONG: {error}"
        self.note(file, name, result)

    def wait_for_cluster(self, address: str, brokers: int = len(NODES)) -> None:
        self.write("ready.toml", SCENARIO.format(brokers=brokers, controllers=0, seconds=1, fault="", reach=""))
        probe = [self.simctl, "run", "ready.toml", "--on", f"kafka:{address}", "--dry-run"]
        self.wait_until("the brokers serve", lambda: self.succeeds(*probe))


@dataclass
class Hooks:
    """The trials of one file of examples/hooks, as it is."""

    bench: Bench
    file: str
    address: str
    # What all brokers have logged, also before their restarts.
    logs: Callable[[], str]
    # What a fault must leave as it was.
    state: Callable[[], str] = str
    controllers: int = 0

    def try_all(self) -> None:
        self.bench.wait_for_cluster(self.address)
        hooks = tomllib.loads((ROOT / "examples/hooks" / self.file).read_text())
        for word, commands in hooks.items():
            if isinstance(commands, dict):
                self.bench.trial(self.file, f"`{word}`", self.fault, word, commands["end"])

    def fault(self, word: str, end: str) -> str:
        bench = self.bench
        fault, reach = f'{{ at = "hurt", {FAULTS[word]} }}', '"leader_changed(orders/0)"'
        scenario = SCENARIO.format(brokers=3, controllers=self.controllers, seconds=14, fault=fault, reach=reach)
        bench.write(f"{word}.toml", scenario)
        bench.wait_for_cluster(self.address)
        before, state = self.logs(), self.state()
        options = ["--on", f"kafka:{self.address}", "--hooks", ROOT / "examples/hooks" / self.file, "--out", word]
        bench.run(bench.simctl, "run", f"{word}.toml", "--seed", 1, *options)
        after = self.logs()
        seen = [after.count(words) - before.count(words) for words in (HANDED_OVER, OPENED)]
        require(seen == {"kill": [0, 1], "stop": [1, 1]}.get(word, [0, 0]), f"shutdowns and starts were {seen}")
        for node in NODES:
            bench.run("env", f"WAVETANK_NODE_ID={node}", "WAVETANK_LABEL=again", "sh", "-c", end)
        require(self.state() == state, f"{state} has become {self.state()}")
        return {"kill": "PASS, without a shutdown", "stop": "PASS, after a controlled shutdown"}.get(word, "PASS")


@dataclass
class Shards:
    """The trials of a script for shards, with two of them. They work in the bench's folder `shared`."""

    bench: Bench
    file: str
    # The script's command for a folder and the arguments of simctl.
    command: Callable[[str, Sequence[str]], list[object]]
    # The machines on which the shards of the last run were.
    machines: Callable[[str], set[str]]
    is_idle: Callable[[], bool]
    address: str = "127.0.0.1:9192"

    def try_all(self, cancel: Callable[[str], object], cancel_name: str) -> None:
        bench = self.bench
        bench.daemon("broker", bench.simctl, "serve", "--listen", self.address, "--data", "broker")
        bench.wait_for_cluster(self.address, brokers=1)
        for name, seconds, length in (("short", 4, 1), ("long", 200, 190)):
            fault = f'{{ at = "hurt", pause = "b1", for = "{length}s" }}'
            text = SCENARIO.format(brokers=1, controllers=0, seconds=seconds, fault=fault, reach="")
            bench.write(f"shared/{name}.toml", text)
        bench.write("shared/marking.toml", MARKING_HOOKS)
        bench.write("shared/failing.toml", FAILING_HOOKS)
        bench.trial(self.file, "a sweep", self.sweep)
        bench.trial(self.file, "Ctrl-C in a sweep", self.interrupted_sweep)
        bench.trial(self.file, "two runs into one folder", self.twice)
        bench.trial(self.file, "a hook that fails", self.failing)
        bench.trial(self.file, "Ctrl-C in a fault", self.ended, "pressed", None)
        bench.trial(self.file, f"{cancel_name} in a fault", self.ended, "cancelled", cancel)

    def start(self, name: str, arguments: Sequence[str]) -> subprocess.Popen[bytes]:
        return self.bench.spawn(name, "env", "--chdir=shared", *self.command(name, arguments))

    def of_run(self, scenario: str, hooks: str) -> list[str]:
        return ["run", f"{scenario}.toml", "--seed", "1", "--on", f"kafka:{self.address}", "--hooks", f"{hooks}.toml"]

    def expect(self, name: str, script: subprocess.Popen[bytes], code: int, words: str = "") -> None:
        self.bench.wait_until("the script has ended", lambda: script.poll() is not None)
        require(script.returncode == code, f"exit {script.returncode}: see {name}.log")
        require(words in (self.bench.folder / f"{name}.log").read_text(), f"{name}.log lacks `{words}`")

    def sweep(self) -> str:
        self.expect("sweep", self.start("sweep", ["echo", "--seeds", "4"]), 0, "4 runs")
        return "PASS"

    def interrupted_sweep(self) -> str:
        script = self.start("endless", ["echo", "--seeds", "1000000"])
        shards = self.bench.folder / "shared/endless/shards"
        self.bench.wait_until("the sweep has begun", lambda: list(shards.rglob("sweep*.jsonl")))
        os.killpg(script.pid, signal.SIGINT)
        self.expect("endless", script, 130)
        self.bench.wait_until("the job has ended", self.is_idle, seconds=20)
        return "exit 130; the job has ended"

    def twice(self) -> str:
        for _ in range(2):
            began = time.time()
            self.expect("twice", self.start("twice", self.of_run("short", "marking")), 0)
            # The one-screen summary may leave out this note.
            results = (self.bench.folder / "shared/twice/report").rglob("result.json")
            texts = [path.read_text() for path in results if path.stat().st_mtime >= began]
            require(any("2 of 2 merged" in text for text in texts), "no new result.json says `2 of 2 merged`")
            require(len(machines := self.machines("twice")) == 2, f"the shards ran on {machines}")
        return "PASS twice, on two nodes"

    def failing(self) -> str:
        self.expect("failing", self.start("failing", self.of_run("short", "failing")), 6)
        return "exit 6"

    def ended(self, name: str, cancel: Callable[[str], object] | None) -> str:
        shared = self.bench.folder / "shared"
        for mark in ("begun", "ended"):
            (shared / mark).unlink(missing_ok=True)
        script = self.start(name, self.of_run("long", "marking"))
        self.bench.wait_until("the fault has begun", (shared / "begun").exists)
        require(len(list((shared / name).rglob("manifests/*.json"))) == 2, "the shards have no manifests")
        if cancel:
            cancel(name)
            self.bench.wait_until("the script has ended", lambda: script.poll() is not None)
            require(script.returncode != 0, "the script has passed")
            self.bench.wait_until("the job has ended", self.is_idle)
        else:
            os.killpg(script.pid, signal.SIGINT)
            self.expect(name, script, 130)
        require((shared / "ended").exists(), "the fault goes on")
        require(not list((shared / name).rglob("manifests/*.json")), "a shard has not cleaned up")
        return f"exit {script.returncode}; the fault has ended, and nothing is left"
