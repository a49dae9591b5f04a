"""Enough of Kafka's protocol for the scripts beside this one."""
import socket
import struct


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def compact(text: str) -> bytes:
    """A string of fewer than 127 bytes in a flexible version."""
    return bytes([len(text) + 1]) + text.encode()


class Connection:
    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self.stream = socket.create_connection((host, int(port)), timeout=60).makefile("rwb")

    def send(self, api: int, version: int, body: bytes, flexible: bool = False) -> None:
        request = struct.pack(">hhi", api, version, 1) + string("reproduction") + b"\0" * flexible + body
        self.stream.write(struct.pack(">i", len(request)) + request)
        self.stream.flush()

    def ask(self, api: int, version: int, body: bytes, flexible: bool = False) -> bytes:
        """The body of the response."""
        self.send(api, version, body, flexible)
        (size,) = struct.unpack(">i", self.stream.read(4))
        return self.stream.read(size)[4 + flexible:]


def error_at(body: bytes, position: int) -> int:
    return int(struct.unpack_from(">h", body, position)[0])
