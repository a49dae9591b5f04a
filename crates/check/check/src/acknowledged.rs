//! C-ACK: a record that was acknowledged with acks=all is at the offset that the client was given: at the end, or until
//! it was due to be deleted. [`fate`](crate::fate) finds out what became of it.

use history::{Run, Seconds, SendOutcome, SendRef, Value};
use protocol::Offset;
use protocol::run_time::Time;

use crate::fate::{RecordOutcome, RecordOutcomes, retention_of};
use crate::judgement::{Judgement, Violation};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    pub(crate) GONE = "acked-durable/gone", "an acknowledged record was lost",
        tags: [ClientHarm, DataLoss], also_in: ["acks-one"];
    pub(crate) DELETED_EARLY = "acked-durable/deleted-early",
        "an acknowledged record was deleted before the topic's retention limit",
        tags: [ClientHarm, DataLoss], also_in: ["acks-one"];
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    check_and_explain(run, tally, |violation, _, _| violation)
}

/// `explain` may add to the violation how the first lost record came to be lost.
pub fn check_and_explain(
    run: &Run<'_>,
    tally: &mut Tally,
    explain: impl Fn(Violation, SendRef<'_>, Offset) -> Violation,
) -> Judgement {
    let outcomes = RecordOutcomes::new(run);
    for send in run.history.sends.iter().filter(|send| send.acks == -1) {
        let SendOutcome::Ok(offset) = send.outcome else { continue };
        tally.judged += 1;
        match outcomes.of(send, offset) {
            RecordOutcome::There => {}
            RecordOutcome::Exempted(why) => tally.exempt_checked(why),
            RecordOutcome::DeletedEarly(at) => tally.record_violation(|| deleted_early(run, send, offset, at)),
            RecordOutcome::Gone(found) => {
                tally.record_violation(|| explain(gone(run, send, offset, found), send, offset))
            }
        }
    }
    tally.verdict("no record was acknowledged with acks=all and read back")
}

fn gone(run: &Run<'_>, send: SendRef<'_>, offset: Offset, found: Option<Value>) -> Violation {
    let missing = match (found, run.read_back.partitions.get(send.partition)) {
        (Some(other), _) => format!("its offset holds {}", run.show(other)),
        (None, Some(read)) => format!("from the final read-back, which ends at {}", read.end.0),
        (None, None) => "together with its topic, which the scenario did not delete".to_owned(),
    };
    let mut violation = Violation::of(GONE)
        .about_offsets([offset])
        .about_times([send.done_ns])
        .found_at_end()
        .with(
            "record",
            format!(
                "{} offset {}, acked to {} at {} (acks=all)",
                send.partition,
                offset.0,
                run.history.client(send.load, send.client),
                Seconds(send.done_ns)
            ),
        )
        .with("missing", missing);
    violation.partition = Some(send.partition.clone());
    violation.at_ns = Some(send.done_ns);
    violation
}

fn deleted_early(run: &Run<'_>, send: SendRef<'_>, offset: Offset, at: Time) -> Violation {
    let kept = retention_of(run, send, offset);
    let limits = [("retention.ms", kept.ms), ("retention.bytes", kept.bytes)].into_iter();
    let limits: Vec<String> = limits.filter_map(|(name, limit)| Some(format!("{name}={}", limit?))).collect();
    let mut violation = Violation::of(DELETED_EARLY)
        .about_offsets([offset])
        .about_times([send.sent_ns])
        .with("record", format!("{} offset {}, sent at {}", send.partition, offset.0, Seconds(send.sent_ns)))
        .with("deleted", format!("by {}", Seconds(at.0)))
        .with("kept", if limits.is_empty() { "for the whole run".to_owned() } else { limits.join(", ") });
    violation.partition = Some(send.partition.clone());
    violation.at_ns = Some(at.0);
    violation
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{Deletion, Keep, LogStart, PartitionRead, Retention};
    use protocol::run_time::SECOND;
    use protocol::{NodeId, TopicPartition};

    use super::*;
    use crate::tests::{Fixture, violated};

    #[test]
    fn records_within_retention_are_not_deleted() {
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
            fixture.violated_rule("C-ACK")
        };
        let early = Some("acked-durable/deleted-early");
        let ms = |ms| Some(Retention { ms: Some(ms), bytes: None });
        let bytes = |bytes| Some(Retention { ms: None, bytes: Some(bytes) });
        assert_eq!(judge(None, 100 * SECOND, 3).as_deref(), early, "seven days have not passed");
        assert_eq!(judge(ms(4_000), 3 * SECOND, 3).as_deref(), early);
        assert_eq!(judge(ms(4_000), 5 * SECOND, 3), None);
        assert_eq!(judge(bytes(10_000), SECOND, 3).as_deref(), early, "three records are not so many bytes");
        assert_eq!(judge(bytes(500), SECOND, 3), None);
    }

    #[test]
    fn only_the_bytes_of_that_time_make_a_deletion_due() {
        let is_early = |intended_ns: u64, log_end: Option<i64>| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.run.setup.kept.insert("orders".to_owned(), Retention { ms: None, bytes: Some(500) });
            for id in 0..4 {
                fixture.acknowledged(id, id.cast_signed());
            }
            let sends = &mut fixture.run.history.to_mut().sends;
            for index in 1..sends.len() {
                sends.change(index, |send| send.intended_ns = intended_ns);
            }
            let facts = fixture.run.log_facts.to_mut().partitions.entry(orders()).or_default();
            let mut start = LogStart::new(NodeId(1), Offset(1), 1 << 40);
            start.end = log_end.map(Offset);
            facts.starts.push(start);
            let records = (1..4).map(|id| (Offset(id), Value::Of(id.cast_unsigned()))).collect();
            let read = PartitionRead { records, ..PartitionRead::new(Offset(1), Offset(4)) };
            fixture.run.read_back.to_mut().partitions.insert(orders(), read);
            violated(&fixture.judge("C-ACK"))
        };
        assert_eq!([is_early(1 << 40, None), is_early((1 << 40) + 1, None)], [false, true]);
        assert_eq!([4, 2].map(|end| is_early((1 << 40) + 1, Some(end))), [false, true], "records that were cut off");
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
            for id in 0..3 {
                fixture.acknowledged(id, id.cast_signed());
            }
            let records = vec![(Offset(2), Value::Of(2))];
            let read = PartitionRead { records, ..PartitionRead::new(Offset(2), Offset(3)) };
            fixture.run.read_back.to_mut().partitions.insert(orders(), read);
            violated(&fixture.judge("C-ACK"))
        };
        assert!(!judge("orders", 2));
        assert!(judge("orders", 1) && judge("audit", 2));
    }
}
