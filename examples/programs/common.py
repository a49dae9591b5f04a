"""What the Python examples share. Each has one mistake, and is correct with `--fixed`."""

import os
import signal
import sys
import threading
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer

FIXED = "--fixed" in sys.argv[1:]
BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}

stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda _signal, _frame: stopping.set())


def new_producer(settings: dict[str, Any]) -> Producer:
    """A producer that never gives a record up."""
    return Producer(BROKERS | {"delivery.timeout.ms": 0} | settings)


def new_consumer(offset_reset: str = "earliest") -> Consumer:
    """A member of the group `billing` that commits only when it is told to."""
    times = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
    offsets = {"enable.auto.commit": False, "auto.offset.reset": offset_reset}
    return Consumer(BROKERS | {"group.id": "billing"} | times | offsets)


def order_keys(producer: Producer) -> Iterator[str]:
    """Yields fifty new keys a second until SIGTERM. Serves the producer's delivery reports meanwhile and at the end."""
    while not stopping.wait(0.02):
        yield uuid.uuid4().hex
        producer.poll(0)
    producer.flush()


def try_commit(commit: Callable[[], object]) -> None:
    """A commit may be refused during a rebalance. The partition's next owner then reads the records again."""
    try:
        commit()
    except KafkaException as refusal:
        print(f"commit refused: {refusal}", file=sys.stderr)
