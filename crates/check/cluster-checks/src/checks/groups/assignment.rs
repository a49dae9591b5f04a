//! Checks that the record of a classic group's new generation stores the assignment that the group leader sent.

use std::time::Duration;

use collections::SortedMap;
use protocol::messages::{GroupMetadataValue, SyncGroupRequest};
use protocol::run_time::Time;

use crate::model::replica::Replica;
use crate::protocol_rule::context::{RuleContext, rules};

rules! {
    /// Applies to SyncGroup. Checks the assignment.
    ASSIGNMENT = "responses-match-state/assignment",
        "a group's assignment differs from the one that the group leader sent in SyncGroup", tags: [Group];
}

history_checks::reasons! {
    /// Used by `responses-match-state`. Covers the one record with the generation and assignment of a SyncGroup that
    /// got COORDINATOR_NOT_AVAILABLE. When it responded, the node's metadata must have had a leader epoch that its
    /// replica had not started yet. The record must be written within 50 ms of the replica's next role change.
    SYNC_GROUP_TIMED_OUT: Exemption = "sync-group-timed-out",
        "SyncGroup timed out while the coordinator's partition was changing leader epoch";
}

/// The SyncGroup requests that timed out while their records waited for a new leader epoch, each with the time of its
/// response. The coordinator may still write such a record.
#[derive(Default)]
pub struct TimedOutSyncs(Vec<(Time, SyncGroupRequest)>);

impl TimedOutSyncs {
    /// Remembers a SyncGroup request that has timed out, if the replica has yet to start its next leader epoch.
    pub(crate) fn record_timeout(&mut self, context: &RuleContext<'_>, replica: &Replica, request: &SyncGroupRequest) {
        if context.model.leader_epoch_outdated_since(context.node, replica).is_some() {
            self.0.push((context.now, request.clone()));
        }
    }

    /// Checks that the record of a new generation matches a SyncGroup request that is unanswered or has timed out.
    pub(crate) fn check_assignment_record(
        &mut self,
        context: &RuleContext<'_>,
        replica: &Replica,
        group: &str,
        new: &GroupMetadataValue,
    ) {
        // A delayed record is written as soon as the replica has its next role, so only those timeouts still count.
        let has_role_just_changed = context.is_in_time(context.now, replica.role.since(), Duration::ZERO);
        let has_changed_role_once_since = |at: Time| replica.role.values_since(at).count() == 2;
        self.0.retain(|(at, _)| has_role_just_changed && has_changed_role_once_since(*at));

        context.require_unless(
            context.node.waiting_requests.requests_for(group).any(|request| matches_record(request, new)),
            self.0.iter().any(|(_, request)| matches_record(request, new)).then_some(SYNC_GROUP_TIMED_OUT),
            ASSIGNMENT,
            format_args!("generation {}", new.generation),
        );
    }
}

/// Whether the request came from the record's group leader, with the record's generation and assignments.
fn matches_record(request: &SyncGroupRequest, record: &GroupMetadataValue) -> bool {
    let sent: SortedMap<_, _> = request.assignments.iter().map(|it| (&it.member_id, &it.assignment[..])).collect();
    request.generation_id == record.generation
        && Some(&request.member_id) == record.leader.as_ref()
        && record.members.iter().all(|it| it.assignment == sent.get(&it.member_id).copied().unwrap_or_default())
}
