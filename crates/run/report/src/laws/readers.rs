//! Laws of consumers: every acknowledged record is accounted for, and `until` sees the lag of the reports.

use std::collections::BTreeMap;

use history::SendOutcome;

use crate::laws::input::LawInput;
use crate::measure::RecordOutcome;

/// The acknowledgements are those of the phases' rows, the reads are counted in the history, and the lag is the last
/// point of the series. The other terms count records for which the consumption has evidence.
pub(super) fn records_add_up(input: &LawInput<'_>) -> Result<(), String> {
    let history = input.history;
    let measured = input.measured;
    let mut lag_of_groups: BTreeMap<&str, u64> = BTreeMap::new();
    for (reader, row) in input.consumption.readers.iter().zip(&input.delivery.readers) {
        let acked: u64 = measured.phases.iter().filter(|it| it.topic == row.topic).map(|it| it.acked_within).sum();
        let mut is_read = vec![false; history.sends.len()];
        let own = history.reads.iter().filter(|it| it.at_ns <= input.end_ns && reader.loads.contains(&it.load.into()));
        for send in own.filter_map(|read| history.send_of(read.value)) {
            is_read[send.id as usize] = matches!(send.outcome, SendOutcome::Ok(_)) && send.done_ns < input.end_ns;
        }
        let read = is_read.into_iter().filter(|is_read| *is_read).count() as u64;
        let lag: u64 = reader.lag.values().filter_map(|series| series.last()).sum();
        let mut terms = vec![(read, "read"), (lag, "lag")];
        terms.extend(row.unread());
        if !input.is_sound {
            let missed = reader.waits.values().flatten().filter(|wait| wait.outcome == RecordOutcome::Unexplained);
            terms.push((missed.count() as u64, "missed"));
        }
        if terms.iter().map(|(records, _)| records).sum::<u64>() != acked || (row.read, row.lag) != (read, lag) {
            let terms: Vec<String> = terms.iter().map(|(records, what)| format!("{records} {what}")).collect();
            return Err(format!(
                "{} of {}: {acked} acknowledged, but {}; its row has {} read and a lag of {}",
                row.reader,
                row.topic,
                terms.join(" + "),
                row.read,
                row.lag
            ));
        }
        if reader.is_group {
            *lag_of_groups.entry(&reader.name).or_default() += lag;
        }
    }
    for group in &measured.groups {
        let shown = group.lag.last().map_or(0, |(_, lag)| *lag);
        let lag = lag_of_groups[group.group.as_str()];
        if shown != lag {
            return Err(format!("{} has a lag of {lag} at the end, and {shown} in lag.csv", group.group));
        }
    }
    Ok(())
}

/// During the run `until` follows offsets; the consumption follows each record afterwards.
pub(super) fn drained_phases_have_no_lag(input: &LawInput<'_>) -> Result<(), String> {
    for (phase, at_ns, allowed) in input.drained {
        let mut slowest: BTreeMap<&str, u64> = BTreeMap::new();
        for reader in &input.consumption.readers {
            let waits = reader.waits.values().flatten().filter(|wait| wait.shows_in_offsets);
            let lag = waits.filter(|wait| wait.acked_ns < *at_ns && wait.until_ns > *at_ns).count() as u64;
            let most = slowest.entry(&reader.topic).or_default();
            *most = lag.max(*most);
        }
        let lag: u64 = slowest.values().sum();
        if lag > *allowed {
            return Err(format!("{phase} ended at a lag of {lag}, and allows {allowed}"));
        }
    }
    Ok(())
}
