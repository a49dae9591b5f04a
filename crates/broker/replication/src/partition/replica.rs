//! [`Replica`] is the state that leaders and followers have in common: the log's offsets, the partition state from the
//! controller, and the waiting requests.

use std::collections::VecDeque;
use std::sync::Arc;

use instrument::inject;
use log::{LeaderEpochCache, Undecided};
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch};

use super::effect::{Completion, Effect, Effects};
use super::event::{Brokers, PartitionConfig, Token, WatchKind};
use super::watch::Watches;

/// The state that a replica has in every role.
#[derive(Clone, Debug)]
pub(super) struct Replica {
    pub(super) id: NodeId,
    pub(super) config: PartitionConfig,
    pub(super) brokers: Arc<Brokers>,

    /// Invariant: `log_start_offset <= high_watermark <= log_end_offset <= next_offset`.
    pub(super) log_start_offset: Offset,
    /// The offset after the last append that has completed.
    pub(super) log_end_offset: Offset,
    /// The offset that the next append gets.
    pub(super) next_offset: Offset,
    /// Whether a truncation is in progress.
    pub(super) is_truncating: bool,
    /// The first offset that is not known to be committed. On a leader it never decreases within an epoch. A follower
    /// takes the leader's value, limited to its own log, so there it may decrease.
    pub(super) high_watermark: Offset,
    /// The checkpointed high watermark, if the log was opened after a crash. The true one may have been higher.
    pub(super) high_watermark_after_crash: Option<Offset>,
    /// The first offset that log recovery could not verify. The replica truncates to it and fetches the rest again,
    /// unless it becomes the leader first.
    pub(super) unconfirmed_from: Option<Offset>,
    /// Whether log recovery found corrupt batches.
    pub(super) was_opened_corrupt: bool,
    /// The transactions in the written log that are still open, or whose marker is not yet below the high watermark.
    pub(super) undecided: Undecided,
    /// Invariant: equals [`Replica::compute_last_stable_offset`] between events.
    pub(super) last_stable_offset: Offset,
    /// Compaction may have removed transaction markers and tombstones below this offset, but none at or above it.
    pub(super) dropped_below: Offset,
    /// The leader epoch cache, including the epochs of appends in progress. The log keeps the durable copy.
    pub(super) epochs: LeaderEpochCache,

    /// This field and the next four are the latest partition state that the controller has committed.
    pub(super) leader: NodeId,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) partition_epoch: PartitionEpoch,
    pub(super) replicas: Vec<NodeId>,
    pub(super) isr: Arc<[NodeId]>,
    /// The eligible leader replicas (KIP-966).
    pub(super) elr: Vec<NodeId>,

    /// Appends that have not completed, in order.
    pub(super) appends: VecDeque<PendingAppend>,
    /// Producer retries of the batches in `appends`. Invariant: each waits for an offset above `log_end_offset`.
    pub(super) duplicates: Vec<PendingAppend>,
    pub(super) watches: Watches,
}

/// A batch that has offsets but has not been written yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingAppend {
    pub(super) token: Token,
    pub(super) acks: i16,
    /// The offset after the batch's last record.
    pub(super) next: Offset,
}

impl Replica {
    pub(super) fn is_idle(&self) -> bool {
        self.next_offset == self.log_end_offset && !self.is_truncating
    }

    /// The effective minimum ISR size: `min.insync.replicas`, but at most the number of replicas.
    pub(super) fn min_isr(&self) -> usize {
        self.config.min_insync_replicas.min(self.replicas.len())
    }

    /// Completes the requests that were waiting for the offset of the given `kind` to advance to `reached` or less.
    pub(super) fn complete_watches(&mut self, kind: WatchKind, reached: Offset, out: &mut Effects) {
        inject!(follower_wakes_no_reader if self.leader != self.id, return);
        for token in self.watches.take_reached(kind, reached) {
            out.push(Effect::Fire { token, why: Completion::Reached });
        }
    }

    /// Handles a produced batch that has been written. With acks=all the request goes on to wait for the high
    /// watermark; otherwise it completes now.
    pub(super) fn acknowledge(&mut self, append: PendingAppend, out: &mut Effects) {
        if append.token == Token::NONE {
            return;
        }
        if append.acks == -1 {
            self.watches.add(append.token, WatchKind::Replicated, append.next);
        } else {
            out.push(Effect::Fire { token: append.token, why: Completion::Reached });
        }
    }

