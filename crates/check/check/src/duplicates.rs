//! C-DUP: a record of an idempotent producer is in the log at most once, whatever its client was told (KIP-98). The
//! same holds for records sent with acks=0, which are never sent again.
//!
//! It compares the places of each value in the final read-back, among the deleted records, and in what consumers read.
//! (C-ACK evaluates whether an acknowledged record is there at all.) Topics that had one name after each other are
//! checked separately.
//!
//! Two places are legal if an election took one of them and no log had both, or if a leader had
//! [forgotten](crate::forgotten) the producer between them.

use collections::{SortedMap, SortedSet};
use history::{Run, Seconds, SendRef, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::forgotten::Forgotten;
use crate::judgement::{Judgement, Violation};
use crate::lost::{losses_between, taken};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    WRITTEN_TWICE = "no-duplicate/written-twice", "a record {} was written twice", tags: [ClientHarm, DataLoss];
}

fn is_guaranteed_once(run: &Run<'_>, send: SendRef<'_>) -> bool {
    send.acks == 0 || run.history.loads.get(usize::from(send.load)).is_some_and(|load| load.idempotent)
}

/// The number of copies in the logs that no guarantee forbids.
pub(crate) fn unprotected_copies(run: &Run<'_>) -> u64 {
    let mut is_seen = vec![false; run.history.sends.len()];
    let sends = run.logs().flat_map(|(_, records)| records).filter_map(|(_, value)| run.history.index_of(*value));
    let unprotected = sends.filter(|index| !is_guaranteed_once(run, run.history.sends.at(*index)));
    unprotected.filter(|index| std::mem::replace(&mut is_seen[*index], true)).count() as u64
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let forgotten = Forgotten::new(run);
    let exemption = |send: SendRef<'_>, partition: &TopicPartition, first: Offset, second: Offset| {
        let read = run.read_back.partitions.get(partition);
        let is_gone = |offset: &Offset| read.and_then(|read| read.at(*offset)) != Some(Value::Of(send.id));
        let lost =
            [first, second].into_iter().filter(is_gone).find_map(|at| taken(run, partition, at..=at, send.sent_ns));
        // The logs before and after an election share all offsets below the lost ones. So if the first copy is there,
        // the log with the second copy had both.
        let mut losses = losses_between(run, partition, Time(send.sent_ns), Time::NEVER);
        if lost.is_some() && losses.any(|lost| lost.offsets.start <= first) {
            return lost;
        }
        if send.acks == 0 {
            return None;
        }
        forgotten.between(send, partition, first, second)
    };
    // By send: where it was first seen in the partition that it was sent to. Few are seen in another one.
    let mut places = vec![Offset::NONE; run.history.sends.len()];
    let mut elsewhere: SortedMap<(&TopicPartition, usize), Offset> = SortedMap::new();
    // The first place of a record, with each other one.
    let mut further: SortedMap<_, SortedSet<(Offset, Offset)>> = SortedMap::new();
    let mut see = |partition, offset: Offset, value: Value| {
        let Some(index) = run.history.index_of(value) else { return };
        let send = run.history.sends.at(index);
        if !is_guaranteed_once(run, send) {
            return;
        }
        let place = if send.partition == partition {
            &mut places[index]
        } else {
            elsewhere.entry((partition, index)).or_insert(Offset::NONE)
        };
        if place.is_none() {
            tally.judged += 1;
            *place = offset;
        }
        let known = *place;
        if known != offset {
            further.entry((partition, send.id)).or_default().insert((known.min(offset), known.max(offset)));
        }
    };
    for (partition, records) in run.logs() {
        for (offset, value) in records {
            see(partition, *offset, *value);
        }
    }
    for read in run.history.reads.iter() {
        let partition = run.history.partition_of(read);
        // A history without all facts does not show where the log of a deleted topic began.
        if run.log_facts.are_complete || run.read_back.partitions.contains_key(partition) {
            see(partition, read.offset, read.value);
        }
    }
    for ((partition, id), pairs) in further {
        let send = run.history.sends.at(id as usize);
        let pairs = pairs.into_iter().map(|(first, second)| (exemption(send, partition, first, second), first, second));
        // One without an exemption comes first.
        let (why, first, second) = pairs.min().expect("there is another place");
        tally.violation_unless(why, || twice(run, send, partition, first, second));
    }
    tally.verdict("no consumed record was subject to the no-duplicates guarantee")
}

