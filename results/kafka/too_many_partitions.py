"""python3 too_many_partitions.py HOST:PORT: asks for more partitions than one request may add.

Use a broker that you can throw away: Kafka creates thousands of logs.
"""
import struct
import sys
import uuid

from wire import Connection, error_at, string

CREATE_TOPICS, CREATE_PARTITIONS = 19, 37
TIMEOUT_MS = 60_000


def grow(broker: Connection, topic: str, count: int, validate_only: bool) -> str:
    request = struct.pack(">i", 1) + string(topic) + struct.pack(">iii?", count, -1, TIMEOUT_MS, validate_only)
    response = broker.ask(CREATE_PARTITIONS, 0, request)
    at = 8 + len(string(topic))
    return f"error code {error_at(response, at)} {response[at + 4:].decode()}"


def main(address: str) -> None:
    broker = Connection(address)
    topic = uuid.uuid4().hex
    one_partition = string(topic) + struct.pack(">ihii", 1, 1, 0, 0)
    broker.ask(CREATE_TOPICS, 2, struct.pack(">i", 1) + one_partition + struct.pack(">i?", TIMEOUT_MS, False))
    print("to 2 partitions:", grow(broker, topic, 2, False))
    print("to 20,000 partitions:", grow(broker, topic, 20_000, False))
    # The refusal tells how many there are.
    print("to 1 partition:", grow(broker, topic, 1, True))


main(sys.argv[1])
