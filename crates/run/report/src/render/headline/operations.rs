//! The key metrics and warnings about replication, reassignments and the resources of brokers.

use history::Seconds;
use scenario::Metric;
use wording::counted;

use crate::measure::lower_bounds::marked;
use crate::measure::operations::{Operations, ReassignmentOutcome, ReassignmentRow};
use crate::render::headline::key_metric::KeyMetric;
use crate::text::format::{bytes, count, duration};

/// The key metric `in sync` is shown only if replicas needed longer than this to rejoin the ISR after their fault had
/// ended.
const NOTABLE_CATCH_UP_NS: u64 = 10_000_000_000;

pub(super) fn key_metrics(operations: &Operations) -> Vec<KeyMetric> {
    [time_until_in_sync(operations), longest_reassignment(operations), moved_keys(operations)]
        .into_iter()
        .flatten()
        .collect()
}

fn time_until_in_sync(operations: &Operations) -> Option<KeyMetric> {
    let periods = operations.out_of_sync.iter().flatten();
    let period = periods.clone().filter(|it| it.catch_up_ns > NOTABLE_CATCH_UP_NS).max_by_key(|it| it.length_ns())?;

    let since = period.fault.clone().unwrap_or_else(|| format!("{:.1}", Seconds(period.start_ns)));
    let is_longest = periods.into_iter().all(|other| other.length_ns() <= period.length_ns());
    let note = format!(
        "{}after {since}; up to {} under-replicated{}{}{}",
        in_minutes(period.length_ns()),
        counted(period.partitions, "partition"),
        if period.is_unfinished { ", some until the end" } else { "" },
        describe_throttle(period.throttle),
        if is_longest { "" } else { "; longer only while a fault lasted" }
    );
    Some(KeyMetric::new("in sync", marked(period.length_ns(), period.is_unfinished), note))
}

fn longest_reassignment(operations: &Operations) -> Option<KeyMetric> {
    let rows = &operations.reassignments;
    let row = rows.iter().max_by_key(|row| (row.outcome == ReassignmentOutcome::Unfinished, row.length_ns()))?;

    let moved = count(row.partitions.saturating_sub(row.remaining));
    let note = format!(
        "{}{} moved {moved} of {}{}",
        in_minutes(row.length_ns()),
        row.what,
        counted(row.partitions, "partition"),
        describe_throttle(row.throttle)
    );
    Some(KeyMetric::new("reassigned", marked(row.length_ns(), !row.is_finished()), note))
}

fn moved_keys(operations: &Operations) -> Option<KeyMetric> {
    let row = operations.moved_keys.iter().filter(|row| row.moved > 0).max_by_key(|row| row.moved)?;
    let keys = counted(row.keys, if row.is_sample { "simulated key" } else { "key" });
    let note = format!("of {keys} in {} changed partition, so their order is not guaranteed", row.topic);
    Some(KeyMetric::new("moved keys", count(row.moved), note))
}

fn describe_throttle(throttle: Option<u64>) -> String {
    throttle.map_or_else(String::new, |rate| format!("; throttle {}/s", bytes(rate)))
}

/// Formats a time of five minutes or more as `(12 min) `, and a shorter time as an empty text.
fn in_minutes(nanos: u64) -> String {
    let minutes = Seconds(nanos).as_f64() / 60.0;
    if minutes < 5.0 { String::new() } else { format!("({minutes:.0} min) ") }
}

/// For example `took 12.5s`.
pub(crate) fn describe_outcome(row: &ReassignmentRow) -> String {
    let verb = match row.outcome {
        ReassignmentOutcome::Finished => "took",
        ReassignmentOutcome::Cancelled => "was cancelled after",
        ReassignmentOutcome::Unfinished => "did not finish in",
    };
    format!("{verb} {}", duration(row.length_ns()))
}

pub(super) fn warnings(operations: &Operations) -> Vec<String> {
    let mut warnings = Vec::new();

    for row in operations.reassignments.iter().filter(|row| row.outcome == ReassignmentOutcome::Unfinished) {
        let advice = match row.partitions {
            0 => "it had not begun; it needs running brokers, and waits for earlier reassignments",
            _ => "run longer, and check that any throttle is above the rate at which its partitions are written",
        };
        warnings.push(format!("{} {}: {advice}", row.what, describe_outcome(row)));
    }

    for growth in &operations.growth {
        let (noun, advice) = if growth.is_of(Metric::ProducerIds) {
            ("producer ids", "each stays in memory for producer.id.expiration.ms, so reuse producers")
        } else {
            ("connections", "close or reuse clients")
        };
        let [value, per_hour] = [growth.last_value, growth.per_hour].map(count);
        warnings.push(format!(
            "{noun} keep growing: {} has {value}, and gains {per_hour} an hour; {advice}",
            growth.broker
        ));
    }

    for row in operations.moved_keys.iter().filter(|row| row.are_added_partitions_unused) {
        warnings.push(format!(
            "the added partitions of {} got no records; producers may take metadata.max.age.ms to see them",
            row.topic
        ));
    }
    warnings
}
