"""Shows that commit_transaction of kafka-python returns without an error although the transaction was aborted.

No message is changed. The transaction outlasts its timeout, so Kafka aborts it; a control is quick enough.
The exit code is 0 if each commit that returns has stored its records, 1 if only that of the control has, and 2 if the
run shows nothing.
"""

import sys
import time
import uuid

import kafka
from proxy import BOOTSTRAP, Proxy

TIMEOUT_SECONDS = 5
# Kafka looks for transactions that have timed out every ten seconds.
LONG_PAUSE_SECONDS = TIMEOUT_SECONDS + 13


def is_honest(pause: float) -> bool:
    """Whether the commit raises an error, or both records are committed."""
    name = f"copy-{uuid.uuid4().hex[:8]}"
    producer = kafka.KafkaProducer(
        bootstrap_servers=BOOTSTRAP, transactional_id=name, transaction_timeout_ms=1000 * TIMEOUT_SECONDS
    )
    producer.init_transactions()
    producer.begin_transaction()
    producer.send(name, b"first", partition=0).get(60)
    time.sleep(pause)
    producer.send(name, b"second", partition=0)
    try:
        producer.commit_transaction()
    except kafka.errors.KafkaError as error:
        print(f"after a pause of {pause} s the commit raises {error!r}")
        return True
    reading = {"isolation_level": "read_committed", "auto_offset_reset": "earliest", "consumer_timeout_ms": 5000}
    committed = list(kafka.KafkaConsumer(name, bootstrap_servers=BOOTSTRAP, **reading))
    print(f"after a pause of {pause} s the commit returns, and {len(committed)} of 2 records are committed")
    return len(committed) == 2


def main() -> int:
    print(f"kafka-python {kafka.__version__}")
    Proxy()
    if not is_honest(0):
        print("NO RESULT: the control failed")
        return 2
    is_right = is_honest(LONG_PAUSE_SECONDS)
    print("REPORTS THE ABORT" if is_right else "LOSES THE RECORDS")
    return 0 if is_right else 1


if __name__ == "__main__":
    sys.exit(main())
