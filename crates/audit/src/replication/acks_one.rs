//! C-ACK1: a record that was acknowledged with acks=1 is in its leader's log, and is lost only with that leader.
//!
//! Before the record is replicated, it may be lost in a change of leaders or with the leader's process. The probe
//! `acks_one_lost` counts such records. C-DUP and C-ORD judge what is promised with acks=0.

use check::Violation;
use check::keyed::Keyed;
use check::lost::legally_lost;
use history::{Run, Seconds, Send, SendOutcome, Value, grouped};
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::event::Stamped;
use crate::replication::memory::{Acked, Memory};

impl Memory {
    pub(super) fn acknowledged_by_one(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        base: Offset,
        last: Offset,
        epoch: LeaderEpoch,
    ) {
        self.acks_one.judged += 1;
        let known = self.partition(partition);
        known.acks_one.entry(base).or_default().push(Acked { last, epoch, node: event.node, at_ns: event.at_ns });
        // The response may leave after the leader was deposed and its log was cut, but not before the batch was
        // appended.
        let appended = known.first_seen.get(&(base, epoch)).is_some_and(|(_, seen, ..)| *seen == last);
        if !appended {
            self.acks_one.breach(|| {
                Violation::new("a batch was acknowledged with acks=1 that its leader's log did not have")
                    .with(
                        "batch",
                        format!("{partition} offsets {} to {}, epoch {epoch}", grouped(base.0), grouped(last.0)),
                    )
                    .at(event)
            });
        }
    }

    /// Checks that lost records had a reason to be lost.
    pub(super) fn judge_acks_one(&mut self, run: &Run<'_>) {
        let keyed = Keyed::new(run);
        for send in run.history.sends.iter().filter(|send| send.acks == 1) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            let Some(read) = run.read_back.partitions.get(&send.partition) else { continue };
            if read.incomplete.is_some() || offset < read.start {
                continue;
            }
            self.acks_one.judged += 1;
            let found = read.at(offset);
            if found == Some(Value::Of(send.id)) || legally_lost(run, &send.partition, offset, send.sent_ns) {
                continue;
            }
            if found.is_none() && keyed.may_be_gone(send, offset, run.ended_ns) {
                continue;
            }
            let Some((acked, why)) = self.illegally_lost(send, offset) else {
                hooks::sometimes!("acks_one_lost");
                continue;
            };
            self.acks_one.breach(|| {
                let mut violation = Violation::new("a record acknowledged with acks=1 is gone without a reason")
                    .with("record", format!("{} offset {}", send.partition, grouped(offset.0)))
                    .with(
                        "acknowledged",
                        format!("by node {} in epoch {} at {}", acked.node, acked.epoch, Seconds(acked.at_ns)),
                    )
                    .with("but", why);
                violation.partition = Some(send.partition.clone());
                violation.at_ns = Some(acked.at_ns);
                violation
            });
        }
    }

    /// The acknowledgement of a record that should be there, and why it should.
    fn illegally_lost(&self, send: &Send, offset: Offset) -> Option<(Acked, &'static str)> {
        let known = self.partitions.get(&send.partition)?;
        let (_, batches) = known.acks_one.range(..=offset).next_back()?;
        let acked = *batches.iter().rev().find(|acked| acked.last >= offset && acked.at_ns <= send.done_ns)?;
        if known.led.get(&acked.epoch).is_some_and(|(_, high_watermark)| *high_watermark > offset) {
            return Some((acked, "its leader's high watermark had passed it"));
        }
        let deposed = known.led.keys().any(|epoch| *epoch > acked.epoch);
        // The process may also end after the append but before the response arrives.
        let died = self.ended.iter().any(|(node, at)| *node == acked.node && *at >= send.sent_ns);
        (!deposed && !died).then_some((acked, "its leader has led ever since"))
    }
}
