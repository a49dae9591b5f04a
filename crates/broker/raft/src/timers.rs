//! Says which timers of a node in the quorum have run out. It changes nothing that the node does.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::Monotonic;

use crate::quorum::Quorum;
use crate::role::Role;

const FETCH: Timer = Timer::of(
    TimerKind::Silence,
    "controller.quorum.fetch.timeout.ms",
    "a voter to detect that the quorum leader is unresponsive",
);
const CHECK_QUORUM: Timer =
    Timer::of(TimerKind::Silence, "controller.quorum.fetch.timeout.ms", "a controller without a majority to resign");
const BEGIN_AGAIN: Timer = Timer::of(
    TimerKind::Repeat,
    "controller.quorum.fetch.timeout.ms",
    "the leader of the quorum to announce itself again",
);
const ELECTION: Timer =
    Timer::of(TimerKind::Timeout, "controller.quorum.election.timeout.ms", "the next round of an election");
const GIVING_WAY: Timer =
    Timer::of(TimerKind::Delay, "controller.quorum.election.timeout.ms", "another voter to stand for election first");
const SUCCESSION: Timer = Timer::of(
    TimerKind::Timeout,
    "controller.quorum.election.backoff.max.ms",
    "the turn of a successor to stand for election",
);
const LINGER: Timer =
    Timer::of(TimerKind::Delay, "controller.quorum.append.linger.ms", "more metadata records to append together");
const LONG_POLL: Timer = Timer::fixed(TimerKind::Repeat, "a metadata Fetch to reach its maximum wait time");

impl Quorum {
    /// Reports the deadlines that have passed since the last step.
    pub(crate) fn report_timers(&self, now: Monotonic) {
        let has_passed = |due: Monotonic| self.stepped_at < due && due <= now;
        let report = |timer: Timer, due: Monotonic, length: Duration| {
            if has_passed(due) {
                timer.ran_out(now.since(due) + length);
            }
        };
        let election = |due: Monotonic| report(ELECTION, due, due.since(self.election_drawn_at));
        let config = &self.config;
        for pause in self.peers.pauses() {
            report(pause.timer, pause.until, pause.length);
        }
        match &self.role {
            Role::Unattached(role) => election(role.deadline.unwrap_or(Monotonic::NEVER)),
            Role::Resigned(role) => election(role.deadline.unwrap_or(Monotonic::NEVER)),
            Role::Candidate(role) => election(role.deadline),
            Role::Prospective(role) => {
                election(role.deadline);
                report(GIVING_WAY, role.after_you.unwrap_or(Monotonic::NEVER), config.pre_vote_backoff());
            }
            Role::Follower(role) => {
                let due = role.deadline.unwrap_or(Monotonic::NEVER);
                if let Some(wait) = role.succession_wait {
                    report(SUCCESSION, due, wait);
                } else if let Some(leader) = self.election.leader
                    && has_passed(due)
                {
                    FETCH.ran_out_for(leader.0, now.since(due) + config.fetch_timeout);
                }
            }
            Role::Leader(role) => {
                report(CHECK_QUORUM, role.check_quorum_at.unwrap_or(Monotonic::NEVER), config.check_quorum_timeout());
                report(LINGER, role.drain_at.unwrap_or(Monotonic::NEVER), config.append_linger);
                for parked in role.parked.values() {
                    report(LONG_POLL, parked.until, Duration::from_millis(parked.request.max_wait_ms.into()));
                }
                for voter in role.voters.values() {
                    report(BEGIN_AGAIN, voter.begin_at, config.fetch_timeout / 2);
                }
            }
        }
    }
}
