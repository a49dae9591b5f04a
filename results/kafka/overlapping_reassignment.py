"""A reassignment that replaces another one completes without a new replica. Control: the second reassignment alone."""
from cluster import Client, Cluster, Node, happens_within, report, run


def reproduce(cluster: Cluster, client: Client) -> bool:
    Node(cluster, 1, "broker,controller").start()
    absent = Node(cluster, 2, "broker").start()
    Node(cluster, 3, "broker").start()
    client.create_topic("all-registered", [1, 2, 3])
    for topic in ("control", "overlapping"):
        client.create_topic(topic, [1])
        client.write(topic, range(5))

    absent.stop()
    client.call("reassign", "overlapping", [2])
    for topic in ("control", "overlapping"):
        client.call("reassign", topic, [2, 3])

    def completes(topic: str) -> bool:
        return happens_within(15, lambda: not client.call("isReassigning", topic))

    what = "The reassignment completes while broker 2 is down"
    is_early = report(what, False, completes("control"), completes("overlapping"))
    print(f"The partition: {client.call('describe', 'overlapping')}")
    return is_early


run(reproduce)
