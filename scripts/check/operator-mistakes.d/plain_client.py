"""A Kafka client without retries or cached metadata, so that it never waits for a partition without a leader."""

import io
import struct
import time
from dataclasses import dataclass
from typing import NamedTuple

from wire import Connection, Refused, sized

PRODUCE, FETCH, METADATA, CREATE_TOPICS = 0, 1, 3, 19
BATCH_RECORDS = 50
TIMEOUT_MS = 10_000


class RequestError(Exception):
    """The node has returned an error, or has not answered."""


class Partition(NamedTuple):
    topic: str
    number: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.number}"


@dataclass
class State:
    leader: int
    isr: set[int]


class Response(io.BytesIO):
    def integer(self, size: int) -> int:
        return int.from_bytes(self.read(size), signed=True)

    def string(self) -> str:
        return self.read(max(self.integer(2), 0)).decode()

    def integers(self) -> set[int]:
        return {self.integer(4) for _ in range(self.integer(4))}

    def check_error_after(self, skipped: int) -> None:
        self.read(skipped)
        if code := self.integer(2):
            raise RequestError(f"error code {code}")


def ask(port: int, api: int, version: int, body: bytes) -> Response:
    try:
        connection = Connection(port)
        with connection.socket:
            return Response(connection.ask(api, version, body))
    except (OSError, Refused) as error:
        raise RequestError(f"no answer on port {port}") from error


def string(text: str) -> bytes:
    return len(text).to_bytes(2) + text.encode()


def array(*items: bytes) -> bytes:
    return len(items).to_bytes(4) + b"".join(items)


def address(partition: Partition) -> bytes:
    """The beginning of a list of one topic with one partition, in requests and responses."""
    return array(string(partition.topic) + array(partition.number.to_bytes(4)))


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def encode_records(value: str) -> bytes:
    """All numbers are below 64, so each varint is one byte: twice the number."""
    size = len(value)
    headers = [bytes([2 * (size + 6), 0, 0, 2 * delta, 1, 2 * size]) for delta in range(BATCH_RECORDS)]
    return array(*(header + value.encode() + b"\0" for header in headers))


def create_topic(port: int, name: str, partitions: int, replicas: list[int], min_isr: int) -> None:
    nodes = array(*(node.to_bytes(4) for node in replicas))
    assignments = array(*(number.to_bytes(4) + nodes for number in range(partitions)))
    configs = array(string("min.insync.replicas") + string(str(min_isr)))
    topic = string(name) + struct.pack(">ih", -1, -1) + assignments + configs
    response = ask(port, CREATE_TOPICS, 2, array(topic) + struct.pack(">i?", TIMEOUT_MS, False))
    response.check_error_after(8 + len(string(name)))


def describe(port: int) -> dict[Partition, State]:
    response = ask(port, METADATA, 0, array())
    for _ in range(response.integer(4)):
        _node, _host, _port = response.integer(4), response.string(), response.integer(4)

    states = {}
    for _ in range(response.integer(4)):
        _error, topic = response.integer(2), response.string()
        for _ in range(response.integer(4)):
            _error, number, leader = response.integer(2), response.integer(4), response.integer(4)
            _replicas, isr = response.integers(), response.integers()
            states[Partition(topic, number)] = State(leader, isr)
    return states


def produce(port: int, partition: Partition, value: str) -> int:
    """Writes a batch of records with this value and `acks=all`, and returns its offset."""
    now = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhi", 0, BATCH_RECORDS - 1, now, now, -1, -1, -1) + encode_records(value)
    batch = bytes(8) + sized(struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)
    response = ask(port, PRODUCE, 3, struct.pack(">hhi", -1, -1, TIMEOUT_MS) + address(partition) + sized(batch))
    response.check_error_after(len(address(partition)))
    return response.integer(8)


def has_batch(port: int, partition: Partition, offset: int, value: str) -> bool:
    """Whether a consumer that reads from the beginning gets the batch of this value at this offset."""
    request = struct.pack(">iiiib", -1, 0, 0, 1 << 20, 0) + address(partition) + struct.pack(">qi", 0, 1 << 20)
    response = ask(port, FETCH, 4, request)
    response.check_error_after(4 + len(address(partition)))
    # The high watermark, the last stable offset, no aborted transactions, and the size of the batches.
    response.read(8 + 8 + 4 + 4)
    while base_offset := response.read(8):
        batch = response.read(response.integer(4))
        if int.from_bytes(base_offset) == offset:
            return batch.endswith(encode_records(value))
    return False
