"""Writes orders, and tells the customer. Mistake: it does so while the order is only in the client's buffer."""

from common import FIXED, new_producer, order_keys
from confluent_kafka import KafkaError, Message


def accept(key: str) -> None:
    print(f"accepted {key}", flush=True)


def accept_if_stored(error: KafkaError | None, record: Message) -> None:
    if error is None:
        accept((record.key() or b"").decode())


def main() -> None:
    producer = new_producer({"enable.idempotence": True, "linger.ms": 500})
    for key in order_keys(producer):
        if FIXED:
            producer.produce("orders", key=key, value="{}", on_delivery=accept_if_stored)
        else:
            producer.produce("orders", key=key, value="{}")
            accept(key)


if __name__ == "__main__":
    main()
