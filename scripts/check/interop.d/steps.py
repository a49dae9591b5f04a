"""The common parts of the Python clients: their arguments, their output, and the steps. See scripts/check/interop."""

import os
import pathlib
import sys
import time
from collections.abc import Callable

READ = sys.argv[1] == "read"
SECURE = sys.argv[1] == "secure"
BOOTSTRAP, REST = (sys.argv[2], sys.argv[3].split(",")) if READ else (sys.argv[-2], sys.argv[-1])
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
COUNT = 50
RF = 1 if READ else min(3, int(REST))


def step(feature, work):
    try:
        detail = work()
        print(f"{feature}\tok\t{detail if detail is not None else ''}", flush=True)
    except Exception as error:  # the next step is tried after any error
        print(f"{feature}\tFAIL\t{type(error).__name__}: {' '.join(str(error).split())[:300]}", flush=True)


def until(good):
    """Waits until a broker has learnt of a change that the controller has made."""
    for _ in range(100):
        if good():
            return
        time.sleep(0.1)
    raise AssertionError("not so after 10 s")


def values(topic, count=COUNT):
    return [f"{topic} {number} again and again and again".encode() for number in range(count)]


def ask(what, node):
    """Asks for a node to be killed or started, and waits until that is done."""
    print(f"!{what} {node}", flush=True)
    sys.stdin.readline()


def drain(client, members, wanted, seconds=120):
    """Reads with all members of a group in turn, and commits, until every wanted value came. Returns all that came."""
    seen, missing, end = [], set(wanted), time.monotonic() + seconds
    while missing and time.monotonic() < end:
        for member in members:
            back = client["poll"](member)
            seen += back
            missing -= set(back)
            if back:
                client["commit"](member)
    assert not missing, f"{len(missing)} of {len(wanted)} are missing"
    return seen


def settle(client, members, topic, partitions, count):
    """Commits until the group's offsets are at the end of the topic."""
    def done():
        for member in members:
            client["poll"](member)
            client["commit"](member)
        return sum(client["committed"](topic, topic, partitions)) == count

    until(done)


def group(name, client, protocol):
    """Two members share a topic, leave, and the next member begins where they stopped."""
    topic, partitions, count = f"{name}-group-{protocol}", 6, 300
    client["create"](topic, partitions)
    client["produce"](topic, values(topic, count))
    members = [client["member"](topic, topic, protocol) for _ in range(2)]
    drain(client, members, values(topic, count))
    settle(client, members, topic, partitions, count)
    for member in members:
        client["close"](member)
    late = client["member"](topic, topic, protocol)
    again = [value for _ in range(8) for value in client["poll"](late)]
    client["close"](late)
    assert not again, f"{len(again)} records came twice"


def coordinator_killed(name, client):
    """The coordinator dies while a group reads. Every record comes, and the committed offsets count all of them."""
    topic, partitions, count = f"{name}-failover", 6, 2_000
    client["create"](topic, partitions)
    members = [client["member"](topic, topic, "classic") for _ in range(2)]
    client["produce"](topic, values(topic, count // 2))
    seen = drain(client, members, values(topic, count // 4))
    coordinator = client["coordinator"](topic)
    ask("kill", coordinator)
    client["produce"](topic, values(topic, count)[count // 2:])
    seen += drain(client, members, set(values(topic, count)) - set(seen))
    ask("start", coordinator)
    settle(client, members, topic, partitions, count)
    for member in members:
        client["close"](member)
    return f"{count} records, {len(seen) - count} came twice"


def login(who: str) -> dict[str, str]:
    """The properties of a login, by librdkafka's names."""
    text = pathlib.Path(os.environ["NODES_DIR"], f"{who}.librdkafka.properties").read_text()
    return dict(line.split("=", 1) for line in text.splitlines())


def refused(expected: str, work: Callable[[], object]) -> None:
    try:
        work()
    except Exception as error:
        if expected not in repr(error):
            raise AssertionError(f"expected {expected}, got {error!r}") from error
    else:
        raise AssertionError(f"expected {expected}, got no error")


def go(name, client):
    """Takes all steps, or reads what other clients have written. `client` has a function for each step (globals())."""
    if READ:
        for writer in REST:
            step(writer, lambda writer=writer: client["read"](writer))
        return
    if SECURE:
        step("secure", client["secure"])
        return
    plain = f"x-{name}-none"
    step("metadata", client["metadata"])
    step("topics", client["topics"])
    step("produce", lambda: client["produce"](plain, values(plain)))
    step("consume", lambda: client["consume"](plain, COUNT) and None)
    for codec in CODECS[1:]:
        step(codec, lambda codec=codec: client["compressed"](f"x-{name}-{codec}", codec))
    step("headers", client["headers"])
    step("timestamps", client["timestamps"])
    step("big messages", client["big"])
    step("many partitions", client["many"])
    step("offsets", client["offsets"])
    step("offset by time", client["by_time"])
    step("acks 0 and 1", client["acks"])
    step("idempotent", client["idempotent"])
    step("configs", client["configs"])
    step("more partitions", client["more_partitions"])
    step("delete records", client["delete_records"])
    step("delete topic", client["delete_topic"])
    step("group", lambda: group(name, client, "classic"))
    if client["KIP_848"]:
        step("group (KIP-848)", lambda: group(name, client, "consumer"))
    step("group offsets", client["group_offsets"])
    if "transactions" in client:
        step("transactions", client["transactions"])
    if int(REST) > 1:
        step("leader killed", client["leader_killed"])
        step("coordinator killed", lambda: coordinator_killed(name, client))
