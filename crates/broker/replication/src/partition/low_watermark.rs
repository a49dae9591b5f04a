//! DeleteRecords, and the choice of a consumer's preferred read replica (KIP-392).
//!
//! The *low watermark* is the lowest log start offset among the replicas that are on live brokers or in the ISR.
//! Records below it are deleted on all of them. The leader advances its own log start offset immediately. Each follower
//! learns of that from a fetch response, and reports its new log start offset in its next fetch.

use instrument::inject;
use protocol::{ErrorCode, NodeId, Offset};

use super::effect::{Effect, Effects};
use super::event::{Token, WatchKind};
use super::leader::Leader;
use super::replica::Replica;
use super::{Partition, RoleState};

impl Leader {
    /// Deletes the records below `before`. The request completes when the low watermark has reached that offset.
    pub(super) fn delete_records(
        &self,
        replica: &mut Replica,
        token: Token,
        before: Option<Offset>,
        out: &mut Effects,
    ) {
        if !self.is_serving() {
            return out.push(Effect::Refuse { token, error: ErrorCode::NotLeaderOrFollower });
        }
        let before = before.unwrap_or(replica.high_watermark);
        if before < Offset::ZERO || before > replica.high_watermark {
            return out.push(Effect::Refuse { token, error: ErrorCode::OffsetOutOfRange });
        }

        if before > replica.log_start_offset {
            replica.raise_log_start(before);
            out.push(Effect::RaiseLogStart { to: before });
        }
        replica.watches.add(token, WatchKind::LowWatermark, before);
        self.complete_deletions(replica, out);
    }

    /// The low watermark, or [`Offset::NONE`] while the log start offset of a live replica is unknown.
    fn low_watermark(&self, replica: &Replica) -> Offset {
        // An ISR member counts even if its broker is fenced. Normally the next partition state removes it from the ISR.
        // But it may have been the leader in the meantime: a leader that was paused applies the broker changes before
        // it learns that it has been replaced.
        let is_live =
            |id: &NodeId| replica.isr.contains(id) || replica.brokers.get(id).is_some_and(|broker| !broker.fenced);
        let followers = self.followers.iter().filter(|(id, _)| is_live(id));
        followers
            .map(|(_, follower)| follower.log_start_offset.unwrap_or(Offset::NONE))
            .fold(replica.log_start_offset, Offset::min)
    }

    /// Completes the DeleteRecords requests that the low watermark has reached. Call this whenever it may have changed.
    pub(super) fn complete_deletions(&self, replica: &mut Replica, out: &mut Effects) {
        if replica.watches.has_kind(WatchKind::LowWatermark) {
            replica.complete_watches(WatchKind::LowWatermark, self.low_watermark(replica), out);
        }
    }
}

impl Partition {
    /// The offset below which no replica on a live broker or in the ISR has records. It is [`Offset::NONE`] if this
    /// replica is not the leader, or if the log start offset of one of those replicas is unknown.
    pub fn low_watermark(&self) -> Offset {
        match &self.role {
            RoleState::Leader(leader) => leader.low_watermark(&self.replica),
            _ => Offset::NONE,
        }
    }

    /// Chooses the follower in `among` from which a consumer should read `offset`: the ISR member with the longest log
    /// that contains the offset. Returns `None` if there is none, or if this replica is not the leader.
    pub fn preferred_replica(&self, among: &[NodeId], offset: Offset) -> Option<NodeId> {
        let RoleState::Leader(leader) = &self.role else { return None };
        let progress_of = |id: &NodeId| {
            let follower = leader.followers.get(id)?;
            let start = follower.log_start_offset?;
            let end = follower.log_end_offset?;
            let mut in_sync = self.replica.isr.contains(id);
            inject!(reads_sent_outside_isr, in_sync = true);
            (in_sync && start <= offset && offset <= end).then_some((end, follower.last_caught_up))
        };

        // Ties go to the follower that was caught up most recently, and then to the lowest id.
        let candidates = among.iter().filter_map(|id| Some((progress_of(id)?, *id)));
        candidates.max_by_key(|(progress, id)| (*progress, std::cmp::Reverse(*id))).map(|(_, id)| id)
    }
}