    /// Fails all waiting Produce and DeleteRecords requests.
    pub(super) fn fail_waiting_writes(&mut self, why: Completion, out: &mut Effects) {
        // The writes themselves continue, so the appends stay in the queue without their requests.
        for append in &mut self.appends {
            let token = std::mem::replace(&mut append.token, Token::NONE);
            if token != Token::NONE {
                out.push(Effect::Fire { token, why });
            }
        }
        for duplicate in self.duplicates.drain(..) {
            out.push(Effect::Fire { token: duplicate.token, why });
        }

        for token in self.watches.take_kind(WatchKind::Replicated) {
            if why == Completion::NotLeader {
                instrument::sometimes!("produce_lost_leadership");
                inject!(replicate_result_by_term, {
                    out.push(Effect::Fire { token, why: Completion::Reached });
                    continue;
                });
            }
            out.push(Effect::Fire { token, why });
        }

        for token in self.watches.take_kind(WatchKind::LowWatermark) {
            out.push(Effect::Fire { token, why });
        }
    }

    /// Wakes all waiting fetches.
    pub(super) fn wake_waiting_fetches(&mut self, why: Completion, out: &mut Effects) {
        for kind in [WatchKind::HighWatermark, WatchKind::LastStable, WatchKind::LogEnd] {
            for token in self.watches.take_kind(kind) {
                out.push(Effect::Fire { token, why });
            }
        }
    }

    /// Truncates the log so that it ends at `to`. If `to` is below the log start offset, the log is emptied and starts
    /// at `to`.
    pub(super) fn truncate(&mut self, to: Offset, out: &mut Effects) {
        assert!(self.is_idle(), "truncation to {to} of a busy log");
        assert!(to <= self.log_end_offset, "truncation to {to} of a log that ends at {}", self.log_end_offset);
        if to < self.log_start_offset {
            self.truncate_fully_and_start_at(to, out);
            return;
        }

        instrument::sometimes!("follower_truncated");
        let from = self.log_end_offset;
        self.is_truncating = true;
        inject!(epochs_kept_at_end if to == from, return out.push(Effect::Truncate { to }));
        self.lower_log_end(to);
        out.push(Effect::Truncate { to });

        if to < from {
            // Wake the fetches that wait beyond the new end. They read again and get OFFSET_OUT_OF_RANGE.
            for kind in [WatchKind::HighWatermark, WatchKind::LastStable, WatchKind::LogEnd] {
                for token in self.watches.take_above(kind, to) {
                    out.push(Effect::Fire { token, why: Completion::Changed });
                }
            }
        }
    }

    /// Removes all records and starts the log at `at`, like Kafka's `truncateFullyAndStartAt`.
    pub(super) fn truncate_fully_and_start_at(&mut self, at: Offset, out: &mut Effects) {
        assert!(self.is_idle(), "a new start of a busy log at {at}");
        instrument::sometimes!("follower_restarted");

        self.is_truncating = true;
        self.log_start_offset = at;
        self.log_end_offset = at;
        self.next_offset = at;
        self.dropped_below = Offset::ZERO;
        self.epochs.clear();

        out.push(Effect::Restart { at });
        self.wake_waiting_fetches(Completion::Changed, out);
        inject!(hw_kept_at_restart, return);
        self.high_watermark = at;
    }

    /// Lowers the log end offset to `end`, along with every offset that must not exceed it.
    pub(super) fn lower_log_end(&mut self, end: Offset) {
        self.log_end_offset = end;
        self.next_offset = end;
        self.high_watermark = self.high_watermark.min(end);
        self.log_start_offset = self.log_start_offset.min(end);
        self.dropped_below = self.dropped_below.min(end);
        self.epochs.truncate_from_end(end);
    }

    pub(super) fn raise_log_start(&mut self, offset: Offset) {
        if offset > self.log_start_offset {
            assert!(offset <= self.high_watermark, "log start {offset} above {}", self.high_watermark);
            self.log_start_offset = offset;
            self.epochs.truncate_from_start(offset);
        }
    }
}
