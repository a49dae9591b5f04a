"""Services and their database for the tests of `simctl test`. The first argument says what this one does."""

import gzip
import os
import re
import signal
import socket
import struct
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer

from client import BROKERS, METADATA, TOPIC, ask, produce


def orders() -> Iterator[list[bytes]]:
    """The ids in each fetch from orders/0. There is no group, so nothing is committed."""
    broker, offset = socket.create_connection(BROKERS[0]), 0
    ask(broker, *METADATA)
    while True:
        fetch = struct.pack(">iiiib", -1, 200, 1, 1 << 20, 0) + TOPIC + struct.pack(">iiqi", 1, 0, offset, 1 << 20)
        ids = re.findall(rb"order (\d+);", ask(broker, 1, 3 if "old" in sys.argv else 4, fetch))
        offset += len(ids)
        yield ids


def charge(order: bytes) -> None:
    """With `chunks`, the body is compressed and chunked. With `brotli`, it claims an encoding that the endpoint lacks."""
    request = urllib.request.Request(os.environ["WAVETANK_ENDPOINT"], order)
    if "chunks" in sys.argv:
        request.data = [gzip.compress(order)]
        request.add_header("Content-Encoding", "br" if "brotli" in sys.argv else "gzip")
    urllib.request.urlopen(request, timeout=5).close()


def query(row: bytes) -> bytes:
    """Adds a row, unless it is empty, and returns all rows."""
    with socket.create_connection(("127.0.0.1", int(os.environ["DB_PORT"])), timeout=5) as database:
        database.sendall(row + b"\n")
        rows = database.makefile("rb").read()
    if not rows:
        raise ConnectionError
    return rows


def charge_and_book(order: bytes) -> None:
    charge(order)
    query(order)


def sink(store: Callable[[bytes], object]) -> None:
    """With `drops`, it gives an order up after a failure. With `late`, it stores each order 5 s after it has read it."""
    waiting: list[tuple[float, bytes]] = []
    for ids in orders():
        waiting += [(time.time() + 5 * ("late" in sys.argv), order) for order in ids]
        while waiting and waiting[0][0] <= time.time():
            try:
                store(waiting[0][1])
            except OSError:
                if "drops" not in sys.argv:
                    break
            waiting.pop(0)


def database() -> None:
    path = os.environ["WAVETANK_DATA_DIR"] + "/rows"
    server = socket.create_server(("127.0.0.1", int(os.environ["WAVETANK_PORT"])))
    while True:
        connection, _ = server.accept()
        with connection, connection.makefile("rb") as requests, open(path, "a+b", buffering=0) as rows:
            try:
                rows.write(requests.readline())
                rows.seek(0)
                connection.sendall(rows.read())
            except OSError:
                pass


def web() -> None:
    """With `drops`, it accepts every tenth order without writing it."""
    broker = socket.create_connection(BROKERS[0])
    ask(broker, *METADATA)

    class Orders(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            order = self.rfile.read(int(self.headers["Content-Length"]))
            if "drops" not in sys.argv or not order.endswith(b"0}"):
                ask(broker, 0, 3, produce(order))
            self.send_response_only(201)
            self.end_headers()

    HTTPServer(("127.0.0.1", int(os.environ["WAVETANK_PORT"])), Orders).serve_forever()


def flood(*_: object) -> None:
    while True:
        print("cannot read " * 100)


if "floods" in sys.argv:
    signal.signal(signal.SIGTERM, flood)
if sys.argv[1] == "charges":
    sink(charge)
elif sys.argv[1] == "books":
    sink(query)
elif sys.argv[1] == "charges-and-books":
    sink(charge_and_book)
elif sys.argv[1] == "rows":
    print(query(b"").decode())
elif sys.argv[1] == "database":
    database()
else:
    web()
