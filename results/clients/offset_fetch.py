"""Shows that a consumer of librdkafka reads nothing after one NOT_COORDINATOR for its OffsetFetch.

It needs no simulator. Apache Kafka listens at port 19492 and advertises port 19493, where this script runs a proxy.
The proxy passes on everything, except that it replaces one OffsetFetch response. A control runs without that change.
From the root of the repository:

    pip install confluent-kafka==2.16.1
    export APACHE_KAFKA_CLUSTER=offset-fetch HEAP=256m JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1
    export EXTRA="advertised.listeners=PLAINTEXT://127.0.0.1:19493 offsets.topic.num.partitions=1"
    EXTRA="$EXTRA log.cleaner.dedupe.buffer.size=2097152" scripts/tools/apache-kafka start 1 19492
    python3 results/clients/offset_fetch.py
    scripts/tools/apache-kafka stop

The exit code is 0 if both consumers read all records, 1 if only the control does, and 2 if the run shows nothing.
The bug is known: https://github.com/confluentinc/librdkafka/issues/5586
"""

import argparse
import contextlib
import socket
import struct
import sys
import threading
import time
import uuid
from collections import Counter
from collections.abc import Iterator
from typing import Any

from confluent_kafka import Consumer, Producer, libversion

HOST, KAFKA_PORT, PROXY_PORT = "127.0.0.1", 19492, 19493
FETCH, OFFSET_FETCH, FIND_COORDINATOR, HEARTBEAT, CONSUMER_GROUP_HEARTBEAT = 1, 9, 10, 12, 68
NOT_COORDINATOR = 16
RECORDS = 10


def error_response(correlation: bytes, version: int, group: str, code: int) -> bytes:
    """An OffsetFetch response in Kafka's form: the error stands at the group, and the list of topics is empty."""
    assert 6 <= version <= 10 and len(group) < 127
    no_tags, no_throttle, no_topics, one_group = b"\0", bytes(4), b"\1", b"\2"
    body = no_topics + struct.pack(">h", code)
    if version >= 8:
        body = one_group + bytes([len(group) + 1]) + group.encode() + body + no_tags
    return correlation + no_tags + no_throttle + body + no_tags


def frames(source: socket.socket) -> Iterator[bytes]:
    with source.makefile("rb") as stream:
        while size := stream.read(4):
            yield stream.read(int.from_bytes(size, "big"))


def send(target: socket.socket, frame: bytes) -> None:
    target.sendall(struct.pack(">i", len(frame)) + frame)


class Proxy:
    """Counts requests. If `error` is set, the next OffsetFetch response gets it."""

    def __init__(self) -> None:
        self.group = ""
        self.error = 0
        self.requests: Counter[int] = Counter()
        self.listener = socket.create_server((HOST, PROXY_PORT))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            kafka = socket.create_connection((HOST, KAFKA_PORT))
            waiting: dict[bytes, int] = {}  # The version of each open OffsetFetch, by its correlation id.
            for direction in (self.pass_requests, self.pass_responses):
                threading.Thread(target=direction, args=(client, kafka, waiting), daemon=True).start()

    def pass_requests(self, client: socket.socket, kafka: socket.socket, waiting: dict[bytes, int]) -> None:
        with contextlib.suppress(OSError):
            for frame in frames(client):
                api, version, correlation = struct.unpack_from(">hh4s", frame)
                self.requests[api] += 1
                if api == OFFSET_FETCH:
                    waiting[correlation] = version
                send(kafka, frame)
            kafka.shutdown(socket.SHUT_RDWR)

    def pass_responses(self, client: socket.socket, kafka: socket.socket, waiting: dict[bytes, int]) -> None:
        with contextlib.suppress(OSError):
            for frame in frames(kafka):
                version = waiting.pop(frame[:4], None)
                if version is not None and self.error:
                    print(f"  the proxy replaces one OffsetFetch response of version {version}")
                    frame = error_response(frame[:4], version, self.group, self.error)
                    self.error = 0
                send(client, frame)
            client.shutdown(socket.SHUT_RDWR)


def reads_all(proxy: Proxy, config: dict[str, Any], topic: str, error: int, seconds: float) -> bool:
    print(f"with error {error}:" if error else "control:")
    proxy.group, proxy.error = f"{topic}-{error}", error
    proxy.requests.clear()
    consumer = Consumer({"group.id": proxy.group, "auto.offset.reset": "earliest", **config})
    consumer.subscribe([topic])
    received, start = 0, time.monotonic()
    while received < RECORDS and time.monotonic() - start < seconds:
        message = consumer.poll(0.2)
        if message is None:
            continue
        if problem := message.error():
            print(f"  poll returns {problem}, fatal={problem.fatal()}, retriable={problem.retriable()}")
        else:
            received += 1
    sent = proxy.requests
    print(f"  {received} of {RECORDS} records in {time.monotonic() - start:.1f} s")
    print(
        f"  requests: {sent[FIND_COORDINATOR]} FindCoordinator, {sent[OFFSET_FETCH]} OffsetFetch, "
        f"{sent[FETCH]} Fetch, {sent[HEARTBEAT] + sent[CONSUMER_GROUP_HEARTBEAT]} heartbeats"
    )
    consumer.close()
    return received == RECORDS


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=30, help="how long each consumer waits for records")
    parser.add_argument("--error", type=int, default=NOT_COORDINATOR, help="another error code to try")
    parser.add_argument("settings", nargs="*", metavar="KEY=VALUE", help="for the consumer, such as debug=cgrp")
    arguments = parser.parse_args()
    print(f"librdkafka {libversion()[0]}")

    proxy, topic = Proxy(), f"orders-{uuid.uuid4().hex[:8]}"
    config: dict[str, Any] = {"bootstrap.servers": f"{HOST}:{PROXY_PORT}"}
    producer = Producer(config)
    for _ in range(RECORDS):
        producer.produce(topic, b"order")
    producer.flush(30)

    config.update(setting.split("=", 1) for setting in arguments.settings)
    control_reads = reads_all(proxy, config, topic, 0, arguments.seconds)
    recovers = reads_all(proxy, config, topic, arguments.error, arguments.seconds)
    if not control_reads or proxy.error:
        print("NO RESULT: the control failed, or no response was replaced")
        return 2
    print("RECOVERS" if recovers else "STALLS")
    return 0 if recovers else 1


if __name__ == "__main__":
    sys.exit(main())
