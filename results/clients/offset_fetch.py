"""Shows that a consumer of librdkafka reads nothing after one NOT_COORDINATOR for its OffsetFetch.

The proxy passes on everything, except that it replaces one OffsetFetch response. A control runs without that change.
The exit code is 0 if both consumers read all records, 1 if only the control does, and 2 if the run shows nothing.
The bug is known: https://github.com/confluentinc/librdkafka/issues/5586
"""

import argparse
import sys
import time
import uuid
from typing import Any

from confluent_kafka import Consumer, Producer, libversion
from proxy import BOOTSTRAP, NOT_COORDINATOR, OFFSET_FETCH, OffsetFetchError, Proxy

FETCH, FIND_COORDINATOR, HEARTBEAT, CONSUMER_GROUP_HEARTBEAT = 1, 10, 12, 68
RECORDS = 10


def reads_all(proxy: Proxy, config: dict[str, Any], topic: str, replacement: OffsetFetchError, seconds: float) -> bool:
    print(f"with error {replacement.error}:" if replacement.error else "control:")
    proxy.change = replacement.change
    proxy.requests.clear()
    consumer = Consumer({"group.id": replacement.group, "auto.offset.reset": "earliest", **config})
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
    config: dict[str, Any] = {"bootstrap.servers": BOOTSTRAP}
    producer = Producer(config)
    for _ in range(RECORDS):
        producer.produce(topic, b"order")
    producer.flush(30)

    config.update(setting.split("=", 1) for setting in arguments.settings)
    control_reads = reads_all(proxy, config, topic, OffsetFetchError(f"{topic}-control", 0), arguments.seconds)
    replacement = OffsetFetchError(topic, arguments.error)
    recovers = reads_all(proxy, config, topic, replacement, arguments.seconds)
    if not control_reads or replacement.error:
        print("NO RESULT: the control failed, or no response was replaced")
        return 2
    print("RECOVERS" if recovers else "STALLS")
    return 0 if recovers else 1


if __name__ == "__main__":
    sys.exit(main())
