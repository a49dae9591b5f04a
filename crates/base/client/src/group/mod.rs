//! A member of a consumer group.
//!
//! | file | has |
//! |---|---|
//! | `classic` | the classic protocol: JoinGroup, SyncGroup and Heartbeat |
//! | `consumer` | the protocol in which the coordinator assigns (KIP-848) |
//! | `handover` | the revocation of old partitions and the addition of new ones |
//! | `offsets` | OffsetCommit and OffsetFetch |
//! | `poll` | heartbeats while the application processes records, and `max.poll.interval.ms` |
//! | `coordinator` | FindCoordinator |
//! | `assignor`, `subscription` | the assignors of a classic group, and the encoding of their input and output |

mod assignor;
mod classic;
mod consumer;
mod coordinator;
mod event;
mod handover;
mod offsets;
mod poll;
mod subscription;

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::messages::find_coordinator_response::Coordinator;
use protocol::messages::{
    ConsumerGroupHeartbeatResponse, HeartbeatResponse, JoinGroupResponse, OffsetCommitResponse, OffsetFetchResponse,
    SyncGroupResponse,
};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Offset, Str, TopicPartition, Uuid};
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use runtime::{Alarm, Env, Inbox, Post, inbox};
use transport::client::{Channel, RpcError};

use crate::backoff::Attempts;
use crate::cluster::{Cluster, ClusterError};
use crate::config::{ClientConfig, GroupProtocol};
use crate::consumer::{Consumer, ConsumerEvent};
use crate::metadata::Metadata;
use crate::wake::Wake;
pub use assignor::ClassicAssignor;
use assignor::Subscriber;
pub use event::{Commit, CommitOutcome, GroupEvent, Membership};

/// The response to a request.
type RpcResult<T> = Result<T, RpcError>;

/// A callback that sees each commit before it is sent.
type CommitSink = Box<dyn Fn(&Commit) + Send + Sync>;

enum Event {
    FoundCoordinator(Result<Coordinator, ClusterError>),
    Metadata(Result<Arc<Metadata>, ClusterError>),
    Joined(RpcResult<JoinGroupResponse>),
    Synced(Monotonic, RpcResult<SyncGroupResponse>),
    ClassicHeartbeat(Monotonic, RpcResult<HeartbeatResponse>),
    ConsumerHeartbeat(Monotonic, RpcResult<ConsumerGroupHeartbeatResponse>),
    Committed(Commit, Str, RpcResult<OffsetCommitResponse>),
    OffsetsFetched(Monotonic, i32, RpcResult<OffsetFetchResponse>),
    Left,
    /// The leave request after an expired `max.poll.interval.ms` has finished.
    Evicted,
}

/// What woke a waiting member.
enum Woken {
    Response(Event),
    Read(ConsumerEvent),
}

/// The relation of this member to its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// The member is not in the group and must join.
    Unjoined,
    Joining,
    /// The member has joined a generation and waits for its assignment. The group leader computes it first.
    Syncing,
    Member,
    /// The member has left the group, or has stopped after a fatal error.
    Closed,
}

/// A partition that was reported as assigned. It is read unless it is being revoked.
#[derive(Clone, Copy, Default, Debug)]
struct OwnedPartition {
    /// The offset after the last record returned to the application, with the leader epoch of the preceding batch.
    processed: Option<(Offset, LeaderEpoch)>,
}

/// Partitions that are being revoked.
struct Revocation {
    partitions: SortedSet<TopicPartition>,
    /// `None` until [`GroupEvent::Revoked`] is queued, and then whether the application has taken that event.
    reported: Option<bool>,
    /// The deadline for the final commits.
    until: Wake,
}

/// The state of the heartbeats in the `consumer` protocol.
#[derive(Default)]
struct HeartbeatState {
    /// The partitions that the member last reported. `None` after an error, which makes the next heartbeat a full one.
    owned: Option<SortedSet<TopicPartition>>,
    /// The coordinator's assignment by topic id, kept until the names of all its topics are known.
    assigned: Option<Vec<(Uuid, Vec<i32>)>>,
    /// The number of heartbeats since the last full one, inclusive. `None` until a heartbeat has gone unanswered.
    since_full_heartbeat: Option<u8>,
}

/// Reads the partitions that a consumer group assigns to it.
///
/// Like a [`Consumer`], the member has no background task: [`Self::next`] does all the work and returns one
/// [`GroupEvent`] at a time. The application must call it or [`Self::keep_alive`] within every `session.timeout.ms`, or
/// the coordinator removes the member. A record counts as processed when `next` is called again, and only then is its
/// offset committed.
pub struct GroupConsumer {
    consumer: Consumer,
    topics: Vec<Str>,
    events: Post<Event>,
    inbox: Inbox<Event>,
    alarm: Alarm,
    random: ChaCha8Rng,
    ready: VecDeque<GroupEvent>,

