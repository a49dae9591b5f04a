//! The join phase of a classic group ends as soon as nobody is left to wait for.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::Seconds;
use protocol::Str;
use protocol::messages::JoinGroupRequest;
use protocol::run_time::Time;

use crate::checks::requests::judge::{Judge, rules};
use crate::event::MessageTimes;
use crate::model::node::limits::millis;
use crate::reasons::UNANSWERED;

rules! {
    /// Applies to a group that was stable. Due when all members have joined, and all pending members (which have only
    /// received a member id) have left or timed out.
    JOIN_PHASE = "answered-in-time/join-phase",
        "a rebalance kept waiting for JoinGroup requests although all members had joined";
}

/// From this version of JoinGroup on, a new dynamic member first gets its id, and then joins with it.
const ID_REQUIRED_FROM: i16 = 4;

/// Who has joined since the last generation began.
#[derive(Default)]
pub struct JoinPhase {
    /// The last moment at which a request may have made the group complete.
    pub changed_at: Time,
    /// Whether the phase follows a stable one. Only then its members are known, and it has no initial delay.
    pub follows_stable: bool,
    pub joined: SortedSet<Str>,
    /// The ids that clients have got with MEMBER_ID_REQUIRED, and how long the group waits for each.
    offered: SortedMap<Str, Wait>,
}

/// A time for which the phase may go on.
#[derive(Clone, Copy)]
struct Wait {
    since: Time,
    bound: Duration,
}

impl JoinPhase {
    pub fn offer(&mut self, judge: &Judge<'_>, id: &Str, session_timeout: Duration) {
        self.offered.retain(|_, wait| judge.is_in_time(judge.now, wait.since, wait.bound));
        self.offered.insert(id.detached(), Wait { since: judge.now, bound: session_timeout });
    }

    pub fn left(&mut self, id: &Str) {
        self.offered.remove(id);
    }

    /// The phase ends now. It is checked if none of the former members is missing.
    pub fn end<'a>(&mut self, judge: &Judge<'_>, group: &Str, mut members: impl Iterator<Item = &'a Str>) {
        let joined = std::mem::take(&mut self.joined);
        self.offered.retain(|id, _| !joined.contains(id));
        if std::mem::take(&mut self.follows_stable) && members.all(|id| joined.contains(id)) {
            // The id of a client whose connection was closed is not seen. The group waits for it as for any other.
            let mut unseen = None;
            for (message, join) in judge.node.waiting.messages::<JoinGroupRequest>(group) {
                let asks = message.version >= ID_REQUIRED_FROM
                    && join.member_id.is_empty()
                    && join.group_instance_id.is_none();
                let session = millis(join.session_timeout_ms);
                if asks && message.read_at().is_some_and(|read_at| judge.is_in_time(judge.now, read_at, session)) {
                    unseen = Some(UNANSWERED);
                }
            }
            let mut last = Wait { since: self.changed_at, bound: Duration::ZERO };
            for wait in self.offered.values() {
                if judge.deadline(wait.since, wait.bound).at > judge.deadline(last.since, last.bound).at {
                    last = *wait;
                }
            }
            judge.within_unless(
                last.since,
                last.bound,
                unseen,
                JOIN_PHASE,
                format_args!("all members had joined by {}", Seconds((last.since + last.bound).0)),
            );
        }
    }
}
