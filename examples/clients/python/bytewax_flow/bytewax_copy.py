"""At least once, with recovery. The offsets are in snapshots on disk, so there is no group, and each instance copies
every order. The framework ends the process after an error, and the next one resumes from the last snapshot."""

import os
import tempfile
from datetime import timedelta
from pathlib import Path

from bytewax import operators
from bytewax.connectors.kafka import KafkaSink, KafkaSinkMessage, KafkaSource
from bytewax.dataflow import Dataflow
from bytewax.recovery import RecoveryConfig, init_db_dir
from bytewax.run import cli_main

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
STATE = Path(os.environ["WAVETANK_RUN_DIR"], f"bytewax-{os.environ['WAVETANK_INSTANCE']}")
COMMON = {"enable.metrics.push": "false"}

flow = Dataflow("billing")
orders = operators.input("orders", flow, KafkaSource(BROKERS, ["orders"], add_config=COMMON))
invoices = operators.map("bill", orders, lambda order: KafkaSinkMessage(order.key, order.value))
sink = KafkaSink(BROKERS, "invoices", add_config=COMMON | {"enable.idempotence": "true"})
operators.output("invoices", invoices, sink)

if not STATE.exists():
    # A kill must not leave half a database under the final name.
    draft = Path(tempfile.mkdtemp(dir=STATE.parent))
    init_db_dir(draft, 1)
    draft.rename(STATE)
cli_main(flow, epoch_interval=timedelta(seconds=10), recovery_config=RecoveryConfig(STATE))
