//! Which responses an old loss may explain, because a partition and the coordinator still disagree about an epoch.
//!
//! A coordinator that has lost epochs gives them out again. And a partition takes a batch without asking the
//! coordinator if a transaction of that epoch is open in its log.

use std::collections::BTreeSet;
use std::fmt;

use protocol::ErrorCode;
use runtime::surprise::Excuse;

use super::producer::{Identity, Open};

/// What a coordinator tells of a transaction.
#[derive(Clone, PartialEq)]
pub struct Description<'a> {
    pub state: &'a str,
    pub producer: Identity,
    pub timeout_ms: i32,
    pub partitions: BTreeSet<i32>,
}

/// The short form in which the evidence of a breach shows it.
impl fmt::Debug for Description<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.state, self.producer, self.timeout_ms, &self.partitions).fmt(f)
    }
}

/// A write is refused by a partition, or by that of the group.
pub const fn refusal(producer: Identity, partition: Option<i32>, code: ErrorCode) -> Option<Excuse> {
    match code {
        ErrorCode::InvalidProducerEpoch => Some(Excuse::EpochBehind { partition, producer }),
        // Offsets have no sequence numbers.
        ErrorCode::OutOfOrderSequenceNumber if partition.is_some() => Some(Excuse::EpochReused { partition, producer }),
        _ => None,
    }
}

/// A batch gets an offset that was read before.
pub fn old_offset(producer: Identity, open: &Open, partition: i32, offset: i64) -> Option<Excuse> {
    (!open.written.contains(&partition)).then_some(Excuse::EpochRepeated { partition, producer, offset })
}

/// A batch that does not fit its transaction does not get its error.
pub fn wrong_batch(producer: Identity, open: &Open, partition: i32, code: ErrorCode) -> Option<Excuse> {
    if code.is_ok() && !open.written.contains(&partition) {
        return Some(left_open(producer, |it| it == partition));
    }
    refusal(producer, Some(partition), code)
}

/// A batch of another epoch is not fenced.
pub fn wrong_epoch(producer: Identity, partition: i32, code: ErrorCode) -> Option<Excuse> {
    code.is_ok().then_some(Excuse::MarkerLost { partition, producer })
}

/// An EndTxn is refused. In version 2 a transaction begins only when a partition asks the coordinator.
pub fn end(producer: Identity, open: &Open, is_version_2: bool, commits: bool, code: ErrorCode) -> Option<Excuse> {
    let has_not_begun = is_version_2 && commits && !open.has_offsets && code == ErrorCode::InvalidTxnState;
    has_not_begun.then(|| left_open(producer, |it| open.written.contains(&it)))
}

/// A description lacks partitions, and is right in all else.
pub fn description(open: &Open, is_version_2: bool, got: &Description<'_>, due: &Description<'_>) -> Option<Excuse> {
    let Description { state, producer, timeout_ms, partitions: known } = got;
    let Description { producer: own, timeout_ms: own_timeout_ms, partitions: joined, .. } = due;
    let has_begun = open.has_offsets || !known.is_empty();
    let states: &[&str] = if has_begun { &["Ongoing"] } else { &["Empty", "CompleteCommit", "CompleteAbort"] };
    let fits = states.contains(state) && (producer, timeout_ms) == (own, own_timeout_ms) && known.is_subset(joined);
    (is_version_2 && fits).then(|| left_open(*own, |it| joined.contains(&it) && !known.contains(&it)))
}

fn left_open(producer: Identity, has_not_asked: impl Fn(i32) -> bool) -> Excuse {
    Excuse::EpochOpen { partitions: [0, 1].map(has_not_asked), producer }
}

#[cfg(test)]
mod tests {
    use protocol::ErrorCode::{InvalidProducerEpoch, InvalidTxnState, OutOfOrderSequenceNumber};

    use super::*;

    const OWN: Identity = (7, 5);

    /// A transaction that has written to partition 0.
    fn open(has_offsets: bool) -> Open {
        Open { written: [0].into(), has_offsets, ..Open::default() }
    }

    fn explained(excuse: impl Fn(ErrorCode) -> Option<Excuse>) -> Vec<ErrorCode> {
        (-1..200).map(ErrorCode::from_code).filter(|code| excuse(*code).is_some()).collect()
    }

    #[test]
    fn a_loss_explains_no_other_response_to_a_write() {
        let codes = [ErrorCode::None, OutOfOrderSequenceNumber, InvalidProducerEpoch];
        assert_eq!(explained(|code| refusal(OWN, Some(0), code)), codes[1..]);
        assert_eq!(explained(|code| refusal(OWN, None, code)), [InvalidProducerEpoch]);
        assert_eq!(explained(|code| wrong_batch(OWN, &open(false), 0, code)), codes[1..]);
        assert_eq!(explained(|code| wrong_batch(OWN, &open(false), 1, code)), codes);
        assert_eq!(explained(|code| wrong_epoch(OWN, 0, code)), [ErrorCode::None]);
        assert_eq!([0, 1].map(|partition| old_offset(OWN, &open(false), partition, 3).is_some()), [false, true]);
    }

    #[test]
    fn only_a_commit_of_version_2_without_offsets_may_find_no_transaction() {
        assert_eq!(explained(|code| end(OWN, &open(false), true, true, code)), [InvalidTxnState]);
        for (has_offsets, is_version_2, commits) in [(true, true, true), (false, false, true), (false, true, false)] {
            assert_eq!(end(OWN, &open(has_offsets), is_version_2, commits, InvalidTxnState), None);
        }
    }

    #[test]
    fn a_description_may_only_lack_partitions() {
        let told = |state, producer, timeout_ms, partitions| Description { state, producer, timeout_ms, partitions };
        let due = told("Ongoing", OWN, 9, [0, 1].into());
        let excuse = |got| description(&open(false), true, &got, &due);
        let lacks = |partitions| Some(Excuse::EpochOpen { partitions, producer: OWN });
        let empty = told("Empty", OWN, 9, [].into());
        assert_eq!(excuse(told("Ongoing", OWN, 9, [0].into())), lacks([false, true]));
        assert_eq!(excuse(empty.clone()), lacks([true, true]));
        assert_eq!(description(&open(true), true, &empty, &due), None);
        assert_eq!(description(&open(false), false, &empty, &due), None);
        assert_eq!(excuse(told("Empty", OWN, 9, [0].into())), None);
        assert_eq!(excuse(told("Ongoing", (7, 4), 9, [0].into())), None);
        assert_eq!(excuse(told("Ongoing", OWN, 8, [0].into())), None);
        assert_eq!(excuse(told("Ongoing", OWN, 9, [2].into())), None);
    }
}
