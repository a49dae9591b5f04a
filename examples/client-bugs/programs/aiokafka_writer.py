"""Writes `orders` idempotently, or with `--transactions` four at a time. It ends if the client gives a record up."""

import asyncio
import itertools
import sys

from aiokafka import AIOKafkaProducer
from service import BROKERS, INSTANCE, orders


async def write() -> None:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, enable_idempotence=True)
    await producer.start()
    for key, value in orders():
        await producer.send_and_wait("orders", value, key)
        print("stored", key.decode(), flush=True)
        await asyncio.sleep(0.05)
    await producer.stop()


async def write_transactions() -> None:
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, transactional_id=f"shop-{INSTANCE}")
    await producer.start()
    source = orders()
    while batch := list(itertools.islice(source, 4)):
        async with producer.transaction():
            await asyncio.gather(*[await producer.send("orders", value, key) for key, value in batch])
        for key, _ in batch:
            print("stored", key.decode(), flush=True)
        await asyncio.sleep(0.2)
    await producer.stop()


asyncio.run(write_transactions() if "--transactions" in sys.argv else write())
