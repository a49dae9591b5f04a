"""Uses the live page in Chromium as a person would. Its argument is the folder for screenshots."""

import json
import shutil
import statistics
import sys
import time
from contextlib import closing
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition
from playwright.sync_api import Page, expect, sync_playwright
from pytest_wavetank import Cluster

SCENARIO = """
schema = 2
name = "shop"
about = "Something to look at."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { partitions = 3, replicas = 3, config = { "min.insync.replicas" = 2 } }
load.writers = { produce = "orders", rate = "40/s" }
load.readers = { consume = "orders", group = "billing", commit = "every 1s" }
timeline = { phases = [{ name = "steady", for = "1s" }] }
expect = { safety = "all" }
"""
MARKUP = "<img src=x onerror=alert(1)>"
QUIET = ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update"]
# Resolves with the time at which the page first has the text.
SEEN = """text => { window.seen = new Promise((resolve) => new MutationObserver(() => {
    if (document.body.textContent.includes(text)) resolve(Date.now());
}).observe(document.body, { childList: true, subtree: true, characterData: true })); }"""


def use_buttons(page: Page, cluster: Cluster) -> None:
    expect(page.locator("h1")).to_contain_text("HEALTHY")
    expect(page.locator("#groups")).to_contain_text("Stable")
    page.locator("[data-host=b2]").get_by_role("button", name="Kill").click(delay=300)
    expect(page.locator("[data-host=b2] h2")).to_have_text("b2 down")
    expect(page.locator("#events")).to_contain_text("b2")
    assert [fault["hosts"] for fault in cluster.status()["faults"]] == [["b2"]]
    page.get_by_role("button", name="Heal kill").click()
    expect(page.locator("h1")).to_contain_text("HEALTHY")
    page.locator("#partitions").get_by_role("button", name="Kill leader").first.click()
    expect(page.locator("h1")).to_contain_text("DEGRADED")
    cluster.wait("leader_changed(orders/0)", since="kill-2")


def type_faults(page: Page, cluster: Cluster) -> None:
    field = page.get_by_label("A fault as JSON")
    field.press_sequentially('{"kil": "b1"}', delay=20)
    field.press("Enter")
    expect(page.get_by_role("alert")).to_contain_text("did you mean `kill`?")
    field.fill(json.dumps({"pause": "readers-1", "label": MARKUP}))
    field.press("Enter")
    expect(page.locator("#faults")).to_contain_text(MARKUP)
    expect(page.get_by_role("alert", include_hidden=True)).to_be_empty()
    with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": MARKUP, "log_level": 0})) as consumer:
        consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
    expect(page.locator("#groups")).to_contain_text(MARKUP)
    assert page.locator("img").count() == 0


def delay_ms(page: Page, cluster: Cluster, label: str) -> float:
    """The time from the request for a fault until the page shows it."""
    page.evaluate(SEEN, label)
    began = time.time()
    cluster.fault(clock_offset="b1", by="1ms", for_="1ms", label=label)
    return float(page.evaluate("window.seen")) - 1000 * began


def take_screenshots(page: Page, folder: Path) -> None:
    for scheme, width in [("light", 1280), ("dark", 390)]:
        page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
        page.set_viewport_size({"width": width, "height": 900})
        page.wait_for_function("() => document.querySelector('#throughput svg').width.baseVal.value < innerWidth")
        assert page.evaluate("document.documentElement.scrollWidth") <= width, f"the page is wider than {width} px"
        page.screenshot(path=folder / f"page-{scheme}.png", full_page=True)


def main() -> None:
    chromium = shutil.which("chromium") or sys.exit("chromium is not installed")
    Path("shop.toml").write_text(SCENARIO)
    expect.set_options(timeout=60_000)
    with closing(Cluster("shop.toml")) as cluster, sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=chromium, args=QUIET).new_page()
        urls: list[str] = []
        errors: list[str] = []
        page.on("request", lambda request: urls.append(request.url))
        page.on("pageerror", lambda error: errors.append(str(error)))
        page.goto(cluster.control)
        use_buttons(page, cluster)
        type_faults(page, cluster)
        take_screenshots(page, Path(sys.argv[1]))
        page.get_by_role("button", name=f"Heal {MARKUP}").click()
        expect(page.locator("[data-host=readers-1] h2")).to_have_text("readers-1 up")
        delays = [delay_ms(page, cluster, f"probe-{number}-") for number in range(10)]
        cluster.process.terminate()
        expect(page.locator("h1")).to_contain_text("ENDED")
        assert not errors, errors
        assert all(url.startswith(cluster.control) for url in urls), "the page has asked another place"
    print(f"the page shows a fault after {statistics.median(delays):.0f} ms (median), at most {max(delays):.0f} ms")


if __name__ == "__main__":
    main()
