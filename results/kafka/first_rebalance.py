"""python3 first_rebalance.py HOST:PORT: a member of KIP-848 joins a classic group in its first rebalance.

The cluster has one broker, and `group.initial.rebalance.delay.ms` is the default of 3 s.
"""
import struct
import sys
import time
import uuid

from wire import Connection, compact, error_at, string

JOIN_GROUP, FIND_COORDINATOR, CONSUMER_GROUP_HEARTBEAT = 11, 10, 68
NOT_READY = (14, 15, 16)


def join_classic(address: str, group: str) -> Connection:
    subscription = struct.pack(">hi", 0, 1) + string("t") + struct.pack(">i", -1)
    protocols = struct.pack(">i", 1) + string("range") + struct.pack(">i", len(subscription)) + subscription
    request = string(group) + struct.pack(">ii", 30_000, 30_000) + string("") + string("consumer") + protocols
    member = Connection(address)
    member.send(JOIN_GROUP, 3, request)
    return member


def join_consumer(address: str, group: str) -> int:
    null, empty = b"\0", b"\1"
    request = compact(group) + compact(uuid.uuid4().hex) + struct.pack(">i", 0) + null + null
    request += struct.pack(">i", 30_000) + b"\2" + compact("t") + null + null + empty + b"\0"
    return error_at(Connection(address).ask(CONSUMER_GROUP_HEARTBEAT, 1, request, flexible=True), 4)


def main(address: str) -> None:
    for wait, when in [(1, "during the first rebalance"), (5, "after it")]:
        group = uuid.uuid4().hex
        while error_at(Connection(address).ask(FIND_COORDINATOR, 0, string(group)), 0) in NOT_READY:
            time.sleep(1)
        time.sleep(3)
        member = join_classic(address, group)
        time.sleep(wait)
        print(f"{when}: error code {join_consumer(address, group)}")
        member.stream.close()


main(sys.argv[1])
