"""A topic of orders -> Flink, which sums them by minute and region -> a topic of totals, written in transactions."""

import json
from pathlib import Path

from harness import install
from harness.clients import Reader, Writer
from harness.cluster import PARTITIONS, Cluster
from harness.orders import MINUTE_MS, ORDERS, Order, Total, totals
from harness.outage import write_through_outage
from harness.run import Run

HERE = Path(__file__).parent
MODULES = ["clients", "connector-base", "json", "table-api-java-bridge", "table-planner-loader", "table-runtime"]
FLINK = [f"org.apache.flink:flink-{module}:2.3.0" for module in MODULES]
CONNECTOR = "org.apache.flink:flink-connector-kafka:5.0.0-2.2"


def total(value: bytes) -> Total:
    return Total(**json.loads(value))


def execute(run: Run) -> None:
    jars = install.maven_artifacts(*FLINK, CONNECTOR, *install.LOG4J)
    cluster = Cluster(run)
    cluster.create_topics("orders", "totals")
    run.fill_in(HERE / "config.yaml", checkpoints=(run.folder / "checkpoints").as_uri())
    job = run.fill_in(HERE / "job.sql", bootstrap=cluster.bootstrap)
    run.start("flink", [*install.java(run, "512m"), install.LOG4J_OPTION, "-cp", jars / "*", HERE / "RunSql.java", job])
    writer = Writer(cluster, "orders")
    reader = Reader(cluster, "totals", total)

    write_through_outage(cluster, "orders", writer.write, lambda: sum(it.orders for it in reader.read()))

    # A later order in each partition closes the last window. Its own window stays open.
    later_ms = ORDERS[-1].placed_ms + 2 * MINUTE_MS
    writer.write(Order(len(ORDERS) + index, "", 0, later_ms) for index in range(PARTITIONS))
    run.check(f"committed totals of {len(ORDERS)} orders", totals(), Reader(cluster, "totals", total).read)
