//! A connection to the active controller, which is the node that this node believes to lead the quorum.
//!
//! The channel sends one request at a time. After a disconnect, a timeout or NOT_CONTROLLER, it retries the request
//! with whichever node leads by then. A timeout also closes the connection, because the next request would otherwise be
//! stuck behind TCP's retransmissions.

use std::time::Duration;

use collections::SortedMap;
use config::{Config, Voter};
use instrument::{Timer, TimerKind};
use protocol::{ApiKey, Monotonic, NodeId, Request, Str};
use runtime::credentials::Peer;
use runtime::{Address, Env};
use transport::client::{Channel, ChannelOptions, ChannelTimers, ClientOptions, RpcError};

use crate::quorum;

const SOCKET_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "controller.socket.timeout.ms", "a controller that does not respond");
const HEARTBEAT_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "broker.heartbeat.interval.ms", "a controller that does not respond to a heartbeat");
const DEADLINE_TIMER: Timer = Timer::fixed(TimerKind::Timeout, "a controller that does not respond in time");
const RETRY_TIMER: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to reach a controller");
const TIMERS: ChannelTimers = ChannelTimers { connect: SOCKET_TIMER, ..ChannelTimers::of_node(SOCKET_TIMER) };

/// The options of a channel to the controller.
#[derive(Clone, Debug)]
pub struct ControllerOptions {
    /// The voters from the configuration. They are used if the quorum does not know the leader's address.
    pub voters: Vec<Voter>,
    /// `controller.socket.timeout.ms`: after this time without a response the connection is closed.
    pub request_timeout: Duration,
    /// The time to wait before a retry, and between checks while no leader is known.
    pub retry_backoff: Duration,
    /// The client id in the request headers.
    pub client_id: Str,
}

impl ControllerOptions {
    /// Derives the options from the node's configuration.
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
    /// The deadline has passed. The controller may or may not have executed the request.
    #[error("no answer from a controller in time")]
    GaveUp,
    /// The request cannot be sent: there is no common version, or the response cannot be read.
    #[error(transparent)]
    Rpc(RpcError),
}

/// The outcome of one attempt.
#[derive(Debug)]
pub enum Attempt<M> {
    /// A response arrived. It may be NOT_CONTROLLER, if the node has stopped leading.
    Answer(M),
    /// No leader is known, or the connection failed or timed out. The request may have been executed, and can be
    /// retried.
    Again,
    /// The request failed in a way that a retry cannot fix.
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
    /// Creates a channel, which connects when it sends its first request.
    pub fn new(env: &Env, quorum: quorum::Handle, options: ControllerOptions) -> Self {
        let addresses = options.voters.iter().map(|voter| (voter.id, voter.address.clone())).collect();
        Self { env: env.clone(), quorum, addresses, options, current: None }
    }

    /// Sends a request, and retries it until the active controller responds or `deadline` passes. `is_not_controller`
    /// recognizes a response with NOT_CONTROLLER, whose place differs between APIs.
    pub async fn ask<R: Request>(
        &mut self,
        request: &R,
        deadline: Monotonic,
        is_not_controller: impl Fn(&R::Response) -> bool,
    ) -> Result<R::Response, ChannelError> {
        loop {
            match self.attempt(request, deadline).await {
                Attempt::Answer(response) if !is_not_controller(&response) => return Ok(response),
                Attempt::Hopeless(error) => return Err(ChannelError::Rpc(error)),
                Attempt::Answer(_) => instrument::sometimes!("controller_moved"),
                Attempt::Again => {}
            }
            if !self.back_off(deadline).await {
                instrument::sometimes!("controller_given_up");
                return Err(ChannelError::GaveUp);
            }
        }
    }

    /// Sends a request once, to the current leader.
    pub async fn attempt<R: Request>(&mut self, request: &R, deadline: Monotonic) -> Attempt<R::Response> {
        let Some(channel) = self.channel() else {
            instrument::sometimes!("controller_unknown");
            return Attempt::Again;
        };

        // The timer only labels the limit that applies, for the simulator's report on timeouts.
        let started_at = self.env.mono();
        let until = deadline.min(started_at + self.options.request_timeout);
        let timer = match R::KEY {
            _ if until < deadline => &SOCKET_TIMER,
            ApiKey::BrokerHeartbeat | ApiKey::BrokerRegistration => &HEARTBEAT_TIMER,
            _ => &DEADLINE_TIMER,
        };

        let connection = match self.env.timeout_at(until, channel.connection()).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) if !error.is_disconnect() => return Attempt::Hopeless(error),
            Ok(Err(_)) => return Attempt::Again,
            Err(_) => {
                timer.ran_out(self.env.mono().since(started_at));
                return Attempt::Again;
            }
        };

        let version = match connection.version(R::KEY) {
            Ok(version) => version,
            Err(error) => return Attempt::Hopeless(error),
        };
        let timeout = until.since(self.env.mono());
        match connection.send_timed(request, version, timeout, timer).await {
            Ok(response) => Attempt::Answer(response),
            Err(error) if error.is_disconnect() => {
                instrument::sometimes!("controller_request_lost");
                Attempt::Again
            }
            Err(error) => Attempt::Hopeless(error),
        }
    }

    /// Says which controller is active, or which voters are needed to elect one. It is meant for error messages.
    pub(crate) fn who_leads(&self) -> String {
        let format_voters =
            |voters: Vec<Voter>| voters.iter().map(|it| format!("{}@{}", it.id, it.address)).collect::<Vec<_>>();
        match self.quorum.status().leader {
            Some(leader) => format!("controller {leader} leads"),
            None => format!(
                "no controller leads: a majority of {} must run",
                format_voters(self.quorum.voters()).join(", ")
            ),
        }
    }

    /// Waits before the next attempt. Returns `false` if there is no time left for one.
    pub async fn back_off(&self, deadline: Monotonic) -> bool {
        let started_at = self.env.mono();
        let next = started_at + self.options.retry_backoff;
        self.env.sleep_until(next.min(deadline)).await;
        if started_at < deadline {
            RETRY_TIMER.ran_out(self.env.mono().since(started_at));
        }
        next < deadline
    }

    /// The connection to the current leader, which replaces a connection to any other node or address. `None` while the
    /// leader or its address is unknown.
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
        if let Some((_, previous)) = self.current.take() {
            previous.disconnect();
        }
        let channel = Channel::timed(Peer::Controller, &self.env, address, options, &TIMERS);
        self.current = Some((leader, channel.clone()));
        Some(channel)
    }
}
