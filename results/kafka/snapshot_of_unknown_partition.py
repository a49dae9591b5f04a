"""python3 snapshot_of_unknown_partition.py HOST:PORT: asks a controller, at its own listener, for two snapshots."""
import struct
import sys

from wire import Connection, compact, error_at

FETCH_SNAPSHOT = 59


def main(address: str) -> None:
    one, no_tags = b"\2", b"\0"
    for partition in (1, 0):
        snapshot = struct.pack(">iiqi", partition, 0, 0, 0) + no_tags + struct.pack(">q", 0) + no_tags
        topics = one + compact("__cluster_metadata") + one + snapshot + no_tags
        request = struct.pack(">ii", -1, 1 << 20) + topics + no_tags
        response = Connection(address).ask(FETCH_SNAPSHOT, 0, request, flexible=True)
        print(f"partition {partition}: error code {error_at(response, 4)}")


main(sys.argv[1])
