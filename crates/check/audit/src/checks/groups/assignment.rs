//! The record of a new generation of a classic group has the assignment that the group's leader has sent.

use std::time::Duration;

use collections::SortedMap;
use protocol::messages::{GroupMetadataValue, SyncGroupRequest};
use protocol::run_time::Time;

use crate::checks::requests::judge::{Judge, rules};
use crate::model::replica::Replica;

rules! {
    /// Applies to SyncGroup. Checks the assignment.
    ASSIGNMENT = "responses-match-state/assignment",
        "a group's assignment differs from the one that the group leader sent in SyncGroup", tags: [Group];
}

check::reasons! {
    /// Used by `responses-match-state`. Covers the one record with the generation and assignment of a SyncGroup that
    /// got COORDINATOR_NOT_AVAILABLE. At that response, the node must have applied a leader epoch that its replica had
    /// not begun. The record must come within 50 ms of the replica's next role.
    LATE: Exemption = "sync-group-timed-out",
        "SyncGroup timed out while the coordinator's partition was changing leader epoch";
}

/// The requests that have timed out while their records waited for the log, with the times of their responses.
#[derive(Default)]
pub struct Assignments(Vec<(Time, SyncGroupRequest)>);

impl Assignments {
    pub fn timed_out(&mut self, judge: &Judge<'_>, replica: &Replica, request: &SyncGroupRequest) {
        if judge.model.outdated_since(judge.node, replica).is_some() {
            self.0.push((judge.now, request.clone()));
        }
    }

    pub fn written(&mut self, judge: &Judge<'_>, replica: &Replica, group: &str, new: &GroupMetadataValue) {
        // What has waited is written as soon as the replica has its next role.
        let has_just_begun = judge.is_in_time(judge.now, replica.role.since(), Duration::ZERO);
        self.0.retain(|(at, _)| has_just_begun && replica.role.during(*at).count() == 2);
        judge.require_unless(
            judge.node.waiting.about(group).any(|request| is_record_of(request, new)),
            self.0.iter().any(|(_, request)| is_record_of(request, new)).then_some(LATE),
            ASSIGNMENT,
            format_args!("generation {}", new.generation),
        );
    }
}

fn is_record_of(request: &SyncGroupRequest, record: &GroupMetadataValue) -> bool {
    let sent: SortedMap<_, _> = request.assignments.iter().map(|it| (&it.member_id, &it.assignment[..])).collect();
    request.generation_id == record.generation
        && Some(&request.member_id) == record.leader.as_ref()
        && record.members.iter().all(|it| it.assignment == sent.get(&it.member_id).copied().unwrap_or_default())
}
