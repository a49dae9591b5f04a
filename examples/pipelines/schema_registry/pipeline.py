"""Producers -> a topic for each format -> consumers, with the schemas in a registry whose only storage is a topic."""

import shutil
from collections.abc import Sequence

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.error import SchemaRegistryError

from harness import install
from harness.clients import Reader, Writer, http
from harness.cluster import Cluster
from harness.orders import ORDERS, Order
from harness.outage import write_through_outage
from harness.run import LOOPBACK, Failure, Run
from schema_registry.formats import avro_schema, formats

APICURIO = "io.apicurio:apicurio-registry-app:3.3.3:tar.gz:all"
JOURNAL = "kafkasql-journal"
AVRO_SUBJECT = "orders-avro-value"
CONFLICT = 409


def start_registry(run: Run, cluster: Cluster) -> SchemaRegistryClient:
    """Starts a registry that knows only what the journal has, and returns a client with an empty cache."""
    port = run.free_port()
    settings = {
        "QUARKUS_HTTP_HOST": LOOPBACK,
        "QUARKUS_HTTP_PORT": str(port),
        "QUARKUS_MANAGEMENT_HOST": LOOPBACK,
        "QUARKUS_MANAGEMENT_PORT": str(run.free_port()),
        "QUARKUS_OTEL_SDK_DISABLED": "true",
        "APICURIO_STORAGE_KIND": "kafkasql",
        "APICURIO_KAFKASQL_BOOTSTRAP_SERVERS": cluster.bootstrap,
        "APICURIO_KAFKASQL_TOPIC": JOURNAL,
    }
    run.start("registry", [*install.java(run, "384m"), "-jar", "apicurio/quarkus-run.jar"], settings)
    url = f"http://{LOOPBACK}:{port}/apis/ccompat/v7"
    run.wait_until(f"the registry serves at {url}", lambda: http(f"{url}/subjects"), OSError)
    return SchemaRegistryClient({"url": url, "timeout": 60})


def evolve_schema(run: Run, registry: SchemaRegistryClient) -> None:
    """A new field is accepted with a default, and refused without one."""
    registry.set_compatibility(AVRO_SUBJECT, "BACKWARD")
    coupon = {"name": "coupon", "type": "string"}
    try:
        registry.register_schema(AVRO_SUBJECT, Schema(avro_schema(coupon), "AVRO"))
    except SchemaRegistryError as error:
        if error.http_status_code != CONFLICT:
            raise
    else:
        raise Failure("the registry accepted an incompatible schema")
    registry.register_schema(AVRO_SUBJECT, Schema(avro_schema(coupon | {"default": ""}), "AVRO"))
    run.say("the registry refused an incompatible schema and stored a compatible one")


def execute(run: Run) -> None:
    [archive] = install.maven_artifacts(APICURIO, without_group="*").iterdir()
    shutil.unpack_archive(archive, run.folder / "apicurio")
    cluster = Cluster(run)
    registry = start_registry(run, cluster)
    used = formats(registry)
    cluster.create_topics(*(it.topic for it in used))
    writers = [Writer(cluster, it.topic, it.encode) for it in used]
    readers = [Reader(cluster, it.topic, it.decode) for it in used]

    def write(orders: Sequence[Order]) -> None:
        for writer in writers:
            writer.write(orders)

    def arrived() -> int:
        return min(len(reader.read()) for reader in readers)

    write_through_outage(cluster, JOURNAL, write, arrived, while_down=lambda: evolve_schema(run, registry))

    run.kill("registry")
    run.say("killed the registry")
    restarted = start_registry(run, cluster)
    run.check(
        "schema versions in the new registry",
        [(AVRO_SUBJECT, 2), *((f"{it.topic}-value", 1) for it in used)],
        lambda: [(name, version) for name in restarted.get_subjects() for version in restarted.get_versions(name)],
    )
    for it in formats(restarted):
        run.check(f"orders in {it.topic}", ORDERS, Reader(cluster, it.topic, it.decode).read)
