//! A member of a consumer group.
//!
//! | file | has |
//! |---|---|
//! | `classic` | the protocol in which members join and sync, and one of them assigns |
//! | `consumer` | the protocol in which the coordinator assigns (KIP-848) |
//! | `handover` | the way from the partitions that the member has to those that it should have |
//! | `offsets` | commits, and where reading begins |
//! | `poll` | what the member does while its user works on records, and its eviction if that takes too long |
//! | `coordinator` | finds the coordinator |
//! | `assignor`, `subscription` | what the leader of a classic group decides, and the bytes in which members learn of it |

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

/// Gets each commit before it is sent.
type CommitSink = Box<dyn Fn(&Commit) + Send + Sync>;

enum Event {
    Found(Result<Coordinator, ClusterError>),
    Topics(Result<Arc<Metadata>, ClusterError>),
    Joined(RpcResult<JoinGroupResponse>),
    Synced(Monotonic, RpcResult<SyncGroupResponse>),
    ClassicHeartbeat(Monotonic, RpcResult<HeartbeatResponse>),
    ConsumerHeartbeat(Monotonic, RpcResult<ConsumerGroupHeartbeatResponse>),
    Committed(Commit, Str, RpcResult<OffsetCommitResponse>),
    Fetched(Monotonic, i32, RpcResult<OffsetFetchResponse>),
    Left,
    /// The request with which an evicted member leaves has an outcome.
    Evicted,
}

/// Why a waiting member goes on.
enum Woken {
    Response(Event),
    Read(ConsumerEvent),
}

/// The relation of this member to its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// It must join.
    Away,
    Joining,
    /// It has joined a generation and waits for its partitions. If it leads, it assigns them first.
    Syncing,
    Member,
    /// It has left, or was refused.
    Over,
}

/// A partition that the user knows of. It is read unless it is being given up.
#[derive(Clone, Copy, Default, Debug)]
struct Owned {
    /// The position behind the last record that the user has got, with the epoch of the batch before it.
    processed: Option<(Offset, LeaderEpoch)>,
}

/// Partitions that the member gives up.
struct Giving {
    partitions: SortedSet<TopicPartition>,
    /// Whether the user has taken the event that says so.
    reported: Option<bool>,
    /// The longest wait for commits.
    until: Wake,
}

/// What the heartbeats of the protocol `consumer` have exchanged so far.
#[derive(Default)]
struct HeartbeatState {
    /// The partitions that the member has named last. `None` after an error: then the next heartbeat has every field.
    owned: Option<SortedSet<TopicPartition>>,
    /// What the coordinator wants the member to have, until all its topics are known by name.
    assigned: Option<Vec<(Uuid, Vec<i32>)>>,
    /// Once a heartbeat was given up: the heartbeats since the last one with every field, that one included.
    in_doubt: Option<u8>,
}

/// Reads the partitions that a group assigns.
///
/// Like a [`Consumer`], the member has no task of its own: [`Self::next`] does all the work and returns one
/// [`GroupEvent`] after the other. So it or [`Self::keep_alive`] must be called more often than `session.timeout.ms`,
/// or the group takes the member for dead. A record counts as processed when `next` is called again, and only then is
/// its offset committed.
pub struct GroupConsumer {
    consumer: Consumer,
    topics: Vec<Str>,
    events: Post<Event>,
    inbox: Inbox<Event>,
    alarm: Alarm,
    random: ChaCha8Rng,
    ready: VecDeque<GroupEvent>,

    coordinator: Option<Channel>,
    /// Whether the response to FindCoordinator is on its way.
    finding: bool,
    finds: Attempts,
    /// Whether metadata are on their way.
    looking: bool,

    phase: Phase,
    id: Str,
    /// The generation of a classic group, or the member's epoch; -1 if there is none.
    epoch: i32,
    /// Whether a request about the membership is in flight. There is never more than one.
    in_flight: bool,
    attempts: Attempts,
    heartbeat_at: Wake,
    heard: Monotonic,
    /// Classic: whether it must join again.
    rejoins: bool,
    leaving: bool,
    /// While the user works on records: since when.
    polled_at: Option<Monotonic>,
    assignor: ClassicAssignor,
    /// Classic: what the last generation gave this member.
    last_assignment: SortedSet<TopicPartition>,
    /// Classic: the members of the present generation, if this one leads.
    led: Vec<Subscriber>,
    /// Classic: the numbers of partitions by which this member assigned as the leader.
    assigned_by: SortedMap<Str, i32>,
    /// Classic: when this member looks again whether these numbers have changed.
    watch_at: Wake,
    /// Consumer: see [`HeartbeatState`].
    heartbeats: HeartbeatState,

