//! Tracks when a group moved past each offset of a partition, to find the events that allow it to skip a record.

use std::cell::OnceCell;

use collections::StableSort;
use history::{CommitOutcome, GroupAct, GroupStep, Reset, Run, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::data_loss::may_be_lost;
use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `at-least-once`, `exactly-once`. Covers a record that no consumer received or no pipeline processed, and
    /// a commit beyond the log end offset. An election must have lost that offset, and the consumer must have reached
    /// the offset from a record that was sent before the election. `read-committed` prints the reason of that election
    /// instead. Tested by the injected bugs of `unclean-election` and `elected-after-disk-loss`.
    pub(crate) OFFSET_REUSED: Exemption = "offset-reused-after-loss",
        "a leader election had lost the records at this offset";
    /// Used by `at-least-once`. Covers an unread record that an offset reset skipped. The skipped range starts at the
    /// position that was out of range, or at 0 after any other reset, and ends at the log end offset at which the
    /// member resumed. The member must have reported the reset before the group read a later record. The check does not
    /// verify whether the broker was right to cause the reset. Tested by
    /// `an_offset_reset_exempts_only_the_offsets_that_it_skipped`.
    RESET_TO_LATEST: ByDesign = "offset-reset-to-latest",
        "auto.offset.reset=latest had moved the group past the record";
    /// Used by `at-least-once`, `exactly-once`. Covers a record of the read-back that no consumer received or no
    /// pipeline processed. A replica must have deleted the record after it was sent, and before the group first read or
    /// committed a higher offset.
    DELETED_BEFORE_CONSUMED: ByDesign = "deleted-before-consumed", "the record was deleted before the group reached it";
}

/// An offset that a member has committed or read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct GroupPosition {
    /// When the member sent the commit, or received the record.
    pub at: Time,
    /// An index into the partitions of the history.
    pub partition: u32,
    pub offset: Offset,
    /// The record that was read. `None` for a commit.
    pub value: Option<Value>,
}

/// The offsets of all successful commits in these steps, one position per commit and partition.
pub(super) fn committed_positions<'a>(steps: &'a [&GroupStep]) -> impl Iterator<Item = GroupPosition> + 'a {
    let successful = steps.iter().filter_map(|step| match &step.what {
        GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } => Some((Time(*sent_ns), offsets)),
        _ => None,
    });
    successful.flat_map(|(at, offsets)| {
        offsets.iter().map(move |&(partition, offset)| GroupPosition { at, partition, offset, value: None })
    })
}

/// The progress of one group in one partition. The data is collected lazily, because most groups skip nothing.
pub(crate) struct GroupProgress<'a> {
    run: &'a Run<'a>,
    group: &'a str,
    /// An index into the partitions of the history.
    partition_index: u32,
    /// Each read or commit that took the group to a higher offset than before, in order.
    positions: OnceCell<Vec<GroupPosition>>,
    /// The offset resets of the group's members in this partition.
    resets: OnceCell<Vec<&'a Reset>>,
}

impl<'a> GroupProgress<'a> {
    pub(crate) const fn new(run: &'a Run<'a>, group: &'a str, partition_index: u32) -> Self {
        Self { run, group, partition_index, positions: OnceCell::new(), resets: OnceCell::new() }
    }

    /// The exemption for a skipped record that was deleted before the group read or committed a higher offset.
    pub(crate) fn deletion_exemption(&self, offset: Offset, value: Value) -> Option<Reason> {
        let deleted_ns = self.run.log_facts.of(self.partition()).deletion_of(offset)?.at_ns;
        let (_, later) = self.split_positions_at(offset);
        let was_sent = self.run.history.sent_ns(value) <= deleted_ns;
        let was_deleted_first = later.first().is_none_or(|next| next.at >= Time(deleted_ns));
        (was_sent && was_deleted_first).then_some(DELETED_BEFORE_CONSUMED)
    }

    /// The exemption for an offset that the group may have passed while it was reading a log that an election then
    /// lost. This does not apply if the group reached the offset from a record of the new log.
    pub(crate) fn loss_exemption(&self, offset: Offset) -> Option<Reason> {
        let (earlier, later) = self.split_positions_at(offset);
        let sent_ns = |position: &GroupPosition| Some(self.run.history.sent_ns(position.value?));
        let previous_record_sent_ns = earlier.iter().rev().find_map(sent_ns).unwrap_or(0);
        // Another member may have continued in the old log, so the next record that the group read counts too.
        let next_record_sent_ns = later.first().and_then(sent_ns).unwrap_or(previous_record_sent_ns);
        may_be_lost(self.run, self.partition(), offset, previous_record_sent_ns.min(next_record_sent_ns))
            .then_some(OFFSET_REUSED)
    }

    /// The exemption for an offset that a member skipped when it reset its position to the log end offset.
    pub(super) fn reset_exemption(&self, offset: Offset) -> Option<Reason> {
        let resets = self.resets.get_or_init(|| {
            let in_partition = self.run.history.resets.iter().filter(|reset| reset.partition == self.partition_index);
            in_partition.filter(|reset| self.is_of_group(reset.member.load)).collect()
        });
        let reset = resets.iter().find(|reset| reset.passed.contains(&offset))?;

        // The reset must precede the group's next read. Commits are ignored, because a client may commit the new
        // position before it reports the reset.
        let (_, later) = self.split_positions_at(offset);
        let next_read = later.iter().find(|position| position.value.is_some());
        next_read.is_none_or(|read| Time(reset.at_ns) <= read.at).then_some(RESET_TO_LATEST)
    }

    fn partition(&self) -> &'a TopicPartition {
        &self.run.history.partitions[self.partition_index as usize]
    }

    /// Whether the consumers of the workload with this index belong to the group.
    fn is_of_group(&self, load: u16) -> bool {
        self.run.history.group_of(load).is_some_and(|info| info.name == self.group)
    }

    /// Splits the group's positions into those at or below `offset`, and those above it.
    fn split_positions_at(&self, offset: Offset) -> (&[GroupPosition], &[GroupPosition]) {
        let positions = self.positions.get_or_init(|| self.gather_positions());
        positions.split_at(positions.partition_point(|position| position.offset <= offset))
    }

    fn gather_positions(&self) -> Vec<GroupPosition> {
        let history = &*self.run.history;
        let steps = Vec::from_iter(history.groups.iter().filter(|step| self.is_of_group(step.load)));
        let reads = history.reads.of_partition(self.partition_index).filter(|read| self.is_of_group(read.load));
        let reads = reads.map(|read| GroupPosition {
            at: Time(read.at_ns),
            partition: read.partition,
            offset: read.offset,
            value: Some(read.value),
        });

        let mut positions =
            Vec::from_iter(committed_positions(&steps).chain(reads).filter(|it| it.partition == self.partition_index));
        positions.stable_sort();
        positions.dedup_by(|later, before| later.offset <= before.offset);
        positions
    }
}