    coordinator: Option<Channel>,
    is_finding_coordinator: bool,
    find_coordinator_retries: Attempts,
    is_fetching_metadata: bool,

    phase: Phase,
    id: Str,
    /// The generation of a classic group, or the member's epoch; -1 if there is none.
    epoch: i32,
    /// At most one JoinGroup, SyncGroup, heartbeat or leave request is in flight.
    is_membership_request_in_flight: bool,
    membership_retries: Attempts,
    heartbeat_at: Wake,
    last_confirmed_at: Monotonic,
    /// Classic protocol: whether the member must send JoinGroup again.
    needs_rejoin: bool,
    leaving: bool,
    /// When the application started to process records; `None` while it waits for events.
    polled_at: Option<Monotonic>,
    assignor: ClassicAssignor,
    /// Classic protocol: this member's assignment in the last generation.
    last_assignment: SortedSet<TopicPartition>,
    /// Classic protocol: the members of the current generation. Empty unless this member is the group leader.
    group_members: Vec<Subscriber>,
    /// Classic protocol: the partition counts from which this member, as group leader, computed the assignment.
    assigned_partition_counts: SortedMap<Str, i32>,
    /// When to refresh the metadata next, to detect new partitions (classic) or to resolve topic ids (`consumer`).
    metadata_check_at: Wake,
    heartbeats: HeartbeatState,

    /// Disjoint from `awaiting_offsets`.
    owned: SortedMap<TopicPartition, OwnedPartition>,
    /// The assignment that the member is reconciling towards.
    target: Option<SortedSet<TopicPartition>>,
    revocation: Option<Revocation>,
    /// Whether the current reconciliation has revoked a partition.
    has_revoked: bool,
    /// New partitions whose committed offsets are not known yet.
    awaiting_offsets: SortedSet<TopicPartition>,
    is_fetching_offsets: bool,
    offset_fetch_retries: Attempts,
    commit_wanted: bool,
    /// The OffsetCommit that is in flight.
    committing: Option<Commit>,
    commit_sink: Option<CommitSink>,
    commit_retries: Attempts,
    commit_at: Wake,
}

impl std::fmt::Debug for GroupConsumer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "GroupConsumer({} of {})", self.config().client_id, self.config().group_id)
    }
}

impl GroupConsumer {
    /// Makes a member of the group `group.id` that reads these topics. It joins when [`GroupConsumer::next`] is called.
    pub fn new(env: &Env, config: ClientConfig, topics: impl IntoIterator<Item = Str>) -> Self {
        // The inbox has no bound, because there are at most five requests in flight.
        let (events, inbox) = inbox(usize::MAX);
        let purpose = format!("group {}", config.client_id);
        let mut random = env.rng(&purpose);
        let commit_at = Wake::unnamed(env.mono() + config.auto_commit_interval);
        let id = match config.group_protocol {
            GroupProtocol::Classic => Str::EMPTY,
            GroupProtocol::Consumer => {
                // Each member needs its own id, or a delayed leave request of an earlier member would remove it.
                let first = new_id(&mut random);
                later_id(env, &config, env.serial(&purpose)).unwrap_or(first)
            }
        };

        Self {
            assignor: config.partition_assignment_strategy.into(),
            last_assignment: SortedSet::new(),
            consumer: Consumer::new(env, config, []),
            topics: topics.into_iter().collect(),
            events,
            inbox,
            alarm: Alarm::new(env),
            random,
            ready: VecDeque::new(),
            coordinator: None,
            is_finding_coordinator: false,
            find_coordinator_retries: Attempts::default(),
            is_fetching_metadata: false,
            phase: Phase::Unjoined,
            id,
            epoch: NO_EPOCH,
            is_membership_request_in_flight: false,
            membership_retries: Attempts::default(),
            heartbeat_at: Wake::NEVER,
            last_confirmed_at: Monotonic::default(),
            needs_rejoin: false,
            leaving: false,
            polled_at: None,
            group_members: Vec::new(),
            assigned_partition_counts: SortedMap::new(),
            metadata_check_at: Wake::NEVER,
            heartbeats: HeartbeatState::default(),
            owned: SortedMap::new(),
            target: None,
            revocation: None,
            has_revoked: false,
            awaiting_offsets: SortedSet::new(),
            is_fetching_offsets: false,
            offset_fetch_retries: Attempts::default(),
            commit_wanted: false,
            committing: None,
            commit_sink: None,
            commit_retries: Attempts::default(),
            commit_at,
        }
    }

