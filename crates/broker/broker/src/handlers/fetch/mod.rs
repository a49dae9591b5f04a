//! Fetch requests of consumers and followers.
//!
//! A request passes through these steps:
//!
//! 1. This file selects the partitions to read. Without a fetch session, these are all partitions that the request
//!    lists. With a session (KIP-227), they are usually only the partitions that have changed.
//! 2. `delayed` hands the request to one shard, which collects the reads of all shards and waits for `MinBytes` or
//!    `MaxWaitMs`. To be woken by new records, the request either places a watch on each partition or waits for its
//!    session to report a change.
//! 3. `reply` builds the response on the connection's task.
//!
//! With a rack-aware replica selector, a consumer that names its rack is redirected to a replica in that rack
//! (KIP-392).

mod crowded;
mod delayed;
mod hold;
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
    FINAL_EPOCH, FetchContext, FetchFrom, INITIAL_EPOCH, PartitionFetch, SessionEntry, SessionId, SessionRequest,
};
use security::acl::Operation;
use smallvec::SmallVec;
use transport::server::{ENTRY_BYTES, RequestContext, RequestFrame, Reservation, ServiceResponse};

use super::lookup::find_partition;
use super::scatter::ShardRequests;
use super::{HandlerContext, READ_COMMITTED, decode_request};
use crate::access::ClientQuotas;
use crate::authorizer::Permissions;
use crate::shard::SessionKey;
use crate::shard::requests::fetch::{DEBUGGING_REPLICA, FetchPart, PartData};
use hold::{SessionGuard, Watches};
use limits::Limits;

/// The maximum length of a valid topic name.
const MAX_TOPIC_NAME_BYTES: usize = 249;

/// The maximum wait of a request that holds memory from a pool that is running low. The short wait lets consumers of
/// many idle partitions take turns with that memory.
pub(super) const MAX_WAIT_WHEN_MEMORY_IS_SCARCE: Duration = Duration::from_millis(100);

pub fn call(broker: &HandlerContext, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
    call_with_permissions(broker, context, frame, &Permissions::ALL, None)
}

/// Starts a Fetch request under ACLs and quotas. A consumer needs Read on each topic, and a follower ClusterAction.
pub(crate) fn call_with_permissions(
    broker: &HandlerContext,
    context: &RequestContext,
    frame: &RequestFrame,
    permissions: &Permissions,
    quotas: Option<&Arc<ClientQuotas>>,
) -> ServiceResponse {
    let Some(mut request) = decode_request::<FetchRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let mut fetching = Box::new(FetchInProgress::new(broker.clone(), context.clone(), &request, frame));

    // A broker that repairs its log fetches with the debugging replica ID. Like a follower, it needs only
    // ClusterAction.
    let is_repair = replica_id(context, &request) == DEBUGGING_REPLICA
        && permissions.are_restricted()
        && permissions.authorize_on_cluster(Operation::ClusterAction).is_ok();
    fetching.limits =
        Limits::for_request(context, frame, is_repair || !fetching.replica.is_none(), permissions, quotas);
    if let Some(limits) = &fetching.limits {
        fetching.max_bytes = fetching.max_bytes.min(limits.max_bytes());
        fetching.min_bytes = fetching.min_bytes.min(fetching.max_bytes);
        if limits.is_unauthorized_follower {
            // An unauthorized sender must not keep a real follower's session alive or evict other sessions.
            request.session_id = 0;
            request.session_epoch = FINAL_EPOCH;
        }
    } else if !fetching.replica.is_none() {
        frame.count_as_follower();
    }

    if let Err(error) = fetching.select_partitions(&request) {
        return context.respond(&error_response(error, 0));
    }
    if fetching.can_respond_at_once() {
        return fetching.build_reply().into();
    }
    fetching.submit()
}

const fn replica_id(context: &RequestContext, request: &FetchRequest) -> i32 {
    if context.api_version >= 15 { request.replica_state.replica_id } else { request.replica_id }
}

