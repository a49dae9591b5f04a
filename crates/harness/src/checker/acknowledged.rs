//! C-ACK: a record that was acknowledged with acks=all is there at the end, at the offset that the client was told.
//!
//! A record below the log's start must have been deletable: by age or size ([`Setup::kept`](super::Setup::kept)), or
//! by a request ([`History::deletions`]). In a compacted topic a record may be gone if a later one may have its key;
//! C-CMP-KEY judges whether that one is there.
//!
//! The checker is a black-box checker: it reads the history and the final read-back. It also remembers truncations,
//! but only to tell where a lost record was cut.

use std::collections::BTreeMap;

use protocol::{Offset, TopicPartition};
use runtime::Observation;

use crate::checker::compaction::keyed::Keyed;
use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::lost::legally_lost;
use crate::checker::run_end::RunEnd;
use crate::event::{Stamped, StoryLine, grouped};
use crate::history::{Send, SendOutcome, Value};
use crate::topics::{name_of, named};

#[cfg(doc)]
use crate::history::History;

#[derive(Default)]
pub struct Acknowledged {
    /// Every truncation, to find the one that took a lost record.
    cuts: Vec<(TopicPartition, Offset, Offset, Stamped)>,
}

impl Checker for Acknowledged {
    fn id(&self) -> &'static str {
        "C-ACK"
    }

    fn slug(&self) -> &'static str {
        "acked-durable"
    }

    fn unit(&self) -> &'static str {
        "acknowledged records"
    }

    fn observe(&mut self, event: &Stamped) {
        if let Observation::Truncated { partition, from, to, .. } = &event.what {
            self.cuts.push((partition.clone(), *from, *to, event.clone()));
        }
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let keyed = Keyed::new(run);
        let mut judged = 0;
        let mut early: Vec<(&Send, Offset)> = Vec::new();
        let mut broken: Vec<(&Send, Offset, Option<Value>)> = Vec::new();
        let mut sends: BTreeMap<&TopicPartition, Vec<&Send>> = BTreeMap::new();
        for send in run.history.sends.iter().filter(|send| send.acks == -1) {
            sends.entry(&send.partition).or_default().push(send);
        }
        for (partition, read) in &run.read_back.partitions {
            // If the reading stopped early, nothing is known about later offsets.
            let known_end = match &read.incomplete {
                None => Offset(i64::MAX),
                Some(_) => read.records.last().map_or(read.start, |(offset, _)| offset.plus(1)),
            };
            for send in sends.remove(partition).unwrap_or_default() {
                let SendOutcome::Ok(offset) = send.outcome else { continue };
                if offset >= known_end || legally_lost(run, partition, offset, send.sent_ns) {
                    continue;
                }
                judged += 1;
                if offset < read.start {
                    if !may_have_expired(run, send, offset) {
                        early.push((send, offset));
                    }
                    continue;
                }
                let found = read.at(offset);
                let is_compacted = found.is_none() && keyed.may_be_gone(send, offset, run.ended_ns);
                if found != Some(Value::Of(send.id)) && !is_compacted {
                    broken.push((send, offset, found));
                }
            }
        }
        if let Some((send, offset)) = early.first() {
            return Judgement::Violated(Box::new(deleted_early(run, send, *offset, early.len())));
        }
        match broken.first() {
            None => Judgement::held(judged, "no record was acknowledged with acks=all and read back"),
            Some((send, offset, found)) => {
                Judgement::Violated(Box::new(self.tell(run, send, *offset, *found, broken.len())))
            }
        }
    }
}

impl Acknowledged {
    fn tell(&self, run: &RunEnd, send: &Send, offset: Offset, found: Option<Value>, count: usize) -> Violation {
        let read = &run.read_back.partitions[&send.partition];
        let mut violation = Violation::new("an acknowledged record is gone")
            .with(
                "record",
                format!(
                    "{} offset {}, acked to {} at {:.3}s (acks=all)",
                    send.partition,
                    grouped(offset.0),
                    run.history.client(send.load, send.client),
                    send.done_ns as f64 / 1e9
                ),
            )
            .with(
                "missing",
                match found {
                    None => format!("from the final read-back, which ends at {}", grouped(read.end.0)),
                    Some(Value::Foreign) => "its offset holds bytes that no load wrote".to_owned(),
                    Some(Value::Of(other)) => format!("its offset holds the record of send {other}"),
                },
            );
        violation.count = count as u64;
        violation.partition = Some(send.partition.clone());
        violation.at_ns = Some(send.done_ns);
        let cut = self.cuts.iter().find(|(partition, from, to, event)| {
            *partition == send.partition && *to <= offset && offset < *from && event.at_ns >= send.sent_ns
        });
        if let Some((_, _, to, event)) = cut {
            violation = violation.with(
                "cut",
                format!("{} truncated to {} at {:.3}s", event.host, grouped(to.0), event.at_ns as f64 / 1e9),
            );
            violation.first_wrong = Some(event.id);
            violation.story.push(StoryLine::of(event));
        }
        violation
    }
}

