"""The clients at both ends of a pipeline: a producer, a consumer, and HTTP."""

import json
import urllib.request
from collections.abc import Callable, Iterable
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

from harness.cluster import PARTITIONS, REQUEST_SECONDS, Cluster
from harness.orders import Order
from harness.run import Failure


def as_json(order: Order) -> bytes:
    return json.dumps(order._asdict(), ensure_ascii=False).encode()


class Writer:
    """An idempotent producer with `acks=all`. It does not wait for responses, so requests are in flight at a kill."""

    def __init__(self, cluster: Cluster, topic: str, encode: Callable[[Order], bytes] = as_json) -> None:
        self._topic = topic
        self._encode = encode
        self._producer = Producer(cluster.client_properties | {"enable.idempotence": True, "compression.type": "lz4"})

    def write(self, orders: Iterable[Order]) -> None:
        for order in orders:
            partition = order.id % PARTITIONS
            self._producer.produce(self._topic, self._encode(order), partition=partition, on_delivery=self._delivered)
        self._producer.poll(0)

    def _delivered(self, error: KafkaError | None, _: object) -> None:
        if error:
            raise Failure(f"a record for {self._topic} was not accepted: {error}")


class Reader[Item]:
    """A consumer of the committed records of a topic, from its start. No rebalance makes it read a record twice."""

    def __init__(self, cluster: Cluster, topic: str, decode: Callable[[bytes], Item]) -> None:
        self._decode = decode
        self._items: list[Item] = []
        properties = {
            "group.id": "unused",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "auto.offset.reset": "error",
            "check.crcs": True,
        }
        self._consumer = Consumer(cluster.client_properties | properties)
        self._consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)])

    def read(self) -> list[Item]:
        """All that has arrived so far."""
        while (message := self._consumer.poll(0)) is not None:
            if message.error():
                raise KafkaException(message.error())
            self._items.append(self._decode(message.value() or b""))
        return self._items


def http(url: str, put: Any = None) -> str:
    """The body of the response to a GET, or to a PUT of JSON."""
    method, body = ("GET", None) if put is None else ("PUT", json.dumps(put).encode())
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method=method)
    with urllib.request.urlopen(request, timeout=REQUEST_SECONDS) as response:
        return response.read().decode()
