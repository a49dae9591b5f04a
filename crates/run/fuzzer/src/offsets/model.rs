//! The model of a group's offsets: what a fetch may return after the commits and deletions so far.

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{Str, TopicPartition};
use runtime::surprise::Excuse;

use crate::plain::Plain;
use crate::verdict::{COMMITTED, Unless, Verdict, default, demand};

history_checks::rules! {
    FETCHED_OFFSET = "api-conduct/fetched-offset",
        "OffsetFetch returned an offset other than the last committed offset", tags: [ClientHarm, DataLoss, Offsets];
    OFFSET_GONE = "api-conduct/offset-gone", "a group's committed offset was lost",
        tags: [ClientHarm, DataLoss, Offsets];
}

/// What a commit stores. No two commits have the same offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stored {
    pub offset: i64,
    /// `None` in a response whose version has no such field.
    pub leader_epoch: Option<i32>,
    pub metadata: Str,
}

impl Stored {
    fn is(&self, written: &Self) -> bool {
        (self.offset, &self.metadata) == (written.offset, &written.metadata)
            && self.leader_epoch.is_none_or(|epoch| written.leader_epoch == Some(epoch))
    }
}

/// What a partition may have, in the order of the log, and when the first of that was written.
#[derive(Default)]
struct Register {
    values: Vec<Option<Stored>>,
    since: Time,
    /// What a fetch has ruled out by finding no offset, and when it was sent. A new leader may have been behind.
    doubtful: Vec<(Option<Stored>, Time)>,
}

#[derive(Default)]
pub struct OffsetModel(SortedMap<TopicPartition, Register>);

impl OffsetModel {
    fn register(&mut self, partition: &TopicPartition) -> &mut Register {
        self.0.entry(partition.clone()).or_insert_with(|| Register { values: vec![None], ..default() })
    }

    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.0.keys().cloned().collect()
    }

    /// A commit or a deletion was sent at this time. If it is not certain, it may count now, later or never.
    pub fn write(&mut self, partition: &TopicPartition, value: Option<Stored>, is_certain: bool, sent: Time) {
        let register = self.register(partition);
        if is_certain {
            *register = Register { since: sent, ..default() };
        }
        register.values.push(value);
    }

    pub(crate) fn is_written_since(&self, partition: &TopicPartition, time: Time) -> bool {
        self.0.get(partition).is_some_and(|register| register.since >= time)
    }

    /// What was read is committed, so nothing older may be read again.
    pub fn read(&mut self, partition: &TopicPartition, got: Option<&Stored>) -> Verdict {
        let Register { values, since, doubtful } = self.register(partition);
        let is_got = |value: &Option<Stored>| match (got, value) {
            (Some(got), Some(value)) => got.is(value),
            (got, value) => got.is_none() && value.is_none(),
        };
        let place = values.iter().position(is_got);
        let rule = if got.is_some() { FETCHED_OFFSET } else { OFFSET_GONE };
        let doubt = doubtful.iter().find(|(value, _)| is_got(value));
        let doubt = doubt.map(|(_, sent)| Excuse::NewLeaderEarlier { sent_ns: sent.0 });
        let verdict = demand(place.is_some(), rule, format_args!("{partition}: one of {}", Plain(&values)));
        verdict.unless(COMMITTED, *since).or_after(doubt.as_slice())?;
        values.drain(..place.unwrap_or(0));
        Ok(())
    }

    /// The same for a fetch, sent at this time, that does not wait for the high watermark of a new leader.
    pub(crate) fn read_unstable(&mut self, partition: &TopicPartition, got: Option<&Stored>, sent: Time) -> Verdict {
        if got.is_none() {
            let Register { values, doubtful, .. } = self.register(partition);
            let deleted = values.iter().position(Option::is_none).unwrap_or(0);
            doubtful.extend(values[..deleted].iter().map(|value| (value.clone(), sent)));
        }
        self.read(partition, got).or_after(&[Excuse::NewLeader])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(offset: i64) -> Option<Stored> {
        Some(Stored { offset, leader_epoch: Some(3), metadata: "m".into() })
    }

    #[test]
    fn a_missing_offset_proves_a_deletion_unless_its_leader_was_behind() {
        let partition = TopicPartition::new("t", 0);
        let mut model = OffsetModel::default();
        model.write(&partition, stored(1), true, Time::ZERO);
        model.write(&partition, stored(2), true, Time::ZERO);
        model.write(&partition, None, false, Time::ZERO);
        model.read_unstable(&partition, None, Time(7)).unwrap();
        let exemptions = [1, 2].map(|got| model.read(&partition, stored(got).as_ref()).unwrap_err().excuses);
        assert_eq!(exemptions.map(|it| it.contains(&Excuse::NewLeaderEarlier { sent_ns: 7 })), [false, true]);
    }

    #[test]
    fn an_uncertain_commit_may_appear_and_then_stays() {
        let partition = TopicPartition::new("t", 0);
        let mut model = OffsetModel::default();
        assert!(model.read(&partition, stored(1).as_ref()).is_err());
        model.write(&partition, stored(1), true, Time::ZERO);
        model.write(&partition, stored(2), false, Time::ZERO);
        let reads = [None, stored(1), stored(2), stored(1)].map(|got| model.read(&partition, got.as_ref()).is_ok());
        assert_eq!(reads, [false, true, true, false]);
        let with_epoch = |leader_epoch| stored(2).map(|it| Stored { leader_epoch, ..it });
        assert!(model.read(&partition, with_epoch(None).as_ref()).is_ok());
        assert!(model.read(&partition, with_epoch(Some(-1)).as_ref()).is_err());
        model.write(&partition, None, true, Time::ZERO);
        assert!(model.read(&partition, stored(2).as_ref()).is_err());
    }
}
