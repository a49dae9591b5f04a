"""A new coordinator accepts a retried AddPartitionsToTxn because of an uncommitted record, which is then lost.
Control: the same steps while the third replica keeps up."""
import struct
import time

from cluster import SINGLE_BROKER, Client, Cluster, Node, report, require, run, wait_for
from relay import FETCH
from wire import Connection, error_at, string

INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN = 22, 24
STATE_TOPIC = "__transaction_state"
# Node 1 stays in the ISR although it lags.
PROPERTIES = SINGLE_BROKER | {"replica.lag.time.max.ms": 300_000}


def connect(node: Node) -> Connection:
    return Connection(f"127.0.0.1:{node.cluster.port(node.number, 'PLAINTEXT')}")


def prepare_request(coordinator: Node, transaction: str) -> bytes:
    """Initializes a producer, and returns the body of its AddPartitionsToTxn for orders-0."""
    def initialize() -> bytes:
        return connect(coordinator).ask(INIT_PRODUCER_ID, 1, string(transaction) + struct.pack(">i", 600_000))

    wait_for("a loaded coordinator", lambda: error_at(initialize(), 4) == 0)
    producer_id_and_epoch = initialize()[6:16]
    partitions = struct.pack(">i", 1) + string("orders") + struct.pack(">ii", 1, 0)
    return string(transaction) + producer_id_and_epoch + partitions


def fail_twice(client: Client, first: Node, second: Node, transaction: str, is_lagging: bool) -> str:
    first.start()
    second.start()
    client.call("reassign", STATE_TOPIC, [2, 3, 1])
    client.await_state(STATE_TOPIC, isr=[1, 2, 3])
    client.call("elect", "PREFERRED", STATE_TOPIC)
    client.await_state(STATE_TOPIC, leader=2)
    request = prepare_request(first, transaction)

    if is_lagging:
        for node in (first, second):
            node.relay.should_drop = lambda api, client_id: api == FETCH and client_id.startswith("broker-1-")
        wait_for("a dropped fetch response", lambda: first.relay.dropped)
    unanswered = connect(first)
    unanswered.send(ADD_PARTITIONS_TO_TXN, 1, request)
    time.sleep(1)
    first.stop()

    client.await_state(STATE_TOPIC, leader=3)
    wait_for("an accepted retry", lambda: error_at(connect(second).ask(ADD_PARTITIONS_TO_TXN, 1, request), 24) == 0)
    require(client.call("describe", STATE_TOPIC)["isr"] == [1, 3], "node 1 to be in the ISR")
    second.kill()

    client.await_state(STATE_TOPIC, leader=1)
    return str(client.call("describeTransaction", transaction))


def reproduce(cluster: Cluster, client: Client) -> bool:
    Node(cluster, 1, "broker,controller", PROPERTIES).start()
    client.create_topic("orders", [1])
    client.call("createProducer", "first", {"transactional.id": "first"})
    first = Node(cluster, 2, "broker", PROPERTIES, relay=True)
    second = Node(cluster, 3, "broker", PROPERTIES, relay=True)

    control = fail_twice(client, first, second, "control", is_lagging=False)
    observed = fail_twice(client, first, second, "lagging", is_lagging=True)
    return report("The state of the transaction after its partition was added", "Ongoing", control, observed)


run(reproduce)
