//! Fetch requests of consumers and followers.
//!
//! A request without a session reads all partitions that it lists, and places a watch on each while it waits. A request
//! with a session (KIP-227) reads only the partitions of the session that changed, and waits for the session. If this
//! broker knows racks, a consumer that names its rack is sent to a replica there (KIP-392).

mod crowded;
mod hold;
mod kept;
mod limits;
mod reply;

use std::sync::Arc;
use std::time::Duration;

use ::metadata::Image;
use collections::SortedMap;
use instrument::inject;
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, Str, TopicIdPartition, Uuid};
use replication::{
    Begun, FINAL_EPOCH, FetchFrom, INITIAL_EPOCH, PartitionFetch, SessionEntry, SessionId, SessionRequest,
};
use security::acl::Operation;
use smallvec::SmallVec;
use transport::server::{ENTRY_BYTES, RequestContext, RequestFrame, Reservation, ServiceResponse};

use super::lookup::find;
use super::scatter::ShardRequests;
use super::{HandlerContext, READ_COMMITTED, read};
use crate::access::ClientQuotas;
use crate::authorizer::Rights;
use crate::shard::SessionKey;
use crate::shard::requests::fetch::{DEBUGGING_REPLICA, FetchPart, PartData};
use hold::{SessionHold, Watches};
use limits::Limits;

/// No topic has a longer name.
const NAME_BYTES_MAX: usize = 249;

/// The longest wait of a request that holds scarce memory. Consumers of many idle partitions then take turns.
pub(super) const SCARCE_WAIT_MAX: Duration = Duration::from_millis(100);

pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    call_as(broker, context, frame, &Rights::ALL, None)
}

/// A consumer needs Read on each topic, and a follower ClusterAction.
pub(crate) fn call_as(
    broker: &HandlerContext,
    context: &RequestContext,
    frame: &RequestFrame,
    rights: &Rights,
    quotas: Option<&Arc<ClientQuotas>>,
) -> ServiceResponse {
    let Some(mut request) = read::<FetchRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let mut fetching = Box::new(Fetching::new(broker.clone(), context.clone(), &request, frame));
    // A broker that repairs its log needs no other right than a follower does.
    let is_repair = replica_id(context, &request) == DEBUGGING_REPLICA
        && rights.are_restricted()
        && rights.need_on_cluster(Operation::ClusterAction).is_ok();
    fetching.limits = Limits::of(context, frame, is_repair || !fetching.replica.is_none(), rights, quotas);
    if let Some(limits) = &fetching.limits {
        fetching.max_bytes = fetching.max_bytes.min(limits.max_bytes());
        fetching.min_bytes = fetching.min_bytes.min(fetching.max_bytes);
        if limits.is_false_follower {
            // It must not keep a real follower's session alive, or evict others.
            request.session_id = 0;
            request.session_epoch = FINAL_EPOCH;
        }
    } else if !fetching.replica.is_none() {
        frame.count_as_follower();
    }
    if let Err(error) = fetching.begin(&request) {
        return context.respond(&refused(error, 0));
    }
    if fetching.is_done() {
        return fetching.reply().into();
    }
    fetching.submit()
}

const fn replica_id(context: &RequestContext, request: &FetchRequest) -> i32 {
    if context.api_version >= 15 { request.replica_state.replica_id } else { request.replica_id }
}

/// A fetch request that is being processed.
struct Fetching {
    broker: HandlerContext,
    context: RequestContext,
    limits: Option<Box<Limits>>,
    session: Option<SessionHold>,
    partitions: SmallVec<FetchedPartition, 2>,
    /// For each request to a shard, the index of its partition in `partitions`.
    sent: SmallVec<usize, 4>,
    /// The requests for each shard.
    requests: ShardRequests<FetchPart>,
    /// The shard that keeps the request.
    keeper: usize,
    max_wait: Duration,
    max_bytes: usize,
    /// Whether the request has a negative size limit.
    is_below_zero: bool,
    min_bytes: usize,
    read_committed: bool,
    /// The live brokers in the consumer's rack. Empty if this broker is in that rack.
    near: Arc<[NodeId]>,
    replica: NodeId,
    broker_epoch: BrokerEpoch,
    watches: Watches,
    /// The memory for the records that are read.
    records: Reservation,
    /// The memory for the partitions of the session, which the request need not list.
    unlisted: Reservation,
}

struct FetchedPartition {
    /// The partition as the request names it.
    key: SessionKey,
    /// The position of the partition in its session.
    place: Option<SessionEntry>,
    /// The partition as the metadata names it.
    id: Option<TopicIdPartition>,
    error: ErrorCode,
    max_bytes: usize,
    /// The shard that reads the partition.
    shard: usize,
    /// What that shard was asked.
    request: Option<FetchPart>,
    read: Option<PartData>,
}

