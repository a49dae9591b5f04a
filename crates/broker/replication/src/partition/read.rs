//! Decides how to respond to Fetch, ListOffsets and OffsetsForLeaderEpoch. Nothing here changes the partition.

use instrument::inject;
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp};

use super::event::Diverging;
use super::plan::{FetchFrom, FetchPlan, ListOffsets, ListOffsetsPlan, ListedOffset, ReadLimit};
use super::replica::Replica;
use super::{Partition, RoleState};

impl Partition {
    /// Validates a fetch and decides what it may read. A delayed fetch is planned again when it completes; a follower's
    /// broker epoch is checked only if `is_first_read`.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, OFFSET_OUT_OF_RANGE.
    pub fn plan_fetch(&self, from: &FetchFrom, is_first_read: bool) -> Result<FetchPlan, ErrorCode> {
        let replica = &self.replica;
        self.check_leader_epoch(from.current_leader_epoch).inspect_err(|error| match error {
            ErrorCode::FencedLeaderEpoch => instrument::sometimes!("fetch_fenced_leader_epoch"),
            _ => instrument::sometimes!("fetch_unknown_leader_epoch"),
        })?;
        match &self.role {
            RoleState::Leader(leader) if leader.is_serving() => {}
            RoleState::Follower(_) if !from.leader_only => {}
            _ => return Err(ErrorCode::NotLeaderOrFollower),
        }

        // A follower must be one of the other assigned replicas, and must not have been replaced by a newer process.
        let is_follower = !from.replica.is_none();
        if is_follower {
            if !replica.replicas.contains(&from.replica) || from.replica == replica.id {
                return Err(if from.current_leader_epoch.is_none() {
                    ErrorCode::NotLeaderOrFollower
                } else {
                    ErrorCode::UnknownLeaderEpoch
                });
            }
            if is_first_read && replica.is_stale_broker_epoch(from.replica, from.broker_epoch) {
                instrument::sometimes!("fetch_stale_broker_epoch");
                return Err(ErrorCode::NotLeaderOrFollower);
            }
        }

        // If the fetch has a last fetched epoch, check whether the reader's log diverges from this one (KIP-595).
        let mut checks_divergence = !from.last_fetched_epoch.is_none();
        inject!(trunc_hw_divergence, checks_divergence = false);
        if checks_divergence {
            let Some((epoch, end)) = replica.epochs.end_offset_for(from.last_fetched_epoch, replica.log_end_offset)
            else {
                return Err(ErrorCode::OffsetOutOfRange);
            };
            let mut is_below_log_start = from.offset < replica.log_start_offset;
            inject!(diverging_below_start, is_below_log_start = false);
            if is_below_log_start {
                return Err(ErrorCode::OffsetOutOfRange);
            }
            if epoch < from.last_fetched_epoch || end < from.offset {
                instrument::sometimes!("diverging_epoch_answered");
                return Ok(replica.plan_diverging_response(Diverging { epoch, end }));
            }
        }

        if from.offset < replica.log_start_offset || from.offset > replica.log_end_offset {
            return Err(ErrorCode::OffsetOutOfRange);
        }

        // A follower that has missed a removed marker or tombstone must fetch the whole log again; see `outdated`.
        if self.is_outdated(from) {
            return Ok(replica.plan_diverging_response(Diverging { epoch: from.last_fetched_epoch, end: Offset::ZERO }));
        }

        let (mut limit, mut kind) = if is_follower {
            (replica.log_end_offset, ReadLimit::LogEnd)
        } else if from.read_committed {
            (replica.last_stable_offset, ReadLimit::LastStable)
        } else {
            (replica.high_watermark, ReadLimit::HighWatermark)
        };
        inject!(last_stable_offset_inclusive if kind == ReadLimit::LastStable && limit < replica.high_watermark, {
            limit = limit.plus(1);
        });
        inject!(dirty_visible if !is_follower && !replica.watches.has_kind(super::WatchKind::Replicated), {
            limit = replica.log_end_offset;
            kind = ReadLimit::HighWatermark;
        });
        Ok(FetchPlan::Read {
            limit,
            kind,
            high_watermark: replica.high_watermark,
            last_stable_offset: replica.last_stable_offset,
            log_start_offset: replica.log_start_offset,
        })
    }

    /// Whether a successful fetch counts as progress of a follower whose log starts at `start`.
    ///
    /// It does not if all of the follower's records are older than the earliest epoch of this log. They cannot be
    /// checked for divergence, so the follower must remove them before it joins the ISR.
    pub fn counts_fetch(&self, from: &FetchFrom, start: Offset) -> bool {
        let epoch = from.last_fetched_epoch;
        let cannot_check_divergence = !epoch.is_none() && epoch < self.replica.earliest_epoch() && start < from.offset;
        inject!(uncompared_log_kept, return true);
        !cannot_check_divergence || self.replica.isr.contains(&from.replica)
    }

