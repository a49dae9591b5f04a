"""Retention deletes a new segment after a power loss, which is emulated by editing its time index. Control: a kill."""
import time

from cluster import Client, Cluster, Node, report, require, run

TIME_INDEX_ENTRY_BYTES = 12


def reproduce(cluster: Cluster, client: Client) -> bool:
    timers = ["log.flush.offset.checkpoint.interval.ms", "log.retention.check.interval.ms", "log.initial.task.delay.ms"]
    node = Node(cluster, 1, "broker,controller", dict.fromkeys(timers, 500)).start()
    topics = ["control", "unsynced"]
    for topic in topics:
        client.create_topic(topic, [1], {"flush.messages": "1", "segment.ms": "3000"})
        client.write(topic, range(3))
    time.sleep(4)
    for topic in topics:
        client.write(topic, [3])
        require(len(node.list_segments(topic)) == 2, "the segment to roll")
    # The checkpoint passes the first segment, so the next start does not recover it.
    time.sleep(2)

    node.kill()
    index = node.list_segments("unsynced")[0].with_suffix(".timeindex")
    index.write_bytes(index.read_bytes()[:-TIME_INDEX_ENTRY_BYTES] + bytes(TIME_INDEX_ENTRY_BYTES))
    node.start()
    for topic in topics:
        client.await_state(topic, leader=1)
    time.sleep(3)
    return report("The records that a consumer reads", [0, 1, 2, 3], *map(client.read_keys, topics))


run(reproduce)
