"""At least once: with NACK_ON_ERROR an order is committed after its handler, and read again if that fails."""

import asyncio
import os

from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
broker = KafkaBroker(BROKERS, enable_idempotence=True)


@broker.subscriber(
    "orders",
    group_id="billing",
    auto_offset_reset="earliest",
    isolation_level="read_committed",
    ack_policy=AckPolicy.NACK_ON_ERROR,
)
async def bill(order: dict) -> None:
    await broker.publish(order, "invoices")


asyncio.run(FastStream(broker).run())