    /// Invariant: the partitions in `starting` are not here.
    owned: SortedMap<TopicPartition, Owned>,
    /// What the group wants this member to have, until that is so.
    target: Option<SortedSet<TopicPartition>>,
    giving: Option<Giving>,
    /// Whether a partition was given up on the way to the target.
    gave: bool,
    /// New partitions whose committed offsets are not known yet.
    starting: SortedSet<TopicPartition>,
    /// Whether an OffsetFetch is in flight.
    fetching: bool,
    fetches: Attempts,
    commit_wanted: bool,
    /// The OffsetCommit that is in flight.
    committing: Option<Commit>,
    commit_sink: Option<CommitSink>,
    commits: Attempts,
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
                // Each member needs an id of its own: a late request with which an earlier one left would remove it.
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
            finding: false,
            finds: Attempts::default(),
            looking: false,
            phase: Phase::Away,
            id,
            epoch: NONE,
            in_flight: false,
            attempts: Attempts::default(),
            heartbeat_at: Wake::NEVER,
            heard: Monotonic::default(),
            rejoins: false,
            leaving: false,
            polled_at: None,
            led: Vec::new(),
            assigned_by: SortedMap::new(),
            watch_at: Wake::NEVER,
            heartbeats: HeartbeatState::default(),
            owned: SortedMap::new(),
            target: None,
            giving: None,
            gave: false,
            starting: SortedSet::new(),
            fetching: false,
            fetches: Attempts::default(),
            commit_wanted: false,
            committing: None,
            commit_sink: None,
            commits: Attempts::default(),
            commit_at,
        }
    }

    /// Waits for the next event. The call is cancel-safe: no event is lost if the future is dropped.
    pub async fn next(&mut self) -> GroupEvent {
        self.polled_at = None;
        loop {
            while let Some(event) = self.inbox.try_recv() {
                self.event(event);
            }
            let wake_at = self.pump();
            if let Some(event) = self.ready.pop_front() {
                if let (GroupEvent::Revoked { .. }, Some(giving)) = (&event, &mut self.giving) {
                    giving.reported = Some(true);
                }
                return event;
            }
            match self.wait(wake_at).await {
                Some(Woken::Response(event)) => self.event(event),
                Some(Woken::Read(event)) => return GroupEvent::Read(self.read(event)),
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

    /// With `true`, the same member with the fetches of Java's consumer; see [`Consumer::like_java`].
    #[must_use]
    pub fn like_java(self, is_like_java: bool) -> Self {
        Self { consumer: self.consumer.like_java(is_like_java), ..self }
    }

    /// The same member with this assignor in place of that of its configuration.
    #[must_use]
    pub fn with_assignor(self, assignor: ClassicAssignor) -> Self {
        Self { assignor, ..self }
    }

    /// The same member, which shows each commit to `sink` before it sends it. Its process may end before the outcome
    /// is known.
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

    /// Gives up all partitions and leaves the group. [`GroupConsumer::next`] must still be called until it returns
    /// [`GroupEvent::Left`]. The coordinator does not learn of it from a static member, which may come back.
    pub fn leave(&mut self) {
        self.leaving = true;
        self.starting.clear();
        self.target = Some(SortedSet::new());
    }

    /// When the last request was sent to which the coordinator gave a response for a member in good standing. The
    /// member is certainly in its group for `session.timeout.ms` from then on.
    pub fn heard(&self) -> Monotonic {
        self.heard
    }

    /// The membership for offsets in a transaction. `None` while the member joins, and while the user has not taken all
    /// events, since one of them may take a partition away.
    pub fn membership(&self) -> Option<Membership> {
        (self.phase == Phase::Member && self.epoch != NONE && self.ready.is_empty()).then(|| Membership {
            group: self.config().group_id.clone(),
            member: self.id.clone(),
            instance: self.config().group_instance_id.clone(),
            epoch: self.epoch,
        })
    }

    /// The leader epoch of the last batch that was read of a partition, or [`LeaderEpoch::NONE`].
    pub fn leader_epoch(&self, partition: &TopicPartition) -> LeaderEpoch {
        self.consumer.place(partition).map_or(LeaderEpoch::NONE, |(_, epoch)| epoch)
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

    /// Whether all members give up all partitions before they join again.
    fn is_eager(&self) -> bool {
        self.config().group_protocol == GroupProtocol::Classic && self.assignor != ClassicAssignor::CooperativeSticky
    }

    /// What the member has or is about to have.
    fn held(&self) -> SortedSet<TopicPartition> {
        self.owned.keys().chain(&self.starting).cloned().collect()
    }

    /// Does everything that can be done. Returns when to look again.
    fn pump(&mut self) -> Wake {
        if self.phase == Phase::Over {
            return Wake::NEVER;
        }
        let now = self.now();
        self.hand_over(now).min(self.move_offsets(now)).min(self.take_part(now))
    }

    /// Sends the next request about the membership if it is time. Returns when to look again.
    fn take_part(&mut self, now: Monotonic) -> Wake {
        match self.config().group_protocol {
            GroupProtocol::Classic => self.take_part_classic(now),
            GroupProtocol::Consumer => self.take_part_consumer(now),
        }
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Found(result) => self.found(result),
            Event::Topics(result) => self.topics_known(result),
            Event::Joined(result) => self.joined(result),
            Event::Synced(sent, result) => self.synced(sent, result),
            Event::ClassicHeartbeat(sent, result) => self.on_classic_heartbeat(sent, result),
            Event::ConsumerHeartbeat(sent, result) => self.on_consumer_heartbeat(sent, result),
            Event::Committed(commit, id, result) => self.committed(commit, &id, result),
            Event::Fetched(requested, epoch, result) => self.fetched(requested, epoch, result),
            Event::Left => self.end(GroupEvent::Left),
            Event::Evicted => self.in_flight = false,
        }
    }

    /// Notes the new position behind an event of a partition.
    fn read(&mut self, event: ConsumerEvent) -> ConsumerEvent {
        let place = match (&event, self.consumer.place(event.partition())) {
            // More records of the same response wait for the next poll.
            (ConsumerEvent::Records { next, .. }, Some((end, _))) if *next < end => Some((*next, LeaderEpoch::NONE)),
            (_, place) => place,
        };
        if let Some(owned) = self.owned.get_mut(event.partition()) {
            owned.processed = place;
        }
        event
    }

    /// Tells the user the last event.
    fn end(&mut self, event: GroupEvent) {
        if self.phase != Phase::Over {
            self.ready.extend(self.committing.take().map(GroupEvent::Committed));
            self.lose();
            self.phase = Phase::Over;
            self.ready.push_back(event);
        }
    }

    /// The group refuses this member for good.
    fn fail(&mut self, error: ErrorCode) {
        self.end(GroupEvent::Failed { error });
    }

    /// Asks for the metadata of topics, unless that is under way.
    fn look(&mut self, topics: Vec<Str>) {
        if std::mem::replace(&mut self.looking, true) {
            return;
        }
        let cluster = self.cluster().clone();
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-metadata", async move {
            let result = cluster.refresh(&topics).await;
            events.post(Event::Topics(result));
        });
    }

    fn topics_known(&mut self, result: Result<Arc<Metadata>, ClusterError>) {
        self.looking = false;
        if result.is_ok() {
            self.fetches.succeeded();
        }
        match (result, self.config().group_protocol) {
            (Ok(metadata), GroupProtocol::Classic) => self.assign(&metadata),
            (Ok(_), GroupProtocol::Consumer) => self.resolve(),
            (Err(_), _) => self.wait_longer(),
        }
    }

    /// Delays the next request about the membership after a failure.
    fn wait_longer(&mut self) {
        let now = self.now();
        let backoff = self.config().backoff();
        self.attempts.failed(now, backoff, &mut self.random);
    }
}

/// No generation, or no epoch.
const NONE: i32 = -1;

/// A timeout in the unit of requests.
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
