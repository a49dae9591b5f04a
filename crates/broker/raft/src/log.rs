//! What the state machine knows about the metadata log: its offsets, its leader epochs and its snapshots. The driver
//! has the records themselves.
//!
//! ```text
//!   start          flushed        appended        end            next (leader only)
//!   |────durable─────|───written────|──being written──|──lingering──|
//! ```
//!
//! Elections compare `end`. A leader sends the records below `appended`, and counts its own log towards the high
//! watermark up to `flushed`. A voter fetches only when `flushed` has reached `end`; for an observer, `appended` is
//! enough.
//!
//! A log that does not start at offset 0 starts at the end offset of a snapshot. It remembers the epoch of the
//! snapshot's last record, as if it still had that record.

use instrument::inject;
use log::{LeaderEpochCache, Retention, Snapshot, SnapshotId};
use protocol::{LeaderEpoch, Offset, Timestamp};

use crate::event::{Effect, Effects};
use crate::message::EpochEnd;

/// The state of the log that a node finds on disk at startup.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RestoredLog {
    /// The base offset of the first segment; 0 for a complete log.
    pub start: Option<Offset>,
    pub end: Option<Offset>,
    /// The offset below which the log is known to be durable. If it is `None`, the whole log is flushed first.
    pub flushed: Option<Offset>,
    /// The start offset of each leader epoch.
    pub epochs: LeaderEpochCache,
    /// The snapshots on disk, except the bootstrap snapshot with a new quorum's voters ([`SnapshotId::NOTHING`]).
    pub snapshots: Vec<Snapshot>,
}

impl RestoredLog {
    /// Whether the beginning of the log is missing and no snapshot covers it. Such a log is unusable (KAFKA-14240).
    pub fn lacks_snapshot(&self) -> bool {
        self.start.is_some_and(|start| start > Offset::ZERO && self.snapshots.iter().all(|it| it.id.end < start))
    }
}

/// The offsets, leader epochs and snapshots of the metadata log.
#[derive(Clone, Debug)]
pub(crate) struct LogView {
    /// The snapshot at which the log starts, or [`SnapshotId::NOTHING`] if the log is complete. Invariant: any other
    /// value is the first of `snapshots`.
    start: SnapshotId,
    /// The log end offset, including the appends that the driver has not completed yet.
    end: Offset,
    /// The end of the completed appends. Invariant: `flushed <= appended <= end`.
    appended: Offset,
    /// The offset below which the log is durable.
    flushed: Offset,
    /// Increases with every truncation or reset, so that completions for removed records can be ignored.
    generation: u64,
    /// Whether a flush is in progress.
    is_flushing: bool,
    /// Invariant: the last epoch starts at or before `end`.
    epochs: LeaderEpochCache,
    /// The snapshots, sorted by end offset. Invariant: the log has the last record of each snapshot, or starts right
    /// after it.
    snapshots: Vec<Snapshot>,
}

/// The result of checking a replica's fetch offset and epoch against this log (Kafka:
/// `RaftLog.validateOffsetAndEpoch`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogMatch {
    /// The replica's log is a prefix of this one.
    Prefix,
    /// The logs diverge. Their common prefix ends here at the latest.
    Diverging(EpochEnd),
    /// The replica must fetch this snapshot: its log is empty, or it ends or diverges before this log starts.
    NeedsSnapshot(SnapshotId),
}

impl LogView {
    /// Creates the view of a log that was found on disk.
    ///
    /// If the log does not reach the latest snapshot or contradicts it, the process must have stopped after it stored a
    /// fetched snapshot and before it reset the log. A snapshot contains only committed records, so it replaces the
    /// log.
    pub(crate) fn new(restored: RestoredLog, out: &mut Effects) -> Self {
        assert!(!restored.lacks_snapshot(), "nothing stands for what is missing below {:?}", restored.start);
        let end = restored.end.unwrap_or(Offset::ZERO);
        let mut log = Self {
            start: SnapshotId::NOTHING,
            end,
            appended: end,
            flushed: restored.flushed.unwrap_or(Offset::ZERO).min(end),
            generation: 0,
            is_flushing: false,
            epochs: restored.epochs,
            snapshots: restored.snapshots,
        };
        log.snapshots.sort_unstable_by_key(|snapshot| snapshot.id);

        let first = restored.start.unwrap_or(Offset::ZERO);
        if let Some(latest) = log.latest_snapshot()
            && latest.end != first
            && !log.matches_snapshot(latest)
        {
            instrument::sometimes!("quorum_log_behind_snapshot");
            log.reset(latest, out);
        } else if first > Offset::ZERO {
            let start = log.snapshots.iter().find(|snapshot| snapshot.id.end >= first).expect("looked for above").id;
            log.trim(start, out);
        }

        log.check_invariants();
        log
    }

