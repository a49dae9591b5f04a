//! The connections to the other controllers. Each is opened by the first request to that node. Responses go to the
//! inbox of the quorum task.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind};
use protocol::NodeId;
use raft::{Correlation, Failure, Request, Response};
use runtime::credentials::Peer;
use runtime::{Address, Env, Post, lock};
use transport::client::{Channel, ChannelOptions, ChannelTimers, ClientOptions, RpcError};

use super::message::Message;
use super::origin::Origin;
use super::wire::{Identity, learn_endpoints};

const REQUEST_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "controller.quorum.request.timeout.ms", "a voter that does not respond");
const RECONNECT_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.retry.backoff.ms", "the next attempt to connect to a voter");
const TIMERS: ChannelTimers = ChannelTimers {
    connect: REQUEST_TIMER,
    request: REQUEST_TIMER,
    backoff: RECONNECT_TIMER,
    backoff_max: RECONNECT_TIMER,
};

pub struct Peers {
    env: Env,
    identity: Identity,
    origin: Arc<Mutex<Origin>>,
    post: Post<Message>,
    options: ChannelOptions,
    /// The connection to each node, with the address for which it was opened.
    channels: SortedMap<NodeId, (Address, Channel)>,
}

impl Peers {
    /// Starts without connections. A request without a response for `request_timeout` closes its connection.
    pub fn new(
        env: &Env,
        identity: Identity,
        origin: Arc<Mutex<Origin>>,
        post: Post<Message>,
        request_timeout: Duration,
        backoff: Duration,
    ) -> Self {
        let connection = ClientOptions {
            connect_timeout: request_timeout,
            request_timeout,
            ..ClientOptions::new(format!("raft-client-{}", identity.node))
        };
        let options = ChannelOptions { connection, backoff, backoff_max: backoff * 10 };
        Self { env: env.clone(), identity, origin, post, options, channels: SortedMap::new() }
    }

    /// The connection to a node, or `None` if its address is unknown. If the address has changed, a new connection
    /// replaces the old one.
    fn channel(&mut self, node: NodeId) -> Option<Channel> {
        let address = self.identity.voters.address(node)?;
        if let Some((known_address, channel)) = self.channels.get(&node)
            && *known_address == address
        {
            return Some(channel.clone());
        }

        let channel = Channel::timed(Peer::Controller, &self.env, address.clone(), self.options.clone(), &TIMERS);
        if let Some((_, former)) = self.channels.insert(node, (address, channel.clone())) {
            former.disconnect();
        }
        Some(channel)
    }

    /// Sends a request. Exactly one [`Message::PeerResponse`] follows.
    pub fn send(&mut self, node: NodeId, correlation: Correlation, request: Request) {
        let post = self.post.clone();
        let Some(channel) = self.channel(node) else {
            return post.post(Message::PeerResponse { correlation, result: Err(Failure::Disconnected) });
        };

        match request {
            Request::Vote(request) => {
                let mut request = self.identity.vote_request(&request);
                request.unknown_tagged_fields = lock(&self.origin).tagged_fields();
                channel.submit(request, move |outcome| {
                    on_response(&post, correlation, outcome, |response| Identity::read_vote_response(&response));
                });
            }
            Request::Begin(request) => {
                let plain = self.identity.begin_request(&request);
                let mut tagged = plain.clone();
                tagged.unknown_tagged_fields = lock(&self.origin).tagged_fields();
                submit_with_fallback(&channel, tagged, plain, move |outcome| {
                    on_response(&post, correlation, outcome, |response| Identity::read_begin_response(&response));
                });
            }
            Request::End(request) => {
                let plain = self.identity.end_request(&request);
                let mut tagged = plain.clone();
                tagged.unknown_tagged_fields = lock(&self.origin).tagged_fields();
                submit_with_fallback(&channel, tagged, plain, move |outcome| {
                    on_response(&post, correlation, outcome, |response| Identity::read_end_response(&response));
                });
            }
            Request::Fetch(fetch) => {
                let mut request = self.identity.fetch_request(&fetch);
                // The CRC of the first batch keeps a leader with a different log from truncating this node's log. A
                // node that knows a high watermark does not need that, because it never truncates below it.
                if fetch.high_watermark.is_none() {
                    request.unknown_tagged_fields = lock(&self.origin).tagged_fields();
                }
                let voters = self.identity.voters.clone();
                channel.submit(request, move |outcome| {
                    on_response(&post, correlation, outcome, |response| {
                        learn_endpoints(&voters, &response);
                        Identity::read_fetch_response(response)
                    });
                });
            }
            Request::FetchSnapshot(request) => {
                let request = self.identity.snapshot_request(&request);
                channel.submit(request, move |outcome| {
                    on_response(&post, correlation, outcome, Identity::read_snapshot_response);
                });
            }
        }
    }
}

/// Sends `tagged`, and falls back to `plain` if the other node's version of the request has no tagged fields.
fn submit_with_fallback<R: protocol::Request>(
    channel: &Channel,
    tagged: R,
    plain: R,
    done: impl FnOnce(Result<R::Response, RpcError>) + Send + 'static,
) {
    let fallback = channel.clone();
    channel.submit(tagged, move |outcome| match outcome {
        Err(RpcError::Encode(_)) => fallback.submit(plain, done),
        outcome => done(outcome),
    });
}

/// Converts the outcome of a request for the state machine, and posts it to the quorum task.
fn on_response<R>(
    post: &Post<Message>,
    correlation: Correlation,
    outcome: Result<R, RpcError>,
    read: impl Fn(R) -> Result<Response, Failure>,
) {
    let result = match outcome {
        Ok(response) => read(response),
        Err(RpcError::UnsupportedVersion { .. } | RpcError::Encode(_)) => Err(Failure::UnsupportedVersion),
        Err(error) if error.is_timeout() => Err(Failure::TimedOut),
        Err(_) => Err(Failure::Disconnected),
    };
    post.post(Message::PeerResponse { correlation, result });
}
