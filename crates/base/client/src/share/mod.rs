//! A member of a share group (KIP-932), which works like Java's share consumer with explicit acknowledgements.
//!
//! It fetches only when its user polls and no records are left, since each fetched record is locked. Acknowledgements
//! leave at the next poll or commit: with the fetch if there is one, and else in a request of their own. They are never
//! repeated. The consumer has no task, so a user that works calls [`ShareConsumer::keep_alive`] meanwhile.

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
use session::{PartitionId, Session};

/// The epoch with which a member joins.
const JOINS: i32 = 0;

/// What has gone wrong for a member that can go on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ShareEvent {
    /// Acknowledgements were refused, or have no response.
    NotAcknowledged {
        /// Their partition.
        partition: TopicPartition,
        /// How many records they were for.
        records: usize,
        /// With NETWORK_EXCEPTION they may hold.
        error: ErrorCode,
    },
    /// The work on a poll has taken longer than `max.poll.interval.ms`. The member joins again at its next poll.
    Evicted,
}

enum Event {
    Found(Result<Channel, ClusterError>),
    /// With the time of the request.
    Heartbeat(Monotonic, Result<ShareGroupHeartbeatResponse, RpcError>),
    Left,
    Fetched(NodeId, Result<ShareFetchResponse, RpcError>),
    Acknowledged(NodeId, Result<ShareAcknowledgeResponse, RpcError>),
    Refreshed {
        has_failed: bool,
    },
}

/// What the user waits for.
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
    /// Whether a heartbeat or the search for the coordinator is under way.
    is_asking: bool,
    /// A heartbeat that has failed may still take effect at any time, and get the only response with a new assignment.
    /// So later ones name the subscription, which makes the coordinator repeat the assignment.
    is_in_doubt: bool,
    next: Wake,
    attempts: Attempts,
}

/// A member of the share group `group.id`.
pub struct ShareConsumer {
    cluster: Cluster,
    id: Str,
    topics: Vec<Str>,
    poll_records: usize,
    has_record_limit: bool,
    membership: Membership,
    assigned: SortedMap<PartitionId, Attempts>,
    sessions: SortedMap<NodeId, Session>,
    /// The leader that was last asked for records, and whether it has yet to respond.
    last_fetched: NodeId,
    is_fetching: bool,
    buffered: VecDeque<Acquired>,
    lock: Option<Duration>,
    /// Since when the user works.
    polled_at: Option<Monotonic>,
    is_closing: bool,
    refusal: Option<ErrorCode>,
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
            poll_records: 500,
            has_record_limit: false,
            membership: Membership::default(),
            assigned: SortedMap::new(),
            sessions: SortedMap::new(),
            last_fetched: NodeId::NONE,
            is_fetching: false,
            buffered: VecDeque::new(),
            lock: None,
            polled_at: None,
            is_closing: false,
            refusal: None,
            events: Vec::new(),
            post,
            inbox,
            alarm: Alarm::new(env),
            refresh: Refresh::wanted(),
            random,
        }
    }

    /// The same member with this `max.poll.records`. A poll goes beyond it to the end of a batch.
    #[must_use]
    pub fn with_max_poll_records(mut self, most: usize) -> Self {
        self.poll_records = most.max(1);
        self
    }

    /// With `true`, `share.acquire.mode=record_limit` (KIP-1206): it never holds more than `max.poll.records`.
    #[must_use]
    pub const fn with_record_limit(mut self, has_record_limit: bool) -> Self {
        self.has_record_limit = has_record_limit;
        self
    }

    /// Sends the acknowledgements so far, and waits for records, at most until this time. An error means that the group
    /// refuses this member for good.
    pub async fn poll(&mut self, until: Monotonic) -> Result<Vec<Acquired>, ErrorCode> {
        self.polled_at = None;
        self.commit();
        self.wait_for(Awaited::Records, until).await;
        if let Some(error) = self.refusal {
            return Err(error);
        }
        self.polled_at = Some(self.now());
        let mut polled = Vec::new();
        let mut records = 0;
        while records < self.poll_records
            && let Some(acquired) = self.buffered.pop_front()
        {
            records += acquired.records.len();
            polled.push(acquired);
        }
        Ok(polled)
    }

    /// Notes what is to become of one of these records. A record without an acknowledgement keeps its lock until that
    /// ends. A renewal counts as a poll for `max.poll.interval.ms`.
    pub fn acknowledge(&mut self, of: &Acquired, offset: Offset, how: Acknowledge) {
        let partition = PartitionId { topic_id: of.topic_id, index: of.partition.partition };
        self.sessions.entry(of.node).or_default().noted.entry(partition).or_default().add(offset, how);
        if how == Acknowledge::Renew {
            self.polled_at = Some(self.now());
        }
    }

    /// Lets the acknowledgements so far leave during the next wait.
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

    /// Sends heartbeats and takes responses while the user works, until this time.
    pub async fn keep_alive(&mut self, until: Monotonic) {
        self.wait_for(Awaited::Time, until).await;
    }

    /// Commits, closes the sessions and leaves the group. Leaders release the other records of the member. Returns the
    /// last events.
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

    /// How long a lock lasts, once a leader has said so.
    pub const fn lock_duration(&self) -> Option<Duration> {
        self.lock
    }

    /// Whether the group has given it partitions.
    pub fn has_assignment(&self) -> bool {
        !self.assigned.is_empty()
    }

    fn now(&self) -> Monotonic {
        self.cluster.env().mono()
    }

    async fn wait_for(&mut self, awaited: Awaited, until: Monotonic) {
        loop {
            while let Some(event) = self.inbox.try_recv() {
                self.event(event);
            }
            let now = self.now();
            let wants_records = awaited == Awaited::Records && !self.has_come(awaited);
            let mut wake_at = Wake::unnamed(until).min(self.take_part(now));
            wake_at = wake_at.min(self.ask_leaders(now, wants_records));
            wake_at = wake_at.min(self.ask_for_metadata(now));
            if now >= until || self.has_come(awaited) {
                return;
            }
            match self.alarm.timeout_at(wake_at.at, self.inbox.recv()).await {
                Ok(Some(event)) => self.event(event),
                Ok(None) => {}
                Err(_) => wake_at.report(self.now()),
            }
        }
    }

    fn has_come(&self, awaited: Awaited) -> bool {
        match awaited {
            Awaited::Time => false,
            Awaited::Records => !self.buffered.is_empty() || self.refusal.is_some(),
            Awaited::Commit => !self.sessions.values().any(Session::is_committing),
            Awaited::Close => !self.membership.is_asking && self.sessions.values().all(|it| it.in_flight.is_none()),
        }
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Found(result) => self.on_found(result),
            Event::Heartbeat(sent, result) => self.on_heartbeat(sent, result),
            Event::Left => self.membership.is_asking = false,
            Event::Fetched(node, result) => self.on_fetched(node, result),
            Event::Acknowledged(node, result) => self.on_acknowledged(node, result),
            Event::Refreshed { has_failed } => self.on_refreshed(has_failed),
        }
    }
}