fn twice(run: &Run<'_>, send: SendRef<'_>, partition: &TopicPartition, first: Offset, second: Offset) -> Violation {
    let whose = if send.acks == 0 { "sent with acks=0" } else { "from an idempotent producer" };
    let mut violation = Violation::of(WRITTEN_TWICE)
        .about_times([send.sent_ns])
        .naming(whose)
        .with(
            "record",
            format!(
                "{} from {}, passed to the producer at {}: {}",
                run.show(Value::Of(send.id)),
                run.history.client(send.load, send.client),
                Seconds(send.sent_ns),
                send.outcome
            ),
        )
        .with("offsets", format!("{partition} {} and {}", first.0, second.0));
    violation.partition = Some(partition.clone());
    violation.at_ns = Some(send.done_ns.min(run.ended_ns));
    violation
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{Keep, Loss, SendOutcome};
    use protocol::NodeId;

    use super::*;
    use crate::tests::Fixture;

    fn judge(keep: Keep, values: &[u64], change: impl FnOnce(&mut Fixture)) -> Option<String> {
        let mut fixture = Fixture::new(keep);
        fixture.run.history.to_mut().loads[0].idempotent = true;
        fixture.acknowledged(0, 0);
        fixture.sent(1, -1, SendOutcome::Unknown(7));
        fixture.read_back(values);
        change(&mut fixture);
        fixture.violated_rule("C-DUP")
    }

    const BROKEN: Option<&str> = Some("no-duplicate/written-twice");

    #[test]
    fn a_record_has_at_most_one_place() {
        assert_eq!(judge(Keep::Committed, &[0, 1], |_| {}), None);
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], |_| {}).as_deref(), BROKEN);
        assert_eq!(judge(Keep::Committed, &[0, 1, 1], |_| {}).as_deref(), BROKEN);
        assert_eq!(judge(Keep::Committed, &[0, 1], |fixture| fixture.read(7, 1)).as_deref(), BROKEN);
    }

    #[test]
    fn a_record_counts_once_however_many_places_it_has() {
        let mut fixture = Fixture::new(Keep::Committed);
        fixture.sent(0, 0, SendOutcome::Ok(Offset::NONE));
        fixture.read_back(&[0, 0, 0]);
        let mut tally = Tally::default();
        assert!(matches!(super::judge(&fixture.run, &mut tally), Judgement::Violated { .. }));
        assert_eq!(tally.judged, 1);
    }

    #[test]
    fn records_with_acks_zero_are_written_once() {
        let judge = |values: &[u64]| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.sent(0, 0, SendOutcome::Ok(Offset::NONE));
            fixture.sent(1, 0, SendOutcome::Ok(Offset::NONE));
            fixture.read_back(values);
            fixture.violated_rule("C-DUP")
        };
        assert_eq!(judge(&[1]), None, "it may be lost");
        assert_eq!(judge(&[0, 1, 0]).as_deref(), Some("no-duplicate/written-twice"));
    }

    #[test]
    fn without_idempotence_records_may_be_duplicated() {
        let change = |fixture: &mut Fixture| fixture.run.history.to_mut().loads[0].idempotent = false;
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], change), None);
        judge(Keep::Committed, &[0, 1, 0], |fixture| {
            assert_eq!(unprotected_copies(&fixture.run), 0);
            change(fixture);
            assert_eq!(unprotected_copies(&fixture.run), 1);
        });
    }

    #[test]
    fn a_recreated_topic_may_take_the_same_record() {
        let again = |values: &[u64]| {
            let values = values.to_vec();
            move |fixture: &mut Fixture| {
                let read = fixture.run.read_back.to_mut().partitions.remove(&orders()).expect("read back");
                let records = (0..).map(Offset).zip(values.into_iter().map(Value::Of)).collect();
                let called = TopicPartition::new("orders~2", 0);
                fixture.run.read_back.to_mut().partitions.insert(called, history::PartitionRead { records, ..read });
                // The value is seen in the first topic, at another offset.
                fixture.read(7, 1);
            }
        };
        assert_eq!(judge(Keep::Committed, &[0, 1], again(&[0, 1])), None);
        assert_eq!(judge(Keep::Committed, &[0, 1], again(&[0, 1, 0])).as_deref(), BROKEN);
    }

    #[test]
    fn a_leader_may_forget_lost_and_expired_producers() {
        let lost = |fixture: &mut Fixture| {
            let node = NodeId(1);
            let partition = orders();
            fixture.run.losses.push(Loss { node, partition, from: Offset(0), to: Offset(1), at_ns: 5 });
            fixture.read(0, 0);
        };
        assert_eq!(judge(Keep::Nothing, &[1, 0], lost), None);
        assert_eq!(judge(Keep::Nothing, &[0, 1, 0], lost).as_deref(), BROKEN, "one log has both");
        assert_eq!(judge(Keep::Committed, &[1, 0], lost).as_deref(), BROKEN);
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], |fixture| fixture.run.setup.producers_expire_ms = Some(0)), None);
    }
}
