"""The table of totals in Cassandra."""

from collections.abc import Iterable

from cassandra.cluster import Cluster

from harness.orders import Total
from harness.run import LOOPBACK

SCHEMA = [
    "create keyspace shop with replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "create table shop.totals (region text, minute_ms bigint, orders bigint, cents bigint, "
    + "primary key (region, minute_ms))",
]
COLUMNS = ", ".join(Total._fields)
REQUEST_SECONDS = 60


class Store:
    def __init__(self, port: int) -> None:
        self._session = Cluster([LOOPBACK], port, protocol_version=5).connect()
        self._session.default_timeout = REQUEST_SECONDS

    def create_table(self) -> None:
        for statement in SCHEMA:
            self._session.execute(statement)

    def write(self, totals: Iterable[Total]) -> None:
        """Replaces rows, so a batch that Spark repeats does no harm."""
        for total in totals:
            self._session.execute(f"insert into shop.totals ({COLUMNS}) values (%s, %s, %s, %s)", tuple(total))

    def read(self) -> list[Total]:
        return [Total(*row) for row in self._session.execute(f"select {COLUMNS} from shop.totals")]
