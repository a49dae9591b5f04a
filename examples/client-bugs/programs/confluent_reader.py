"""Reads `orders` as the group `billing`, and commits what it has handled. A new group begins at the end."""

from confluent_kafka import Consumer, KafkaException
from service import BROKERS, stopping

consumer = Consumer(
    {
        "bootstrap.servers": BROKERS,
        "group.id": "billing",
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 1000,
        "auto.commit.interval.ms": 1000,
        "enable.auto.offset.store": False,
    }
)
consumer.subscribe(["orders"])
while not stopping.is_set():
    record = consumer.poll(0.5)
    if record is None:
        continue
    if error := record.error():
        if error.fatal():
            raise KafkaException(error)
        print(error, flush=True)
        continue
    print(f"done {record.partition()}@{record.offset()}", flush=True)
    try:
        consumer.store_offsets(record)
    except KafkaException as lost_partition:
        print(lost_partition, flush=True)
consumer.close()
