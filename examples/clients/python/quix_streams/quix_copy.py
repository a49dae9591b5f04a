"""Exactly once, by `processing_guarantee`. The framework ends the process after an error that it cannot handle."""

import os
from pathlib import Path

from quixstreams import Application

app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="billing",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    state_dir=Path(os.environ["WAVETANK_RUN_DIR"], f"quix-{os.environ['WAVETANK_INSTANCE']}"),
    consumer_extra_config={"enable.metrics.push": False},
    producer_extra_config={"enable.metrics.push": False},
)
app.dataframe(app.topic("orders")).to_topic(app.topic("invoices"))
app.run()
