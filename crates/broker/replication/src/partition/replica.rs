//! [`Replica`]: the state that a replica has in every role: the ends of its log, the committed metadata, and the
//! waiting requests.

use std::collections::VecDeque;
use std::sync::Arc;

use instrument::inject;
use log::{LeaderEpochCache, Undecided};
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch};

use super::effect::{Effect, Effects, Fired};
use super::event::{Brokers, PartitionConfig, Token, WatchKind};
use super::watch::Watches;

/// The state of a replica in every role.
#[derive(Clone, Debug)]
pub(super) struct Replica {
    pub(super) id: NodeId,
    pub(super) config: PartitionConfig,
    pub(super) brokers: Arc<Brokers>,

    /// Invariant: `log_start_offset <= high_watermark <= log_end_offset <= next_offset`.
    pub(super) log_start_offset: Offset,
    /// The end of the completed appends.
    pub(super) log_end_offset: Offset,
    /// The offset of the next append.
    pub(super) next_offset: Offset,
    /// Whether a truncation is under way.
    pub(super) truncating: bool,
    /// The first offset that is not known to be committed. At a leader it never falls within an epoch. A follower
    /// applies its leader's, within its own log, and it may fall.
    pub(super) high_watermark: Offset,
    /// The high watermark from the checkpoint, if the log was opened after a crash. More may have been committed.
    pub(super) high_watermark_after_crash: Option<Offset>,
    /// The offset from which the log must be fetched again, unless this replica becomes the leader first.
    pub(super) unconfirmed_from: Option<Offset>,
    /// The transactions in the completed log that are not decided, or whose marker is not known to be committed.
    pub(super) undecided: Undecided,
    /// Invariant: equals [`Replica::find_last_stable`] between two steps.
    pub(super) last_stable_offset: Offset,
    /// Compaction has dropped no marker and no tombstone from here on.
    pub(super) dropped_below: Offset,
    /// The leader epochs, including those of assigned appends. The log has a durable copy.
    pub(super) epochs: LeaderEpochCache,

    /// The state that the controller committed last.
    pub(super) leader: NodeId,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) partition_epoch: PartitionEpoch,
    pub(super) replicas: Vec<NodeId>,
    pub(super) isr: Arc<[NodeId]>,
    /// The eligible leader replicas (KIP-966).
    pub(super) elr: Vec<NodeId>,

    /// Appends that have not completed, in order.
    pub(super) appends: VecDeque<PendingAppend>,
    /// Repeats of these appends. Invariant: each waits for an offset above `log_end_offset`.
    pub(super) repeats: Vec<PendingAppend>,
    pub(super) watches: Watches,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct PendingAppend {
    pub(super) token: Token,
    pub(super) acks: i16,
    /// The offset after its last record.
    pub(super) next: Offset,
}

impl Replica {
    pub(super) fn is_idle(&self) -> bool {
        self.next_offset == self.log_end_offset && !self.truncating
    }

    /// The smaller one of `min.insync.replicas` and the number of replicas.
    pub(super) fn min_isr(&self) -> usize {
        self.config.min_insync_replicas.min(self.replicas.len())
    }

    /// Ends the waits of fetches and deletions for which `kind` has reached their offset.
    pub(super) fn fire_reached(&mut self, kind: WatchKind, reached: Offset, out: &mut Effects) {
        inject!(follower_wakes_no_reader if self.leader != self.id, return);
        for token in self.watches.take_reached(kind, reached) {
            out.push(Effect::Fire { token, why: Fired::Reached });
        }
    }

    /// Acknowledges a producer's append, which is in the log now: at once, or when it is replicated.
    pub(super) fn acknowledge(&mut self, append: PendingAppend, out: &mut Effects) {
        if append.token == Token::NONE {
            return;
        }
        if append.acks == -1 {
            self.watches.add(append.token, WatchKind::Replicated, append.next);
        } else {
            out.push(Effect::Fire { token: append.token, why: Fired::Reached });
        }
    }

    /// Ends the waits of all produce requests, whether for their append or for replication, and those of deletions.
    pub(super) fn fire_producers(&mut self, why: Fired, out: &mut Effects) {
        for append in &mut self.appends {
            let token = std::mem::replace(&mut append.token, Token::NONE);
            if token != Token::NONE {
                out.push(Effect::Fire { token, why });
            }
        }
        for repeat in self.repeats.drain(..) {
            out.push(Effect::Fire { token: repeat.token, why });
        }
        for token in self.watches.take_kind(WatchKind::Replicated) {
            if why == Fired::NotLeader {
                instrument::sometimes!("produce_lost_leadership");
                inject!(replicate_result_by_term, {
                    out.push(Effect::Fire { token, why: Fired::Reached });
                    continue;
                });
            }
            out.push(Effect::Fire { token, why });
        }
        for token in self.watches.take_kind(WatchKind::LowWatermark) {
            out.push(Effect::Fire { token, why });
        }
    }

    /// Ends the waits of all fetches.
    pub(super) fn fire_readers(&mut self, why: Fired, out: &mut Effects) {
        for kind in [WatchKind::HighWatermark, WatchKind::LastStable, WatchKind::LogEnd] {
            for token in self.watches.take_kind(kind) {
                out.push(Effect::Fire { token, why });
            }
        }
    }

    /// Cuts the log so that it ends at `to`. If `to` is below its start, the log is emptied and begins there.
    pub(super) fn truncate(&mut self, to: Offset, out: &mut Effects) {
        assert!(self.is_idle(), "truncation to {to} of a busy log");
        assert!(to <= self.log_end_offset, "truncation to {to} of a log that ends at {}", self.log_end_offset);
        if to < self.log_start_offset {
            self.restart(to, out);
            return;
        }
        instrument::sometimes!("follower_truncated");
        let from = self.log_end_offset;
        self.truncating = true;
        inject!(epochs_kept_at_end if to == from, return out.push(Effect::Truncate { to }));
        self.set_end(to);
        out.push(Effect::Truncate { to });
        if to < from {
            // Readers beyond the new end must read again, which gives them OFFSET_OUT_OF_RANGE.
            for kind in [WatchKind::HighWatermark, WatchKind::LastStable, WatchKind::LogEnd] {
                for token in self.watches.take_above(kind, to) {
                    out.push(Effect::Fire { token, why: Fired::Changed });
                }
            }
        }
    }

    /// Removes all records; the log then begins at `at`.
    pub(super) fn restart(&mut self, at: Offset, out: &mut Effects) {
        assert!(self.is_idle(), "a new start of a busy log at {at}");
        instrument::sometimes!("follower_restarted");
        self.truncating = true;
        self.log_start_offset = at;
        self.log_end_offset = at;
        self.next_offset = at;
        self.dropped_below = Offset::ZERO;
        self.epochs.clear();
        out.push(Effect::Restart { at });
        self.fire_readers(Fired::Changed, out);
        inject!(hw_kept_at_restart, return);
        self.high_watermark = at;
    }

    /// Lowers the end of the log to `end`.
    pub(super) fn set_end(&mut self, end: Offset) {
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
