"""Measures `simctl serve --control`, on Linux. Its arguments: minutes of load, and the number of failover tests."""

import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from pytest_wavetank import Cluster
from test_failover import test_failover

SIDE_BY_SIDE = 32
LOAD = ["topics.orders.partitions=3", "load.writers.produce=orders", "load.writers.rate=100/s"]
LOAD += ["load.readers.consume=orders", "load.readers.group=billing"]


def megabytes(cluster: Cluster) -> float:
    """The most memory that it has had."""
    lines = Path(f"/proc/{cluster.process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) * 1024 / 1e6


def cpu_seconds(cluster: Cluster) -> float:
    fields = Path(f"/proc/{cluster.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def spread(seconds: list[float]) -> str:
    return f"{1000 * statistics.median(seconds):.1f} ms (median of {len(seconds)}), at most {1000 * max(seconds):.1f} ms"


def start() -> None:
    times, sizes = [], []
    for _ in range(20):
        began = time.monotonic()
        with closing(Cluster()) as cluster:
            times.append(time.monotonic() - began)
            sizes.append(megabytes(cluster))
    print(f"three brokers are ready after {spread(times)}, within {max(sizes):.0f} MB")


def faults() -> None:
    times = []
    with closing(Cluster()) as cluster:
        before = cpu_seconds(cluster)
        time.sleep(10)
        print(f"an idle cluster takes {10 * (cpu_seconds(cluster) - before):.1f} % of a core")
        for _ in range(200):
            began = time.monotonic()
            label = cluster.fault(pause="b1")
            times.append(time.monotonic() - began)
            cluster.heal(label)
    print(f"the response that a fault has begun comes after {spread(times)}")


def failover(_number: int) -> bool:
    with closing(Cluster()) as cluster:
        try:
            test_failover(cluster)
        except (AssertionError, RuntimeError, TimeoutError) as error:
            print(f"a failover test has failed: {error!r}")
            return False
    return True


def main() -> None:
    minutes, count = float(sys.argv[1]), int(sys.argv[2])
    start()
    faults()
    with closing(Cluster(*(f"--set={value}" for value in LOAD))) as loaded:
        began = time.monotonic()
        with ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
            passed = sum(pool.map(failover, range(count)))
        print(f"{passed} of {count} failover tests pass, {SIDE_BY_SIDE} at a time, in {time.monotonic() - began:.0f} s")
        time.sleep(max(0, began + 60 * minutes - time.monotonic()))
        records = sum(it["high_watermark"] for it in loaded.status()["partitions"] if it["topic"] == "orders")
        print(f"{records} records in {(time.monotonic() - began) / 60:.1f} min take {megabytes(loaded):.0f} MB")
    sys.exit(passed < count)


if __name__ == "__main__":
    main()
