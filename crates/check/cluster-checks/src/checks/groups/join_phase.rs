//! Checks that the join phase of a classic group ends as soon as the coordinator has nobody left to wait for.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::Seconds;
use protocol::Str;
use protocol::messages::JoinGroupRequest;
use protocol::run_time::Time;

use crate::event::MessageTimes;
use crate::model::node::limits::millis;
use crate::protocol_rule::context::{RuleContext, rules};
use crate::reasons::UNANSWERED;

rules! {
    /// Applies to a group that was stable. Due when all members have joined, and all pending members (which have only
    /// received a member id) have left or timed out.
    JOIN_PHASE = "answered-in-time/join-phase",
        "a rebalance kept waiting for JoinGroup requests although all members had joined";
}

/// From this version of JoinGroup on, a new dynamic member first gets MEMBER_ID_REQUIRED with its id (KIP-394).
const FIRST_VERSION_REQUIRING_MEMBER_ID: i16 = 4;

/// The members that have joined since the last generation began, and those for which the coordinator may still wait.
#[derive(Default)]
pub struct JoinPhase {
    /// The last time at which a request may have made the set of joined members complete.
    pub changed_at: Time,
    /// Whether the group was stable before this join phase. Only then are the expected members known, and
    /// `group.initial.rebalance.delay.ms` does not apply.
    pub follows_stable: bool,
    pub joined: SortedSet<Str>,
    /// The member ids that were returned with MEMBER_ID_REQUIRED, and how long the coordinator waits for each to join.
    pending_members: SortedMap<Str, Wait>,
}

/// An interval during which the join phase may continue.
#[derive(Clone, Copy)]
struct Wait {
    since: Time,
    timeout: Duration,
}

impl JoinPhase {
    pub(crate) fn add_pending_member(&mut self, context: &RuleContext<'_>, id: &Str, session_timeout: Duration) {
        self.pending_members.retain(|_, wait| context.is_in_time(context.now, wait.since, wait.timeout));
        self.pending_members.insert(id.detached(), Wait { since: context.now, timeout: session_timeout });
    }

    pub(crate) fn remove_pending_member(&mut self, id: &Str) {
        self.pending_members.remove(id);
    }

    /// Checks that the join phase, which ends now, has not ended late. The rule applies only if all `members` of the
    /// previous generation have rejoined.
    pub(crate) fn check_end<'a>(
        &mut self,
        context: &RuleContext<'_>,
        group: &Str,
        mut members: impl Iterator<Item = &'a Str>,
    ) {
        let joined = std::mem::take(&mut self.joined);
        self.pending_members.retain(|id, _| !joined.contains(id));
        let followed_stable = std::mem::take(&mut self.follows_stable);
        if !followed_stable || !members.all(|id| joined.contains(id)) {
            return;
        }

        // If a client's connection was closed, no response shows its new member id. The coordinator still waits for it.
        let mut exemption = None;
        for (message, join) in context.node.waiting_requests.messages_for::<JoinGroupRequest>(group) {
            let requests_member_id = message.version >= FIRST_VERSION_REQUIRING_MEMBER_ID
                && join.member_id.is_empty()
                && join.group_instance_id.is_none();
            let session = millis(join.session_timeout_ms);
            if requests_member_id
                && message.read_at().is_some_and(|read_at| context.is_in_time(context.now, read_at, session))
            {
                exemption = Some(UNANSWERED);
            }
        }

        // The phase must end when the last member has joined and the last pending member has timed out.
        let mut latest = Wait { since: self.changed_at, timeout: Duration::ZERO };
        for wait in self.pending_members.values() {
            if context.deadline(wait.since, wait.timeout).at > context.deadline(latest.since, latest.timeout).at {
                latest = *wait;
            }
        }
        context.require_within_unless(
            latest.since,
            latest.timeout,
            exemption,
            JOIN_PHASE,
            format_args!("all members had joined by {}", Seconds((latest.since + latest.timeout).0)),
        );
    }
}
