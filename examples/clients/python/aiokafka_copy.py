"""At least once: it commits a batch when all its copies are acknowledged, and makes new clients after an error.
Its transactions are not used: they carry no generation of the group, so a former owner of a partition could commit."""

import asyncio
import os
import signal
import traceback
from contextlib import AsyncExitStack

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import CommitFailedError, IllegalStateError, KafkaError

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]


async def copy(stopping: asyncio.Event) -> None:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True)
    consumer = AIOKafkaConsumer(
        "orders",
        bootstrap_servers=BROKERS,
        group_id="billing",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        isolation_level="read_committed",
    )
    async with AsyncExitStack() as clients:
        for client in (producer, consumer):
            clients.push_async_callback(client.stop)
            await client.start()
        while not stopping.is_set():
            if not (batches := await consumer.getmany(timeout_ms=500)):
                continue
            orders = [order for batch in batches.values() for order in batch]
            await asyncio.gather(*[await producer.send("invoices", order.value, order.key) for order in orders])
            try:
                await consumer.commit({partition: batch[-1].offset + 1 for partition, batch in batches.items()})
            except (CommitFailedError, IllegalStateError) as error:
                print(f"the next owner repeats a batch: {error!r}", flush=True)


async def main() -> None:
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    while not stopping.is_set():
        try:
            await copy(stopping)
        except KafkaError:
            traceback.print_exc()
            await asyncio.sleep(1)


asyncio.run(main())
