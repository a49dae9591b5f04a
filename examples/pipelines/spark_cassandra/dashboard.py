"""The dashboard: a page that is made from Cassandra's rows for each request.

Arguments: its own port, and Cassandra's port.
"""

import html
import sys
import time
from collections import Counter
from collections.abc import Sequence
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template

from harness.orders import MINUTE_MS, Total
from harness.run import LOOPBACK
from spark_cassandra.store import Store

PAGE = Template(Path(__file__).with_name("dashboard.html").read_text())


def dollars(cents: float) -> str:
    return f"${cents / 100:,.2f}"


def clock(minute_ms: int) -> str:
    return time.strftime("%H:%M", time.gmtime(minute_ms / 1000))


def render(totals: Sequence[Total]) -> str:
    by_minute: Counter[int] = Counter()
    orders: Counter[str] = Counter()
    cents: Counter[str] = Counter()
    for total in totals:
        by_minute[total.minute_ms] += total.orders
        orders[total.region] += total.orders
        cents[total.region] += total.cents
    minutes = range(min(by_minute), max(by_minute) + 1, MINUTE_MS) if totals else range(0)
    peak = max(by_minute.values(), default=0)
    columns = (
        f'<i style="height: {by_minute[it] / peak:.1%}" title="{clock(it)}: {by_minute[it]:,} orders"></i>'
        for it in minutes
    )
    rows = (
        f'<tr><th scope="row">{html.escape(region)}</th><td>{orders[region]:,}</td><td>{dollars(revenue)}</td>'
        f'<td class="share"><i style="width: {revenue / max(cents.values()):.1%}"></i></td></tr>'
        for region, revenue in cents.most_common()
    )
    return PAGE.substitute(
        orders=f"{orders.total():,}",
        revenue=dollars(cents.total()),
        average=dollars(cents.total() / orders.total()) if totals else "none",
        peak=f"{peak:,}",
        columns="\n".join(columns),
        first=clock(minutes[0]) if totals else "",
        last=clock(minutes[-1]) if totals else "",
        rows="\n".join(rows),
    )


def main() -> None:
    port, cassandra_port = map(int, sys.argv[1:])
    store = Store(cassandra_port)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path != "/":
                self.send_error(HTTPStatus.NOT_FOUND)
                return
            page = render(store.read()).encode()
            self.send_response(HTTPStatus.OK)
            self.send_header("Content-Type", "text/html; charset=utf-8")
            self.end_headers()
            self.wfile.write(page)

    ThreadingHTTPServer((LOOPBACK, port), Handler).serve_forever()


if __name__ == "__main__":
    main()
