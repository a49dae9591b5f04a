"""What the Python programs share: the brokers, SIGTERM, orders, and the last line after an exception."""

import itertools
import json
import logging
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from types import TracebackType

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
INSTANCE = os.environ.get("WAVETANK_INSTANCE", "1")
stopping = threading.Event()


def orders() -> Iterator[tuple[bytes, bytes]]:
    """Keys and values until SIGTERM. No two processes have the same."""
    for number in itertools.count(time.time_ns() // 1000):
        if stopping.is_set():
            return
        yield str(number).encode(), json.dumps({"id": number}).encode()


def give_up(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    sys.__excepthook__(kind, error, trace)
    print(f"program gives up: {error!r}", file=sys.stderr, flush=True)
    os._exit(1)


logging.basicConfig(level=logging.WARNING)
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
sys.excepthook = give_up