    /// Waits for the next event. The call is cancel-safe: no event is lost if the future is dropped.
    pub async fn next(&mut self) -> GroupEvent {
        self.polled_at = None;
        loop {
            while let Some(event) = self.inbox.try_recv() {
                self.handle_event(event);
            }
            let wake_at = self.send_requests();
            if let Some(event) = self.ready.pop_front() {
                if let (GroupEvent::Revoked { .. }, Some(revocation)) = (&event, &mut self.revocation) {
                    revocation.reported = Some(true);
                }
                return event;
            }
            match self.wait(wake_at).await {
                Some(Woken::Response(event)) => self.handle_event(event),
                Some(Woken::Read(event)) => return GroupEvent::Read(self.mark_processed(event)),
                None => {}
            }
        }
    }

    /// Waits for a response of the coordinator or for an event of a partition.
    async fn wait(&mut self, until: Wake) -> Option<Woken> {
        let env = self.cluster().env().clone();
        let Self { consumer, inbox, alarm, .. } = self;
        let mut read = pin!(consumer.next());
        let woken = poll_fn(|cx| match inbox.poll_recv(cx) {
            Poll::Ready(event) => Poll::Ready(event.map(Woken::Response)),
            Poll::Pending => read.as_mut().poll(cx).map(|event| Some(Woken::Read(event))),
        });
        let woken = alarm.timeout_at(until.at, woken).await;
        if woken.is_err() {
            until.report(env.mono());
        }
        woken.ok().flatten()
    }

    /// Enables Java-compatible fetching; see [`Consumer::like_java`].
    #[must_use]
    pub fn like_java(self, is_like_java: bool) -> Self {
        Self { consumer: self.consumer.like_java(is_like_java), ..self }
    }

    /// Overrides the configured assignor.
    #[must_use]
    pub fn with_assignor(self, assignor: ClassicAssignor) -> Self {
        Self { assignor, ..self }
    }

    /// Passes each commit to `sink` before it is sent, because the process may die before the outcome is known.
    #[must_use]
    pub fn with_commit_sink(self, sink: impl Fn(&Commit) + Send + Sync + 'static) -> Self {
        Self { commit_sink: Some(Box::new(sink)), ..self }
    }

    /// Takes the id that [`GroupConsumer::new`] gives a member after so many with the same `client.id`.
    #[doc(hidden)]
    #[must_use]
    pub fn after_members(mut self, earlier: u32) -> Self {
        if self.config().group_protocol == GroupProtocol::Consumer {
            self.id = later_id(self.cluster().env(), self.config(), earlier).unwrap_or(self.id);
        }
        self
    }

    /// Commits the positions of all partitions soon, and reports the outcome as [`GroupEvent::Committed`].
    pub fn commit(&mut self) {
        self.commit_wanted = true;
    }

    /// Revokes all partitions and leaves the group. [`GroupConsumer::next`] must still be called until it returns
    /// [`GroupEvent::Left`]. A static member keeps its place in the group, so that it can come back.
    pub fn leave(&mut self) {
        self.leaving = true;
        self.awaiting_offsets.clear();
        self.target = Some(SortedSet::new());
    }

    /// The send time of the last request whose response confirmed the membership. The member is certainly in its group
    /// for `session.timeout.ms` from then on.
    pub fn heard(&self) -> Monotonic {
        self.last_confirmed_at
    }

    /// The group metadata for committing offsets in a transaction. `None` while the member joins, and while events are
    /// queued, since one of them may revoke a partition.
    pub fn membership(&self) -> Option<Membership> {
        (self.phase == Phase::Member && self.epoch != NO_EPOCH && self.ready.is_empty()).then(|| Membership {
            group: self.config().group_id.clone(),
            member: self.id.clone(),
            instance: self.config().group_instance_id.clone(),
            epoch: self.epoch,
        })
    }

    /// The leader epoch of the last batch that was read of a partition, or [`LeaderEpoch::NO_EPOCH`].
    pub fn leader_epoch(&self, partition: &TopicPartition) -> LeaderEpoch {
        self.consumer.position_and_epoch(partition).map_or(LeaderEpoch::NONE, |(_, epoch)| epoch)
    }

    /// The connections and the metadata of this member.
    pub fn cluster(&self) -> &Cluster {
        self.consumer.cluster()
    }

    fn config(&self) -> &ClientConfig {
        self.cluster().config()
    }

    fn now(&self) -> Monotonic {
        self.cluster().env().mono()
    }

    /// Whether the group uses eager rebalancing, in which members revoke all partitions before they rejoin.
    fn is_eager(&self) -> bool {
        self.config().group_protocol == GroupProtocol::Classic && self.assignor != ClassicAssignor::CooperativeSticky
    }

