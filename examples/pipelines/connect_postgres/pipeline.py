"""A table of PostgreSQL -> Debezium's source connector -> a topic -> its JDBC sink -> a table in another database.

The sink upserts, so its table would hide a duplicate. That is why the topic is checked, too.
"""

import json
from collections.abc import Sequence
from pathlib import Path

from connect_postgres.postgres import USER, Postgres
from harness import install
from harness.clients import Reader, http
from harness.cluster import Cluster
from harness.orders import ORDERS, Order
from harness.outage import write_through_outage
from harness.run import LOOPBACK, Run

WORKER = ["org.apache.kafka:connect-runtime:4.4.0", *install.LOG4J]
SOURCE = ["io.debezium:debezium-connector-postgres:3.8.0.Final"]
# With a Hibernate of our choice in place of the one that the sink names. Each plugin has its own class loader, so the
# releases of the source and the sink may differ.
SINK = [
    "io.debezium:debezium-connector-jdbc:3.6.0.Final",
    "org.hibernate.orm:hibernate-core:7.4.10.Final",
    "org.hibernate.orm:hibernate-agroal:7.4.10.Final",
]
JARS_OF_THE_WORKER = ("connect-", "jackson-", "kafka-clients-", "slf4j-")
TOPIC = "shop.public.orders"
COLUMNS = ", ".join(Order._fields)
# The key is not the order's id, so that `--tamper repeat` can insert an order twice.
TABLE = "create table orders (entry serial primary key, id int, region text, cents int, placed_ms bigint)"


def add_plugin(run: Run, name: str, jars: Path) -> None:
    folder = run.folder / "plugins" / name
    folder.mkdir(parents=True)
    for jar in jars.iterdir():
        if not jar.name.startswith(JARS_OF_THE_WORKER):
            (folder / jar.name).symlink_to(jar)


def start_connect(run: Run, cluster: Cluster, jars: Path, postgres: Postgres) -> None:
    url = f"http://{LOOPBACK}:{run.free_port()}"
    properties = run.fill_in(Path(__file__).with_name("worker.properties"), bootstrap=cluster.bootstrap, url=url)
    main_class = "org.apache.kafka.connect.cli.ConnectDistributed"
    run.start("connect", [*install.java(run, "384m"), install.LOG4J_OPTION, "-cp", jars / "*", main_class, properties])
    run.wait_until(f"Kafka Connect serves at {url}", lambda: http(f"{url}/health"), OSError)
    source = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "exactly.once.support": "required",
        "plugin.name": "pgoutput",
        "database.hostname": LOOPBACK,
        "database.port": postgres.port,
        "database.user": USER,
        "database.dbname": "shop",
        "topic.prefix": "shop",
        "tombstones.on.delete": False,
    }
    sink = {
        "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
        "topics": TOPIC,
        "connection.url": f"jdbc:postgresql://{LOOPBACK}:{postgres.port}/warehouse",
        "connection.username": USER,
        "connection.password": "unused",
        "collection.name.format": "orders",
        "insert.mode": "upsert",
        "primary.key.mode": "record_key",
        "delete.enabled": True,
    }
    http(f"{url}/connectors/source/config", put=source)
    http(f"{url}/connectors/sink/config", put=sink)


def change(value: bytes) -> tuple[str, Order]:
    """The operation of one of Debezium's events (create, update, delete), and its order."""
    event = json.loads(value)["payload"]
    row = event["after"] or event["before"]
    return event["op"], Order(*(row[name] for name in Order._fields))


def execute(run: Run) -> None:
    worker_jars = install.maven_artifacts(*WORKER)
    add_plugin(run, "source", install.maven_artifacts(*SOURCE))
    add_plugin(run, "sink", install.maven_artifacts(*SINK, without_group="org.hibernate"))
    postgres = Postgres(run)
    shop, warehouse = postgres.create_database("shop"), postgres.create_database("warehouse")
    warehouse.run(TABLE)
    shop.run(TABLE)
    shop.run("alter table orders replica identity full")  # The event of a deletion has the whole row.
    cluster = Cluster(run)
    cluster.create_topics(TOPIC)
    start_connect(run, cluster, worker_jars, postgres)
    streaming = "select 1 from pg_stat_replication where state = 'streaming'"
    run.wait_until("Debezium follows the write-ahead log", lambda: shop.run(streaming))

    def insert(orders: Sequence[Order]) -> None:
        rows = f"select {COLUMNS} from json_populate_recordset(null::orders, :rows)"
        shop.run(f"insert into orders ({COLUMNS}) {rows}", rows=json.dumps([order._asdict() for order in orders]))

    def copied() -> list[Order]:
        return [Order(*row) for row in warehouse.run(f"select {COLUMNS} from orders")]

    write_through_outage(cluster, TOPIC, insert, lambda: len(copied()))

    shop.run("update orders set cents = 0 where mod(id, 10) = 1")
    shop.run("delete from orders where mod(id, 10) = 2")
    updated = [order._replace(cents=0) for order in ORDERS if order.id % 10 == 1]
    deleted = [order for order in ORDERS if order.id % 10 == 2]
    untouched = [order for order in ORDERS if order.id % 10 not in (1, 2)]
    changes = [(kind, it) for kind, orders in {"c": ORDERS, "u": updated, "d": deleted}.items() for it in orders]
    run.check("inserts, updates and deletes in the topic", changes, Reader(cluster, TOPIC, change).read)
    run.check("rows in the second database", untouched + updated, copied)
