"""Copies `orders` to `invoices` in transactions that hold the offsets. It ends if one fails."""

import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from service import BROKERS, INSTANCE, stopping


async def main() -> None:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, transactional_id=f"billing-{INSTANCE}")
    consumer = AIOKafkaConsumer(
        "orders",
        bootstrap_servers=BROKERS,
        group_id="billing",
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
        session_timeout_ms=6000,
        heartbeat_interval_ms=1000,
    )
    await producer.start()
    await consumer.start()
    while not stopping.is_set():
        if batches := await consumer.getmany(timeout_ms=500):
            records = [record for batch in batches.values() for record in batch]
            offsets = {partition: batch[-1].offset + 1 for partition, batch in batches.items()}
            async with producer.transaction():
                await asyncio.gather(*[await producer.send("invoices", record.value, record.key) for record in records])
                await producer.send_offsets_to_transaction(offsets, "billing")
            await asyncio.sleep(0.2)
    await consumer.stop()
    await producer.stop()


asyncio.run(main())
