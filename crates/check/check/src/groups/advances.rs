//! When a group passed each offset of a partition, and which events can have moved it past a record that it never got.

use std::cell::OnceCell;

use collections::StableSort;
use history::{CommitOutcome, GroupAct, GroupStep, Reset, Run, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::lost::legally_lost;
use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `at-least-once`, `exactly-once`. Covers a record that no consumer received or no pipeline processed, and
    /// a commit beyond the end of a log. An election must have lost that offset, and the reader must have reached the
    /// offset from a record that was sent before the election. `read-committed` prints the reason of that election
    /// instead. Tested by the injected bugs of `unclean-election` and `elected-after-disk-loss`.
    pub(crate) REPLACED: Exemption = "offset-reused-after-loss",
        "a leader election had lost the records at this offset";
    /// Used by `at-least-once`. Covers an unread record between the position that was out of range, or 0 after any
    /// other reset, and the end of the log at which a member resumed. The member must have reported that reset before
    /// the group read a later record. This check does not check whether the broker was right to cause it. Tested by
    /// `a_reset_covers_only_the_offsets_that_it_passed`.
    RESET: ByDesign = "offset-reset-to-latest", "auto.offset.reset=latest had moved the group past the record";
    /// Used by `at-least-once`, `exactly-once`. Covers a record of the read-back that no consumer received or no
    /// pipeline processed. A replica must have deleted the record after it was sent, and before the group's first read
    /// or commit after it.
    DELETED_BEFORE_CONSUMED: ByDesign = "deleted-before-consumed", "the record was deleted before the group reached it";
}

/// An offset that a member has committed or read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    /// When the commit was sent, or the record returned.
    pub at: Time,
    pub partition: u32,
    pub offset: Offset,
    /// The record that was read. `None` for a commit.
    pub value: Option<Value>,
}

/// The commits that succeeded, for each partition.
pub(super) fn commits<'a>(steps: &'a [&GroupStep]) -> impl Iterator<Item = Position> + 'a {
    let done = steps.iter().filter_map(|step| match &step.what {
        GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } => Some((Time(*sent_ns), offsets)),
        _ => None,
    });
    done.flat_map(|(at, offsets)| {
        offsets.iter().map(move |&(partition, offset)| Position { at, partition, offset, value: None })
    })
}

/// The progress of one group in one partition. Most groups skip nothing, so it is gathered only when it is needed.
pub(crate) struct Advances<'a> {
    run: &'a Run<'a>,
    group: &'a str,
    /// Index into the partitions of the history.
    index: u32,
    /// Each time at which the group came further, and how far.
    positions: OnceCell<Vec<Position>>,
    resets: OnceCell<Vec<&'a Reset>>,
}

impl<'a> Advances<'a> {
    pub(crate) const fn new(run: &'a Run<'a>, group: &'a str, index: u32) -> Self {
        Self { run, group, index, positions: OnceCell::new(), resets: OnceCell::new() }
    }

    /// Exempts a record that a log's start passed while the group had neither read nor committed anything behind it.
    pub(crate) fn deleted_first(&self, offset: Offset, value: Value) -> Option<Reason> {
        let deleted_ns = self.run.log_facts.of(self.partition()).deletion_of(offset)?.at_ns;
        let (_, later) = self.split_at(offset);
        let was_sent = self.run.history.sent_ns(value) <= deleted_ns;
        let was_unreached = later.first().is_none_or(|passed| passed.at >= Time(deleted_ns));
        (was_sent && was_unreached).then_some(DELETED_BEFORE_CONSUMED)
    }

    /// Exempts an offset that the group may have passed in a log that an election has lost. A group that came there
    /// from a record of the new log has no such reason.
    pub(crate) fn replaced(&self, offset: Offset) -> Option<Reason> {
        let (earlier, later) = self.split_at(offset);
        let sent_ns = |position: &Position| Some(self.run.history.sent_ns(position.value?));
        let last_ns = earlier.iter().rev().find_map(sent_ns).unwrap_or(0);
        // Another member may have gone on in the old log.
        let next_ns = later.first().and_then(sent_ns).unwrap_or(last_ns);
        legally_lost(self.run, self.partition(), offset, last_ns.min(next_ns)).then_some(REPLACED)
    }

    /// Exempts an offset that a reset to the end of the log has passed.
    pub(super) fn reset(&self, offset: Offset) -> Option<Reason> {
        let resets = self.resets.get_or_init(|| {
            let all = self.run.history.resets.iter();
            all.filter(|reset| reset.partition == self.index && self.is_of_group(reset.member.load)).collect()
        });
        let reset = resets.iter().find(|reset| reset.passed.contains(&offset))?;

        // Commits do not count, because a client may commit the new position before it reports the reset.
        let (_, later) = self.split_at(offset);
        let next_read = later.iter().find(|position| position.value.is_some());
        next_read.is_none_or(|read| Time(reset.at_ns) <= read.at).then_some(RESET)
    }

    fn partition(&self) -> &'a TopicPartition {
        &self.run.history.partitions[self.index as usize]
    }

    fn is_of_group(&self, load: u16) -> bool {
        self.run.history.group_of(load).is_some_and(|info| info.name == self.group)
    }

    /// The positions up to an offset, and those beyond it.
    fn split_at(&self, offset: Offset) -> (&[Position], &[Position]) {
        let positions = self.positions.get_or_init(|| self.gather_positions());
        positions.split_at(positions.partition_point(|position| position.offset <= offset))
    }

    fn gather_positions(&self) -> Vec<Position> {
        let history = &*self.run.history;
        let steps = Vec::from_iter(history.groups.iter().filter(|step| self.is_of_group(step.load)));
        let reads = history.reads.iter().filter(|read| self.is_of_group(read.load)).map(|read| Position {
            at: Time(read.at_ns),
            partition: read.partition,
            offset: read.offset,
            value: Some(read.value),
        });

        let mut positions = Vec::from_iter(commits(&steps).chain(reads).filter(|it| it.partition == self.index));
        positions.stable_sort();
        positions.dedup_by(|later, before| later.offset <= before.offset);
        positions
    }
}
