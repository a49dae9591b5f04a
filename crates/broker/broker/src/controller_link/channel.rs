//! The connection to the active controller, which is the leader of the quorum as far as this node knows.
//!
//! The channel sends one request at a time. After a lost connection, a timeout or NOT_CONTROLLER it repeats the request
//! to the leader that is then known. A timeout also closes the connection: otherwise the next request would have to
//! wait for TCP's retransmissions.

use std::time::Duration;

use collections::SortedMap;
use config::{Config, Voter};
use instrument::{Timer, TimerKind};
use protocol::{ApiKey, Monotonic, NodeId, Request, Str};
use runtime::credentials::Peer;
use runtime::{Address, Env};
use transport::client::{Channel, ChannelOptions, ChannelTimers, ClientOptions, RpcError};

use crate::quorum;

const SOCKET: Timer =
    Timer::of(TimerKind::Timeout, "controller.socket.timeout.ms", "a controller that does not respond");
const HEARTBEAT: Timer =
    Timer::of(TimerKind::Timeout, "broker.heartbeat.interval.ms", "a controller that does not respond to a heartbeat");
const GIVING_UP: Timer = Timer::fixed(TimerKind::Timeout, "a controller that does not respond in time");
const RETRY: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to reach a controller");
const TIMERS: ChannelTimers = ChannelTimers { connect: SOCKET, ..ChannelTimers::of_node(SOCKET) };

/// The options of a channel to the controller.
#[derive(Clone, Debug)]
pub struct ControllerOptions {
    /// The voters from the configuration, for a quorum that does not name them.
    pub voters: Vec<Voter>,
    /// `controller.socket.timeout.ms`: after this time without a response the connection is closed.
    pub request_timeout: Duration,
    /// The pause before another attempt, and while no leader is known.
    pub retry_backoff: Duration,
    /// The name of this client in its requests.
    pub client_id: Str,
}

impl ControllerOptions {
    /// The options that the properties of a node imply.
    pub fn new(config: &Config) -> Self {
        Self {
            voters: config.voters.clone(),
            request_timeout: Config::ms(config.numbers.controller_socket_timeout_ms),
            retry_backoff: Duration::from_millis(50),
            client_id: Str::from(format!("broker-{}-to-controller", config.node_id)),
        }
    }
}

/// Why a request has no response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ChannelError {
    /// The time is over. The controller may have carried out the request.
    #[error("no answer from a controller in time")]
    GaveUp,
    /// The request cannot be sent: there is no common version, or the response cannot be read.
    #[error(transparent)]
    Rpc(RpcError),
}

/// The outcome of one attempt.
#[derive(Debug)]
pub enum Attempt<M> {
    /// The response of the node that was believed to lead.
    Answer(M),
    /// The outcome is uncertain, and the request can be repeated.
    Again,
    /// A repetition would fail as well.
    Hopeless(RpcError),
}

/// A connection to the active controller for one kind of request.
#[derive(Debug)]
pub struct ControllerChannel {
    env: Env,
    quorum: quorum::Handle,
    addresses: SortedMap<NodeId, Address>,
    options: ControllerOptions,
    current: Option<(NodeId, Channel)>,
}

impl ControllerChannel {
    /// Makes a channel that connects with its first request.
    pub fn new(env: &Env, quorum: quorum::Handle, options: ControllerOptions) -> Self {
        let addresses = options.voters.iter().map(|voter| (voter.id, voter.address.clone())).collect();
        Self { env: env.clone(), quorum, addresses, options, current: None }
    }

    /// Repeats a request until `give_up`, or until there is a response that `refused` does not recognize as
    /// NOT_CONTROLLER.
    pub async fn ask<R: Request>(
        &mut self,
        request: &R,
        give_up: Monotonic,
        refused: impl Fn(&R::Response) -> bool,
    ) -> Result<R::Response, ChannelError> {
        loop {
            match self.attempt(request, give_up).await {
                Attempt::Answer(response) if !refused(&response) => return Ok(response),
                Attempt::Hopeless(error) => return Err(ChannelError::Rpc(error)),
                Attempt::Answer(_) => instrument::sometimes!("controller_moved"),
                Attempt::Again => {}
            }
            if !self.back_off(give_up).await {
                instrument::sometimes!("controller_given_up");
                return Err(ChannelError::GaveUp);
            }
        }
    }

    /// Sends a request once, to the leader that is known.
    pub async fn attempt<R: Request>(&mut self, request: &R, give_up: Monotonic) -> Attempt<R::Response> {
        let Some(channel) = self.channel() else {
            instrument::sometimes!("controller_unknown");
            return Attempt::Again;
        };
        let began = self.env.mono();
        let until = give_up.min(began + self.options.request_timeout);
        let timer = match R::KEY {
            _ if until < give_up => &SOCKET,
            ApiKey::BrokerHeartbeat | ApiKey::BrokerRegistration => &HEARTBEAT,
            _ => &GIVING_UP,
        };
        let connection = match self.env.timeout_at(until, channel.connection()).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) if !error.is_disconnect() => return Attempt::Hopeless(error),
            Ok(Err(_)) => return Attempt::Again,
            Err(_) => {
                timer.ran_out(self.env.mono().since(began));
                return Attempt::Again;
            }
        };
        let version = match connection.version(R::KEY) {
            Ok(version) => version,
            Err(error) => return Attempt::Hopeless(error),
        };
        let patience = until.since(self.env.mono());
        match connection.send_timed(request, version, patience, timer).await {
            Ok(response) => Attempt::Answer(response),
            Err(error) if error.is_disconnect() => {
                instrument::sometimes!("controller_request_lost");
                Attempt::Again
            }
            Err(error) => Attempt::Hopeless(error),
        }
    }

    /// A description of the active controller for error messages.
    pub fn who_leads(&self) -> String {
        let places =
            |voters: Vec<Voter>| voters.iter().map(|it| format!("{}@{}", it.id, it.address)).collect::<Vec<_>>();
        match self.quorum.status().leader {
            Some(leader) => format!("controller {leader} leads"),
            None => format!("no controller leads: a majority of {} must run", places(self.quorum.voters()).join(", ")),
        }
    }

    /// Waits before the next attempt. Returns `false` if there is no time left for one.
    pub async fn back_off(&self, give_up: Monotonic) -> bool {
        let began = self.env.mono();
        let next = began + self.options.retry_backoff;
        self.env.sleep_until(next.min(give_up)).await;
        if began < give_up {
            RETRY.ran_out(self.env.mono().since(began));
        }
        next < give_up
    }

    /// The connection to the leader; `None` while no leader is known.
    fn channel(&mut self) -> Option<Channel> {
        let leader = self.quorum.status().leader?;
        let address = self.quorum.address(leader).or_else(|| self.addresses.get(&leader).cloned())?;
        if let Some((node, channel)) = &self.current
            && *node == leader
            && channel.address() == address
        {
            return Some(channel.clone());
        }

        let connection = ClientOptions {
            request_timeout: self.options.request_timeout,
            connect_timeout: self.options.request_timeout,
            ..ClientOptions::new(self.options.client_id.clone())
        };
        let options =
            ChannelOptions { backoff: self.options.retry_backoff, backoff_max: self.options.retry_backoff, connection };
        if let Some((_, former)) = self.current.take() {
            former.disconnect();
        }
        let channel = Channel::timed(Peer::Controller, &self.env, address, options, &TIMERS);
        self.current = Some((leader, channel.clone()));
        Some(channel)
    }
}
