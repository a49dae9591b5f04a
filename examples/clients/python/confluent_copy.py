"""Exactly once: a transaction for each batch, with the offsets and the member's generation. A retriable call is
repeated. After any other error it makes new clients, which settles the transaction and goes back to the commits."""

import os
import signal
import threading
import traceback
from collections.abc import Callable
from contextlib import closing

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

COMMON: dict = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.metrics.push": False}
READING = COMMON | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
WRITING = COMMON | {"transactional.id": f"billing-{os.environ['WAVETANK_INSTANCE']}"}
stopping = threading.Event()


def insist(call: Callable[..., None], *arguments: object) -> None:
    while True:
        try:
            return call(*arguments)
        except KafkaException as error:
            if not error.args[0].retriable() or stopping.wait(0.1):
                raise


def copy() -> None:
    producer = Producer(WRITING)
    insist(producer.init_transactions)
    with closing(Consumer(READING)) as consumer:
        orders: list = []
        # A rebalance takes all partitions away, and their next owners read again what has been collected.
        consumer.subscribe(["orders"], on_revoke=lambda *_: orders.clear())
        while not stopping.is_set():
            orders.clear()
            while len(orders) < 500 and (order := consumer.poll(0 if orders else 0.5)) is not None:
                if (error := order.error()) is None:
                    orders.append(order)
                elif error.fatal():
                    raise KafkaException(error)
                else:
                    print(error, flush=True)
            if not orders:
                continue
            member = consumer.consumer_group_metadata()
            producer.begin_transaction()
            for each in orders:
                producer.produce("invoices", key=each.key(), value=each.value())
            ends = {each.partition(): each.offset() + 1 for each in orders}
            offsets = [TopicPartition("orders", partition, end) for partition, end in ends.items()]
            insist(producer.send_offsets_to_transaction, offsets, member)
            insist(producer.commit_transaction)


signal.signal(signal.SIGTERM, lambda *_: stopping.set())
while not stopping.is_set():
    try:
        copy()
    except KafkaException:
        traceback.print_exc()
        stopping.wait(1)
