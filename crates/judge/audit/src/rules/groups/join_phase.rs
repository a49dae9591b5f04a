//! The join phase of a classic group ends as soon as nobody is left to wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use history::Seconds;
use protocol::Str;
use protocol::messages::JoinGroupRequest;
use protocol::run_time::Time;

use crate::event::MessageTimes;
use crate::rules::judge::Judge;
use crate::rules::model::limits::millis;

/// From this version of JoinGroup on, a new dynamic member first gets its id, and then joins with it.
const ID_REQUIRED_FROM: i16 = 4;

const UNSEEN: &str = "a client had asked for a member id, and no response showed it";

/// Who has joined since the last generation began.
#[derive(Default)]
pub struct JoinPhase {
    /// The last moment at which a request may have made the group complete.
    pub changed_at: Time,
    /// Whether the phase follows a stable one. Only then its members are known, and it has no initial delay.
    pub follows_stable: bool,
    pub joined: BTreeSet<Str>,
    /// The ids that clients have got with MEMBER_ID_REQUIRED, and until when the group waits for each.
    offered: BTreeMap<Str, Time>,
}

impl JoinPhase {
    pub fn offer(&mut self, id: &Str, now: Time, session_timeout: Duration) {
        self.offered.retain(|_, until| *until > now);
        self.offered.insert(id.detached(), now + session_timeout);
    }

    pub fn left(&mut self, id: &Str) {
        self.offered.remove(id);
    }

    /// The phase ends now. It is judged if none of the former members is missing.
    pub fn end<'a>(&mut self, judge: &Judge<'_>, group: &Str, mut members: impl Iterator<Item = &'a Str>) {
        let joined = std::mem::take(&mut self.joined);
        self.offered.retain(|id, _| !joined.contains(id));
        if std::mem::take(&mut self.follows_stable) && members.all(|id| joined.contains(id)) {
            // The id of a client whose connection was closed is not seen. The group waits for it as for any other.
            let unseen = judge.node.waiting.messages::<JoinGroupRequest>(group).filter_map(|(message, it)| {
                let asks =
                    message.version >= ID_REQUIRED_FROM && it.member_id.is_empty() && it.group_instance_id.is_none();
                let read_at = message.read_at()?;
                asks.then(|| read_at + millis(it.session_timeout_ms))
            });
            let complete_at = self.offered.values().copied().fold(self.changed_at, Time::max);
            judge.within_unless(
                complete_at,
                Duration::ZERO,
                unseen.max().map(|until| (until, UNSEEN)),
                "a join phase went on although all members had joined",
                format_args!("nobody was missing after {}", Seconds(complete_at.0)),
            );
        }
    }
}
