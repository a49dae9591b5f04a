//! C-ACK1: a record that was acknowledged with acks=1 is in its leader's log, and is lost only with that leader.
//!
//! Before the record is committed, it is lost if a leader is elected that does not have it. The probe
//! `acks_one_lost` counts such records. C-DUP and C-ORD check what is guaranteed with acks=0.

use check::fate::{RecordOutcome, RecordOutcomes};
use check::{Reason, Violation};
use history::hosts::HostOf;
use history::{Run, Seconds, SendOutcome, SendRef};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset};

use crate::checks::replication::checker::{Acked, Replication};
use crate::event::Stamped;
use crate::model::Model;
use crate::model::partition::Partition;

check::rules! {
    NOT_IN_LOG = "acks-one/not-in-log", "a leader acknowledged an acks=1 batch that was not in its log",
        tags: [ClientHarm, DataLoss];
    GONE_WITHOUT_REASON = "acks-one/gone-without-reason",
        "an acknowledged acks=1 record was lost, and no leader change explains the loss", tags: [ClientHarm, DataLoss];
}

check::reasons! {
    /// Used by `acks-one`. Covers an uncommitted record. Tested by `wrong_offset_with_acks_one`.
    ACKNOWLEDGEMENT_NOT_OBSERVED: Unchecked = "acknowledgement-not-observed",
        "no leader was observed acknowledging the record";
    /// Used by `acks-one`. Covers an uncommitted record. Tested by `wrong_offset_with_acks_one`.
    ELECTED_BEFORE_REPLICATION: ByDesign = "elected-before-replication",
        "a replica became leader before it had replicated the acks=1 record";
}

/// Whether a record with `acks=1` may be gone.
enum Absence {
    Exempted(Reason),
    /// Its acknowledgement, and why it should be there.
    Wrong(Acked, &'static str),
}

/// Whether the leader still has the offset above its high watermark, where no consumer can read it. The ISR may have
/// stayed below `min.insync.replicas` to the end, which `progress` checks.
fn awaits_commit(model: &Model, run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> bool {
    let Some(partition) = model.partitions.get(send.partition) else { return false };
    let leader = partition.committed.leader().and_then(|node| partition.replica(node));
    run.stuck.iter().any(|stuck| stuck.partition.as_ref() == Some(send.partition))
        && leader.is_some_and(|it| (it.current_high_watermark()..it.stored.end).contains(&offset))
}

impl Replication {
    pub(super) fn check_acks_one(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        base: Offset,
        last: Offset,
        epoch: LeaderEpoch,
    ) {
        self.acks_one.judged += 1;
        let acked = Acked { last, epoch, node: event.node, at: event.at() };
        self.partition(&partition.name).acks_one.entry(base).or_default().push(acked);
        // The response may leave after the leader was deposed and its log was cut, but not before the batch was
        // appended.
        let seen = partition.committed.first_seen.get(&(base, epoch));
        if seen.is_none_or(|seen| seen.last != last) {
            self.acks_one.record_violation(|| {
                Violation::of(NOT_IN_LOG)
                    .with("batch", format!("{partition} offsets {} to {}, epoch {epoch}", base.0, last.0))
                    .at(event)
            });
        }
    }

    /// Checks that lost records had a reason to be lost.
    pub(super) fn judge_acks_one(&mut self, model: &Model, run: &Run<'_>) {
        let fates = RecordOutcomes::new(run);
        for send in run.history.sends.iter().filter(|send| send.acks == 1) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            self.acks_one.judged += 1;
            let lost = match fates.of(send, offset) {
                RecordOutcome::There => continue,
                RecordOutcome::Exempted(why) => Absence::Exempted(why),
                RecordOutcome::Gone(_) if awaits_commit(model, run, send, offset) => continue,
                RecordOutcome::DeletedEarly(_) | RecordOutcome::Gone(_) => self.absence(model, send, offset),
            };
            let (acked, why) = match lost {
                Absence::Wrong(acked, why) => (acked, why),
                Absence::Exempted(exemption) => {
                    self.acks_one.exempt_checked(exemption);
                    continue;
                }
            };
            self.acks_one.record_violation(|| {
                let mut violation = Violation::of(GONE_WITHOUT_REASON)
                    .about_offsets([offset])
                    .about_times([acked.at.0])
                    .with("record", format!("{} offset {}", send.partition, offset.0))
                    .with(
                        "acknowledged",
                        format!("by {} in epoch {} at {}", HostOf(acked.node.0), acked.epoch, Seconds(acked.at.0)),
                    )
                    .with("but", why);
                violation.partition = Some(send.partition.clone());
                violation.at_ns = Some(acked.at.0);
                violation
            });
        }
    }

    /// Checks an acknowledged record that is gone.
    fn absence(&self, model: &Model, send: SendRef<'_>, offset: Offset) -> Absence {
        let unseen = Absence::Exempted(ACKNOWLEDGEMENT_NOT_OBSERVED);
        let Some(known) = self.partitions.get(send.partition) else { return unseen };
        let batches = known.acks_one.range(..=offset).rev().flat_map(|(_, batches)| batches.iter().rev());
        let mut timely = batches.filter(|acked| (Time(send.sent_ns)..=Time(send.done_ns)).contains(&acked.at));
        let Some(&acked) = timely.find(|acked| acked.last >= offset) else { return unseen };
        let Some(log) = model.committed_log(send.partition) else { return unseen };
        if log.led.get(&acked.epoch).is_some_and(|(_, high_watermark)| *high_watermark > offset) {
            return Absence::Wrong(acked, "the leader's high watermark had passed the record");
        }
        let mut later = log.began.iter().filter(|(epoch, _)| **epoch > acked.epoch);
        if later.any(|(_, began)| *began <= (acked.epoch, offset)) {
            instrument::sometimes!("acks_one_lost");
            return Absence::Exempted(ELECTED_BEFORE_REPLICATION);
        }
        Absence::Wrong(acked, "every later leader had the record")
    }
}
