//! What a controller asks of the leader for itself: to note its endpoints (UpdateRaftVoter) and, with
//! `controller.quorum.auto.join.enable`, to make it a voter.

use std::time::Duration;

use config::Config;
use instrument::{Timer, TimerKind};
use protocol::{ErrorCode, LeaderEpoch, Request};
use runtime::{Env, Fact};

use super::channel::{Attempt, ControllerChannel, ControllerOptions};
use crate::quorum::{self, OwnEntry};

const NEXT_LOOK: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.fetch.timeout.ms", "a controller's next check of the voter set");

pub fn start(env: &Env, config: &Config, quorum: quorum::Handle) {
    let member = Member {
        env: env.clone(),
        channel: ControllerChannel::new(env, quorum.clone(), ControllerOptions::new(config)),
        quorum,
        period: Config::ms(config.numbers.controller_quorum_fetch_timeout_ms.max(1)),
        joins: config.joins_quorum(),
        updated_in: None,
    };
    env.spawn_detached("quorum-membership", member.run());
}

struct Member {
    env: Env,
    quorum: quorum::Handle,
    channel: ControllerChannel,
    period: Duration,
    joins: bool,
    /// The epoch whose leader has the endpoints.
    updated_in: Option<LeaderEpoch>,
}

impl Member {
    async fn run(mut self) {
        loop {
            self.env.sleep(self.period).await;
            NEXT_LOOK.ran_out(self.period);
            let status = self.quorum.status();
            if status.leader.is_some() {
                self.look(status.epoch).await;
            }
        }
    }

    async fn look(&mut self, epoch: LeaderEpoch) {
        let identity = self.quorum.identity();
        match identity.voters.own_entry() {
            OwnEntry::Outdated(own) if self.updated_in != Some(epoch) => {
                let Some(response) = self.ask(&identity.update_voter_request(&own, epoch)).await else { return };
                if matches!(ErrorCode::from_code(response.error_code), ErrorCode::None | ErrorCode::UnsupportedVersion)
                {
                    self.updated_in = Some(epoch);
                }
            }
            OwnEntry::OfOtherDirectory(former) if self.joins => {
                let Some(response) = self.ask(&identity.remove_voter_request(former)).await else { return };
                let outcome = ErrorCode::from_code(response.error_code);
                tracing::info!(%outcome, "asked the quorum to remove the former directory of this node");
            }
            OwnEntry::Missing(own) if self.joins => {
                self.env.report(Fact::JoinAsked);
                let Some(response) = self.ask(&identity.add_voter_request(&own, self.period)).await else { return };
                let outcome = ErrorCode::from_code(response.error_code);
                tracing::info!(%outcome, "asked the quorum to add this node");
            }
            OwnEntry::NoAddress if self.joins => {
                tracing::warn!("to join the quorum, name the controller's listener in `advertised.listeners`");
                self.joins = false;
            }
            _ => {}
        }
    }

    async fn ask<R: Request>(&mut self, request: &R) -> Option<R::Response> {
        match self.channel.attempt(request, self.env.mono() + self.period).await {
            Attempt::Answer(response) => Some(response),
            Attempt::Again | Attempt::Hopeless(_) => None,
        }
    }
}
