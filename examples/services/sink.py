"""Books an invoice in PostgreSQL for each order. The bug: an order that is delivered again is booked again."""

import json

import psycopg
from common import BROKERS, FIXED, stopping
from confluent_kafka import Consumer

BOOK = "insert into invoices (order_id) values (%s)"
BOOK_ONCE = """
    with new as (insert into processed values (%s) on conflict do nothing returning order_id)
    insert into invoices (order_id) select order_id from new"""

database = psycopg.connect(autocommit=True)
offsets = {"auto.offset.reset": "earliest", "enable.auto.offset.store": False, "auto.commit.interval.ms": 1000}
consumer = Consumer(BROKERS | {"group.id": "billing"} | offsets)
consumer.subscribe(["orders"])

while not stopping.is_set():
    record = consumer.poll(0.5)
    if record is None or record.error():
        continue
    try:
        order_id = json.loads(record.value() or b"")["id"]
    except (ValueError, KeyError) as error:
        print(f"skipped offset {record.offset()} of partition {record.partition()}: {error!r}")
    else:
        database.execute(BOOK_ONCE if FIXED else BOOK, [order_id])
    consumer.store_offsets(record)
consumer.close()