impl Fetching {
    fn new(broker: HandlerContext, context: RequestContext, request: &FetchRequest, frame: &RequestFrame) -> Self {
        let broker_epoch = if context.api_version >= 15 {
            BrokerEpoch(request.replica_state.replica_epoch)
        } else {
            BrokerEpoch::NONE
        };
        // A request with the replica id for debugging reads like a consumer.
        let replica = NodeId(replica_id(&context, request)).max(NodeId::NONE);
        let max_bytes = size(i64::from(request.max_bytes).min(broker.config.numbers.fetch_max_bytes));
        let near = if replica.is_none() && context.api_version >= 11 {
            near(&broker, &request.rack_id)
        } else {
            Arc::default()
        };
        let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
        Self {
            near,
            watches: Watches::new(&broker),
            records: frame.reservation(),
            unlisted: frame.reservation(),
            session: None,
            limits: None,
            keeper: 0,
            requests: ShardRequests::new(&broker.shards),
            broker,
            context,
            partitions: SmallVec::new(),
            sent: SmallVec::new(),
            max_wait: if frame.holds_scarce_memory() { max_wait.min(SCARCE_WAIT_MAX) } else { max_wait },
            max_bytes,
            is_below_zero: request.max_bytes < 0,
            min_bytes: size(i64::from(request.min_bytes)).min(max_bytes),
            read_committed: replica.is_none() && request.isolation_level == READ_COMMITTED,
            replica,
            broker_epoch,
        }
    }

    fn may_wait(&self) -> bool {
        self.min_bytes > 0 && !self.max_wait.is_zero()
    }

    /// Whether the request waits for its session rather than for each partition. It does so if any number of bytes is
    /// enough.
    fn waits_for_session(&self) -> bool {
        self.session.is_some() && self.min_bytes <= 1
    }

    /// Determines which partitions have to be read.
    fn begin(&mut self, request: &FetchRequest) -> Result<(), ErrorCode> {
        let by_id = self.context.api_version >= 13;
        let key =
            |topic_id: Uuid, topic: &Str, partition: i32| SessionKey { topic_id, topic: topic.clone(), partition };
        let is_sessionless = request.session_id == 0 && request.session_epoch == FINAL_EPOCH;
        let listed = request.topics.iter().flat_map(|topic| {
            // A session outlives the frame of the request.
            let name = if by_id || is_sessionless { topic.topic.clone() } else { topic.topic.detached() };
            topic.partitions.iter().map(move |part| (key(topic.topic_id, &name, part.partition), partition_fetch(part)))
        });
        if is_sessionless {
            self.add_all(listed.collect());
            return Ok(());
        }
        let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
            topic.partitions.iter().map(move |partition| key(topic.topic_id, &topic.topic, *partition))
        });
        let mut session = SessionRequest {
            id: request.session_id,
            epoch: request.session_epoch,
            uses_topic_ids: by_id,
            is_follower: !self.replica.is_none(),
            broker_epoch: self.broker_epoch,
            listed: listed.collect(),
            forgotten: forgotten.collect(),
        };
        let sessions = self.broker.shards.sessions();
        if request.topics.iter().any(|topic| topic.topic.len() > NAME_BYTES_MAX) {
            // No session keeps such a name.
            sessions.cache(|cache| cache.close(session.id));
            session.epoch = if session.epoch == INITIAL_EPOCH { FINAL_EPOCH } else { session.epoch };
        }
        let begun = sessions.begin(self.context.arrival, &mut session);
        match begun {
            Begun::Refused(error) => return Err(error),
            Begun::Sessionless => self.add_all(session.listed.into()),
            Begun::Full(held) | Begun::Incremental(held) => {
                let is_new = matches!(begun, Begun::Full(_));
                self.session = Some(SessionHold::new(sessions, held, is_new));
                if self.parked().is_some() {
                    sessions.announce(held);
                }
                self.add_due();
                if !is_new && self.replica.is_none() && self.unlisted.is_excessive() {
                    // The consumer lists its partitions again, and that request waits for room.
                    self.broker.shards.sessions().cache(|cache| cache.close(held.id));
                    return Err(ErrorCode::FetchSessionIdNotFound);
                }
            }
        }
        Ok(())
    }

    /// Adds the partitions of a request without a session.
    fn add_all(&mut self, mut listed: Listed) {
        if !listed.is_sorted_by(|(a, _), (b, _)| a < b) {
            listed = once_each(listed);
        }
        let image = self.broker.image.load();
        self.partitions.reserve_exact(listed.len());
        for (key, requested) in listed {
            self.add(&image, key, &requested, None);
        }
    }

    /// Adds the partitions of the session that have to be read.
    fn add_due(&mut self) {
        let Some(hold) = &self.session else { return };
        let id = hold.held.id;
        // Before version 11 only a leader responds, also for partitions that a newer version has left quiet.
        // A right may have been revoked since the last request.
        let is_restricted = self.limits.as_ref().is_some_and(|limits| limits.rights.are_restricted());
        let all = self.min_bytes > 1 || self.context.api_version <= 10 || is_restricted;
        let mut due = SmallVec::<_, 2>::new();
        hold.sessions.cache(|cache| {
            cache.set_isolation_level(id, self.read_committed);
            cache.visit(id, all, |part| due.push(part));
        });
        if due.is_empty() {
            return;
        }
        if !hold.is_new {
            self.unlisted.set(due.len() * ENTRY_BYTES);
            inject!(session_forgets_leader_epoch, {
                for part in due.iter_mut().filter(|part| !part.asked.current_leader_epoch.is_none()) {
                    part.asked.current_leader_epoch = LeaderEpoch::NONE;
                }
            });
        }
        let image = self.broker.image.load();
        self.partitions.reserve_exact(due.len());
        for part in &mut due {
            let key = SessionKey { topic: std::mem::take(&mut part.key.topic), ..part.key };
            self.add(&image, key, &part.asked, Some(SessionEntry { session: id, rank: part.rank }));
        }
    }

    fn add(&mut self, image: &Image, key: SessionKey, requested: &PartitionFetch, place: Option<SessionEntry>) {
        let version = self.context.api_version;
        let waits_for_session = self.waits_for_session();
        let allowed = self.limits.as_ref().map_or(Ok(()), |limits| limits.may_read(image, &key, version >= 13));
        let found = allowed.and_then(|()| find(image, version >= 13, &key.topic, key.topic_id, key.partition));
        let mut part = FetchedPartition {
            key,
            place,
            id: found.as_ref().ok().map(|named| named.id),
            error: ErrorCode::None,
            max_bytes: size(i64::from(requested.max_bytes)),
            shard: 0,
            request: None,
            read: None,
        };
        match found {
            Err(error) => part.error = error,
            Ok(_) if requested.max_bytes < 0 || self.is_below_zero => part.error = ErrorCode::UnknownServerError,
            Ok(named) => {
                let node = self.broker.config.node_id;
                if version <= 10
                    && self.min_bytes <= 1
                    && self.session.as_ref().is_some_and(|hold| !hold.is_new)
                    && image.partition(named.id).is_some_and(|it| it.leader != node && it.replicas.contains(&node))
                {
                    instrument::sometimes!("old_incremental_fetch_at_follower");
                }
                let request = FetchPart {
                    part: self.sent.len(),
                    partition: named.id,
                    from: FetchFrom {
                        replica: self.replica,
                        broker_epoch: self.broker_epoch,
                        current_leader_epoch: requested.current_leader_epoch,
                        last_fetched_epoch: requested.last_fetched_epoch,
                        offset: requested.offset,
                        leader_only: !self.replica.is_none() || version <= 10,
                        read_committed: self.read_committed,
                    },
                    log_start_offset: requested.log_start_offset,
                    max_bytes: part.max_bytes,
                    place: if waits_for_session { place } else { None },
                };
                part.shard = self.requests.add(&self.broker.shards, &named, request);
                part.request = Some(request);
                self.sent.push(self.partitions.len());
            }
        }
        self.partitions.push(part);
    }

    /// Whether the request can be answered without asking a shard.
    fn is_done(&self) -> bool {
        if !self.sent.is_empty() {
            return false;
        }
        // Partitions that the metadata does not know are no reason to wait.
        !self.may_wait() || self.session.as_ref().is_none_or(|hold| hold.len() == self.partitions.len())
    }

    /// The session that wakes the request when a partition changes.
    fn parked(&self) -> Option<&SessionHold> {
        match &self.session {
            Some(session) if self.may_wait() && self.waits_for_session() => Some(session),
            _ => None,
        }
    }
}

