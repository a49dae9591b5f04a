//! C-ACK and C-ACK1: acknowledged records are in the final log.

use collections::SortedMap;
use history::{ClientId, SendOutcome};
use protocol::TopicPartition;

use super::count::Count;
use super::model::{Log, Observed, Run};
use super::outcome::{RunOutcome, outcomes};
use crate::acknowledged::{DELETED_EARLY, GONE};
use crate::fate::{self, RecordOutcomes};
use crate::judge::{Findings, UNPROTECTED};
use crate::reason::reasons;

reasons! {
    /// Used by `acks-one`. In a run that counts records instead of storing each one, covers records that are missing
    /// from the read-back.
    ELECTED: Exemption = "acks-one-lost-in-election", "a later leader epoch began at or below the record's offset";
}

const NO_ACKS_ONE: &str = "no record that was acknowledged with acks=1 was read back";

/// Adds both checks. Returns how many records are lost, even if no guarantee covers them.
pub(super) fn judge(seen: &Observed, findings: &mut Findings) -> u64 {
    let mut all = Count::default();
    let mut one = Count::default();
    let mut lost = 0;
    for writer in &seen.writers {
        let log = &seen.logs[writer.log];
        let parts = writer.acked.iter().flat_map(|run| outcomes(run, log));
        lost += if writer.is_durable {
            of_writer(&mut all, parts, log, &[], &writer.name)
        } else {
            of_writer(&mut one, parts, log, &log.epoch_starts, &writer.name)
        };
    }
    all.add_to(findings, "C-ACK", "no record that was acknowledged with acks=all was read back");
    if seen.writers.iter().any(|writer| !writer.is_durable) {
        one.add_to(findings, "C-ACK1", NO_ACKS_ONE);
    }
    lost
}

/// Adds C-ACK1 to the findings of a history, for which the leaders have said where their epochs began. A leader that
/// has not said it gives no exemption for a loss.
pub fn check_acks_one(
    run: &history::Run<'_>,
    epoch_starts: &SortedMap<TopicPartition, Vec<u64>>,
    findings: &mut Findings,
) {
    let sends = &run.history.sends;
    let mut of_writers: SortedMap<(&TopicPartition, ClientId), Vec<usize>> = SortedMap::new();
    for (index, send) in sends.iter().enumerate().filter(|(_, send)| send.acks == 1) {
        of_writers.entry((send.partition, send.client_id())).or_default().push(index);
    }
    let fates = RecordOutcomes::new(run);
    let mut count = Count::default();
    for ((partition, client), mut own) in of_writers {
        own.sort_by_cached_key(|index| sends.at(*index).done_ns);
        let starts = epoch_starts.get(partition).map_or(&[][..], Vec::as_slice);
        let parts = own.iter().filter_map(|index| {
            let send = sends.at(*index);
            let SendOutcome::Ok(offset) = send.outcome else { return None };
            let outcome = match fates.of(send, offset) {
                fate::RecordOutcome::There => RunOutcome::There,
                fate::RecordOutcome::Exempted(why) => RunOutcome::Exempted(why),
                fate::RecordOutcome::DeletedEarly(_) => RunOutcome::DeletedEarly,
                fate::RecordOutcome::Gone(_) => RunOutcome::Missing,
            };
            Some((Run::new(offset.0 as u64, 1, 0, send.id), outcome))
        });
        of_writer(&mut count, parts, &Log::new(partition.clone()), starts, &run.history.host(client));
    }
    findings.take_back(UNPROTECTED);
    count.add_to(findings, "C-ACK1", NO_ACKS_ONE);
}

/// Checks the records of one producer in one partition, in the order of their acknowledgements, and returns the number
/// of the lost ones.
///
/// A new leader takes only the end of the former one's log. So the start of an epoch exempts a loss if it is not above
/// the record, and no earlier record of this producer is in that epoch or a later one.
fn of_writer(
    count: &mut Count,
    parts: impl Iterator<Item = (Run, RunOutcome)>,
    log: &Log,
    epochs: &[u64],
    name: &str,
) -> u64 {
    let who = ("acked to", name);
    let mut kept: Vec<Run> = Vec::new();
    let mut lost = 0;
    for (run, outcome) in parts {
        let kept_end = kept.iter().rfind(|kept| kept.sequence < run.sequence).map_or(0, Run::end);
        match outcome {
            RunOutcome::There => {
                count.tally.judged += run.count;
                kept.push(run);
            }
            RunOutcome::Exempted(why) => {
                // Without its premise a record is gone all the same.
                if why.prevents_pass() {
                    lost += run.count;
                }
                count.tally.exempt(run.count as usize, why);
            }
            RunOutcome::DeletedEarly => {
                lost += run.count;
                count.add_violation(run.count, DELETED_EARLY, (log, run.offset), who);
            }
            RunOutcome::Replaced | RunOutcome::Missing => {
                lost += run.count;
                let began = epochs.iter().copied().filter(|start| *start >= kept_end).min();
                let exempted = began.map_or(0, |start| run.end().saturating_sub(start).min(run.count));
                count.tally.exempt(exempted as usize, ELECTED);
                count.add_violation(run.count - exempted, GONE, (log, run.offset), who);
            }
        }
    }
    lost
}
