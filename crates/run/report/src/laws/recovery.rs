//! The law of recovery: at the time at which a fault's row says `recovered`, nothing is stalled.

use std::collections::BTreeMap;
use std::ops::Range;

use history::SendOutcome;

use crate::duration;
use crate::laws::input::LawInput;

/// A record that waited for its acknowledgement or for a reader.
struct Waited {
    from_ns: u64,
    to_ns: u64,
    /// Whether it got what it waited for.
    is_progress: bool,
}

/// The longest time around `at_ns` in which one record waited and none was served. It is taken from the records, not
/// from the gaps that the row was computed from.
fn silence(records: &[Waited], at_ns: u64) -> Range<u64> {
    let progress = || records.iter().filter(|it| it.is_progress).map(|it| it.to_ns);
    let before = progress().filter(|at| *at <= at_ns).max().unwrap_or(0);
    let after = progress().filter(|at| *at > at_ns).min().unwrap_or(u64::MAX);
    let waiting = records.iter().filter(|it| it.from_ns <= at_ns && at_ns < it.to_ns);
    let times = waiting.map(|it| it.from_ns.max(before)..it.to_ns.min(after));
    times.max_by_key(|time| time.end - time.start).unwrap_or_default()
}

pub(super) fn nothing_is_stalled(input: &LawInput<'_>) -> Result<(), String> {
    let rows = input.measured.faults.iter().zip(&input.delivery.faults);
    let rows: Vec<_> = rows.filter_map(|(row, more)| Some((row, more, row.recover_ns?))).collect();
    if rows.is_empty() {
        return Ok(());
    }
    for (row, more, recovered) in &rows {
        let longest = row.unavailable_ns.max(more.no_progress_ns.unwrap_or(0));
        if longest > more.standstill_ns.max(*recovered) {
            let recovered = duration(*recovered);
            let longest = duration(longest);
            return Err(format!("{} recovered after {recovered}, beside a standstill of {longest}", row.span.label));
        }
    }
    let examine = |who: &dyn Fn() -> String, records: &[Waited], paused: &[Range<u64>]| {
        for (row, more, recovered) in &rows {
            let time = silence(records, row.span.start_ns + recovered);
            let is_paused = paused.iter().any(|pause| pause.start < time.end && time.start < pause.end);
            if time.end - time.start > more.standstill_ns && !is_paused {
                let [recovered, from, to] = [*recovered, time.start, time.end].map(duration);
                let label = &row.span.label;
                return Err(format!("{label} recovered after {recovered}, but {} stalled from {from} to {to}", who()));
            }
        }
        Ok(())
    };
    let mut partitions: BTreeMap<_, Vec<Waited>> = BTreeMap::new();
    for send in &input.responses.sends {
        partitions.entry(&send.partition).or_default().push(Waited {
            from_ns: send.intended_ns,
            to_ns: if send.outcome == SendOutcome::Unresolved { input.end_ns } else { send.done_ns },
            is_progress: matches!(send.outcome, SendOutcome::Ok(_)),
        });
    }
    partitions.iter().try_for_each(|(partition, records)| examine(&|| partition.to_string(), records, &[]))?;
    for reader in &input.consumption.readers {
        for (place, waits) in &reader.waits {
            let records = waits.iter().map(|wait| Waited {
                from_ns: wait.acked_ns,
                to_ns: wait.until_ns.min(input.end_ns),
                is_progress: wait.is_progress(),
            });
            let who = || format!("{} in {}", reader.name, input.history.partitions[*place as usize]);
            examine(&who, &records.collect::<Vec<_>>(), &reader.paused)?;
        }
    }
    Ok(())
}
