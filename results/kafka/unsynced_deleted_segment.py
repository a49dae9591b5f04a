"""A broker cannot start after DeleteRecords and a power loss, which is emulated by zeroing the unsynced segment.
Control: the same loss in a segment whose records were not deleted."""
import time

from cluster import Client, Cluster, Node, report, require, run


def starts_with_zeroed_segment(node: Node, topic: str) -> bool:
    node.kill()
    segment = node.list_segments(topic)[0]
    segment.write_bytes(bytes(segment.stat().st_size))
    try:
        node.start()
    except RuntimeError:
        return False
    time.sleep(5)
    return node.process.poll() is None


def reproduce(cluster: Cluster, client: Client) -> bool:
    timers = {"log.flush.offset.checkpoint.interval.ms": 500, "log.initial.task.delay.ms": 500}
    node = Node(cluster, 1, "broker,controller", timers).start()
    client.create_topic("control", [1])
    client.write("control", range(3))
    control = starts_with_zeroed_segment(node, "control")

    client.create_topic("deleted", [1], {"segment.ms": "3000"})
    client.write("deleted", range(3))
    client.call("deleteRecords", "deleted", 3)
    time.sleep(4)
    client.write("deleted", [3])
    require(len(node.list_segments("deleted")) == 2, "the segment to roll")
    # The recovery point is now in its checkpoint, but the log start offset is not.
    time.sleep(2)
    return report("The broker starts", True, control, starts_with_zeroed_segment(node, "deleted"))


run(reproduce)