    /// The snapshot at whose end offset the log starts.
    pub(crate) fn start(&self) -> SnapshotId {
        self.start
    }

    pub(crate) fn snapshot(&self, id: SnapshotId) -> Option<Snapshot> {
        self.snapshots.iter().copied().find(|snapshot| snapshot.id == id)
    }

    pub(crate) fn latest_snapshot(&self) -> Option<SnapshotId> {
        self.snapshots.last().map(|snapshot| snapshot.id)
    }

    /// Whether the log has the snapshot's last record with the same epoch, or starts right after that record.
    pub(crate) fn matches_snapshot(&self, id: SnapshotId) -> bool {
        id.end <= self.end && self.epochs.epoch_of(id.end.plus(-1)) == Some(id.epoch)
    }

    /// Adds a snapshot. The log must [match](Self::matches_snapshot) it, or be reset to it next.
    pub(crate) fn add_snapshot(&mut self, snapshot: Snapshot) {
        if self.snapshot(snapshot.id).is_none() {
            self.snapshots.push(snapshot);
            self.snapshots.sort_unstable_by_key(|snapshot| snapshot.id);
        }
    }

    /// Empties the log and starts it at the end offset of a snapshot.
    pub(crate) fn reset(&mut self, start: SnapshotId, out: &mut Effects) {
        self.set_start(start);
        self.end = start.end;
        self.appended = start.end;
        self.flushed = start.end;
        self.epochs.truncate_from_end(start.end);
        self.generation += 1;
        self.is_flushing = false;
        out.push(Effect::Reset { start });
    }

    /// Removes the records and snapshots below the end offset of a snapshot.
    fn trim(&mut self, start: SnapshotId, out: &mut Effects) {
        self.set_start(start);
        out.push(Effect::Trim { start });
    }

    fn set_start(&mut self, start: SnapshotId) {
        self.start = start;
        self.snapshots.retain(|snapshot| snapshot.id.end >= start.end);

        // Rebuild the epochs from the snapshot's last record on, so that a fetch at the log start can be validated.
        let previous_epochs = std::mem::take(&mut self.epochs);
        self.epochs.assign(start.epoch, start.end.plus(-1));
        for entry in
            previous_epochs.entries().iter().filter(|entry| entry.epoch > start.epoch && entry.start >= start.end)
        {
            self.epochs.assign(entry.epoch, entry.start);
        }
    }

    /// Applies retention (Kafka: `KafkaRaftLog.maybeClean`). While the log and the snapshots together are too large, or
    /// the oldest snapshot is too old, that snapshot and the records before the next one are removed. The newest
    /// snapshot is always kept. `segments` has the end offset and the size of each log segment.
    pub(crate) fn clean(
        &mut self,
        segments: &[(Offset, u64)],
        retention: Retention,
        now: Timestamp,
        out: &mut Effects,
    ) {
        let mut start = None;
        for (index, pair) in self.snapshots.windows(2).enumerate() {
            let log_start = start.unwrap_or(self.start).end;
            let log_bytes: u64 = segments.iter().filter(|(end, _)| *end > log_start).map(|(_, size)| size).sum();
            let total_bytes = log_bytes + self.snapshots[index..].iter().map(|snapshot| snapshot.size).sum::<u64>();

            let mut is_too_large = u64::try_from(retention.bytes).is_ok_and(|bytes| total_bytes > bytes);
            inject!(old_snapshots_stay, is_too_large = false);
            let is_too_old = retention.ms >= 0 && now.0.saturating_sub(pair[0].timestamp.0) > retention.ms;
            if !is_too_large && !is_too_old {
                break;
            }
            start = Some(pair[1].id);
        }

        if let Some(start) = start {
            instrument::sometimes!("quorum_log_trimmed");
            self.trim(start, out);
        }
    }

