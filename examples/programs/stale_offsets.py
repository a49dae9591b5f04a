"""Reads orders. Mistake: it goes on committing the offsets of partitions that another instance has taken over."""

import time

from common import FIXED, new_consumer, stopping, try_commit
from confluent_kafka import Consumer, TopicPartition


def main() -> None:
    consumer = new_consumer()
    next_offsets: dict[int, int] = {}

    def commit() -> None:
        offsets = [TopicPartition("orders", partition, offset) for partition, offset in next_offsets.items()]
        if offsets:
            try_commit(lambda: consumer.commit(offsets=offsets, asynchronous=False))

    def give_up(_consumer: Consumer, partitions: list[TopicPartition]) -> None:
        commit()
        for revoked in partitions if FIXED else []:
            next_offsets.pop(revoked.partition, None)

    consumer.subscribe(["orders"], on_revoke=give_up)
    while not stopping.is_set():
        due = time.monotonic() + 0.4
        while time.monotonic() < due:
            order = consumer.poll(0.1)
            if order is not None and not order.error():
                next_offsets[order.partition() or 0] = (order.offset() or 0) + 1
        commit()
    consumer.close()


if __name__ == "__main__":
    main()
