"""A proxy in front of one broker of Apache Kafka, for the scripts in this folder. README.md says how to start Kafka."""

import contextlib
import socket
import struct
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass

HOST, KAFKA_PORT, PROXY_PORT = "127.0.0.1", 19492, 19493
BOOTSTRAP = f"{HOST}:{PROXY_PORT}"
OFFSET_FETCH = 9
NOT_COORDINATOR = 16


@dataclass
class Request:
    api: int
    version: int


def frames(source: socket.socket) -> Iterator[bytes]:
    with source.makefile("rb") as stream:
        while size := stream.read(4):
            yield stream.read(int.from_bytes(size, "big"))


def send(target: socket.socket, frame: bytes) -> None:
    target.sendall(struct.pack(">i", len(frame)) + frame)


class Proxy:
    """Counts requests by their API. Each response passes through `change`."""

    def __init__(self) -> None:
        self.change: Callable[[Request, bytes], bytes] = lambda _, response: response
        self.requests: Counter[int] = Counter()
        self.clients: list[socket.socket] = []
        self.listener = socket.create_server((HOST, PROXY_PORT))
        threading.Thread(target=self.accept, daemon=True).start()

    def close_connections(self) -> None:
        while self.clients:
            with contextlib.suppress(OSError):
                self.clients.pop().shutdown(socket.SHUT_RDWR)

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            self.clients.append(client)
            kafka = socket.create_connection((HOST, KAFKA_PORT))
            waiting: dict[bytes, Request] = {}  # By their correlation ids.
            for direction in (self.pass_requests, self.pass_responses):
                threading.Thread(target=direction, args=(client, kafka, waiting), daemon=True).start()

    def pass_requests(self, client: socket.socket, kafka: socket.socket, waiting: dict[bytes, Request]) -> None:
        with contextlib.suppress(OSError):
            for frame in frames(client):
                api, version, correlation = struct.unpack_from(">hh4s", frame)
                self.requests[api] += 1
                waiting[correlation] = Request(api, version)
                send(kafka, frame)
            kafka.shutdown(socket.SHUT_RDWR)

    def pass_responses(self, client: socket.socket, kafka: socket.socket, waiting: dict[bytes, Request]) -> None:
        with contextlib.suppress(OSError):
            for frame in frames(kafka):
                send(client, self.change(waiting.pop(frame[:4]), frame))
            client.shutdown(socket.SHUT_RDWR)


def error_response(correlation: bytes, version: int, group: str, code: int) -> bytes:
    """An OffsetFetch response in Kafka's form: the error stands at the group, and the list of topics is empty."""
    assert 3 <= version <= 10 and len(group) < 127
    if version < 6:
        return correlation + struct.pack(">iih", 0, 0, code)
    no_tags, no_throttle, no_topics, one_group = b"\0", bytes(4), b"\1", b"\2"
    body = no_topics + struct.pack(">h", code)
    if version >= 8:
        body = one_group + bytes([len(group) + 1]) + group.encode() + body + no_tags
    return correlation + no_tags + no_throttle + body + no_tags


@dataclass
class OffsetFetchError:
    """Gives the next OffsetFetch response an error, unless that is 0."""

    group: str
    error: int

    def change(self, request: Request, response: bytes) -> bytes:
        if request.api != OFFSET_FETCH or not self.error:
            return response
        print(f"  the proxy replaces one OffsetFetch response of version {request.version}")
        error, self.error = self.error, 0
        return error_response(response[:4], request.version, self.group, error)
