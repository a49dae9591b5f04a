//! C-ACK: a record that was acknowledged with acks=all is there at the end, at the offset that the client was given.
//!
//! A record below the log's start must have been deletable: by age or size (`Setup::kept`), or
//! by a request (`History::deletions`). In a compacted topic a record may be gone if a later one may have its key;
//! C-CMP-KEY judges whether that one is there.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use history::topics::{name_of, named};
use history::{Run, Seconds, Send, SendOutcome, Value, grouped};
use protocol::{Offset, TopicPartition};

use crate::judgement::{Judgement, Violation};
use crate::keyed::Keyed;
use crate::lost::legally_lost;
use crate::tally::Tally;

pub fn judge(run: &Run<'_>, _: &mut Tally) -> Judgement {
    judge_and_explain(run, |violation, _, _| violation)
}

/// `explain` may add to the violation how the first lost record came to be lost.
pub fn judge_and_explain(run: &Run<'_>, explain: impl FnOnce(Violation, &Send, Offset) -> Violation) -> Judgement {
    let keyed = Keyed::new(run);
    let sizes = OnceCell::new();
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
                if !may_have_expired(run, &sizes, send, offset) {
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
            Judgement::Violated(Box::new(explain(gone(run, send, *offset, *found, broken.len()), send, *offset)))
        }
    }
}

fn gone(run: &Run<'_>, send: &Send, offset: Offset, found: Option<Value>, count: usize) -> Violation {
    let read = &run.read_back.partitions[&send.partition];
    let mut violation = Violation::new("an acknowledged record is gone")
        .with(
            "record",
            format!(
                "{} offset {}, acked to {} at {} (acks=all)",
                send.partition,
                grouped(offset.0),
                run.history.client(send.load, send.client),
                Seconds(send.done_ns)
            ),
        )
        .with(
            "missing",
            match found {
                None => format!("from the final read-back, which ends at {}", grouped(read.end.0)),
                Some(other) => format!("its offset holds {}", run.show(other)),
            },
        );
    violation.count = count as u64;
    violation.partition = Some(send.partition.clone());
    violation.at_ns = Some(send.done_ns);
    violation
}

/// The most bytes that a record takes besides its value: those of its batch and its key.
const AROUND: u64 = 200;

/// Whether retention or a request to delete records may have removed this record before the end of the run.
fn may_have_expired<'a>(run: &'a Run<'_>, sizes: &OnceCell<Sizes<'a>>, send: &Send, offset: Offset) -> bool {
    let named_so = named(&send.partition);
    if run.history.deletions.iter().any(|deletion| deletion.partition == named_so && offset < deletion.below) {
        return true;
    }
    let kept = run.setup.kept.get(name_of(&send.partition.topic)).copied().unwrap_or_default();
    let age_ms = run.ended_ns.saturating_sub(send.sent_ns) / 1_000_000;
    if kept.ms.is_some_and(|ms| run.setup.clocks_lie || age_ms >= ms) {
        return true;
    }
    kept.bytes.is_some_and(|bytes| sizes.get_or_init(|| Sizes::of(run)).behind(run, &send.partition, offset) >= bytes)
}

/// The bytes that sends may have put into the partitions.
#[derive(Default)]
struct Sizes<'a> {
    /// The offsets of acknowledged records in order, each with the bytes from there on.
    placed: BTreeMap<&'a TopicPartition, Vec<(Offset, u64)>>,
    /// The number and the bytes of records with acks=0.
    unplaced: BTreeMap<&'a TopicPartition, (i64, u64)>,
    /// The same for sends with an unknown outcome, by the name that clients use.
    unknown: BTreeMap<TopicPartition, (i64, u64)>,
    largest: u64,
}

