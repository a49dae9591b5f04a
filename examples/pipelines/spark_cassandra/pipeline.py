"""A topic of orders -> Spark Structured Streaming, which sums them by minute and region -> Cassandra -> a page."""

import html
import re
import shlex
import sys
from pathlib import Path

from cassandra.cluster import NoHostAvailable
from pyspark import __version__ as spark_version

from harness import install
from harness.clients import Writer, http
from harness.cluster import Cluster
from harness.orders import ORDERS, REGIONS, totals
from harness.outage import write_through_outage
from harness.run import LOOPBACK, Run
from spark_cassandra.store import Store

HERE = Path(__file__).parent
CASSANDRA = "org.apache.cassandra:cassandra-all:5.0.9"
# Cassandra 5.0 installs a security manager, which Java 25 does not have.
CASSANDRA_JAVA_VERSION = 17
KAFKA_SOURCE = f"org.apache.spark:spark-sql-kafka-0-10_2.13:{spark_version}"
JARS_THAT_SPARK_LACKS = ("spark-sql-kafka-", "spark-token-provider-kafka-", "kafka-clients-", "commons-pool2-")
# The internals of the JDK that Cassandra uses, by module.
OPENED_PACKAGES = {
    "java.base": [
        *("java.io", "java.lang", "java.lang.ref", "java.lang.reflect", "java.math", "java.net", "java.nio"),
        *("java.util", "java.util.concurrent", "java.util.concurrent.atomic"),
        *("jdk.internal.misc", "jdk.internal.ref", "sun.nio.ch"),
    ],
    "java.rmi": ["sun.rmi.registry"],
    "jdk.management": ["com.sun.management.internal"],
}


def start_cassandra(run: Run, jars: Path, port: int) -> None:
    config = run.fill_in(HERE / "cassandra.yaml", port=port, storage_port=run.free_port())
    options = [
        *(f"--add-opens={module}/{it}=ALL-UNNAMED" for module, packages in OPENED_PACKAGES.items() for it in packages),
        f"-javaagent:{next(jars.glob('jamm-*.jar'))}",
        f"-Dlogback.configurationFile={HERE / 'logback.xml'}",
        f"-Dcassandra.config={config.as_uri()}",
        "-Dcassandra.storagedir=cassandra",
        "-Dcassandra.skip_wait_for_gossip_to_settle=0",
        "-Dcassandra-foreground=yes",
    ]
    main_class = "org.apache.cassandra.service.CassandraDaemon"
    java = install.java(run, "512m", CASSANDRA_JAVA_VERSION)
    run.start("cassandra", [*java, *options, "-cp", jars / "*", main_class])


def start_module(run: Run, name: str, *arguments: object, **env: str) -> None:
    """Starts a module of this folder as a process of its own."""
    command = [sys.executable, "-B", "-m", f"{__package__}.{name}", *map(str, arguments)]
    run.start(name, command, {"PYTHONPATH": str(HERE.parent), **env})


def start_spark(run: Run, jars: Path, cluster: Cluster, cassandra_port: int) -> None:
    properties = {
        "spark.master": "local[2]",
        "spark.jars": ",".join(str(jar) for jar in jars.iterdir() if jar.name.startswith(JARS_THAT_SPARK_LACKS)),
        "spark.driver.host": LOOPBACK,
        "spark.driver.memory": "640m",
        "spark.driver.extraJavaOptions": shlex.join(install.jvm_options(run)),
        "spark.sql.shuffle.partitions": 2,
        "spark.ui.enabled": "false",
    }
    options = [word for name, value in properties.items() for word in ("--conf", f"{name}={value}")]
    env = {
        "JAVA_HOME": str(install.java_home()),
        "SPARK_LOCAL_IP": LOOPBACK,
        "PYSPARK_PYTHON": sys.executable,
        "PYSPARK_SUBMIT_ARGS": shlex.join([*options, "pyspark-shell"]),
    }
    start_module(run, "job", cluster.bootstrap, cassandra_port, **env)


def figures_on_page(url: str) -> list[tuple[str, int, int]]:
    """Orders and cents as a reader of the page sees them: of all regions, and of each."""
    page = http(url)
    rows = re.findall(r'<th scope="row">(.*?)</th><td>(.*?)</td><td>(.*?)</td>', page)
    rows.append(("all", *re.findall(r"<dd>(.*?)</dd>", page)[:2]))
    return [(html.unescape(name), digits(orders), digits(revenue)) for name, orders, revenue in rows]


def digits(figure: str) -> int:
    return int(re.sub(r"\D", "", figure))


def execute(run: Run) -> None:
    cassandra_jars, spark_jars = install.maven_artifacts(CASSANDRA), install.maven_artifacts(KAFKA_SOURCE)
    cassandra_port, dashboard_port = run.free_port(), run.free_port()
    start_cassandra(run, cassandra_jars, cassandra_port)
    cluster = Cluster(run)
    cluster.create_topics("orders")
    run.wait_until(f"Cassandra serves at {LOOPBACK}:{cassandra_port}", lambda: Store(cassandra_port), NoHostAvailable)
    store = Store(cassandra_port)
    store.create_table()
    start_spark(run, spark_jars, cluster, cassandra_port)
    start_module(run, "dashboard", dashboard_port, cassandra_port)
    url = f"http://{LOOPBACK}:{dashboard_port}/"
    run.wait_until(f"the dashboard is at {url}", lambda: http(url), OSError)
    writer = Writer(cluster, "orders")

    write_through_outage(cluster, "orders", writer.write, lambda: sum(it.orders for it in store.read()))

    run.check(f"totals of {len(ORDERS)} orders in Cassandra", totals(), store.read)
    groups = {"all": ORDERS} | {region: [it for it in ORDERS if it.region == region] for region in REGIONS}
    figures = [(name, len(orders), sum(it.cents for it in orders)) for name, orders in groups.items()]
    run.check("figures on the page", figures, lambda: figures_on_page(url))
