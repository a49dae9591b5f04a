//! A model of fetch sessions (KIP-227), and the rules for them.
//!
//! An incremental Fetch names only the partitions that have changed. The model supplies the other partitions of the
//! session to the rules in `fetch.rs`.

use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use collections::SortedMap;
use history_checks::{Reason, Violation};
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::run_time::Time;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::checks::partitions::offsets::diverges;
use crate::checks::partitions::roles::Requirement;
use crate::display::{LabelledPair, ValueOr};
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::partitions::{PartitionKey, Partitioned};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::reasons::{BATCH_REMOVED, THROTTLED};

rules! {
    /// Applies to Fetch. Checks the session's id.
    UNKNOWN_SESSION = "stale-refused/unknown-session", "a broker accepted a fetch session id that it never created";
    /// Applies to Fetch.
    NEXT_EPOCH = "fetch-sessions/next-epoch", "a broker rejected the correct next fetch session epoch";
    /// Applies to Fetch. Checks the session's epoch.
    SESSION_EPOCH = "stale-refused/session-epoch", "a broker accepted the wrong fetch session epoch";
    /// A response must not include a partition that the client removed from the session or never added.
    FOREIGN_PARTITION = "fetch-sessions/foreign-partition",
        "a Fetch response includes a partition that is not in the fetch session";
    /// Partitions with records take turns. A partition waits for at most 2n + 2 responses, where n is the largest size
    /// of the session during the wait.
    STARVATION = "fetch-sessions/starvation",
        "a partition in a fetch session was starved while other partitions returned records";
    /// A response must include each partition that has records, an error, a diverging epoch, a new high watermark or a
    /// new log start offset.
    CHANGE_OMITTED = "fetch-sessions/news-left-out",
        "an incremental Fetch response omitted a partition that had changed";
}

history_checks::reasons! {
    /// Used by `fetch-sessions`. Covers one Fetch that is answered without any partition. The response may be early,
    /// but never late. `quotas-kept` checks the throttle time.
    FETCH_THROTTLED_BY_QUOTA: ByDesign = "fetch-throttled-by-quota",
        "a quota throttled the Fetch, so the response was empty";
}

/// How many partitions of a session are examined for each response. In a larger session the partitions take turns.
const MAX_EXAMINED_PARTITIONS: usize = 16;

/// Skips a rule because the model no longer knows the session's state.
const SESSION_UNTRACKED: Skip = Skip::Unchecked(Guarantee::FetchSessions, Unknown::FetchSession);

/// One partition of a Fetch response, together with what the request or its session asked for.
pub struct PartitionResponse<'a> {
    pub key: PartitionKey,
    pub replica: Option<&'a Replica>,
    pub requested: PartitionRequest,
    pub data: &'a PartitionData,
}

/// The sender of a Fetch: a consumer or a follower.
#[derive(Clone, Copy)]
pub struct Fetcher {
    /// The follower's node id; [`NodeId::NONE`] for a consumer.
    pub replica: NodeId,
    pub reads_committed: bool,
    needs_leader: bool,
}

impl Fetcher {
    pub fn of(request: &FetchRequest, version: i16) -> Self {
        let replica = NodeId(request.replica_id.max(request.replica_state.replica_id).max(-1));
        let reads_committed = replica.is_none() && request.isolation_level == 1;
        // Consumers may fetch from followers from version 11 on (KIP-392).
        Self { replica, reads_committed, needs_leader: !replica.is_none() || version <= 10 }
    }

    pub const fn requirement(self, requested: &PartitionRequest) -> Requirement {
        Requirement {
            epoch: requested.leader_epoch,
            needs_leader: self.needs_leader,
            may_reject: !self.replica.is_none(),
        }
    }

    /// Returns an exemption if the leader has throttled this follower at or after the time `from`.
    pub(crate) fn throttle_exemption(self, replica: &Replica, from: Time) -> Option<Reason> {
        let is_throttled = replica.throttled_at.get(&self.replica).is_some_and(|at| *at >= from);
        is_throttled.then_some(THROTTLED)
    }

    /// The earliest time, not before `from`, since which this reader could certainly read a record at `offset`.
    /// `last_stable` is the last stable offset in the response, or -1.
    pub(crate) fn has_records_since(
        self,
        replica: &Replica,
        from: Time,
        offset: Offset,
        last_stable: i64,
    ) -> Option<Time> {
        if !self.replica.is_none() {
            replica.end.holds_since(from, |end| *end > offset)
        } else if self.reads_committed {
            (last_stable > offset.0).then(|| replica.high_watermark.since().max(from))
        } else {
            replica.high_watermark.holds_since(from, |end| *end > offset)
        }
    }
}

