"""A read_committed consumer gets aborted records from a replica that was down until its producers had expired.
Control: the same steps before the producer has expired."""
import time

from cluster import SINGLE_BROKER, Client, Cluster, Node, report, run, wait_for
from relay import FETCH


def abort_during_failover(client: Client, leader: Node, topic: str, expiration_ms: int) -> list[int]:
    client.create_topic(topic, [2, 3])
    client.call("createProducer", topic, {"transactional.id": topic, "max.block.ms": 120_000})
    client.write(topic, range(3))

    # Only the leader gets the marker. The next leader writes another one.
    leader.relay.should_drop = lambda api, client_id: api == FETCH
    wait_for("a dropped fetch response", lambda: leader.relay.dropped)
    client.call("abortTransaction", topic)
    time.sleep(1)
    leader.stop()
    leader.relay.heal()
    wait_for("the abort", lambda: client.call("describeTransaction", topic) == "CompleteAbort")

    time.sleep(3)
    leader.properties["producer.id.expiration.ms"] = expiration_ms
    leader.start()
    client.await_state(topic, isr=[2, 3])
    client.call("elect", "PREFERRED", topic)
    client.await_state(topic, leader=2)
    return client.read_keys(topic)


def reproduce(cluster: Cluster, client: Client) -> bool:
    # Node 1 creates __transaction_state before the other brokers exist, so its coordinator never moves.
    Node(cluster, 1, "broker,controller", SINGLE_BROKER).start()
    client.call("createProducer", "first", {"transactional.id": "first"})
    leader = Node(cluster, 2, "broker", SINGLE_BROKER, relay=True).start()
    Node(cluster, 3, "broker", SINGLE_BROKER).start()

    control = abort_during_failover(client, leader, "control", 86_400_000)
    observed = abort_during_failover(client, leader, "expired", 3_000)
    return report("The aborted records that a read_committed consumer gets", [], control, observed)


run(reproduce)
