"""The input of every pipeline: the orders of a shop, the same in each run, and their totals."""

import math
import random
from collections import defaultdict
from typing import NamedTuple

COUNT = 6000
REGIONS = {"São Paulo": 9, "Tokyo": 7, "Zürich": 5, "Lagos": 4, "Toronto": 2}  # with their weights
OPENING_MS = 1_767_258_000_000  # 2026-01-01 09:00 UTC
MINUTE_MS = 60_000


class Order(NamedTuple):
    id: int
    region: str
    cents: int
    placed_ms: int


class Total(NamedTuple):
    """The orders of one region in one minute."""

    minute_ms: int
    region: str
    orders: int
    cents: int


def _orders() -> list[Order]:
    draw = random.Random(1)
    orders = []
    placed_ms = OPENING_MS
    for number in range(COUNT):
        region = draw.choices(list(REGIONS), list(REGIONS.values()))[0]
        orders.append(Order(number, region, draw.randrange(500, 12_000), placed_ms))
        per_second = 1.5 + 2.5 * math.sin(math.pi * number / COUNT)
        placed_ms += round(1000 * draw.expovariate(per_second))
    return orders


ORDERS = _orders()


def totals() -> list[Total]:
    cents = defaultdict(list)
    for order in ORDERS:
        cents[order.placed_ms // MINUTE_MS * MINUTE_MS, order.region].append(order.cents)
    return [Total(minute_ms, region, len(each), sum(each)) for (minute_ms, region), each in cents.items()]
