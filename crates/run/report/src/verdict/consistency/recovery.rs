//! Checks that no producer or consumer is stalled at the time at which a fault is reported as recovered.

use std::ops::Range;

use collections::SortedMap;
use history::SendOutcome;

use crate::measure::FaultRow;
use crate::verdict::consistency::discrepancy::Discrepancy;
use crate::verdict::consistency::input::ConsistencyInput;
use crate::verdict::record_source::{RecordSource, SingleRecords};

/// A record that waited for its acknowledgement or for a reader.
struct WaitingRecord {
    from_ns: u64,
    to_ns: u64,
    /// Whether the wait ended with the acknowledgement or the read.
    is_progress: bool,
}

/// Finds the longest period around `at_ns` in which a record waited and no record made progress. This uses the records
/// themselves, so it is independent of the gaps from which the recovery time was computed.
fn find_stall(records: &[WaitingRecord], at_ns: u64) -> Range<u64> {
    let progress = || records.iter().filter(|it| it.is_progress).map(|it| it.to_ns);
    let before = progress().filter(|at| *at <= at_ns).max().unwrap_or(0);
    let after = progress().filter(|at| *at > at_ns).min().unwrap_or(u64::MAX);
    let waiting = records.iter().filter(|it| it.from_ns <= at_ns && at_ns < it.to_ns);
    let times = waiting.map(|it| it.from_ns.max(before)..it.to_ns.min(after));
    times.max_by_key(|time| time.end - time.start).unwrap_or_default()
}

/// Compares each recovery time with the other metrics of its fault, and with the records if the run has them.
pub(super) fn check_recoveries(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    for row in &input.measured.faults {
        let Some(recover_ns) = row.recover_ns else { continue };
        let longest_ns = row.unavailable_ns.max(row.delivery.no_progress_ns.unwrap_or(0));
        if longest_ns > row.delivery.standstill_ns.max(recover_ns) {
            return Err(Discrepancy::Standstill { fault: row.span.label.clone(), recover_ns, longest_ns });
        }
    }

    let has_recovery = input.measured.faults.iter().any(|row| row.recover_ns.is_some());
    match &input.source {
        RecordSource::Records(records) if has_recovery => check_waiting_records(input, records),
        _ => Ok(()),
    }
}

/// Checks that no partition and no consumer is stalled at a recovery time, unless the scenario pauses the consumer.
fn check_waiting_records(input: &ConsistencyInput<'_>, run: &SingleRecords<'_>) -> Result<(), Discrepancy> {
    let ConsistencyInput { measured, end_ns, .. } = *input;
    let check_stalls = |who: &dyn Fn() -> String, records: &[WaitingRecord], paused: &[Range<u64>]| {
        for FaultRow { span, recover_ns, delivery, .. } in &measured.faults {
            let Some(recover_ns) = *recover_ns else { continue };
            let Range { start: from_ns, end: to_ns } = find_stall(records, span.start_ns + recover_ns);
            let is_paused = paused.iter().any(|pause| pause.start < to_ns && from_ns < pause.end);
            if to_ns - from_ns > delivery.standstill_ns && !is_paused {
                return Err(Discrepancy::Stalled { fault: span.label.clone(), recover_ns, who: who(), from_ns, to_ns });
            }
        }
        Ok(())
    };

    let mut partitions: SortedMap<_, Vec<WaitingRecord>> = SortedMap::new();
    for send in run.responses.sends.iter() {
        partitions.entry(send.partition).or_default().push(WaitingRecord {
            from_ns: send.intended_ns,
            to_ns: if send.outcome == SendOutcome::Unresolved { end_ns } else { send.done_ns },
            is_progress: matches!(send.outcome, SendOutcome::Ok(_)),
        });
    }
    for (partition, records) in &partitions {
        check_stalls(&|| partition.to_string(), records, &[])?;
    }

    for reader in &run.consumption.readers {
        for (partition, waits) in &reader.waits {
            let records = waits.iter().map(|wait| WaitingRecord {
                from_ns: wait.acked_ns,
                to_ns: wait.until_ns.min(end_ns),
                is_progress: wait.is_progress(),
            });
            let who = || format!("{} in {}", reader.name, run.history.partitions[*partition as usize]);
            check_stalls(&who, &records.collect::<Vec<_>>(), &reader.paused)?;
        }
    }
    Ok(())
}
