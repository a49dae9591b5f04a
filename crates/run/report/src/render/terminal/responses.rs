//! Errors, throttle times and the latency of each broker in a terminal.

use std::cmp::Reverse;

use collections::{SortedMap, SortedSet, StableSort};
use protocol::ApiKey;
use wording::counted;

use crate::document::{Block, TableBuilder};
use crate::measure::responses::{BrokerRow, ErrorRow, Responses, ThrottleRow};
use crate::render::terminal::page::{and_more, micros, seconds, shown_count};
use crate::result::decided::RunResult;
use crate::text::families::MAX_UNCOMBINED;
use crate::text::format::{count, duration};
use crate::text::layout::first_names;
use crate::text::style::Style;

/// How many rows of a table are shown without `-v`.
const ROWS_SHOWN: usize = 6;

/// The errors and throttle times in the brokers' responses. If `with_latencies` is set, the latency of each
/// broker comes first.
pub(super) fn responses(result: &RunResult, style: Style, with_latencies: bool) -> Vec<Block> {
    let Some(exchanges) = &result.measurements.counters.exchanges else { return Vec::new() };
    let responses = Responses::of(exchanges);
    let latencies = if with_latencies { broker_latencies(&responses.brokers, style) } else { Vec::new() };
    let throttled = responses.throttled.iter().map(|row| Block::paragraph("  throttled  ", &describe_throttling(row)));
    [latencies, errors(&responses.errors, style), throttled.collect()].join(&Block::gap())
}

pub(super) fn describe_throttling(row: &ThrottleRow) -> String {
    let [total, longest] = [row.throttled_ns, row.longest_ns].map(duration);
    let responses = counted(row.responses, "response");
    format!("{} for {total} in total ({responses} with a throttle time of up to {longest})", row.load.escape_debug())
}

/// Without `-v`, the table has only Produce requests, and only the slowest brokers if there are many.
fn broker_latencies(all: &[BrokerRow], style: Style) -> Vec<Block> {
    let mut rows = Vec::from_iter(all.iter().filter(|row| style.verbose || row.api == ApiKey::Produce.name()));
    let shown = shown_count(rows.len(), ROWS_SHOWN, style);
    if shown < rows.len() {
        rows.stable_sort_by_key(|row| Reverse(row.latency.p99_us));
    }

    let mut table = TableBuilder::new(&rows[..shown]);
    table.add("broker", |row| &row.broker);
    table.add("API", |row| &row.api);
    table.add("requests", |row| count(row.requests));
    table.add("errors", |row| count(row.errors));
    table.add("unanswered", |row| count(row.unanswered));
    table.add("p50", |row| micros(row.latency.p50_us, &row.latency, false));
    table.add("p99", |row| micros(row.latency.p99_us, &row.latency, false));
    table.add("max", |row| micros(row.latency.max_us, &row.latency, false));
    table.into_section(2).into_iter().chain(and_more("  ", rows.len() - shown)).collect()
}

/// With many loads, makes one row of each error of an API. The row names the load that had the error most often.
fn sum_over_loads(all: &[ErrorRow]) -> Vec<ErrorRow> {
    if SortedSet::from_iter(all.iter().map(|row| &row.load)).len() <= MAX_UNCOMBINED {
        return all.to_vec();
    }

    let mut by_error: SortedMap<_, Vec<&ErrorRow>> = SortedMap::new();
    for row in all {
        by_error.entry((&row.error, &row.api)).or_default().push(row);
    }
    let mut sums = Vec::from_iter(by_error.values().map(|rows| ErrorRow {
        load: first_names(&Vec::from_iter(rows.iter().map(|row| row.load.as_str())), 1),
        times: rows.iter().map(|row| row.times).sum(),
        first_ns: rows.iter().map(|row| row.first_ns).min().unwrap_or(0),
        last_ns: rows.iter().map(|row| row.last_ns).max().unwrap_or(0),
        ..rows[0].clone()
    }));
    sums.stable_sort_by_key(|row| Reverse(row.times));
    sums
}

/// Without `-v`, the table lacks the errors that are a normal step of a handshake, and rare errors if there are many.
fn errors(all: &[ErrorRow], style: Style) -> Vec<Block> {
    let mut rows = sum_over_loads(all);
    rows.retain(|row| style.verbose || !row.is_handshake());
    let shown = shown_count(rows.len(), ROWS_SHOWN, style);

    let mut table = TableBuilder::new(&rows[..shown]);
    table.add("error", |row| &row.error);
    table.add("API", |row| row.api.as_deref().unwrap_or("-"));
    table.add("of", |row| row.load.escape_debug());
    table.add("times", |row| count(row.times));
    table.add("first", |row| seconds(row.first_ns));
    table.add("last", |row| seconds(row.last_ns));
    table.into_section(3).into_iter().chain(and_more("  ", rows.len() - shown)).collect()
}
