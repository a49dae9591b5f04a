"""Writes orders. Mistake: without idempotence, a retry after a lost response stores the record again."""

from common import FIXED, new_producer, order_keys


def main() -> None:
    producer = new_producer({"acks": "all", "enable.idempotence": FIXED})
    for key in order_keys(producer):
        producer.produce("orders", key=key, value='{"item": "tea"}')


if __name__ == "__main__":
    main()
