//! Which members may commit and fetch offsets.
//!
//! A member learns its new epoch with its next heartbeat, and may commit before that. So an older epoch is good for the
//! partitions that the member has had since then (KIP-1251).

use instrument::inject;
use protocol::messages::OffsetCommitRequest;
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::{ErrorCode, TopicIdPartition, Uuid};

use super::current::Current;
use super::groups::Groups;
use crate::core::Core;
use crate::record::MemberKey;
use crate::request::Caller;

/// From this version on, OffsetCommit has the epoch of a member.
const HAS_EPOCH_FROM: i16 = 9;

impl Groups {
    /// Whether the sender may commit offsets at all.
    pub fn check_commit(&self, core: &Core, caller: &Caller, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        let epoch = request.generation_id_or_member_epoch;
        // Administrators, and consumers that chose their partitions themselves.
        if epoch < 0 && self.is_empty(&request.group_id) {
            return Ok(());
        }
        let (is_classic, own) = member(core, request).ok_or(ErrorCode::UnknownMemberId)?;
        if !is_classic && caller.version < HAS_EPOCH_FROM {
            return Err(ErrorCode::UnsupportedVersion);
        }
        if epoch > own { Err(stale(is_classic)) } else { Ok(()) }
    }

    /// Returns the check whether the member may commit the offset of a partition. [`Self::check_commit`] has passed.
    pub(crate) fn partition_check(
        &self,
        core: &Core,
        request: &OffsetCommitRequest,
    ) -> impl Fn(Uuid, i32) -> Result<(), ErrorCode> + use<> {
        let epoch = request.generation_id_or_member_epoch;
        // With an older epoch, a member may commit only for the partitions that it already had in that epoch.
        let mut behind = member(core, request).filter(|(_, own)| epoch != *own);
        inject!(stale_member_commit, behind = None);
        let current = behind.and_then(|_| core.state.assignments.get(&key(request))).map(|it| Current::read(it));
        move |topic_id, partition| {
            let Some((is_classic, _)) = behind else { return Ok(()) };
            let id = TopicIdPartition { topic_id, partition };
            let since = current.as_ref().and_then(|it| it.assigned.get(&id).or(it.revoking.get(&id)).copied());
            if since.is_some_and(|since| since <= epoch) { Ok(()) } else { Err(stale(is_classic)) }
        }
    }

    /// Whether a request for offsets comes from a member with its present epoch, if it names one. `newest`: the request
    /// reads the newest state instead of the committed one.
    pub fn check_fetch(&self, core: &Core, request: &OffsetFetchRequestGroup, newest: bool) -> Result<(), ErrorCode> {
        let state = &core.state;
        let is_consumer =
            if newest { self.contains(&request.group_id) } else { state.is_consumer_committed(&request.group_id) };
        if !is_consumer || request.member_id.is_none() && request.member_epoch < 0 {
            return Ok(());
        }
        let key = MemberKey {
            group: request.group_id.clone(),
            member: request.member_id.clone().ok_or(ErrorCode::UnknownMemberId)?,
        };
        let (member, assignment) = if newest {
            (state.members.get(&key), state.assignments.get(&key))
        } else {
            (state.members.get_committed(&key), state.assignments.get_committed(&key))
        };
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        let epoch = assignment.map_or(0, |assignment| assignment.member_epoch);
        if request.member_epoch == epoch { Ok(()) } else { Err(stale(member.classic_member_metadata.is_some())) }
    }
}

fn key(request: &OffsetCommitRequest) -> MemberKey {
    MemberKey { group: request.group_id.clone(), member: request.member_id.clone() }
}

/// Whether the sender is a classic member, and its epoch.
fn member(core: &Core, request: &OffsetCommitRequest) -> Option<(bool, i32)> {
    let key = key(request);
    let member = core.state.members.get(&key)?;
    let epoch = core.state.assignments.get(&key).map_or(0, |assignment| assignment.member_epoch);
    Some((member.classic_member_metadata.is_some(), epoch))
}

const fn stale(is_classic: bool) -> ErrorCode {
    if is_classic { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
}
