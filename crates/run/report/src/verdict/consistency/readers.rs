//! Checks the consumer metrics: every acknowledged record is accounted for, and a phase that waits for the consumers to
//! catch up (`until`) sees the same lag as the report.
//!
//! Both checks need individual records, so they are skipped for the counts of the load generator.

use collections::SortedMap;
use history::SendOutcome;

use crate::measure::RecordOutcome;
use crate::verdict::consistency::discrepancy::Discrepancy;
use crate::verdict::consistency::input::ConsistencyInput;
use crate::verdict::record_source::{DrainedPhase, RecordSource};

/// Checks for each consumer that acknowledged = read + lag + records that are unread for a known reason. The terms have
/// independent sources: the phase table, the history, and the last point of the lag series.
pub(super) fn check_consumed_records(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    let RecordSource::Records(records) = input.source else { return Ok(()) };
    let history = records.history;
    let measured = input.measured;
    let mut lag_of_groups: SortedMap<&str, u64> = SortedMap::new();
    for (reader, row) in records.consumption.readers.iter().zip(&input.delivery.readers) {
        let acked: u64 = measured.phases.iter().filter(|it| it.topic == row.topic).map(|it| it.acked_within).sum();
        let before_start = reader.waits.values().flatten().filter(|wait| wait.outcome == RecordOutcome::BeforeStart);
        let acked = acked.saturating_sub(before_start.count() as u64);

        // Count each record once, even if it was consumed repeatedly.
        let mut is_read = vec![false; history.sends.len()];
        let own = reader.processed(history).filter(|read| read.at_ns <= input.end_ns);
        for send in own.filter_map(|read| history.send_of(read.value)) {
            is_read[send.id as usize] = matches!(send.outcome, SendOutcome::Ok(_)) && send.done_ns < input.end_ns;
        }
        let read = is_read.into_iter().filter(|is_read| *is_read).count() as u64;
        let lag: u64 = reader.lag.values().filter_map(|series| series.last()).sum();

        // Only after a violation may records be missing without a known reason.
        let mut terms = vec![(read, "read"), (lag, "lag")];
        terms.extend(row.unread());
        if !records.is_sound {
            let missed = reader.waits.values().flatten().filter(|wait| wait.outcome == RecordOutcome::Unexplained);
            terms.push((missed.count() as u64, "missed"));
        }
        if terms.iter().map(|(records, _)| records).sum::<u64>() != acked || (row.read, row.lag) != (read, lag) {
            return Err(Discrepancy::Reader { row: Box::new(row.clone()), acked, terms });
        }
        if reader.is_group {
            *lag_of_groups.entry(&reader.name).or_default() += lag;
        }
    }

    // The lag of a group is the sum over its topics.
    for group in &measured.groups {
        let shown = group.lag.last().map_or(0, |(_, lag)| *lag);
        let lag = lag_of_groups[group.group.as_str()];
        if shown != lag {
            return Err(Discrepancy::GroupLag { group: group.group.clone(), lag, shown });
        }
    }
    Ok(())
}

/// During the run, `until` computes the lag from offsets. This check computes it again from the individual records.
pub(super) fn check_drained_phases(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    let RecordSource::Records(records) = input.source else { return Ok(()) };
    for &DrainedPhase { name, seen_ns, end_ns, allowed_lag } in records.drained {
        let mut slowest: SortedMap<&str, u64> = SortedMap::new();
        for reader in &records.consumption.readers {
            let waits = reader.waits.values().flatten().filter(|wait| wait.shows_in_offsets);
            let lag = waits.filter(|wait| wait.acked_ns < seen_ns && wait.until_ns > end_ns).count() as u64;
            let most = slowest.entry(&reader.topic).or_default();
            *most = lag.max(*most);
        }
        let lag: u64 = slowest.values().sum();
        if lag > allowed_lag {
            return Err(Discrepancy::NotDrained { phase: name.to_owned(), lag, allowed: allowed_lag });
        }
    }
    Ok(())
}