/// The fields of a Fetch request for one partition.
#[derive(Clone, Copy)]
pub struct PartitionRequest {
    pub offset: Offset,
    pub log_start: Offset,
    pub leader_epoch: i32,
    pub last_fetched_epoch: i32,
    pub max_bytes: i32,
}

impl PartitionRequest {
    const fn of(part: &FetchPartition) -> Self {
        Self {
            offset: Offset(part.fetch_offset),
            log_start: Offset(part.log_start_offset),
            leader_epoch: part.current_leader_epoch,
            last_fetched_epoch: part.last_fetched_epoch,
            max_bytes: part.partition_max_bytes,
        }
    }
}

/// The partitions of one Fetch.
#[derive(Default)]
pub struct FetchPartitions<'a> {
    /// The partitions in the response, in their order there.
    pub responses: Vec<PartitionResponse<'a>>,
    /// The partitions that were requested but are not in the response.
    pub omitted: Vec<(Option<&'a Replica>, PartitionRequest)>,
    /// Whether the two lists together have all partitions of the request and its session.
    pub is_complete: bool,
}

/// Whether the partition was read normally, without an error, a diverging epoch or a preferred read replica.
pub(crate) const fn is_normal_read(data: &PartitionData) -> bool {
    data.error_code == 0 && data.diverging_epoch.epoch < 0 && data.preferred_read_replica < 0
}

/// Whether the response has a throttle time instead of any partitions. C-QUOTA checks that the throttling was
/// justified.
const fn is_throttled_by_quota(response: &FetchResponse) -> bool {
    response.throttle_time_ms > 0 && response.responses.is_empty()
}

/// Counts an exemption for a throttled response, and returns all partitions as omitted. The response time is still
/// checked.
fn exempt_throttled_response<'a>(
    exchange: &Exchange<'a>,
    requested: impl Iterator<Item = (PartitionKey, PartitionRequest)>,
) -> FetchPartitions<'a> {
    exchange.exempt(Guarantee::FetchSessions, FETCH_THROTTLED_BY_QUOTA);
    FetchPartitions {
        omitted: requested.map(|(key, requested)| (key.replica(exchange), requested)).collect(),
        ..FetchPartitions::default()
    }
}

/// The number of record bytes that the response has for this partition.
pub(crate) fn records_size(data: &PartitionData) -> usize {
    data.records.as_ref().map_or(0, protocol::Chunks::len)
}

/// One partition of a fetch session.
struct SessionPartition {
    requested: PartitionRequest,
    /// The high watermark and the log start offset that the client was last sent.
    known_offsets: Option<(Offset, Offset)>,
    /// The number of the last response that included the partition.
    last_response: u64,
    starvation: StarvationCount,
}

/// How long a partition with available records has been waiting for its turn.
#[derive(Default)]
struct StarvationCount {
    /// How many consecutive responses had records of other partitions, but none of this partition.
    passed_over: usize,
    /// In how many of those responses the leader had throttled this partition.
    throttled: usize,
    /// The largest size of the session during the wait. Partitions that had their turn may have been removed since.
    max_session_size: usize,
}

#[derive(Default)]
struct Session {
    /// The session epoch that the next request must have.
    epoch: i32,
    /// The number of requests that the broker has read but not answered.
    unanswered: u32,
    /// Whether the model has lost track of the session, because requests overlapped or a request got no response.
    is_untracked: bool,
    entries: SortedMap<PartitionKey, SessionPartition>,
    response_count: u64,
    /// The partition after which the next examination continues.
    last_examined: Option<PartitionKey>,
    /// A violation in the last response. It is reported only if the next response shows that the session was not
    /// evicted.
    suspected_violation: Option<Violation>,
}

/// The fetch sessions of the running brokers, keyed by node and session id.
#[derive(Default)]
pub struct Sessions(SortedMap<(NodeId, i32), Session>);

/// Whether the request is a full Fetch. The session epoch 0 asks for a new session, and -1 for none.
const fn is_full_fetch(request: &FetchRequest) -> bool {
    matches!(request.session_epoch, -1 | 0)
}

impl Sessions {
    pub(crate) fn forget_node(&mut self, node: NodeId) {
        self.0.retain(|(broker, _), _| *broker != node);
    }

    /// Records a Fetch that the broker has read.
    pub fn record_request(&mut self, node: NodeId, request: &FetchRequest) {
        if let Some(session) = self.0.get_mut(&(node, request.session_id)) {
            session.unanswered += 1;
            // A full Fetch closes the session that it names.
            if is_full_fetch(request) {
                *session = Session { epoch: session.epoch, is_untracked: true, ..Session::default() };
            }
        }
    }