    /// Checks a fetch from a replica whose log ends at `offset` with a record of `epoch`.
    pub(crate) fn validate_fetch(&self, offset: Offset, epoch: LeaderEpoch) -> LogMatch {
        let start = self.start;
        let below_start = start != SnapshotId::NOTHING
            && (offset < start.end || epoch < start.epoch || (offset == start.end && epoch != start.epoch));

        // A replica with an empty log also gets a snapshot if there is one, because that is faster than replaying.
        if offset == Offset::ZERO || below_start {
            return self.latest_snapshot().map_or(LogMatch::Prefix, LogMatch::NeedsSnapshot);
        }

        let ours = self.end_of_epoch(epoch);
        if ours.epoch == epoch && ours.end >= offset { LogMatch::Prefix } else { LogMatch::Diverging(ours) }
    }

    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    pub(crate) fn appended(&self) -> Offset {
        self.appended
    }

    pub(crate) fn flushed(&self) -> Offset {
        self.flushed
    }

    /// The epoch of the last record; 0 if there is none.
    pub(crate) fn last_epoch(&self) -> LeaderEpoch {
        // An epoch that starts at the log end offset has no records yet.
        let written = self.epochs.entries().iter().rfind(|entry| entry.start < self.end);
        written.map_or(LeaderEpoch(0), |entry| entry.epoch)
    }

    /// The largest known epoch, with or without records; 0 if there is none.
    pub(crate) fn latest_epoch(&self) -> LeaderEpoch {
        self.epochs.latest().map_or(LeaderEpoch(0), |entry| entry.epoch)
    }