    /// Decides how to respond to ListOffsets. `limit` is how far the requester may read. A follower rejects the request
    /// if `leader_only` is set, which it is except for the debugging replica id -2.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, OFFSET_NOT_AVAILABLE.
    pub fn plan_list_offsets(
        &self,
        current_leader_epoch: LeaderEpoch,
        limit: ReadLimit,
        leader_only: bool,
        what: ListOffsets,
    ) -> Result<ListOffsetsPlan, ErrorCode> {
        let replica = &self.replica;
        self.check_leader_epoch(current_leader_epoch)?;
        let epoch_start = match &self.role {
            RoleState::Leader(leader) if leader.is_serving() => leader.epoch_start(),
            RoleState::Follower(_) if !leader_only => Offset::NONE,
            _ => return Err(ErrorCode::NotLeaderOrFollower),
        };

        let (end, is_consumer) = match limit {
            ReadLimit::LogEnd => (replica.log_end_offset, false),
            ReadLimit::HighWatermark => (replica.high_watermark, true),
            ReadLimit::LastStable => (replica.last_stable_offset, true),
        };
        let uncertain = is_consumer && epoch_start > replica.high_watermark;
        let listed = |offset, leader_epoch| {
            ListOffsetsPlan::Answer(ListedOffset { offset, timestamp: Timestamp::NONE, leader_epoch })
        };

        Ok(match what {
            // A new leader's high watermark may be lower than one that clients have already seen. Return an error until
            // it has caught up, so that the latest offset never goes backwards (KIP-207).
            ListOffsets::Latest if uncertain => {
                inject!(latest_goes_back, return Ok(listed(end, replica.leader_epoch)));
                return Err(ErrorCode::OffsetNotAvailable);
            }
            ListOffsets::Latest => listed(end, replica.leader_epoch),
            ListOffsets::Earliest => listed(replica.log_start_offset, replica.earliest_epoch()),
            ListOffsets::Tiered => ListOffsetsPlan::Answer(ListedOffset::NONE),
            ListOffsets::MaxTimestamp | ListOffsets::AtTimestamp(_) => {
                inject!(lookup_past_last_stable if is_consumer && matches!(what, ListOffsets::AtTimestamp(_)), {
                    return Ok(ListOffsetsPlan::LookUp { limit: replica.high_watermark, uncertain });
                });
                ListOffsetsPlan::LookUp { limit: end, uncertain }
            }
        })
    }

    /// Answers OffsetsForLeaderEpoch with the largest epoch in this leader's log that is at most `epoch`, and that
    /// epoch's end offset. Both are `NONE` if `epoch` is higher than all known epochs.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER.
    pub fn end_of_epoch(
        &self,
        current_leader_epoch: LeaderEpoch,
        epoch: LeaderEpoch,
    ) -> Result<(LeaderEpoch, Offset), ErrorCode> {
        self.check_leader_epoch(current_leader_epoch)?;
        match &self.role {
            RoleState::Leader(leader) if leader.is_serving() => Ok(self
                .replica
                .epochs
                .end_offset_for(epoch, self.replica.log_end_offset)
                .unwrap_or((LeaderEpoch::NONE, Offset::NONE))),
            _ => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    fn check_leader_epoch(&self, requested: LeaderEpoch) -> Result<(), ErrorCode> {
        let known = self.replica.leader_epoch;
        if requested.is_none() || requested == known {
            return Ok(());
        }
        inject!(no_fetch_epoch_fencing, return Ok(()));
        Err(if requested < known { ErrorCode::FencedLeaderEpoch } else { ErrorCode::UnknownLeaderEpoch })
    }
}

impl Replica {
    const fn plan_diverging_response(&self, diverging: Diverging) -> FetchPlan {
        FetchPlan::Diverging {
            diverging,
            high_watermark: self.high_watermark,
            last_stable_offset: self.last_stable_offset,
            log_start_offset: self.log_start_offset,
        }
    }

    /// Whether the broker has registered again since it sent a fetch with this broker epoch (KIP-903).
    fn is_stale_broker_epoch(&self, id: NodeId, epoch: BrokerEpoch) -> bool {
        !epoch.is_none() && self.brokers.get(&id).is_some_and(|broker| epoch < broker.epoch)
    }

    /// The leader epoch at the log start offset, or [`LeaderEpoch::NONE`] if it is unknown.
    fn earliest_epoch(&self) -> LeaderEpoch {
        match self.epochs.earliest() {
            Some(first) if first.start <= self.log_start_offset => first.epoch,
            _ => LeaderEpoch::NONE,
        }
    }
}