    /// Checks the session id and epoch of a response. Returns its partitions, unless the model has lost track of the
    /// session.
    pub(crate) fn check_response<'a>(
        &mut self,
        exchange: &Exchange<'a>,
        request: &'a FetchRequest,
        response: &'a FetchResponse,
    ) -> RuleResult<FetchPartitions<'a>> {
        let error = ErrorCode::from_code(response.error_code);
        if is_full_fetch(request) {
            return error.is_ok().then(|| self.apply_full_fetch(exchange, request, response)).or_not_applicable();
        }

        let session = self.0.get_mut(&(exchange.node.id, request.session_id));
        let expected = session.as_ref().map(|session| session.epoch);
        let detail = format_args!(
            "{error} for session {} epoch {}, while the next epoch is {}",
            request.session_id,
            request.session_epoch,
            ValueOr(expected, "none: there is no such session")
        );
        let is_known = session.is_some() || !error.is_ok();
        exchange.require(is_known, UNKNOWN_SESSION, detail);
        let session = session.or_not_applicable()?;
        if session.is_untracked {
            return Err(if error.is_ok() { SESSION_UNTRACKED } else { Skip::NotApplicable });
        }

        let is_only_request = session.unanswered == 1;
        session.unanswered = session.unanswered.saturating_sub(1);
        let is_next = request.session_epoch == session.epoch;
        if !error.is_ok() {
            let is_wrong = is_only_request && is_next && error == ErrorCode::InvalidFetchSessionEpoch;
            exchange.require(!is_wrong, NEXT_EPOCH, detail);
            return Err(Skip::NotApplicable);
        }

        // When requests overlap, the broker may have handled one whose response has not been written yet.
        let may_be_next = is_next || !is_only_request && request.session_epoch > session.epoch;
        exchange.require(may_be_next, SESSION_EPOCH, detail);
        if !is_only_request || !is_next {
            *session = Session { is_untracked: true, ..Session::default() };
            return Err(SESSION_UNTRACKED);
        }

        if let Some(violation) = session.suspected_violation.take() {
            exchange.record_violation(Guarantee::FetchSessions, violation);
        }
        Ok(session.apply_exchange(exchange, request, response))
    }

    /// Pairs the partitions of a full Fetch with their responses, and starts a session if the broker has created one.
    fn apply_full_fetch<'a>(
        &mut self,
        exchange: &Exchange<'a>,
        request: &'a FetchRequest,
        response: &'a FetchResponse,
    ) -> FetchPartitions<'a> {
        if is_throttled_by_quota(response) {
            return exempt_throttled_response(
                exchange,
                request.parts().map(|(key, part)| (key, PartitionRequest::of(part))),
            );
        }
        let pairs = exchange.pair_partitions(request, response);
        if response.session_id != 0 {
            let mut session = Session::default();
            session.apply_exchange(exchange, request, response);
            self.0.insert((exchange.node.id, response.session_id), session);
        }
        let responses: Vec<_> = pairs
            .into_iter()
            .map(|it| PartitionResponse {
                replica: it.key.replica(exchange),
                key: it.key,
                requested: PartitionRequest::of(it.requested),
                data: it.result,
            })
            .collect();
        FetchPartitions {
            is_complete: responses.len() == response.parts().count(),
            responses,
            ..FetchPartitions::default()
        }
    }
}

