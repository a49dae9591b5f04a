"""Writes an invoice for each order. Mistake: it commits the orders before their invoices are stored."""

import os
import time

from common import FIXED, new_consumer, new_producer, stopping, try_commit
from confluent_kafka import KafkaError, Message


def end_unless_stored(error: KafkaError | None, _record: Message) -> None:
    if error is not None:
        print(f"an invoice is not stored: {error}", flush=True)
        os._exit(1)


def main() -> None:
    consumer, producer = new_consumer(), new_producer({"enable.idempotence": True})
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        orders = [order for order in consumer.consume(100, 0.3) if not order.error()]
        if not orders:
            continue
        if not FIXED:
            try_commit(lambda: consumer.commit(asynchronous=False))
        time.sleep(0.3)  # It asks another service for the prices.
        for order in orders:
            producer.produce("invoices", key=order.key(), value=order.value(), on_delivery=end_unless_stored)
        producer.flush()
        if FIXED:
            try_commit(lambda: consumer.commit(asynchronous=False))
    consumer.close()


if __name__ == "__main__":
    main()
