//! A member of a share group (KIP-932), which works like Java's share consumer with explicit acknowledgements.
//!
//! Every fetched record is locked, so the consumer fetches only when the application polls and no records are buffered.
//! Acknowledgements are sent at the next poll or commit, in a ShareFetch if there is one and otherwise in a
//! ShareAcknowledge. They are never retried. The consumer has no background task, so the application calls
//! [`ShareConsumer::keep_alive`] while it processes records.

mod acknowledgements;
mod acquired;
mod heartbeat;
mod requests;
mod responses;
mod session;

use std::collections::VecDeque;
use std::time::Duration;

use collections::SortedMap;
use protocol::messages::{ShareAcknowledgeResponse, ShareFetchResponse, ShareGroupHeartbeatResponse};
use protocol::{ErrorCode, Monotonic, NodeId, Offset, Str, TopicPartition};
use rand_chacha::ChaCha8Rng;
use runtime::{Alarm, Env, Inbox, Post, inbox};
use transport::client::{Channel, RpcError};

use crate::backoff::Attempts;
use crate::cluster::{Cluster, ClusterError};
use crate::config::ClientConfig;
use crate::group::new_id;
use crate::refresh::Refresh;
use crate::wake::Wake;
pub use acknowledgements::Acknowledge;
pub use acquired::{Acquired, SharedRecord};
use session::{PartitionId, ShareSession};

/// The epoch with which a member joins.
const JOIN_EPOCH: i32 = 0;

/// A non-fatal problem of a share consumer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShareEvent {
    /// Acknowledgements were rejected or got no response.
    NotAcknowledged {
        /// Their partition.
        partition: TopicPartition,
        /// How many records they were for.
        records: usize,
        /// The error. After NETWORK_EXCEPTION the acknowledgements may still have taken effect.
        error: ErrorCode,
    },
    /// Processing took longer than `max.poll.interval.ms`, so the member left the group. It rejoins at its next poll.
    Evicted,
}

enum Event {
    Found(Result<Channel, ClusterError>),
    /// A heartbeat's send time and result.
    Heartbeat(Monotonic, Result<ShareGroupHeartbeatResponse, RpcError>),
    Left,
    Fetched(NodeId, Result<ShareFetchResponse, RpcError>),
    Acknowledged(NodeId, Result<ShareAcknowledgeResponse, RpcError>),
    Refreshed {
        has_failed: bool,
    },
}

/// What the application waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Time,
    Records,
    Commit,
    Close,
}

#[derive(Default)]
struct Membership {
    coordinator: Option<Channel>,
    epoch: i32,
    /// Whether a heartbeat or a FindCoordinator request is in flight.
    is_request_in_flight: bool,
    /// Set once a heartbeat has failed. That heartbeat may still reach the coordinator later and receive the only
    /// response with a new assignment. All later heartbeats therefore include the subscription, which makes the
    /// coordinator repeat the assignment.
    needs_full_heartbeat: bool,
    next_heartbeat: Wake,
    attempts: Attempts,
}

/// A member of the share group `group.id`.
pub struct ShareConsumer {
    cluster: Cluster,
    id: Str,
    topics: Vec<Str>,
    max_poll_records: usize,
    has_record_limit: bool,
    membership: Membership,
    assigned: SortedMap<PartitionId, Attempts>,
    sessions: SortedMap<NodeId, ShareSession>,
    /// The leader that was last asked for records. `is_fetching` is set until it responds.
    last_fetched: NodeId,
    is_fetching: bool,
    buffered: VecDeque<Acquired>,
    lock_duration: Option<Duration>,
    /// When the application started to process records; `None` during a poll.
    polled_at: Option<Monotonic>,
    is_closing: bool,
    fatal_error: Option<ErrorCode>,
    events: Vec<ShareEvent>,
    post: Post<Event>,
    inbox: Inbox<Event>,
    alarm: Alarm,
    refresh: Refresh,
    random: ChaCha8Rng,
}

impl std::fmt::Debug for ShareConsumer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ShareConsumer({})", self.cluster.config().client_id)
    }
}

impl ShareConsumer {
    /// Makes a member that subscribes to these topics. It joins at its first poll.
    pub fn new(env: &Env, config: ClientConfig, topics: impl IntoIterator<Item = Str>) -> Self {
        // The inbox has no bound, because each broker has at most one request in flight.
        let (post, inbox) = inbox(usize::MAX);
        let purpose = format!("share {}", config.client_id);
        let mut random = env.rng(&format!("{purpose} {}", env.serial(&purpose)));
        Self {
            cluster: Cluster::new(env, config),
            id: new_id(&mut random),
            topics: topics.into_iter().collect(),
            max_poll_records: 500,
            has_record_limit: false,
            membership: Membership::default(),
            assigned: SortedMap::new(),
            sessions: SortedMap::new(),
            last_fetched: NodeId::NONE,
            is_fetching: false,
            buffered: VecDeque::new(),
            lock_duration: None,
            polled_at: None,
            is_closing: false,
            fatal_error: None,
            events: Vec::new(),
            post,
            inbox,
            alarm: Alarm::new(env),
            refresh: Refresh::wanted(),
            random,
        }
    }

