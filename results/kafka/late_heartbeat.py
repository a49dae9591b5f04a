"""A heartbeat that arrives after its broker has shut down makes the controller elect that broker.
Control: the same steps without a delayed heartbeat."""
from cluster import Client, Cluster, Node, happens_within, report, run, wait_for
from relay import BROKER_HEARTBEAT


def leads_after_shutdown(client: Client, controller: Node, broker: Node, is_delayed: bool) -> bool:
    broker.start()
    topic = "delayed" if is_delayed else "control"
    client.create_topic(topic, [broker.number])

    relay = controller.relay
    if is_delayed:
        relay.to_hold = BROKER_HEARTBEAT, str(broker.number)
        wait_for("a held heartbeat", lambda: relay.to_hold is None)
    broker.stop()
    client.await_state(topic, leader=-1)

    if is_delayed:
        relay.release.set()
    return happens_within(5, lambda: client.call("describe", topic)["leader"] == broker.number)


def reproduce(cluster: Cluster, client: Client) -> bool:
    controller = Node(cluster, 1, "controller", relay=True).start()
    Node(cluster, 2, "broker").start()
    broker = Node(cluster, 3, "broker")

    control = leads_after_shutdown(client, controller, broker, is_delayed=False)
    observed = leads_after_shutdown(client, controller, broker, is_delayed=True)
    return report("The broker that has exited is the leader", False, control, observed)


run(reproduce, bootstrap_node=2)
