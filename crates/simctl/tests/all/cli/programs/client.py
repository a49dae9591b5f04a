"""A program for the tests of `simctl test`, with nothing but the standard library. Its argument says what it does."""

import itertools
import os
import socket
import ssl
import struct
import sys
import time

BROKERS = [("127.0.0.1", int(address.split(":")[1])) for address in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")]
TOPIC = struct.pack(">ih", 1, 6) + b"orders"
METADATA = (3, 1, TOPIC)


def frame(api: int, version: int, body: bytes) -> bytes:
    return struct.pack(">ihhih", 10 + len(body), api, version, 1, -1) + body


def ask(connection: socket.socket, api: int, version: int, body: bytes) -> bytes:
    connection.sendall(frame(api, version, body))
    with connection.makefile("rb") as response:
        (size,) = struct.unpack(">i", response.read(4))
        return response.read(size)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def produce(value: bytes) -> bytes:
    """The body of a Produce v3 with one short record for orders/0."""
    record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + b"\0"
    now = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + bytes([2 * len(record)]) + record
    batch = struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked
    return struct.pack(">hhi", -1, -1, 5000) + TOPIC + struct.pack(">iii", 1, 0, len(batch)) + batch


def write() -> None:
    """Sends each record to one broker after the other until it is acknowledged, without idempotence."""
    brokers = itertools.cycle(BROKERS)
    broker = next(brokers)
    prefix = os.getpid() + int.from_bytes(os.urandom(6), "big")
    for number in itertools.count():
        body = produce(f"{prefix}-{number}".encode())
        while True:
            time.sleep(0.05)
            try:
                with socket.create_connection(broker, timeout=10) as connection:
                    ask(connection, *METADATA)
                    if ask(connection, 0, 3, body)[24:26] == b"\0\0":
                        break
            except (OSError, struct.error):
                pass
            broker = next(brokers)
        print("wrote", number)


def write_securely() -> None:
    """Each record has a connection of its own. With SASL, the first login has a wrong password."""
    context = ssl.create_default_context(cafile=os.environ["KAFKA_SSL_CA_LOCATION"])
    for number in itertools.count(-1):
        password = "hunter2" if number < 0 else os.environ["KAFKA_SASL_PASSWORD"]
        login = f"\0{os.environ['KAFKA_SASL_USERNAME']}\0{password}".encode()
        try:
            with context.wrap_socket(socket.create_connection(BROKERS[0]), server_hostname="127.0.0.1") as connection:
                if "SASL" in os.environ["KAFKA_SECURITY_PROTOCOL"]:
                    ask(connection, 17, 1, b"\0\5PLAIN")
                    print("login", ask(connection, 36, 1, struct.pack(">i", len(login)) + login)[5])
                ask(connection, 0, 3, produce(str(number).encode()))
                print("wrote", number)
        except (OSError, struct.error) as error:
            print(error)
        time.sleep(0.05)


def main() -> None:
    if sys.argv[1] == "secure":
        write_securely()
    if "with-leak" in sys.argv:
        with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
            datagrams.bind(("127.0.0.1", 0))
            datagrams.sendto(b"", datagrams.getsockname())
    if sys.argv[1] == "database":
        with socket.create_connection(("127.0.0.1", int(sys.argv[2]))):
            write()
    mode, first = sys.argv[1], socket.create_connection(BROKERS[0])
    ask(first, *METADATA)
    if mode == "write":
        write()
    elif mode == "requests":
        while True:
            first.sendall(frame(*METADATA) * 100)
            first.recv(1 << 20)
    elif mode == "connections":
        held = []
        while len(held) < 950:
            held.append(socket.create_connection(BROKERS[0]))
    elif mode == "http":
        first.sendall(b"GET / HTTP/1.1\r\n\r\n")
    elif mode == "unknown":
        first.sendall(frame(3, 99, b"\0?"))
    elif mode == "port":
        with socket.create_server(("127.0.0.1", 0)) as server:
            socket.socket().bind(server.getsockname())
    time.sleep(float(sys.argv[2]) if sys.argv[2:] else 600)


if __name__ == "__main__":
    main()
