"""After a restart, a topic has the retention of a deleted topic of the same name, and loses its records.
Control: the deleted topic had no properties."""
import time

from cluster import Client, Cluster, Node, report, run


def reproduce(cluster: Cluster, client: Client) -> bool:
    timers = {"log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 500}
    node = Node(cluster, 1, "broker,controller", timers).start()
    for topic, properties in (("control", {}), ("recreated", {"retention.ms": "1000"})):
        client.create_topic(topic, [1], properties)
        client.call("deleteTopic", topic)
        client.create_topic(topic, [1])
        client.write(topic, range(5))

    time.sleep(5)
    print(f"Before the restart: {client.read_keys('recreated')}")
    node.stop()
    node.start()
    time.sleep(10)
    control = client.read_keys("control")
    return report("The acknowledged records", list(range(5)), control, client.read_keys("recreated"))


run(reproduce)