/// A fetch request that is being processed.
struct FetchInProgress {
    broker: HandlerContext,
    context: RequestContext,
    limits: Option<Box<Limits>>,
    session: Option<SessionGuard>,
    /// The partitions that were selected for this request, in the order of the response.
    partitions: SmallVec<FetchedPartition, 2>,
    /// For each read that is sent to a shard, the index of its partition in `partitions`.
    sent_indexes: SmallVec<usize, 4>,
    /// The reads, grouped by shard.
    requests: ShardRequests<FetchPart>,
    /// The shard that holds the request while it reads and waits.
    keeper_shard: usize,
    max_wait: Duration,
    max_bytes: usize,
    /// Whether the request's `MaxBytes` is negative, which fails every partition.
    has_negative_max_bytes: bool,
    min_bytes: usize,
    read_committed: bool,
    /// The live brokers in the consumer's rack. Empty if the consumer should not be redirected.
    same_rack_brokers: Arc<[NodeId]>,
    /// The follower that sent the request, or [`NodeId::NONE`] for a consumer.
    replica: NodeId,
    broker_epoch: BrokerEpoch,
    watches: Watches,
    /// The memory reserved for the records that are read.
    record_memory: Reservation,
    /// The memory reserved for the session's partitions. An incremental request does not list them, so its own size
    /// does not account for them.
    session_memory: Reservation,
}

struct FetchedPartition {
    /// The partition as the request identifies it: by topic name or by topic ID.
    key: SessionKey,
    /// The partition's entry in the fetch session.
    place: Option<SessionEntry>,
    /// The partition's ID, if it exists and the sender may read it.
    id: Option<TopicIdPartition>,
    /// The error of a partition that is refused without being read.
    error: ErrorCode,
    max_bytes: usize,
    /// The shard that reads the partition.
    shard: usize,
    /// The read that was sent to that shard.
    request: Option<FetchPart>,
    /// The result of the latest read.
    read: Option<PartData>,
}