impl<'a> Sizes<'a> {
    fn of(run: &'a Run<'_>) -> Self {
        let mut sizes = Self::default();
        for send in &run.history.sends {
            let bytes = u64::from(send.size) + AROUND;
            sizes.largest = sizes.largest.max(bytes);
            let (count, sum) = match send.outcome {
                SendOutcome::Failed(_) => continue,
                SendOutcome::Ok(Offset::NONE) => sizes.unplaced.entry(&send.partition).or_default(),
                SendOutcome::Ok(offset) => {
                    sizes.placed.entry(&send.partition).or_default().push((offset, bytes));
                    continue;
                }
                SendOutcome::Unknown(_) | SendOutcome::Unresolved => {
                    sizes.unknown.entry(named(&send.partition)).or_default()
                }
            };
            *count += 1;
            *sum += bytes;
        }
        for placed in sizes.placed.values_mut() {
            placed.sort_unstable();
            for index in (1..placed.len()).rev() {
                placed[index - 1].1 += placed[index].1;
            }
        }
        sizes
    }

    /// The most bytes that may lie behind an offset.
    fn behind(&self, run: &Run<'_>, partition: &TopicPartition, offset: Offset) -> u64 {
        let placed = self.placed.get(partition).map_or(&[][..], Vec::as_slice);
        let later = &placed[placed.partition_point(|(at, _)| *at <= offset)..];
        let mut count = later.len() as i64;
        let mut sum = later.first().map_or(0, |(_, bytes)| *bytes);
        for (sends, bytes) in self.unplaced.get(partition).into_iter().chain(self.unknown.get(&named(partition))) {
            count += sends;
            sum += bytes;
        }
        // The other offsets have markers, or copies of records whose producer is not idempotent.
        let end = run.read_back.partitions.get(partition).map_or(offset, |read| read.end);
        let others = (end.0 - offset.0 - 1 - count).max(0).cast_unsigned();
        sum.saturating_add(others.saturating_mul(self.largest))
    }
}

fn deleted_early(run: &Run<'_>, send: &Send, offset: Offset, count: usize) -> Violation {
    let read = &run.read_back.partitions[&send.partition];
    let kept = run.setup.kept.get(name_of(&send.partition.topic)).copied().unwrap_or_default();
    let limits = [("retention.ms", kept.ms), ("retention.bytes", kept.bytes)].into_iter();
    let limits: Vec<String> = limits.filter_map(|(name, limit)| Some(format!("{name}={}", limit?))).collect();
    let mut violation = Violation::new("an acknowledged record was deleted within the retention of its topic")
        .with("record", format!("{} offset {}, sent at {}", send.partition, grouped(offset.0), Seconds(send.sent_ns)))
        .with("log start", format!("{} at the end, {}", grouped(read.start.0), Seconds(run.ended_ns)))
        .with("kept", if limits.is_empty() { "for the whole run".to_owned() } else { limits.join(", ") });
    violation.count = count as u64;
    violation.partition = Some(send.partition.clone());
    violation.at_ns = Some(send.done_ns);
    violation
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{Deletion, Keep, PartitionRead, Retention};

    use super::*;
    use crate::tests::{Fixture, violated};

    #[test]
    fn records_within_retention_are_not_deleted() {
        let second = 1_000_000_000;
        let judge = |kept: Option<Retention>, ended_ns: u64, more: u64| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.run.setup.kept.extend(kept.map(|kept| ("orders".to_owned(), kept)));
            fixture.run.ended_ns = ended_ns;
            for id in 0..=more {
                fixture.acknowledged(id, id.cast_signed());
            }
            let records = (1..=more).map(|id| (Offset(id.cast_signed()), Value::Of(id))).collect();
            let end = Offset(more.cast_signed() + 1);
            let read = PartitionRead { records, ..PartitionRead::new(Offset(1), end) };
            fixture.run.read_back.to_mut().partitions.insert(orders(), read);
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
            let mut fixture = Fixture::new(Keep::Committed);
            let partition = TopicPartition::new(partition, 0);
            fixture.run.history.to_mut().deletions.push(Deletion {
                partition,
                below: Offset(below),
                answered_ns: None,
            });
            (0..3).for_each(|id| fixture.acknowledged(id, id.cast_signed()));
            let records = vec![(Offset(2), Value::Of(2))];
            let read = PartitionRead { records, ..PartitionRead::new(Offset(2), Offset(3)) };
            fixture.run.read_back.to_mut().partitions.insert(orders(), read);
            violated(&fixture.judge("C-ACK"))
        };
        assert!(!judge("orders", 2));
        assert!(judge("orders", 1) && judge("audit", 2));
    }
}
