"""The Spark job: keeps the totals of each minute and region up to date in Cassandra.

Arguments: the brokers' addresses, and Cassandra's port.
"""

import sys

from pyspark.sql import DataFrame, SparkSession, functions

from harness.orders import MINUTE_MS, Total
from spark_cassandra.store import Store


def main() -> None:
    bootstrap, cassandra_port = sys.argv[1:]
    store = Store(int(cassandra_port))
    source = {
        "kafka.bootstrap.servers": bootstrap,
        "subscribe": "orders",
        "startingOffsets": "earliest",
        # Spark's admin client waits for a killed leader until its call times out, by default for a minute.
        "kafka.default.api.timeout.ms": "8000",
        "kafka.request.timeout.ms": "8000",
        "fetchOffset.numRetries": "10",
    }
    records = SparkSession.builder.getOrCreate().readStream.format("kafka").options(**source).load()
    order = functions.from_json(records.value.cast("string"), "region string, cents bigint, placed_ms bigint")
    # No watermark: every order counts however late it comes, and the state grows by a row for each minute and region.
    totals = (
        records.select(order.alias("order"))
        .select("order.*")
        .groupBy(functions.expr(f"placed_ms - placed_ms % {MINUTE_MS}").alias("minute_ms"), "region")
        .agg(functions.count("*").alias("orders"), functions.sum("cents").alias("cents"))
    )

    def save(changed: DataFrame, _batch_id: int) -> None:
        store.write(Total(**row.asDict()) for row in changed.collect())

    query = totals.writeStream.outputMode("update").foreachBatch(save).option("checkpointLocation", "checkpoints")
    query.trigger(processingTime="1 second").start().awaitTermination()


if __name__ == "__main__":
    main()
