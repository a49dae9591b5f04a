"""Shows that a consumer of aiokafka forgets its committed offset after one NOT_COORDINATOR for its OffsetFetch.

The proxy passes on everything, except that it replaces one OffsetFetch response. A control runs without that change.
The exit code is 0 if both consumers go on at the committed offset, 1 if only the control does, and 2 otherwise.
"""

import asyncio
import sys
import uuid

import aiokafka
from proxy import BOOTSTRAP, NOT_COORDINATOR, OffsetFetchError, Proxy

RECORDS, COMMITTED = 10, 7


async def first_offset(topic: str, commits: int | None = None) -> int:
    consumer = aiokafka.AIOKafkaConsumer(
        topic, bootstrap_servers=BOOTSTRAP, group_id=topic, auto_offset_reset="earliest", enable_auto_commit=False
    )
    async with consumer:
        record = await asyncio.wait_for(consumer.getone(), 60)
        if commits is not None:
            await consumer.commit({aiokafka.TopicPartition(topic, 0): commits})
    return int(record.offset)


async def main() -> int:
    print(f"aiokafka {aiokafka.__version__}")
    proxy, topic = Proxy(), f"orders-{uuid.uuid4().hex[:8]}"
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=BOOTSTRAP) as producer:
        for _ in range(RECORDS):
            await producer.send_and_wait(topic, b"order", partition=0)
    await first_offset(topic, commits=COMMITTED)
    control = await first_offset(topic)
    replacement = OffsetFetchError(topic, NOT_COORDINATOR)
    proxy.change = replacement.change
    disturbed = await first_offset(topic)
    print(f"the committed offset is {COMMITTED}; the control begins at {control}, and the other one at {disturbed}")
    if control != COMMITTED or replacement.error:
        print("NO RESULT: the control failed, or no response was replaced")
        return 2
    print("RECOVERS" if disturbed == COMMITTED else "RESETS")
    return 0 if disturbed == COMMITTED else 1


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
