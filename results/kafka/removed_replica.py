"""A removed replica stays eligible to lead, so an offline partition cannot be moved back to its broker.
Control: the same steps with min.insync.replicas=1."""
from cluster import Client, ClientError, Cluster, Node, report, run


def can_move_back(client: Client, topic: str) -> bool:
    client.await_state(topic, leader=-1)
    print(f"The partition of {topic}: {client.call('describe', topic)}")
    try:
        client.call("reassign", topic, [1])
    except ClientError as error:
        print(error)
        return False
    return True


def reproduce(cluster: Cluster, client: Client) -> bool:
    Node(cluster, 1, "broker,controller").start()
    second = Node(cluster, 2, "broker").start()
    client.create_topic("all-registered", [1, 2])
    for topic, minimum in (("control", "1"), ("moved", "2")):
        client.create_topic(topic, [1], {"min.insync.replicas": minimum})
        client.call("reassign", topic, [2])
        client.await_state(topic, leader=2, isr=[2])

    second.stop()
    control = can_move_back(client, "control")
    return report("The reassignment is accepted", True, control, can_move_back(client, "moved"))


run(reproduce)
