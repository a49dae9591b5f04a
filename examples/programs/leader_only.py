"""Writes orders. Mistake: with acks=1, a leader acknowledges records that fail together with it."""

from common import FIXED, new_producer, order_keys


def main() -> None:
    producer = new_producer({"enable.idempotence": True} if FIXED else {"acks": 1})
    for key in order_keys(producer):
        producer.produce("orders", key=key, value='{"item": "coffee"}')


if __name__ == "__main__":
    main()