impl FetchInProgress {
    fn new(broker: HandlerContext, context: RequestContext, request: &FetchRequest, frame: &RequestFrame) -> Self {
        let broker_epoch = if context.api_version >= 15 {
            BrokerEpoch(request.replica_state.replica_epoch)
        } else {
            BrokerEpoch::NONE
        };
        // A request with the debugging replica ID (-2) reads like a consumer.
        let replica = NodeId(replica_id(&context, request)).max(NodeId::NONE);
        let max_bytes = non_negative_size(i64::from(request.max_bytes).min(broker.config.numbers.fetch_max_bytes));
        let same_rack_brokers = if replica.is_none() && context.api_version >= 11 {
            brokers_in_rack(&broker, &request.rack_id)
        } else {
            Arc::default()
        };
        let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));

        Self {
            same_rack_brokers,
            watches: Watches::new(&broker),
            record_memory: frame.reservation(),
            session_memory: frame.reservation(),
            session: None,
            limits: None,
            keeper_shard: 0,
            requests: ShardRequests::new(&broker.shards),
            broker,
            context,
            partitions: SmallVec::new(),
            sent_indexes: SmallVec::new(),
            max_wait: if frame.holds_scarce_memory() { max_wait.min(MAX_WAIT_WHEN_MEMORY_IS_SCARCE) } else { max_wait },
            max_bytes,
            has_negative_max_bytes: request.max_bytes < 0,
            min_bytes: non_negative_size(i64::from(request.min_bytes)).min(max_bytes),
            read_committed: replica.is_none() && request.isolation_level == READ_COMMITTED,
            replica,
            broker_epoch,
        }
    }

    fn may_wait(&self) -> bool {
        self.min_bytes > 0 && !self.max_wait.is_zero()
    }

    /// Whether the request waits for its session to report a change, instead of placing a watch on each partition. A
    /// session does not count bytes, so this only works if `MinBytes` is at most 1.
    fn waits_for_session(&self) -> bool {
        self.session.is_some() && self.min_bytes <= 1
    }

    /// Opens or updates the fetch session, if there is one, and selects the partitions to read.
    fn select_partitions(&mut self, request: &FetchRequest) -> Result<(), ErrorCode> {
        let by_id = self.context.api_version >= 13;
        let key =
            |topic_id: Uuid, topic: &Str, partition: i32| SessionKey { topic_id, topic: topic.clone(), partition };
        let is_sessionless = request.session_id == 0 && request.session_epoch == FINAL_EPOCH;
        let listed = request.topics.iter().flat_map(|topic| {
            // A session outlives the request, so it needs a copy of the name that does not pin the request's buffer.
            let name = if by_id || is_sessionless { topic.topic.clone() } else { topic.topic.detached() };
            topic.partitions.iter().map(move |part| (key(topic.topic_id, &name, part.partition), partition_fetch(part)))
        });
        if is_sessionless {
            self.add_listed_partitions(listed.collect());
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
        if request.topics.iter().any(|topic| topic.topic.len() > MAX_TOPIC_NAME_BYTES) {
            // Sessions must not store oversized names, so close the session and do not open a new one.
            sessions.cache(|cache| cache.close(session.id));
            session.epoch = if session.epoch == INITIAL_EPOCH { FINAL_EPOCH } else { session.epoch };
        }

        let fetch_context = sessions.begin(self.context.arrival, &mut session);
        match fetch_context {
            FetchContext::Refused(error) => return Err(error),
            FetchContext::Sessionless => self.add_listed_partitions(session.listed.into()),
            FetchContext::Full(handle) | FetchContext::Incremental(handle) => {
                let is_new = matches!(fetch_context, FetchContext::Full(_));
                self.session = Some(SessionGuard::new(sessions, handle, is_new));

                // Register as waiting before looking at the session, so that no change in between is missed.
                if self.session_to_wait_for().is_some() {
                    sessions.announce(handle);
                }
                self.add_session_partitions();

                if !is_new && self.replica.is_none() && self.session_memory.is_excessive() {
                    // Memory is exhausted. Without its session the consumer must list all partitions again, and that
                    // larger request waits until there is memory for it.
                    self.broker.shards.sessions().cache(|cache| cache.close(handle.id));
                    return Err(ErrorCode::FetchSessionIdNotFound);
                }
            }
        }
        Ok(())
    }

    /// Selects all partitions of a request without a session.
    fn add_listed_partitions(&mut self, mut listed: ListedPartitions) {
        if !listed.is_sorted_by(|(a, _), (b, _)| a < b) {
            listed = deduplicate_partitions(listed);
        }
        let image = self.broker.image.load();
        self.partitions.reserve_exact(listed.len());
        for (key, requested) in listed {
            self.add_partition(&image, key, &requested, None);
        }
    }

    /// Selects the partitions of the session that have to be read.
    fn add_session_partitions(&mut self) {
        let Some(guard) = &self.session else { return };
        let id = guard.handle.id;

        // Unchanged partitions are normally skipped. They are read as well in three cases:
        // - `MinBytes` is above 1, so the request needs a watch on each partition.
        // - The version is below 11, so only the leader may respond. An earlier request of the session may have had a
        //   newer version, and have found nothing new on this broker as a follower.
        // - ACLs apply, and a permission may have been revoked since the previous request.
        let is_restricted = self.limits.as_ref().is_some_and(|limits| limits.permissions.are_restricted());
        let reads_all = self.min_bytes > 1 || self.context.api_version <= 10 || is_restricted;
        let mut due = SmallVec::<_, 2>::new();
        guard.sessions.cache(|cache| {
            cache.set_isolation_level(id, self.read_committed);
            cache.visit(id, reads_all, |part| due.push(part));
        });
        if due.is_empty() {
            return;
        }

        if !guard.is_new {
            self.session_memory.set(due.len() * ENTRY_BYTES);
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
            self.add_partition(&image, key, &part.asked, Some(SessionEntry { session: id, rank: part.rank }));
        }
    }

    /// Authorizes and looks up one partition, and prepares the read for its shard unless the partition has an error.
    fn add_partition(
        &mut self,
        image: &Image,
        key: SessionKey,
        requested: &PartitionFetch,
        place: Option<SessionEntry>,
    ) {
        let version = self.context.api_version;
        let waits_for_session = self.waits_for_session();
        let allowed = self.limits.as_ref().map_or(Ok(()), |limits| limits.authorize_read(image, &key, version >= 13));
        let found =
            allowed.and_then(|()| find_partition(image, version >= 13, &key.topic, key.topic_id, key.partition));

        let mut part = FetchedPartition {
            key,
            place,
            id: found.as_ref().ok().map(|resolved| resolved.id),
            error: ErrorCode::None,
            max_bytes: non_negative_size(i64::from(requested.max_bytes)),
            shard: 0,
            request: None,
            read: None,
        };

        match found {
            Err(error) => part.error = error,
            Ok(_) if requested.max_bytes < 0 || self.has_negative_max_bytes => {
                part.error = ErrorCode::UnknownServerError;
            }
            Ok(resolved) => {
                let node = self.broker.config.node_id;
                if version <= 10
                    && self.min_bytes <= 1
                    && self.session.as_ref().is_some_and(|guard| !guard.is_new)
                    && image.partition(resolved.id).is_some_and(|it| it.leader != node && it.replicas.contains(&node))
                {
                    instrument::sometimes!("old_incremental_fetch_at_follower");
                }

                let request = FetchPart {
                    part: self.sent_indexes.len(),
                    partition: resolved.id,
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
                part.shard = self.requests.add(&self.broker.shards, &resolved, request);
                part.request = Some(request);
                self.sent_indexes.push(self.partitions.len());
            }
        }
        self.partitions.push(part);
    }

    /// Whether the request can be answered without asking a shard.
    fn can_respond_at_once(&self) -> bool {
        if !self.sent_indexes.is_empty() {
            return false;
        }

        // Nothing needs to be read, so only unchanged partitions of a session are a reason to wait. The selected
        // partitions have all failed, for example because they do not exist.
        !self.may_wait() || self.session.as_ref().is_none_or(|guard| guard.len() == self.partitions.len())
    }

    /// The session that will wake this request when a partition changes, if the request waits in that way.
    fn session_to_wait_for(&self) -> Option<&SessionGuard> {
        match &self.session {
            Some(session) if self.may_wait() && self.waits_for_session() => Some(session),
            _ => None,
        }
    }
}

/// The partitions that a request lists, each with its fetch parameters.
type ListedPartitions = SmallVec<(SessionKey, PartitionFetch), 2>;

/// Removes duplicates. As in Kafka, a repeated partition keeps its first position and its last fetch parameters.
fn deduplicate_partitions(listed: ListedPartitions) -> ListedPartitions {
    let mut positions = SortedMap::new();
    let mut unique = ListedPartitions::new();
    for (key, requested) in listed {
        match *positions.entry(key.clone()).or_insert(unique.len()) {
            place if place < unique.len() => unique[place].1 = requested,
            _ => unique.push((key, requested)),
        }
    }
    unique
}

fn partition_fetch(part: &FetchPartition) -> PartitionFetch {
    PartitionFetch {
        offset: Offset(part.fetch_offset),
        log_start_offset: Offset(part.log_start_offset),
        // Any negative epoch means "no epoch".
        current_leader_epoch: LeaderEpoch(part.current_leader_epoch.max(-1)),
        last_fetched_epoch: LeaderEpoch(part.last_fetched_epoch.max(-1)),
        max_bytes: part.partition_max_bytes,
    }
}

/// The live brokers in a rack. Empty if this broker is in that rack itself, or if `replica.selector.class` is not
/// rack-aware.
fn brokers_in_rack(broker: &HandlerContext, rack: &Str) -> Arc<[NodeId]> {
    let config = &broker.config;
    if !config.rack_aware_reads || rack.is_empty() || config.rack.as_deref() == Some(rack.as_str()) {
        return Arc::default();
    }

    let image = broker.image.load();
    let in_rack = image.brokers().filter(|broker| !broker.fenced && broker.rack.as_ref() == Some(rack));
    in_rack.map(|broker| broker.id).collect()
}

/// Converts a byte count from a request or a property, treating negative values as 0.
pub(super) fn non_negative_size(number: i64) -> usize {
    usize::try_from(number.max(0)).unwrap_or(usize::MAX)
}

/// A response with only a top-level error.
fn error_response(error: ErrorCode, session_id: SessionId) -> FetchResponse {
    FetchResponse { error_code: error.code(), session_id, ..FetchResponse::default() }
}