    /// The largest epoch that is at most `epoch`, with its end offset. If `epoch` is higher than all known epochs, that
    /// is the latest one.
    pub(crate) fn end_of_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        let (epoch, end) = self.epochs.end_offset_for(epoch, self.end).unwrap_or((self.latest_epoch(), self.end));
        EpochEnd { epoch, end }
    }

    /// The offset to truncate to, given the leader's diverging epoch (KIP-279). If this log has that epoch, it is the
    /// lower of the epoch's two end offsets. Otherwise it is the end offset of the next lower epoch in this log.
    pub(crate) fn truncation_offset(&self, diverging_epoch: EpochEnd) -> Offset {
        let ours = self.end_of_epoch(diverging_epoch.epoch);
        if ours.epoch == diverging_epoch.epoch { ours.end.min(diverging_epoch.end) } else { ours.end }
    }

    /// Records that the driver was asked to append a batch of `epoch` with the offsets `base..=last`.
    pub(crate) fn append(&mut self, base: Offset, last: Offset, epoch: LeaderEpoch) {
        assert_eq!(base, self.end, "a batch at {base} does not follow the log's end");
        assert!(last >= base, "a batch ends at {last} before its base {base}");
        assert!(epoch >= self.latest_epoch(), "epoch {epoch} after {}", self.latest_epoch());
        self.assign_epoch(epoch);
        self.end = last.plus(1);
    }

    /// Starts `epoch` at the log end offset, unless it has already started. This replaces a previous epoch that has no
    /// records.
    pub(crate) fn assign_epoch(&mut self, epoch: LeaderEpoch) {
        self.epochs.assign(epoch, self.end);
    }

    pub(crate) fn truncate(&mut self, to: Offset, out: &mut Effects) {
        assert!(to <= self.end, "truncation to {to} beyond the end {}", self.end);
        assert!(to >= self.start.end, "truncation to {to} before the start {}", self.start);
        self.end = to;
        // A truncation is a barrier, so all earlier appends have completed by the time that it is done.
        self.appended = to;
        self.flushed = self.flushed.min(to);
        self.epochs.truncate_from_end(to);
        self.generation += 1;
        self.is_flushing = false;
        out.push(Effect::Truncate { to });
    }

    /// Handles a completed truncation. The log removes only whole batches, so `end` may be lower than requested.
    pub(crate) fn on_truncated(&mut self, end: Offset) {
        assert!(end <= self.end, "cut to {end}, beyond the end {}", self.end);
        assert!(end >= self.start.end, "cut to {end}, before the start {}", self.start);
        self.end = end;
        self.appended = end;
        self.flushed = self.flushed.min(end);
        self.epochs.truncate_from_end(end);
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    /// Handles a completed append. Returns `false`, and ignores it, if the log has been truncated since.
    pub(crate) fn on_appended(&mut self, generation: u64, end: Offset) -> bool {
        if generation != self.generation {
            return false;
        }
        assert!(end <= self.end, "appended {end} of {}", self.end);
        self.appended = self.appended.max(end);
        true
    }

    /// Handles a completed flush. Returns `false`, and ignores it, if the log has been truncated since.
    pub(crate) fn on_flushed(&mut self, generation: u64, end: Offset) -> bool {
        if generation != self.generation {
            return false;
        }
        assert!(end <= self.end, "flushed {end} of {}", self.end);
        self.is_flushing = false;
        self.appended = self.appended.max(end);
        self.flushed = self.flushed.max(end);
        true
    }

    /// Starts a flush if some records are not durable and no flush is in progress.
    pub(crate) fn flush(&mut self, out: &mut Effects) {
        if self.flushed < self.end && !self.is_flushing {
            self.is_flushing = true;
            out.push(Effect::Flush { generation: self.generation });
        }
    }

    pub(crate) fn check_invariants(&self) {
        assert!(self.flushed <= self.appended, "flushed {} > appended {}", self.flushed, self.appended);
        assert!(self.appended <= self.end, "appended {} > end {}", self.appended, self.end);

        self.epochs.check_invariants();
        let begins = self.epochs.latest().is_none_or(|latest| latest.start <= self.end);
        assert!(begins, "an epoch begins behind the end");

        let first = self.snapshots.first().map(|snapshot| snapshot.id);
        assert!(
            self.start == SnapshotId::NOTHING || first == Some(self.start),
            "the log begins at {}, the first snapshot is {first:?}",
            self.start
        );
        for snapshot in &self.snapshots {
            assert!(self.matches_snapshot(snapshot.id), "the log does not hold the end of snapshot {}", snapshot.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(epochs: &[(i32, i64)], end: i64) -> LogView {
        let mut cache = LeaderEpochCache::new();
        for (epoch, start) in epochs {
            cache.assign(LeaderEpoch(*epoch), Offset(*start));
        }
        let restored =
            RestoredLog { end: Some(Offset(end)), flushed: Some(Offset(end)), epochs: cache, ..RestoredLog::default() };
        LogView::new(restored, &mut Effects::new())
    }

    fn epoch_end(epoch: i32, end: i64) -> EpochEnd {
        EpochEnd { epoch: LeaderEpoch(epoch), end: Offset(end) }
    }

    #[test]
    fn end_offset_of_an_epoch_is_the_start_offset_of_the_next_epoch() {
        let log = log(&[(1, 0), (4, 10), (7, 20)], 30);
        assert_eq!(log.end_of_epoch(LeaderEpoch(1)), epoch_end(1, 10));
        assert_eq!(log.end_of_epoch(LeaderEpoch(6)), epoch_end(4, 20));
        assert_eq!(log.end_of_epoch(LeaderEpoch(9)), epoch_end(7, 30));
        assert_eq!(log.end_of_epoch(LeaderEpoch(0)), epoch_end(0, 0));
    }

    #[test]
    fn truncation_offset_is_the_end_of_the_last_epoch_that_both_logs_may_share() {
        let log = log(&[(1, 0), (4, 10), (7, 20)], 30);
        assert_eq!(log.truncation_offset(epoch_end(4, 15)), Offset(15), "the leader has less of epoch 4");
        assert_eq!(log.truncation_offset(epoch_end(4, 25)), Offset(20), "this log has less of epoch 4");
        assert_eq!(
            log.truncation_offset(epoch_end(5, 25)),
            Offset(20),
            "epoch 5 is unknown here: all of epoch 4 may be common"
        );
    }

    #[test]
    fn epoch_without_records_is_not_the_last_epoch_of_the_log() {
        let mut log = log(&[(1, 0)], 5);
        log.assign_epoch(LeaderEpoch(3));
        assert_eq!(log.last_epoch(), LeaderEpoch(1));
        log.assign_epoch(LeaderEpoch(4));
        log.append(Offset(5), Offset(5), LeaderEpoch(4));
        assert_eq!(log.last_epoch(), LeaderEpoch(4));
        assert_eq!(log.end_of_epoch(LeaderEpoch(3)), epoch_end(1, 5), "epoch 3 never had a record");
    }

    #[test]
    fn append_completion_from_before_a_truncation_is_ignored() {
        let mut log = log(&[(1, 0)], 5);
        let mut out = Effects::new();
        log.append(Offset(5), Offset(9), LeaderEpoch(1));
        let before = log.generation();
        log.truncate(Offset(3), &mut out);
        assert!(!log.on_appended(before, Offset(10)));
        assert_eq!((log.end(), log.appended(), log.flushed()), (Offset(3), Offset(3), Offset(3)));
    }
}
