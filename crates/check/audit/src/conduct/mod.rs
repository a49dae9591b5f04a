//! C-API: unusual clients get only responses that Kafka permits after what they were acknowledged.
//!
//! The models are in the clients, which report each [`Surprise`] with the kinds of events that would explain it. This
//! check excuses a surprise only if it has seen such an event. One that a loss would explain is not judged behind a
//! border. `outside` judges on real brokers, whose events nobody sees.

pub(crate) mod evidence;
mod leaders;
pub(crate) mod outside;
#[cfg(test)]
mod tests;
mod violation;
mod wall_clocks;

use check::{Excused, Judgement, Reason, Tally, Violation};
use runtime::Fact;
use runtime::surprise::{Excuse, Surprise};

use crate::checker::Checker;
use crate::clocks::LEADER_CLOCK_WRONG;
use crate::damage::DAMAGED;
use crate::event::{Stamped, StampedFact};
use crate::groups::witness::Shared;
use crate::run_end::RunEnd;
use evidence::Evidence;
pub use outside::{ClusterChanges, judge_from_outside};
use violation::violation;

check::reasons! {
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    CLIENT_STATE_EXPIRED: Excuse = "client-state-expired", "what the client relied on had expired";
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    REQUESTS_REORDERED: Excuse = "requests-reordered", "a request arrived behind a later one";
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    SLOW_REQUEST: Excuse = "slow-request", "a request was long on its way";
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    REQUEST_FORWARDED_TWICE: Excuse = "request-forwarded-twice", "a controller got a forwarded request twice";
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    STALE_LEADER_RESPONDED: Excuse = "stale-leader-responded", "a leader that had been replaced responded";
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    NEW_LEADER_BEHIND: Excuse = "new-leader-behind", "the high watermark of a new leader was behind";
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event.
    STATE_LOST_IN_FAILOVER: Excuse = "state-lost-in-failover", "a failover took what was only in memory";
    /// Used by C-API. Covers one response by which a member has lost its place or its partitions. Since the member's
    /// admission, the coordinator must have written GROUP_MAX_SIZE_REACHED in response to a JoinGroup with that
    /// member's id, and no fault may have forced that error. Whether the group was full is not checked.
    GROUP_FULL: Excuse = "group-full", "a full group had refused the JoinGroup of that member";
}

pub(crate) struct ApiConduct {
    evidence: Evidence,
    tally: Tally,
}

impl ApiConduct {
    pub fn new(witness: &Shared) -> Self {
        Self { evidence: Evidence::new(witness), tally: Tally::default() }
    }

    fn judge(&mut self, fact: &StampedFact, surprise: &Surprise) {
        let is_in_time = |excuse: &Excuse| is_of_timer(*excuse) && self.evidence.has(*excuse, &fact.host, surprise);
        if surprise.breach.excuses.iter().any(is_in_time) {
            self.tally.judged += 1;
            return;
        }
        let mut excuses = surprise.breach.excuses.iter();
        if let Some(excuse) = excuses.find(|excuse| self.evidence.has(**excuse, &fact.host, surprise)) {
            if matches!(excuse, Excuse::LeaveUndone { .. }) {
                instrument::sometimes!("failover_undid_leave");
            }
            return self.tally.excuse(1, reason(*excuse));
        }
        if let Some(why) = self.evidence.border(surprise) {
            return self.tally.excuse(1, why);
        }
        self.tally.judged += 1;
        let partition = self.evidence.partitions(&surprise.subject).pop();
        self.tally.breach(|| Violation { partition, ..violation(&fact.host, fact.at_ns, surprise) });
    }
}

/// Whether it asks what a leader's stopwatch showed. What is in time by that needs no excuse.
const fn is_of_timer(excuse: Excuse) -> bool {
    use Excuse::{FastTimer, SessionRenewed, SlowSession, SlowTimer};
    matches!(excuse, FastTimer { .. } | SlowTimer { .. } | SlowSession { .. } | SessionRenewed { .. })
}

const fn reason(excuse: Excuse) -> Reason {
    match excuse {
        Excuse::Expiry => CLIENT_STATE_EXPIRED,
        Excuse::LateRequest => REQUESTS_REORDERED,
        Excuse::SlowRequest => SLOW_REQUEST,
        Excuse::RepeatedForward => REQUEST_FORWARDED_TWICE,
        Excuse::FormerLeader | Excuse::FormerLeaderEarlier => STALE_LEADER_RESPONDED,
        Excuse::NewLeader | Excuse::NewLeaderEarlier { .. } => NEW_LEADER_BEHIND,
        Excuse::TurnedAway { .. } => GROUP_FULL,
        Excuse::DamagedSegment => DAMAGED,
        Excuse::ClockMoved { .. } => LEADER_CLOCK_WRONG,
        _ => STATE_LOST_IN_FAILOVER,
    }
}

impl Checker for ApiConduct {
    fn id(&self) -> &'static str {
        "C-API"
    }

    fn follows_records(&self) -> bool {
        true
    }

    fn observe(&mut self, event: &Stamped) {
        self.evidence.observe(event);
    }

    fn follows_messages(&self) -> bool {
        true
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::ResponseJudged(None) => self.tally.judged += 1,
            Fact::ResponseJudged(Some(surprise)) => self.judge(fact, surprise),
            _ => self.evidence.observe_fact(fact),
        }
    }

    fn breach(&self) -> Option<Violation> {
        self.tally.first()
    }

    fn finish(&mut self, _: &RunEnd) -> Judgement {
        self.tally.verdict("no unusual client got a response")
    }

    fn excused(&self) -> Excused {
        self.tally.excused.clone()
    }
}
