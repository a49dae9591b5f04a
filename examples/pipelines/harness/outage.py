"""The course of every run: orders flow, a broker is killed, orders flow without it, and it returns."""

from collections.abc import Callable, Sequence

from harness.cluster import Cluster
from harness.orders import ORDERS, Order

ORDERS_PER_WRITE = 20
SECONDS_PER_WRITE = 0.04


def write_through_outage(
    cluster: Cluster,
    topic: str,
    write: Callable[[Sequence[Order]], None],
    arrived: Callable[[], int],
    while_down: Callable[[], None] = lambda: None,
) -> None:
    """Writes all orders, and kills a leader of `topic` halfway. `arrived` counts the orders at the pipeline's end."""
    run = cluster.run
    quarter = len(ORDERS) // 4
    first, second, third, fourth = (ORDERS[at : at + quarter] for at in range(0, len(ORDERS), quarter))
    if run.tamper:
        run.say(f"tampering: {run.tamper} {third[0]}")
        third = third[1:] if run.tamper == "drop" else [third[0], *third]

    def write_steadily(orders: Sequence[Order]) -> None:
        for at in range(0, len(orders), ORDERS_PER_WRITE):
            run.pause(SECONDS_PER_WRITE)
            write(orders[at : at + ORDERS_PER_WRITE])

    write(first)
    run.wait_until("the first orders have arrived", arrived)
    cluster.wait_until_in_sync()
    write_steadily(second)
    node = cluster.kill_leader(topic)
    write_steadily(third)
    while_down()
    # More than the other partitions alone can bring, but not all: the last orders may wait in an open window.
    enough = 3 * quarter - quarter // 5
    run.wait_until(f"at least {enough} orders have arrived without broker {node}", lambda: arrived() >= enough)
    cluster.start(node)
    run.say(f"started broker {node} again")
    write_steadily(fourth)
    cluster.wait_until_in_sync()
