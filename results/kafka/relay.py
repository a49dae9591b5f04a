"""A loopback proxy for one Kafka listener that can drop responses and delay a request. It never changes a message."""
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress

PRODUCE, FETCH, BROKER_HEARTBEAT = 0, 1, 63


def read_frames(connection: socket.socket) -> Iterator[bytes]:
    with connection.makefile("rb") as stream:
        while size := stream.read(4):
            yield size + stream.read(int.from_bytes(size, "big"))


def shut_down(*connections: socket.socket) -> None:
    for connection in connections:
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)


class Relay:
    def __init__(self, port: int, target_port: int) -> None:
        # Decides by the request's API key and client id.
        self.should_drop: Callable[[int, str], bool] = lambda api, client_id: False
        self.dropped = 0
        # The API key and the client id of the next request to hold back.
        self.to_hold: tuple[int, str] | None = None
        self.release = threading.Event()
        self.affected: set[socket.socket] = set()
        self.target_port = target_port
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, daemon=True).start()

    def heal(self) -> None:
        """Stops dropping, and closes the connections that lost a response."""
        self.should_drop = lambda api, client_id: False
        shut_down(*self.affected)
        self.dropped = 0

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            threading.Thread(target=self.forward_requests, args=(client,), daemon=True).start()

    def forward_requests(self, client: socket.socket) -> None:
        requests: dict[bytes, tuple[int, str]] = {}
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target_port)) as server:
            threading.Thread(target=self.forward_responses, args=(server, client, requests), daemon=True).start()
            for frame in read_frames(client):
                api, _, correlation_id, length = struct.unpack_from(">hh4sh", frame, 4)
                requests[correlation_id] = api, frame[14:14 + length].decode()
                is_held = requests[correlation_id] == self.to_hold
                if is_held:
                    self.to_hold = None
                    self.release.wait()
                server.sendall(frame)
                if is_held:
                    # The client has given up by now, but the server must not learn that first.
                    time.sleep(2)
            shut_down(server)

    def forward_responses(
        self, server: socket.socket, client: socket.socket, requests: dict[bytes, tuple[int, str]]
    ) -> None:
        with suppress(OSError):
            for frame in read_frames(server):
                # As with TCP, nothing arrives after a gap.
                if self.should_drop(*requests.pop(frame[4:8])) or client in self.affected:
                    self.affected.add(client)
                    self.dropped += 1
                else:
                    client.sendall(frame)
        shut_down(client)
