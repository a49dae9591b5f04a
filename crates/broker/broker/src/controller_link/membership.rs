//! Keeps this controller's own entry in the voter set up to date (KIP-853). It sends its endpoints to the leader with
//! UpdateRaftVoter. With `controller.quorum.auto.join.enable` it also asks to become a voter, after removing a voter
//! that has its node id but another directory id.

use std::time::Duration;

use config::Config;
use instrument::{Timer, TimerKind};
use protocol::{ErrorCode, LeaderEpoch, Request};
use runtime::{Env, Fact};

use super::channel::{Attempt, ControllerChannel, ControllerOptions};
use crate::quorum::{self, OwnEntry};

const VOTER_SET_CHECK_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.fetch.timeout.ms", "a controller's next check of the voter set");

pub fn start(env: &Env, config: &Config, quorum: quorum::Handle) {
    let task = MembershipTask {
        env: env.clone(),
        channel: ControllerChannel::new(env, quorum.clone(), ControllerOptions::new(config)),
        quorum,
        period: Config::ms(config.numbers.controller_quorum_fetch_timeout_ms.max(1)),
        auto_join: config.joins_quorum(),
        updated_in_epoch: None,
    };
    env.spawn_detached("quorum-membership", task.run());
}

struct MembershipTask {
    env: Env,
    quorum: quorum::Handle,
    channel: ControllerChannel,
    period: Duration,
    /// Whether this controller asks to become a voter.
    auto_join: bool,
    /// The epoch whose leader has answered this node's UpdateRaftVoter. Each new leader gets the request again.
    updated_in_epoch: Option<LeaderEpoch>,
}

impl MembershipTask {
    async fn run(mut self) {
        loop {
            self.env.sleep(self.period).await;
            VOTER_SET_CHECK_TIMER.ran_out(self.period);
            let status = self.quorum.status();
            if status.leader.is_some() {
                self.reconcile_own_entry(status.epoch).await;
            }
        }
    }

    /// Sends the next request, if any, that brings this node's entry in the voter set up to date.
    async fn reconcile_own_entry(&mut self, epoch: LeaderEpoch) {
        let identity = self.quorum.identity();
        match identity.voters.own_entry() {
            OwnEntry::Outdated(own) if self.updated_in_epoch != Some(epoch) => {
                let request = identity.update_voter_request(&own, epoch);
                let Some(response) = self.send_once(&request).await else { return };
                if matches!(ErrorCode::from_code(response.error_code), ErrorCode::None | ErrorCode::UnsupportedVersion)
                {
                    self.updated_in_epoch = Some(epoch);
                }
            }
            OwnEntry::OtherDirectoryId(old_voter) if self.auto_join => {
                let Some(response) = self.send_once(&identity.remove_voter_request(old_voter)).await else { return };
                let outcome = ErrorCode::from_code(response.error_code);
                tracing::info!(%outcome, "asked the quorum to remove the former directory of this node");
            }
            OwnEntry::Missing(own) if self.auto_join => {
                self.env.report(Fact::JoinAsked);
                let Some(response) = self.send_once(&identity.add_voter_request(&own, self.period)).await else {
                    return;
                };
                let outcome = ErrorCode::from_code(response.error_code);
                tracing::info!(%outcome, "asked the quorum to add this node");
            }
            OwnEntry::NoAddress if self.auto_join => {
                tracing::warn!("to join the quorum, name the controller's listener in `advertised.listeners`");
                self.auto_join = false;
            }
            _ => {}
        }
    }

    /// Sends a request to the leader. It is not retried, because the next period sends it again if it is still needed.
    async fn send_once<R: Request>(&mut self, request: &R) -> Option<R::Response> {
        match self.channel.attempt(request, self.env.mono() + self.period).await {
            Attempt::Answer(response) => Some(response),
            Attempt::Again | Attempt::Hopeless(_) => None,
        }
    }
}
