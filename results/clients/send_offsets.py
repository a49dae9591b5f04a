"""Shows that a transactional producer of librdkafka hangs in send_offsets_to_transaction after it lost its connections.

The proxy changes no byte. It closes all connections between two transactions; a control keeps them.
The exit code is 0 if both producers commit twice, 1 if only the control does, and 2 if the run shows nothing.
"""

import argparse
import os
import threading
import time
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition, libversion
from proxy import BOOTSTRAP, Proxy

ADD_OFFSETS_TO_TXN, END_TXN, TXN_OFFSET_COMMIT = 25, 26, 28
# What each call of the producer is given.
TIMEOUT_SECONDS = 10


def commits_twice(proxy: Proxy, settings: dict[str, str], closes: bool, seconds: float) -> bool:
    print("with closed connections:" if closes else "control:")
    name = f"copy-{uuid.uuid4().hex[:8]}"
    # It only gives the metadata of its group, and never connects.
    group = Consumer({"group.id": name, "log_level": 0}).consumer_group_metadata()
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": name, "log_level": 0, **settings})
    producer.init_transactions(60)
    committed = threading.Event()

    def transact(offset: int) -> None:
        producer.begin_transaction()
        producer.produce(name, b"invoice")
        producer.flush(TIMEOUT_SECONDS)
        producer.send_offsets_to_transaction([TopicPartition(name, 0, offset)], group, TIMEOUT_SECONDS)
        producer.commit_transaction(TIMEOUT_SECONDS)
        committed.set()

    transact(1)
    committed.clear()
    if closes:
        proxy.close_connections()
    time.sleep(2)
    proxy.requests.clear()
    second = threading.Thread(target=transact, args=(2,), daemon=True)
    second.start()
    second.join(seconds)
    sent = proxy.requests
    print(f"  the second transaction {'hangs' if second.is_alive() else 'has ended'}, committed: {committed.is_set()}")
    print(f"  its requests: {sent[ADD_OFFSETS_TO_TXN]} AddOffsetsToTxn, {sent[TXN_OFFSET_COMMIT]} TxnOffsetCommit, "
          f"{sent[END_TXN]} EndTxn")  # fmt: skip
    return committed.is_set()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=40, help="how long the second transaction may take")
    parser.add_argument("settings", nargs="*", metavar="KEY=VALUE", help="for the producer, such as debug=eos")
    arguments = parser.parse_args()
    print(f"librdkafka {libversion()[0]}")
    proxy, settings = Proxy(), dict(setting.split("=", 1) for setting in arguments.settings)
    if not commits_twice(proxy, settings, closes=False, seconds=arguments.seconds):
        print("NO RESULT: the control failed")
        return 2
    recovers = commits_twice(proxy, settings, closes=True, seconds=arguments.seconds)
    print("RECOVERS" if recovers else "HANGS", flush=True)
    return 0 if recovers else 1


if __name__ == "__main__":
    # A producer that hangs would keep the interpreter from ending.
    os._exit(main())