    /// The owned partitions, and the new ones whose committed offsets are being fetched.
    fn claimed_partitions(&self) -> SortedSet<TopicPartition> {
        self.owned.keys().chain(&self.awaiting_offsets).cloned().collect()
    }

    /// Advances the reconciliation and sends every request that is due. Returns the next wake-up time.
    fn send_requests(&mut self) -> Wake {
        if self.phase == Phase::Closed {
            return Wake::NEVER;
        }
        let now = self.now();
        self.reconcile(now).min(self.send_offset_requests(now)).min(self.maintain_membership(now))
    }

    /// Sends a join, heartbeat or leave request if one is due. Returns the next wake-up time.
    fn maintain_membership(&mut self, now: Monotonic) -> Wake {
        match self.config().group_protocol {
            GroupProtocol::Classic => self.maintain_classic_membership(now),
            GroupProtocol::Consumer => self.maintain_consumer_membership(now),
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::FoundCoordinator(result) => self.on_find_coordinator_response(result),
            Event::Metadata(result) => self.on_metadata(result),
            Event::Joined(result) => self.on_join_response(result),
            Event::Synced(sent, result) => self.on_sync_response(sent, result),
            Event::ClassicHeartbeat(sent, result) => self.on_classic_heartbeat(sent, result),
            Event::ConsumerHeartbeat(sent, result) => self.on_consumer_heartbeat(sent, result),
            Event::Committed(commit, id, result) => self.on_commit_response(commit, &id, result),
            Event::OffsetsFetched(requested, epoch, result) => self.on_offset_fetch_response(requested, epoch, result),
            Event::Left => self.close_with(GroupEvent::Left),
            Event::Evicted => self.is_membership_request_in_flight = false,
        }
    }

    /// Advances the offset to commit past an event that is about to be returned to the application.
    fn mark_processed(&mut self, event: ConsumerEvent) -> ConsumerEvent {
        let position = match (&event, self.consumer.position_and_epoch(event.partition())) {
            // The fetch position is further ahead, because more records of the same response are buffered.
            (ConsumerEvent::Records { next, .. }, Some((end, _))) if *next < end => Some((*next, LeaderEpoch::NONE)),
            (_, position) => position,
        };
        if let Some(owned) = self.owned.get_mut(event.partition()) {
            owned.processed = position;
        }
        event
    }

    /// Closes the member and queues its final event.
    fn close_with(&mut self, event: GroupEvent) {
        if self.phase != Phase::Closed {
            self.ready.extend(self.committing.take().map(GroupEvent::Committed));
            self.lose_membership();
            self.phase = Phase::Closed;
            self.ready.push_back(event);
        }
    }

    /// Closes the member after a fatal error.
    fn fail(&mut self, error: ErrorCode) {
        self.close_with(GroupEvent::Failed { error });
    }

    /// Requests the metadata of these topics, unless a request is already in flight.
    fn request_metadata(&mut self, topics: Vec<Str>) {
        if std::mem::replace(&mut self.is_fetching_metadata, true) {
            return;
        }
        let cluster = self.cluster().clone();
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-metadata", async move {
            let result = cluster.refresh(&topics).await;
            events.post(Event::Metadata(result));
        });
    }

    fn on_metadata(&mut self, result: Result<Arc<Metadata>, ClusterError>) {
        self.is_fetching_metadata = false;
        if result.is_ok() {
            self.offset_fetch_retries.succeeded();
        }
        match (result, self.config().group_protocol) {
            (Ok(metadata), GroupProtocol::Classic) => self.on_leader_metadata(&metadata),
            (Ok(_), GroupProtocol::Consumer) => self.resolve_topic_names(),
            (Err(_), _) => self.back_off(),
        }
    }

    /// Delays the next membership request after a failure.
    fn back_off(&mut self) {
        let now = self.now();
        let backoff = self.config().backoff();
        self.membership_retries.failed(now, backoff, &mut self.random);
    }
}

/// The generation or member epoch of a member that has not joined.
const NO_EPOCH: i32 = -1;

/// Converts a timeout for a request field, saturating at `i32::MAX`.
pub(crate) fn milliseconds(time: Duration) -> i32 {
    i32::try_from(time.as_millis()).unwrap_or(i32::MAX)
}

/// A new id for a member, which it keeps as long as its process lives (KIP-1082).
pub(crate) fn new_id(random: &mut ChaCha8Rng) -> Str {
    let mut bytes = [0; 16];
    random.fill_bytes(&mut bytes);
    Str::from(Uuid(bytes).to_string())
}

/// The id of a member if its process has had `earlier` members with the same `client.id`; `None` for the first.
fn later_id(env: &Env, config: &ClientConfig, earlier: u32) -> Option<Str> {
    (earlier > 0).then(|| new_id(&mut env.rng(&format!("group {} {earlier}", config.client_id))))
}
