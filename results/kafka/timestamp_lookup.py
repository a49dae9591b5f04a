"""A lookup by timestamp finds nothing after DeleteRecords has passed a segment. Control: a log with one segment."""
import subprocess

from cluster import Client, Cluster, Node, report, require, run


def reproduce(cluster: Cluster, client: Client) -> bool:
    # Retention first runs 30 s after the start, and then every five minutes. That first run must not end the window.
    node = Node(cluster, 1, "broker,controller", {"log.initial.task.delay.ms": 300_000}).start()

    def find_first_offset(topic: str, properties: dict[str, str]) -> int | None:
        client.create_topic(topic, [1], properties)
        client.write(topic, range(5), "x" * 400_000)
        client.call("deleteRecords", topic, 3)
        require(client.read_keys(topic) == [3, 4], "the records to be deleted")

        # This is kafka-get-offsets.sh. It prints TOPIC:PARTITION:OFFSET, or nothing if no record is late enough.
        tool = [*cluster.java, "org.apache.kafka.tools.GetOffsetShell", "--topic", topic, "--time", "1"]
        tool += ["--bootstrap-server", f"127.0.0.1:{node.ports['PLAINTEXT']}"]
        output = subprocess.run(tool, capture_output=True, text=True, check=True, timeout=120).stdout
        offsets = [int(line.split(":")[2]) for line in output.splitlines() if line.startswith(f"{topic}:0:")]
        print(f"{topic}: segments begin at {[int(segment.stem) for segment in node.list_segments(topic)]}")
        return offsets[0] if offsets else None

    control = find_first_offset("control", {})
    observed = find_first_offset("rolled", {"segment.bytes": "1048576"})
    return report("The first offset with a timestamp after 1970", 3, control, observed)


run(reproduce)
