"""A proxy that names older versions of APIs than its broker, and ends a connection that uses a newer one."""

import socket
import struct
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import BinaryIO

API_VERSIONS = 18
# From this version of ApiVersions on, the list has a count of one byte, and tagged fields behind each entry.
FLEXIBLE = 3


def frames(stream: BinaryIO) -> Iterator[bytes]:
    """Each with its size."""
    with suppress(OSError):
        while len(size := stream.read(4)) == 4:
            yield size + stream.read(int.from_bytes(size, "big"))


def limited(response: bytes, version: int, newest: Mapping[int, int]) -> bytes:
    """A response to ApiVersions."""
    if struct.unpack_from(">h", response, 8)[0] != 0:
        return response
    if version >= FLEXIBLE:
        first, count, size = 11, response[10] - 1, 7
    else:
        first, count, size = 14, struct.unpack_from(">i", response, 10)[0], 6
    changed = bytearray(response)
    for at in range(first, first + count * size, size):
        key, _, last = struct.unpack_from(">hhh", response, at)
        struct.pack_into(">h", changed, at + 4, min(last, newest.get(key, last)))
    return bytes(changed)


@contextmanager
def proxy(port: int, broker_port: int, newest: Mapping[int, int]) -> Iterator[None]:
    """`newest` has the last version by the key of an API."""

    class Relay(StreamRequestHandler):
        disable_nagle_algorithm = True

        def handle(self) -> None:
            # The version of each ApiVersions request, by its correlation id.
            asked: dict[bytes, int] = {}
            with suppress(OSError), socket.create_connection(("127.0.0.1", broker_port)) as broker:
                broker.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.pass_responses, args=(broker, asked), daemon=True).start()
                for request in frames(self.connection.makefile("rb")):
                    key, version = struct.unpack_from(">hh", request, 4)
                    if version > newest.get(key, version):
                        break
                    if key == API_VERSIONS:
                        asked[request[8:12]] = version
                    broker.sendall(request)
                broker.shutdown(socket.SHUT_RDWR)

        def pass_responses(self, broker: socket.socket, asked: dict[bytes, int]) -> None:
            with suppress(OSError):
                for response in frames(broker.makefile("rb")):
                    version = asked.pop(response[4:8], None)
                    self.connection.sendall(response if version is None else limited(response, version, newest))
                self.connection.shutdown(socket.SHUT_RDWR)

    class Server(ThreadingTCPServer):
        allow_reuse_address = True
        daemon_threads = True
        request_queue_size = 128

    with Server(("127.0.0.1", port), Relay) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
