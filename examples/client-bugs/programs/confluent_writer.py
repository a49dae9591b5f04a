"""Writes `orders` with an idempotent producer. It ends if the client gives a record up."""

import time

from confluent_kafka import KafkaError, KafkaException, Message, Producer
from service import BROKERS, orders


def delivered(error: KafkaError | None, record: Message) -> None:
    if error:
        raise KafkaException(error)
    print("stored", (record.key() or b"").decode(), flush=True)


producer = Producer({"bootstrap.servers": BROKERS, "enable.idempotence": True})
for key, value in orders():
    producer.produce("orders", value, key, on_delivery=delivered)
    time.sleep(0.05)
    producer.poll(0)
producer.flush(10)