    /// Sets `max.poll.records`. A poll may exceed it in order to return whole batches.
    #[must_use]
    pub fn with_max_poll_records(mut self, max_records: usize) -> Self {
        self.max_poll_records = max_records.max(1);
        self
    }

    /// Enables `share.acquire.mode=record_limit` (KIP-1206), in which the member never holds more than
    /// `max.poll.records` records.
    #[must_use]
    pub const fn with_record_limit(mut self, has_record_limit: bool) -> Self {
        self.has_record_limit = has_record_limit;
        self
    }

    /// Sends the pending acknowledgements, and waits for records until the given time. An error is fatal.
    pub async fn poll(&mut self, until: Monotonic) -> Result<Vec<Acquired>, ErrorCode> {
        self.polled_at = None;
        self.commit();
        self.wait_for(Awaited::Records, until).await;
        if let Some(error) = self.fatal_error {
            return Err(error);
        }

        self.polled_at = Some(self.now());
        let mut polled = Vec::new();
        let mut records = 0;
        while records < self.max_poll_records
            && let Some(acquired) = self.buffered.pop_front()
        {
            records += acquired.records.len();
            polled.push(acquired);
        }
        Ok(polled)
    }

    /// Acknowledges one of the acquired records. A record that is never acknowledged stays locked until its lock
    /// expires. A renewal counts as a poll for `max.poll.interval.ms`.
    pub fn acknowledge(&mut self, acquired: &Acquired, offset: Offset, kind: Acknowledge) {
        let partition = PartitionId { topic_id: acquired.topic_id, index: acquired.partition.partition };
        self.sessions.entry(acquired.node).or_default().uncommitted.entry(partition).or_default().add(offset, kind);
        if kind == Acknowledge::Renew {
            self.polled_at = Some(self.now());
        }
    }

    /// Marks the pending acknowledgements to be sent by the next asynchronous call.
    pub fn commit(&mut self) {
        for session in self.sessions.values_mut() {
            session.commit();
        }
    }

    /// Commits, and waits for the outcomes, at most for `default.api.timeout.ms`.
    pub async fn commit_and_wait(&mut self) {
        self.commit();
        self.wait_for(Awaited::Commit, self.now() + self.cluster.config().default_api_timeout).await;
    }

    /// Sends heartbeats and handles responses until the given time, while the application processes records.
    pub async fn keep_alive(&mut self, until: Monotonic) {
        self.wait_for(Awaited::Time, until).await;
    }

    /// Commits, closes the share sessions and leaves the group. The leaders release the member's unacknowledged
    /// records. Returns the remaining events.
    pub async fn close(mut self) -> Vec<ShareEvent> {
        self.is_closing = true;
        self.commit();
        self.wait_for(Awaited::Close, self.now() + self.cluster.config().request_timeout).await;
        self.events
    }

    /// Takes the events since the last call.
    pub fn events(&mut self) -> Vec<ShareEvent> {
        std::mem::take(&mut self.events)
    }

    /// The acquisition lock timeout, once a leader has reported it.
    pub const fn lock_duration(&self) -> Option<Duration> {
        self.lock_duration
    }

    /// Whether the member has been assigned any partitions.
    pub fn has_assignment(&self) -> bool {
        !self.assigned.is_empty()
    }

    fn now(&self) -> Monotonic {
        self.cluster.env().mono()
    }

    async fn wait_for(&mut self, awaited: Awaited, until: Monotonic) {
        loop {
            while let Some(event) = self.inbox.try_recv() {
                self.handle_event(event);
            }

            let now = self.now();
            let wants_records = awaited == Awaited::Records && !self.is_satisfied(awaited);
            let mut wake_at = Wake::unnamed(until).min(self.maintain_membership(now));
            wake_at = wake_at.min(self.send_leader_requests(now, wants_records));
            wake_at = wake_at.min(self.request_metadata(now));

            if now >= until || self.is_satisfied(awaited) {
                return;
            }
            match self.alarm.timeout_at(wake_at.at, self.inbox.recv()).await {
                Ok(Some(event)) => self.handle_event(event),
                Ok(None) => {}
                Err(_) => wake_at.report(self.now()),
            }
        }
    }

    fn is_satisfied(&self, awaited: Awaited) -> bool {
        match awaited {
            Awaited::Time => false,
            Awaited::Records => !self.buffered.is_empty() || self.fatal_error.is_some(),
            Awaited::Commit => !self.sessions.values().any(ShareSession::is_committing),
            Awaited::Close => {
                !self.membership.is_request_in_flight && self.sessions.values().all(|it| it.in_flight.is_none())
            }
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Found(result) => self.on_coordinator_found(result),
            Event::Heartbeat(sent, result) => self.on_heartbeat(sent, result),
            Event::Left => self.membership.is_request_in_flight = false,
            Event::Fetched(node, result) => self.on_fetched(node, result),
            Event::Acknowledged(node, result) => self.on_acknowledged(node, result),
            Event::Refreshed { has_failed } => self.on_refreshed(has_failed),
        }
    }
}
