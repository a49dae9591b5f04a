"""python3 unknown_operation.py HOST:PORT TOPIC: validates a change of a topic with an operation that does not exist."""
import struct
import sys

from wire import Connection, error_at, string

INCREMENTAL_ALTER_CONFIGS, TOPIC, SET = 44, 2, 0


def main(address: str, topic: str) -> None:
    for operation in (9, SET):
        change = struct.pack(">i", 1) + string("flush.ms") + struct.pack(">b", operation) + string("1")
        validate_only = b"\1"
        request = struct.pack(">ib", 1, TOPIC) + string(topic) + change + validate_only
        print(f"operation {operation}: error code {error_at(Connection(address).ask(INCREMENTAL_ALTER_CONFIGS, 0, request), 8)}")


main(sys.argv[1], sys.argv[2])
