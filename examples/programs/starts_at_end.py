"""Prints each order. Mistake: without a committed offset, it begins at the end of the log, as clients do by default."""

from common import FIXED, new_consumer, stopping, try_commit


def main() -> None:
    consumer = new_consumer("earliest" if FIXED else "latest")
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        orders = [order for order in consumer.consume(100, 0.3) if not order.error()]
        for order in orders:
            print(f"done {order.partition()}@{order.offset()}", flush=True)
        if orders:
            try_commit(lambda: consumer.commit(asynchronous=False))
    consumer.close()


if __name__ == "__main__":
    main()
