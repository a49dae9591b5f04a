//! Reports the expired timers of a node to the instrumentation. This has no effect on the node's behaviour.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;

use crate::quorum::Quorum;
use crate::role::Role;

const FETCH_TIMER: Timer = Timer::of(
    TimerKind::Silence,
    "controller.quorum.fetch.timeout.ms",
    "a voter to detect that the quorum leader is unresponsive",
);
const CHECK_QUORUM_TIMER: Timer =
    Timer::of(TimerKind::Silence, "controller.quorum.fetch.timeout.ms", "a controller without a majority to resign");
const BEGIN_QUORUM_EPOCH_TIMER: Timer = Timer::of(
    TimerKind::Repeat,
    "controller.quorum.fetch.timeout.ms",
    "the leader of the quorum to announce itself again",
);
const ELECTION_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "controller.quorum.election.timeout.ms", "the next round of an election");
const YIELD_TIMER: Timer =
    Timer::of(TimerKind::Delay, "controller.quorum.election.timeout.ms", "another voter to stand for election first");
const ELECTION_BACKOFF_TIMER: Timer = Timer::of(
    TimerKind::Timeout,
    "controller.quorum.election.backoff.max.ms",
    "the turn of a successor to stand for election",
);
const LINGER_TIMER: Timer =
    Timer::of(TimerKind::Delay, "controller.quorum.append.linger.ms", "more metadata records to append together");
const FETCH_MAX_WAIT_TIMER: Timer = Timer::fixed(TimerKind::Repeat, "a metadata Fetch to reach its maximum wait time");

impl Quorum {
    /// Reports the deadlines that have passed since the last step.
    pub(crate) fn report_timers(&self, now: Monotonic) {
        let has_passed = |due: Monotonic| self.stepped_at < due && due <= now;
        let report = |timer: Timer, due: Monotonic, length: Duration| {
            if has_passed(due) {
                timer.ran_out(now.since(due) + length);
            }
        };
        let report_election = |due: Monotonic| report(ELECTION_TIMER, due, due.since(self.election_drawn_at));
        let config = &self.config;

        for backoff in self.peers.backoffs() {
            report(backoff.timer, backoff.until, backoff.length);
        }

        match &self.role {
            Role::Unattached(role) => report_election(role.deadline.unwrap_or(Monotonic::NEVER)),
            Role::Resigned(role) => report_election(role.deadline.unwrap_or(Monotonic::NEVER)),
            Role::Candidate(role) => report_election(role.deadline),
            Role::Prospective(role) => {
                report_election(role.deadline);
                report(YIELD_TIMER, role.yield_until.unwrap_or(Monotonic::NEVER), config.pre_vote_backoff());
            }
            Role::Follower(role) => {
                let due = role.deadline.unwrap_or(Monotonic::NEVER);
                if let Some(wait) = role.election_backoff {
                    report(ELECTION_BACKOFF_TIMER, due, wait);
                } else if let Some(leader) = self.election.leader
                    && has_passed(due)
                {
                    FETCH_TIMER.ran_out_for(leader.0, now.since(due) + config.fetch_timeout);
                }
            }
            Role::Leader(role) => {
                report(
                    CHECK_QUORUM_TIMER,
                    role.check_quorum_deadline.unwrap_or(Monotonic::NEVER),
                    config.check_quorum_timeout(),
                );
                report(LINGER_TIMER, role.linger_deadline.unwrap_or(Monotonic::NEVER), config.append_linger);
                for delayed in role.delayed_fetches.values() {
                    report(
                        FETCH_MAX_WAIT_TIMER,
                        delayed.until,
                        Duration::from_millis(delayed.request.max_wait_ms.into()),
                    );
                }
                for voter in role.voters.values() {
                    report(BEGIN_QUORUM_EPOCH_TIMER, voter.begin_epoch_deadline, config.fetch_timeout / 2);
                }
            }
        }
    }
}
