"""Exactly once: a transaction for each poll, with the offsets and the member's generation. After an error it makes new
clients, which settles the open transaction and goes back to the committed offsets."""

import logging
import os
import signal
import threading
import traceback
from contextlib import ExitStack

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata
from kafka.errors import KafkaError

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
TRANSACTIONAL_ID = f"billing-{os.environ['WAVETANK_INSTANCE']}"
stopping = threading.Event()


def copy() -> None:
    with ExitStack() as clients:
        producer = KafkaProducer(bootstrap_servers=BROKERS, transactional_id=TRANSACTIONAL_ID)
        clients.callback(producer.close, timeout=5)
        producer.init_transactions()
        consumer = KafkaConsumer(
            "orders",
            bootstrap_servers=BROKERS,
            group_id="billing",
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            isolation_level="read_committed",
        )
        clients.callback(consumer.close)
        while not stopping.is_set():
            if not (batches := consumer.poll(timeout_ms=500)):
                continue
            member = consumer.group_metadata()
            producer.begin_transaction()
            offsets = {}
            for partition, orders in batches.items():
                for order in orders:
                    producer.send("invoices", key=order.key, value=order.value)
                    offsets[partition] = OffsetAndMetadata(order.offset + 1, "", order.leader_epoch)
            producer.send_offsets_to_transaction(offsets, member)
            producer.commit_transaction()


logging.basicConfig()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
while not stopping.is_set():
    try:
        copy()
    except KafkaError:
        traceback.print_exc()
        stopping.wait(1)