/// The partitions that a request names.
type Listed = SmallVec<(SessionKey, PartitionFetch), 2>;

/// A partition that is named several times keeps its first place and its last values, as in Kafka.
fn once_each(listed: Listed) -> Listed {
    let mut places = SortedMap::new();
    let mut once = Listed::new();
    for (key, requested) in listed {
        match *places.entry(key.clone()).or_insert(once.len()) {
            place if place < once.len() => once[place].1 = requested,
            _ => once.push((key, requested)),
        }
    }
    once
}

fn partition_fetch(part: &FetchPartition) -> PartitionFetch {
    PartitionFetch {
        offset: Offset(part.fetch_offset),
        log_start_offset: Offset(part.log_start_offset),
        // Every negative epoch means that there is none.
        current_leader_epoch: LeaderEpoch(part.current_leader_epoch.max(-1)),
        last_fetched_epoch: LeaderEpoch(part.last_fetched_epoch.max(-1)),
        max_bytes: part.partition_max_bytes,
    }
}

/// The live brokers in a rack. Empty if this broker is in that rack too, or does not know racks
/// (`replica.selector.class`).
fn near(broker: &HandlerContext, rack: &Str) -> Arc<[NodeId]> {
    let config = &broker.config;
    if !config.rack_aware_reads || rack.is_empty() || config.rack.as_deref() == Some(rack.as_str()) {
        return Arc::default();
    }
    let image = broker.image.load();
    let there = image.brokers().filter(|broker| !broker.fenced && broker.rack.as_ref() == Some(rack));
    there.map(|broker| broker.id).collect()
}

pub(super) fn size(number: i64) -> usize {
    usize::try_from(number.max(0)).unwrap_or(usize::MAX)
}

/// The response to a fetch that is refused as a whole.
fn refused(error: ErrorCode, session_id: SessionId) -> FetchResponse {
    FetchResponse { error_code: error.code(), session_id, ..FetchResponse::default() }
}