/// The most bytes that a record takes besides its value: those of its batch and its key.
const AROUND: u64 = 200;

/// Whether retention or a request to delete records may have removed this record before the end of the run.
fn may_have_expired(run: &RunEnd, send: &Send, offset: Offset) -> bool {
    let named_so = named(&send.partition);
    if run.history.deletions.iter().any(|deletion| deletion.partition == named_so && offset < deletion.below) {
        return true;
    }
    let kept = run.setup.kept.get(name_of(&send.partition.topic)).copied().unwrap_or_default();
    let age_ms = run.ended_ns.saturating_sub(send.sent_ns) / 1_000_000;
    if kept.ms.is_some_and(|ms| run.setup.clocks_lie || age_ms >= ms) {
        return true;
    }
    // Counts the bytes that certainly lie behind the record. A send that was not acknowledged may lie there, too.
    let behind = |other: &&Send| match other.outcome {
        SendOutcome::Ok(at) => other.partition == send.partition && (at.is_none() || at > offset),
        SendOutcome::Failed(_) => false,
        SendOutcome::Unknown(_) | SendOutcome::Unresolved => named(&other.partition) == named_so,
    };
    kept.bytes.is_some_and(|bytes| {
        let mut count = 0;
        let mut sum = 0;
        let mut largest = 0;
        for other in &run.history.sends {
            largest = u64::from(other.size).max(largest);
            if behind(&other) {
                (count, sum) = (count + 1, sum + u64::from(other.size) + AROUND);
            }
        }
        // The other offsets have markers, or copies of records whose producer is not idempotent.
        let end = run.read_back.partitions.get(&send.partition).map_or(offset, |read| read.end);
        let others = (end.0 - offset.0 - 1 - count).max(0).cast_unsigned();
        sum + others * (largest + AROUND) >= bytes
    })
}

fn deleted_early(run: &RunEnd, send: &Send, offset: Offset, count: usize) -> Violation {
    let read = &run.read_back.partitions[&send.partition];
    let kept = run.setup.kept.get(name_of(&send.partition.topic));
    let mut violation = Violation::new("an acknowledged record was deleted within the retention of its topic")
        .with(
            "record",
            format!("{} offset {}, sent at {:.3}s", send.partition, grouped(offset.0), send.sent_ns as f64 / 1e9),
        )
        .with("log start", format!("{} at the end, {:.3}s", grouped(read.start.0), run.ended_ns as f64 / 1e9))
        .with("kept", kept.map_or_else(|| "longer than the run".to_owned(), |kept| format!("{kept:?}")));
    violation.count = count as u64;
    violation.partition = Some(send.partition.clone());
    violation.at_ns = Some(send.done_ns);
    violation
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::tests::{StreamFixture, orders, violated};
    use crate::checker::{Keep, Retention};
    use crate::history::{Deletion, PartitionRead};

    #[test]
    fn records_within_retention_are_not_deleted() {
        let second = 1_000_000_000;
        let judge = |kept: Option<Retention>, ended_ns: u64, more: u64| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            fixture.run.setup.kept.extend(kept.map(|kept| ("orders".to_owned(), kept)));
            fixture.run.ended_ns = ended_ns;
            for id in 0..=more {
                fixture.acknowledged(id, id.cast_signed());
            }
            let records = (1..=more).map(|id| (Offset(id.cast_signed()), Value::Of(id))).collect();
            let end = Offset(more.cast_signed() + 1);
            let read = PartitionRead { records, ..PartitionRead::new(Offset(1), end) };
            fixture.run.read_back.partitions.insert(orders(), read);
            fixture.claim("C-ACK")
        };
        let early = Some("an acknowledged record was deleted within the retention of its topic");
        let ms = |ms| Some(Retention { ms: Some(ms), bytes: None });
        let bytes = |bytes| Some(Retention { ms: None, bytes: Some(bytes) });
        assert_eq!(judge(None, 100 * second, 3).as_deref(), early, "seven days have not passed");
        assert_eq!(judge(ms(4_000), 3 * second, 3).as_deref(), early);
        assert_eq!(judge(ms(4_000), 5 * second, 3), None);
        assert_eq!(judge(bytes(10_000), second, 3).as_deref(), early, "three records are not so many bytes");
        assert_eq!(judge(bytes(500), second, 3), None);
    }

    #[test]
    fn deleted_records_may_be_missing() {
        let judge = |partition: &str, below: i64| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            let partition = TopicPartition::new(partition, 0);
            fixture.run.history.deletions.push(Deletion { partition, below: Offset(below), answered_ns: None });
            (0..3).for_each(|id| fixture.acknowledged(id, id.cast_signed()));
            let records = vec![(Offset(2), Value::Of(2))];
            let read = PartitionRead { records, ..PartitionRead::new(Offset(2), Offset(3)) };
            fixture.run.read_back.partitions.insert(orders(), read);
            violated(&fixture.judge("C-ACK"))
        };
        assert!(!judge("orders", 2));
        assert!(judge("orders", 1) && judge("audit", 2));
    }
}
