//! `timeline.json`: what the page of a run draws over time. Its size is bounded, however long the run was.

use audit::event::describe;
use report::RunResult;
use report::measure::{Bin, GroupRow, Latency};
use serde_json::{Value, json};

use super::lanes::lanes;
use crate::diagnosis::Diagnosis;
use crate::played::{AROUND, Played};

/// The length of a bin of the measurements in ns.
const BIN: u64 = 250_000_000;
/// The most points of a curve.
const POINTS: u64 = 2_000;
/// The most messages, and the most events, before and after a failure.
const NEAR: (usize, usize) = (400, 100);

pub fn timeline(played: &Played, failure: Option<&Diagnosis>) -> Value {
    let result = &played.outcome.result;
    let failure = failure.map(|diagnosis| &diagnosis.failure);
    let (lanes, left_out) = lanes(played, failure);
    json!({
        "schema_version": 1,
        "series": series(result),
        "groups": result.measured.groups.iter().map(group).collect::<Value>(),
        "lanes": lanes,
        "lanes_left_out": left_out,
        "around": failure.and_then(|failure| Some(around(played, failure.at_ns?))),
    })
}

/// The curves of all loads together: rates are sums, latencies the worst.
fn series(result: &RunResult) -> Value {
    let bins = &result.measured.bins;
    let count = bins.iter().map(|bin| bin.at_ns / BIN + 1).max().unwrap_or(0);
    let width = count.div_ceil(POINTS).max(1);
    let mut points: Vec<Vec<&Bin>> = vec![Vec::new(); count.div_ceil(width) as usize];
    bins.iter().for_each(|bin| points[(bin.at_ns / BIN / width) as usize].push(bin));
    let rate = |of: fn(&Bin) -> u64| -> Value {
        let per_s = |sum: u64| (sum as f64 * 1e11 / (BIN * width) as f64).round() / 100.0;
        points.iter().map(|bins| per_s(bins.iter().map(|bin| of(bin)).sum())).collect()
    };
    let worst = |of: fn(&Bin) -> Option<u64>| -> Value {
        points.iter().map(|bins| bins.iter().filter_map(|bin| of(bin)).max()).collect()
    };
    json!({
        "step_ns": BIN * width,
        "offered_per_s": rate(|bin| bin.offered),
        "acked_per_s": rate(|bin| bin.acked),
        "consumed_per_s": rate(|bin| bin.consumed),
        "errors_per_s": rate(|bin| bin.errors),
        "p50_us": worst(|bin| Some(sampled(&bin.latency)?.p50_us)),
        "p99_us": worst(|bin| Some(sampled(&bin.latency)?.p99_us)),
        "max_us": worst(|bin| Some(sampled(&bin.latency)?.max_us)),
        "e2e_p99_us": worst(|bin| Some(sampled(&bin.e2e)?.p99_us)),
    })
}

fn sampled(latency: &Latency) -> Option<&Latency> {
    (latency.samples > 0).then_some(latency)
}

fn group(row: &GroupRow) -> Value {
    json!({
        "group": row.group,
        "lag_max": row.lag.iter().map(|(_, records)| records).max(),
        "rebalances": row.rebalances.len(),
        "longest_ns": row.rebalances.iter().map(|it| it.end_ns - it.start_ns).max(),
        "no_progress_ns": row.stalls.iter().map(|it| it.length_ns).max(),
    })
}

/// The items that are nearest to a time.
fn near<T>(items: &[T], at_ns: u64, time: fn(&T) -> u64) -> &[T] {
    let middle = items.partition_point(|item| time(item) <= at_ns);
    &items[middle.saturating_sub(NEAR.0)..items.len().min(middle + NEAR.1)]
}

/// The events and messages around a time.
fn around(played: &Played, at_ns: u64) -> Value {
    let time = at_ns.saturating_sub(AROUND)..at_ns + AROUND;
    let events: Vec<_> = played.events().into_iter().filter(|event| time.contains(&event.at_ns)).collect();
    let events = near(&events, at_ns, |event| event.at_ns).iter();
    let events =
        events.map(|it| json!({ "at_ns": it.at_ns, "id": it.id, "host": *it.host, "text": describe(&it.what) }));
    let mut messages: Vec<_> =
        played.transcript.messages().filter(|it| time.contains(&it.message.sent.at_ns)).collect();
    messages.sort_by_key(|it| it.message.sent);
    let messages = near(&messages, at_ns, |it| it.message.sent.at_ns).iter().map(|it| {
        json!({
            "at_ns": it.message.sent.at_ns,
            "from": it.from,
            "to": it.to,
            "api": it.exchange.api.name(),
            "is_answer": it.is_response,
            "bytes": it.message.bytes,
            "text": it.message.content.text(&[]),
        })
    });
    json!({ "events": events.collect::<Value>(), "messages": messages.collect::<Value>() })
}
