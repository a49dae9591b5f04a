//! C-ACK1: a record that was acknowledged with `acks=1` is in the leader's log, and is lost only with that leader.
//!
//! Such a record is lost legitimately if a replica that lacks it is elected before the record is committed. The probe
//! `acks_one_lost` counts these records. C-DUP and C-ORD check what is guaranteed with `acks=0`.

use history::hosts::HostOf;
use history::{Run, Seconds, SendOutcome, SendRef};
use history_checks::record_outcome::{RecordOutcome, RecordOutcomes};
use history_checks::{Reason, Violation};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset};

use crate::checks::replication::checker::{ACKS_ONE, AcknowledgedBatch, ReplicationChecker};
use crate::event::Stamped;
use crate::model::Model;
use crate::model::partition::Partition;

history_checks::rules! {
    NOT_IN_LOG = "acks-one/not-in-log", "a leader acknowledged an acks=1 batch that was not in its log",
        tags: [ClientHarm, DataLoss];
    LOST_WITHOUT_REASON = "acks-one/gone-without-reason",
        "an acknowledged acks=1 record was lost, and no leader change explains the loss", tags: [ClientHarm, DataLoss];
}

history_checks::reasons! {
    /// Used by `acks-one`. Covers an uncommitted record. Tested by `wrong_offset_with_acks_one`.
    ACKNOWLEDGEMENT_NOT_OBSERVED: Unchecked = "acknowledgement-not-observed",
        "no leader was observed acknowledging the record";
    /// Used by `acks-one`. Covers an uncommitted record. Tested by `wrong_offset_with_acks_one`.
    ELECTED_BEFORE_REPLICATION: ByDesign = "elected-before-replication",
        "a replica became leader before it had replicated the acks=1 record";
}

/// Whether the loss of a record that was acknowledged with `acks=1` is allowed.
enum LossVerdict {
    Exempted(Reason),
    /// A violation, with the record's acknowledgement and the reason why the record should still exist.
    Unexplained(AcknowledgedBatch, &'static str),
}

/// Whether the record is still in the leader's log but above the high watermark, so that the final read could not see
/// it. This happens if the ISR stays below `min.insync.replicas` until the end, which `progress` checks.
fn awaits_commit(model: &Model, run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> bool {
    let Some(partition) = model.partitions.get(send.partition) else { return false };
    let leader = partition.committed.leader().and_then(|node| partition.replica(node));
    run.stuck.iter().any(|stuck| stuck.partition.as_ref() == Some(send.partition))
        && leader.is_some_and(|it| (it.current_high_watermark()..it.stored.end).contains(&offset))
}

impl ReplicationChecker {
    /// Records an `acks=1` acknowledgement, and checks that its batch had been appended.
    pub(super) fn check_acks_one_acknowledgement(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        base: Offset,
        last: Offset,
        epoch: LeaderEpoch,
    ) {
        self.acks_one.checked += 1;
        let acknowledged = AcknowledgedBatch { last, epoch, node: event.node, at: event.at() };
        let history = self.history_of(&partition.name);
        history.acks_one.entry(base).or_default().push(acknowledged);
        history.longest_acks_one = history.longest_acks_one.max(last.0 - base.0);

        // The response may be sent after the leader was deposed and has truncated its log, so the check uses all
        // batches that were ever appended.
        let seen = partition.committed.first_appends.get(&(base, epoch));
        if seen.is_none_or(|seen| seen.last != last) {
            self.acks_one.record_violation(|| {
                Violation::of(NOT_IN_LOG)
                    .with("batch", format!("{partition} offsets {} to {}, epoch {epoch}", base.0, last.0))
                    .at(event)
            });
        }
    }

    /// Checks at the end of the run that every lost `acks=1` record has a reason for its loss.
    pub(super) fn check_lost_acks_one_records(&mut self, model: &Model, run: &Run<'_>) {
        let outcomes = RecordOutcomes::new(run);
        for send in run.history.sends.iter().filter(|send| send.acks == ACKS_ONE) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            self.acks_one.checked += 1;
            let verdict = match outcomes.of(send, offset) {
                RecordOutcome::Stored => continue,
                RecordOutcome::Exempted(why) => LossVerdict::Exempted(why),
                RecordOutcome::Lost(_) if awaits_commit(model, run, send, offset) => continue,
                RecordOutcome::DeletedEarly(_) | RecordOutcome::Lost(_) => self.explain_loss(model, send, offset),
            };
            let (acknowledged, why) = match verdict {
                LossVerdict::Unexplained(acknowledged, why) => (acknowledged, why),
                LossVerdict::Exempted(exemption) => {
                    self.acks_one.exempt_checked(exemption);
                    continue;
                }
            };

            self.acks_one.record_violation(|| {
                let mut violation = Violation::of(LOST_WITHOUT_REASON)
                    .about_offsets([offset])
                    .about_times([acknowledged.at.0])
                    .with("record", format!("{} offset {}", send.partition, offset.0))
                    .with(
                        "acknowledged",
                        format!(
                            "by {} in epoch {} at {}",
                            HostOf(acknowledged.node.0),
                            acknowledged.epoch,
                            Seconds(acknowledged.at.0)
                        ),
                    )
                    .with("but", why);
                violation.partition = Some(send.partition.clone());
                violation.at_ns = Some(acknowledged.at.0);
                violation
            });
        }
    }

    /// Decides whether a leader change explains the loss of an acknowledged record.
    fn explain_loss(&self, model: &Model, send: SendRef<'_>, offset: Offset) -> LossVerdict {
        // Find the leader's acknowledgement of this record.
        let not_observed = LossVerdict::Exempted(ACKNOWLEDGEMENT_NOT_OBSERVED);
        let Some(history) = self.partitions.get(send.partition) else { return not_observed };
        let batches = history.acks_one.range(offset.plus(-history.longest_acks_one)..=offset).flat_map(|(_, all)| all);
        let during_send = Time(send.sent_ns)..=Time(send.done_ns);
        let candidates = batches.filter(|batch| batch.last >= offset && during_send.contains(&batch.at));
        // While a deposed leader held the record, its successor may have acknowledged others at the same offset.
        let Some(&acknowledged) = candidates.max_by_key(|batch| batch.at) else { return not_observed };
        let Some(log) = model.committed_log(send.partition) else { return not_observed };

        if log.leaders.get(&acknowledged.epoch).is_some_and(|(_, high_watermark)| *high_watermark > offset) {
            return LossVerdict::Unexplained(acknowledged, "the leader's high watermark had passed the record");
        }
        let mut later_leaders = log.leader_start_logs.iter().filter(|(epoch, _)| **epoch > acknowledged.epoch);
        if later_leaders.any(|(_, began)| *began <= (acknowledged.epoch, offset)) {
            instrument::sometimes!("acks_one_lost");
            return LossVerdict::Exempted(ELECTED_BEFORE_REPLICATION);
        }
        LossVerdict::Unexplained(acknowledged, "every later leader had the record")
    }
}