impl Session {
    /// Updates the session with a request and its response, and checks which partitions the response includes.
    fn apply_exchange<'a>(
        &mut self,
        exchange: &Exchange<'a>,
        request: &FetchRequest,
        response: &'a FetchResponse,
    ) -> FetchPartitions<'a> {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        self.response_count += 1;

        // The request adds or updates partitions, and an incremental request may also remove some.
        for (key, part) in request.parts() {
            let requested = PartitionRequest::of(part);
            let entry = self.entries.entry(PartitionKey { name: key.name.detached(), ..key });
            let new_entry = SessionPartition {
                requested,
                known_offsets: None,
                last_response: 0,
                starvation: StarvationCount::default(),
            };
            entry.or_insert(new_entry).requested = requested;
        }
        if self.response_count > 1 {
            for topic in &request.forgotten_topics_data {
                for partition in &topic.partitions {
                    self.entries.remove(&PartitionKey::new(&topic.topic, topic.topic_id, *partition));
                }
            }
        }

        // The response may include each partition of the session at most once.
        let mut fetched = FetchPartitions::default();
        let has_records = response.parts().any(|(_, data)| records_size(data) > 0);
        for (key, data) in response.parts() {
            let entry = self.entries.get_mut(&key).filter(|entry| entry.last_response < self.response_count);
            exchange.require(entry.is_some(), FOREIGN_PARTITION, format_args!("{key}"));
            let Some(entry) = entry else { continue };
            entry.last_response = self.response_count;
            entry.known_offsets =
                (data.error_code == 0).then_some((Offset(data.high_watermark), Offset(data.log_start_offset)));
            if records_size(data) > 0 || data.error_code != 0 {
                entry.starvation = StarvationCount::default();
            }
            fetched.responses.push(PartitionResponse {
                replica: key.replica(exchange),
                key,
                requested: entry.requested,
                data,
            });
        }

        if is_throttled_by_quota(response) {
            return exempt_throttled_response(
                exchange,
                self.entries.iter().map(|(key, entry)| (key.clone(), entry.requested)),
            );
        }
        let fetcher = Fetcher::of(request, exchange.request.version);
        self.check_omitted_partitions(exchange, fetcher, has_records, &mut fetched);
        fetched
    }

    /// Checks that no partition is starved, and that the partitions which the response omits had nothing to report.
    fn check_omitted_partitions<'a>(
        &mut self,
        exchange: &Exchange<'a>,
        fetcher: Fetcher,
        has_records: bool,
        fetched: &mut FetchPartitions<'a>,
    ) {
        let partitions = self.entries.len();
        fetched.is_complete = partitions <= MAX_EXAMINED_PARTITIONS;
        let after = self.last_examined.take().map_or(Unbounded, Excluded);
        for (count, (key, entry)) in
            self.entries.range_mut((after, Unbounded)).take(MAX_EXAMINED_PARTITIONS).enumerate()
        {
            if count + 1 == MAX_EXAMINED_PARTITIONS && partitions > MAX_EXAMINED_PARTITIONS {
                self.last_examined = Some(key.clone());
            }
            let Some(replica) = key.replica(exchange) else { continue };
            let context = exchange.context.with_partition(&replica.partition);
            let offset = entry.requested.offset;
            let just_before = exchange.read_at - Duration::from_nanos(1);
            let had_records_at =
                |offset| fetcher.has_records_since(replica, just_before, offset, -1) == Some(just_before);
            let has_pending_records = had_records_at(replica.last_possible_gap(offset));
            let throttled =
                if has_pending_records { fetcher.throttle_exemption(replica, exchange.read_at) } else { None };

            // Count the responses that passed over this partition although it had records.
            let starvation = &mut entry.starvation;
            if has_pending_records && has_records {
                starvation.max_session_size = starvation.max_session_size.max(partitions);
                starvation.passed_over += 1;
                starvation.throttled += usize::from(throttled.is_some());
            } else if throttled.is_none() {
                *starvation = StarvationCount::default();
            }
            let max_passed_over = 2 * starvation.max_session_size + 2;
            context.require_unless(
                !has_records || starvation.passed_over <= max_passed_over,
                (starvation.passed_over - starvation.throttled <= max_passed_over).then_some(THROTTLED),
                STARVATION,
                format_args!("{} responses in a row omitted offset {offset}", starvation.passed_over),
            );
            if entry.last_response == self.response_count {
                continue;
            }

            // The response has omitted the partition, which is correct only if the client already knows its state.
            fetched.omitted.push((Some(replica), entry.requested));
            let knows_offsets = entry.known_offsets.is_some_and(|(high_watermark, start)| {
                replica.high_watermark.possibly_held(exchange.read_at, |it| *it == high_watermark)
                    && replica.start.possibly_held(exchange.read_at, |it| *it == start)
            });
            let is_served = replica
                .role
                .possibly_held(exchange.read_at, |role| fetcher.requirement(&entry.requested).is_met_by(role));
            let diverges = diverges(exchange, replica, LeaderEpoch(entry.requested.last_fetched_epoch), offset);
            let has_other_change = !knows_offsets || !is_served || diverges;
            if has_other_change || has_pending_records && !has_records {
                let detail = format_args!(
                    "the fetch is at offset {offset} in epoch {} and knows {}; the replica is {} with \
                     start {}, high watermark {} and end {}",
                    entry.requested.leader_epoch,
                    ValueOr(
                        entry.known_offsets.map(|known| LabelledPair(["high watermark", "start"], known)),
                        "no high watermark"
                    ),
                    replica.role.now(),
                    replica.start.now(),
                    replica.high_watermark.now(),
                    replica.end.now()
                );
                let exemption = if has_other_change {
                    None
                } else {
                    throttled.or(replica.damage.read_exemption(offset, exchange.read_at))
                };
                match exemption {
                    None => self.suspected_violation = Some(context.build_violation(CHANGE_OMITTED, detail)),
                    exemption => context.require_unless(false, exemption, CHANGE_OMITTED, detail),
                }
            } else if !has_records && had_records_at(offset) {
                context.exempt(Guarantee::FetchSessions, BATCH_REMOVED);
            }
        }
    }
}
