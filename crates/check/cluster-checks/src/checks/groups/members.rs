//! Tracks the possible members of a classic group, to compute how long their timeouts allow a rebalance to last.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedSet;
use protocol::messages::{GroupMetadataValue, JoinGroupRequest};
use protocol::run_time::Time;
use protocol::{ErrorCode, Str};
use runtime::WireMessage;

/// A JoinGroup whose connection was closed never gets a response. It counts as pending for this many generations.
const MAX_PENDING_GENERATIONS: u8 = 2;

/// The JoinGroup errors which show that the client has not become a member at this coordinator.
const NOT_ADMITTED_ERRORS: [ErrorCode; 7] = [
    ErrorCode::NotCoordinator,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::InvalidGroupId,
    ErrorCode::GroupAuthorizationFailed,
    ErrorCode::InvalidSessionTimeout,
    ErrorCode::InconsistentGroupProtocol,
    ErrorCode::MemberIdRequired,
];

/// A JoinGroup without a response.
struct PendingJoin {
    request: Arc<WireMessage>,
    read_at: Time,
    /// How many join phases have ended since the request was read.
    generations_waited: u8,
}

/// A client that may be a member, according to one of its JoinGroup requests or to the group's record.
struct Member {
    instance: Option<Str>,
    session_timeout: Duration,
    rebalance_timeout: Duration,
    join: Option<PendingJoin>,
    /// When the coordinator last read a heartbeat of this static member.
    heartbeat_at: Time,
}

impl Member {
    /// The timeouts are in ms. JoinGroup version 0 has no rebalance timeout, and uses the session timeout instead.
    fn new(instance: Option<&Str>, session_timeout: i32, rebalance_timeout: i32) -> Self {
        let session_timeout = Duration::from_millis(u64::try_from(session_timeout).unwrap_or(0));
        let rebalance_timeout = u64::try_from(rebalance_timeout).map_or(session_timeout, Duration::from_millis);
        Self {
            instance: instance.map(Str::detached),
            session_timeout,
            rebalance_timeout,
            join: None,
            heartbeat_at: Time::ZERO,
        }
    }
}

#[derive(Default)]
pub struct Members(Vec<Member>);

impl Members {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn record_join_request(&mut self, request: &Arc<WireMessage>, join: &JoinGroupRequest, read_at: Time) {
        let member = Member::new(join.group_instance_id.as_ref(), join.session_timeout_ms, join.rebalance_timeout_ms);
        self.0.push(Member {
            join: Some(PendingJoin { request: Arc::clone(request), read_at, generations_waited: 0 }),
            ..member
        });
    }

    pub(crate) fn record_join_response(&mut self, request: &Arc<WireMessage>, error: ErrorCode) {
        let sent_request = |member: &Member| member.join.as_ref().is_some_and(|it| Arc::ptr_eq(&it.request, request));
        let Some(index) = self.0.iter().position(sent_request) else { return };
        let member = self.0.swap_remove(index);
        if !NOT_ADMITTED_ERRORS.contains(&error) {
            self.add(Member { join: None, ..member });
        }
    }

    pub(crate) fn record_heartbeat(&mut self, instance: &Str, at: Time) {
        for member in self.0.iter_mut().filter(|member| member.instance.as_ref() == Some(instance)) {
            member.heartbeat_at = at;
        }
    }

    pub(crate) fn add_members_of_record(&mut self, record: &GroupMetadataValue) {
        for member in &record.members {
            self.add(Member::new(member.group_instance_id.as_ref(), member.session_timeout, member.rebalance_timeout));
        }
    }

    /// Adds a member without a pending request, unless one with the same instance id and timeouts is known. This keeps
    /// the list short when a client rejoins often.
    fn add(&mut self, new: Member) {
        let is_same = |it: &Member| {
            it.instance == new.instance
                && it.session_timeout == new.session_timeout
                && it.rebalance_timeout == new.rebalance_timeout
        };
        if !self.0.iter().any(|member| member.join.is_none() && is_same(member)) {
            self.0.push(new);
        }
    }

    /// Ends a join phase. Of the members without a pending JoinGroup, only static members stay in the group.
    pub(crate) fn start_generation(&mut self) {
        for member in &mut self.0 {
            if let Some(join) = &mut member.join {
                join.generations_waited += 1;
            }
            member.join.take_if(|join| join.generations_waited > MAX_PENDING_GENERATIONS);
        }
        self.0.retain(|member| member.join.is_some() || member.instance.is_some());
    }

    /// The group is stable or empty, so its record lists all members. Only pending JoinGroup requests need to be kept.
    pub(crate) fn end_rebalance(&mut self) {
        self.0.retain(|member| member.join.is_some());
    }

    /// How long a rebalance phase that began at `since` may last. `None` if no member is known.
    ///
    /// Any phase may last for the longest rebalance timeout plus the longest session timeout. A join phase starts over
    /// once if a static member has not rejoined when the rebalance timeout expires. While no member at all has
    /// rejoined, the join phase keeps starting over for as long as a static member sends heartbeats.
    pub fn longest_wait(&self, since: Time, is_join_phase: bool) -> Option<Duration> {
        let rebalance_timeout = self.0.iter().map(|member| member.rebalance_timeout).max()?;
        let session_timeout = self.0.iter().map(|member| member.session_timeout).max()?;

        let mut rejoined_instances = SortedSet::new();
        for member in &self.0 {
            if member
                .join
                .as_ref()
                .is_some_and(|join| join.generations_waited == 0 && join.read_at < since + rebalance_timeout)
            {
                rejoined_instances.extend(&member.instance);
            }
        }
        let is_missing_static_member =
            |member: &Member| member.instance.as_ref().is_some_and(|it| !rejoined_instances.contains(it));
        let rounds = if is_join_phase && self.0.iter().any(is_missing_static_member) { 2 } else { 1 };

        let last_heartbeat = self.0.iter().map(|member| member.heartbeat_at).max()?;
        let first_join = self.0.iter().filter_map(|member| Some(member.join.as_ref()?.read_at)).min();
        let kept_alive_until = first_join.map_or(last_heartbeat, |at| at.min(last_heartbeat));
        let kept_alive = if is_join_phase { kept_alive_until.max(since) - since } else { Duration::ZERO };
        Some(kept_alive + rounds * rebalance_timeout + session_timeout)
    }
}

#[cfg(test)]
mod tests {
    use protocol::run_time::SECOND;

    use super::*;

    #[test]
    fn heartbeats_of_a_static_member_prolong_only_the_join_phase() {
        let instance = Str::from("first");
        let mut members = Members(vec![Member::new(Some(&instance), 1_000, 2_000)]);
        let since = Time(10 * SECOND);
        let join_phase_secs = |members: &Members| members.longest_wait(since, true).unwrap().as_secs();
        let sync_phase_secs = |members: &Members| members.longest_wait(since, false).unwrap().as_secs();

        // Neither a heartbeat before the rebalance nor a heartbeat of another instance counts.
        members.record_heartbeat(&instance, Time(9 * SECOND));
        members.record_heartbeat(&"other".into(), Time(20 * SECOND));
        assert_eq!(join_phase_secs(&members), 5, "two rebalance timeouts and one session timeout");
        assert_eq!(sync_phase_secs(&members), 3, "one rebalance timeout and one session timeout");

        members.record_heartbeat(&instance, Time(14 * SECOND));
        assert_eq!(join_phase_secs(&members), 9, "the heartbeat came 4 s into the phase");
        assert_eq!(sync_phase_secs(&members), 3);
    }
}
