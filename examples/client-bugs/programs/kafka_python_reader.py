"""Reads `orders` as the group `billing`. As by default, a new group begins at the end, and poll() commits."""

from kafka import KafkaConsumer
from service import BROKERS, stopping

consumer = KafkaConsumer(
    "orders",
    bootstrap_servers=BROKERS.split(","),
    group_id="billing",
    session_timeout_ms=6000,
    heartbeat_interval_ms=1000,
    auto_commit_interval_ms=1000,
)
while not stopping.is_set():
    for records in consumer.poll(timeout_ms=500).values():
        for record in records:
            print(f"done {record.partition}@{record.offset}", flush=True)
consumer.close()
