"""Three real brokers, each a process of `simctl serve`."""

import base64
import uuid
from typing import Any

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic, PartitionMetadata

from harness import install
from harness.run import LOOPBACK, Run

NODES = (1, 2, 3)
PARTITIONS = 3
PROPERTIES = {
    "default.replication.factor": len(NODES),
    "min.insync.replicas": 2,
    # Less than Kafka's defaults, for a short run.
    "broker.session.timeout.ms": 5000,
    "broker.heartbeat.interval.ms": 1000,
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": PARTITIONS,
    "transaction.state.log.num.partitions": PARTITIONS,
}
REQUEST_SECONDS = 10


class Cluster:
    def __init__(self, run: Run) -> None:
        self.run = run
        self._simctl = install.simctl()
        self._id = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
        self._brokers = {node: f"{LOOPBACK}:{run.free_port()}" for node in NODES}
        self._controllers = {node: f"{LOOPBACK}:{run.free_port()}" for node in NODES}
        self.bootstrap = ",".join(self._brokers.values())
        # Without its log, librdkafka does not print each refused connection to the killed broker.
        self.client_properties: dict[str, Any] = {"bootstrap.servers": self.bootstrap, "log_level": 0}
        for node in NODES:
            self.start(node)
        self._admin = AdminClient(self.client_properties)
        run.wait_until(
            f"three brokers serve at {self.bootstrap}",
            lambda: len(self._admin.list_topics(timeout=REQUEST_SECONDS).brokers) == len(NODES),
            KafkaException,
        )

    def start(self, node: int) -> None:
        properties = PROPERTIES | {
            "node.id": node,
            "cluster.id": self._id,
            "log.dirs": f"broker-{node}",
            "listeners": f"PLAINTEXT://{self._brokers[node]},CONTROLLER://{self._controllers[node]}",
            "controller.quorum.voters": ",".join(f"{voter}@{address}" for voter, address in self._controllers.items()),
        }
        options = [f"--set={name}={value}" for name, value in properties.items()]
        self.run.start(f"broker-{node}", [self._simctl, "serve", *options])

    def kill_leader(self, topic: str) -> int:
        """Sends SIGKILL to the leader of the topic's first partition, and returns its id."""
        leaders = {name: it.leader for name, it in self._partitions().items()}
        node = leaders[f"{topic}-0"]
        self.run.kill(f"broker-{node}")
        led = sorted(name for name, leader in leaders.items() if leader == node)
        self.run.say(f"killed broker {node} with SIGKILL, the leader of {', '.join(led)}")
        return node

    def create_topics(self, *names: str) -> None:
        for created in self._admin.create_topics([NewTopic(name, PARTITIONS, len(NODES)) for name in names]).values():
            created.result()

    def wait_until_in_sync(self) -> None:
        self.run.wait_until(
            "every partition has three replicas in sync",
            lambda: all(len(it.isrs) == len(NODES) for it in self._partitions().values()),
            KafkaException,
        )

    def _partitions(self) -> dict[str, PartitionMetadata]:
        topics = self._admin.list_topics(timeout=REQUEST_SECONDS).topics
        return {f"{name}-{index}": it for name, topic in topics.items() for index, it in topic.partitions.items()}
