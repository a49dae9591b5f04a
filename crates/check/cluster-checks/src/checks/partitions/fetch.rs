//! The rules for Fetch: a response must match the replica's state, and must be sent when records are available or
//! `MaxWaitMs` has passed.

use std::time::Duration;

use history::Seconds;
use history::hosts::HostOf;
use history_checks::Reason;
use protocol::batch::Batches;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_response::PartitionData;
use protocol::run_time::nanos;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::checks::partitions::aborted;
use crate::checks::partitions::offsets::{check_epoch_end, check_last_stable, diverges, epoch_end};
use crate::checks::partitions::roles::Roles;
use crate::checks::partitions::sessions::{
    FetchPartitions, Fetcher, PartitionRequest, PartitionResponse, is_normal_read, records_size,
};
use crate::display::{ValueOr, hosts};
use crate::model::node::limits::millis;
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::RuleResult;
use crate::reasons::BATCH_REMOVED;

rules! {
    /// Deadline for any Fetch: `MaxWaitMs`.
    FETCH_WAIT = "answered-in-time/fetch-wait", "a Fetch request was held for longer than its MaxWaitMs";
    /// A Fetch for idle partitions must wait for `MaxWaitMs` or 100 ms, whichever is shorter.
    EARLY_EMPTY_FETCH = "answered-in-time/early-empty-fetch",
        "Fetch returned an empty response before MaxWaitMs had passed";
    /// Applies to Fetch. Checks the offset.
    OFFSET_OUTSIDE_LOG = "responses-match-state/offset-outside-log",
        "Fetch did not return OFFSET_OUT_OF_RANGE for an offset outside the log", tags: [DataLoss, Offsets, Outside];
    /// Applies to Fetch.
    OFFSET_IN_RANGE = "valid-accepted/offset-in-range",
        "Fetch returned OFFSET_OUT_OF_RANGE for an offset inside the log", tags: [Offsets];
    /// Applies to Fetch. Checks the high watermark.
    FETCH_HIGH_WATERMARK = "responses-match-state/fetch-high-watermark",
        "Fetch returned a high watermark that differs from the replica's";
    /// Applies to Fetch. Checks the log start offset.
    FETCH_LOG_START = "responses-match-state/fetch-log-start",
        "Fetch returned a log start offset that differs from the replica's";
    /// Applies to Fetch. Checks the preferred replica.
    READ_REPLICA = "responses-match-state/read-replica",
        "Fetch returned a preferred read replica that is not in the ISR";
    /// Applies to Fetch. Checks the diverging epoch.
    DIVERGENCE_MISSED = "responses-match-state/divergence-missed",
        "Fetch did not return DivergingEpoch although the fetcher's log had diverged", tags: [Outside];
    /// Applies to Fetch. Checks the diverging epoch.
    FALSE_DIVERGENCE = "responses-match-state/false-divergence",
        "Fetch returned DivergingEpoch although the fetcher's log matched the leader's", tags: [Outside];
    /// If records are available, Fetch must return at least one batch.
    EMPTY_FETCH = "responses-match-state/empty-fetch", "Fetch returned no records although records were available";
    /// Applies to Fetch. Checks the first batch.
    FIRST_BATCH = "responses-match-state/first-batch",
        "a Fetch response does not start with a complete batch at the fetch offset", tags: [Offsets];
    /// Applies to Fetch. Checks the size limits.
    FETCH_SIZE = "responses-match-state/fetch-size", "a Fetch response exceeds the request's size limit";
    /// Applies to Fetch. Checks the last batch.
    BEYOND_LAST_STABLE = "responses-match-state/beyond-last-stable",
        "a read_committed Fetch returned records beyond the last stable offset",
        tags: [ClientHarm, DataLoss, Offsets, Outside];
    /// Due as soon as records are available.
    WAITING_FETCH = "answered-in-time/waiting-fetch", "a delayed Fetch was not completed when records became available";
}

history_checks::reasons! {
    /// Used by `answered-in-time`. Covers an early, empty response to a Fetch whose session had been evicted when a new
    /// leader epoch woke the Fetch. The exemption ends when the replica reports its new role.
    WOKEN_IN_EVICTED_SESSION: Exemption = "new-epoch-in-evicted-session",
        "a leader epoch change woke a Fetch whose session had been evicted";
}

/// A broker that is short of memory answers a waiting Fetch after this time, even if `MaxWaitMs` is longer.
const MAX_WAIT_WHEN_LOW_ON_MEMORY: Duration = Duration::from_millis(100);

/// Checks each partition of a Fetch response, and then the time at which the response was sent.
pub(crate) fn check_response(
    exchange: &Exchange<'_>,
    roles: &mut Roles,
    request: &FetchRequest,
    fetched: &FetchPartitions<'_>,
) {
    let fetcher = Fetcher::of(request, exchange.request.version);
    let mut remaining_bytes = usize::try_from(request.max_bytes).unwrap_or(0);
    let mut is_first_with_records = true;

    // The whole request waits while one of its replicas opens its log or starts a leader epoch, so the deadline
    // restarts then.
    let mut context = exchange.context;
    for replica in replicas(fetched).flatten().filter(|replica| replica.role.since() > exchange.read_at) {
        context = context.with_restart(exchange.clock().last_restart_of(&replica.partition));
    }
    let exchange = &Exchange { context, ..*exchange };

    for PartitionResponse { key, requested, data, .. } in &fetched.responses {
        // As in Kafka, a negative size gets UNKNOWN_SERVER_ERROR.
        if requested.max_bytes < 0 || request.max_bytes < 0 {
            continue;
        }
        let error = exchange.check_partition_error(data.error_code);
        let Some(replica) = roles.check_partition_result(exchange, key, error, fetcher.requirement(requested)) else {
            continue;
        };
        let part = FetchedPartition {
            exchange: exchange.with_partition(&replica.partition),
            fetcher,
            replica,
            requested,
            data,
        };
        part.check_offset_range(error);
        if error.is_ok() {
            part.check_offsets();
            exchange.count_if_unchecked(part.check_divergence());
            part.check_records(remaining_bytes, is_first_with_records, fetched);
            if fetcher.reads_committed {
                aborted::check_aborted_transactions(&part.exchange, replica, requested.offset, data);
            }
            part.check_prompt_completion(request);
        }
        remaining_bytes = remaining_bytes.saturating_sub(records_size(data));
        is_first_with_records &= records_size(data) == 0;
    }

    let max_wait = millis(request.max_wait_ms);
    exchange.require_within(exchange.unblocked_at, max_wait, FETCH_WAIT, format_args!("{}", Seconds(nanos(max_wait))));
    // A Fetch waits only if both `MinBytes` and `MaxBytes` are positive.
    if request.min_bytes.min(request.max_bytes) > 0 && is_idle(exchange, fetched) {
        exchange.require_unless(
            exchange.may_have_expired(exchange.read_at, max_wait.min(MAX_WAIT_WHEN_LOW_ON_MEMORY)),
            why_woken(exchange, fetched),
            EARLY_EMPTY_FETCH,
            format_args!("the request's time limit is {}", Seconds(nanos(max_wait))),
        );
    }
}

/// The node's replica for each partition of the Fetch; `None` where the node has no replica.
fn replicas<'a>(fetched: &FetchPartitions<'a>) -> impl Iterator<Item = Option<&'a Replica>> {
    fetched.responses.iter().map(|it| it.replica).chain(fetched.omitted.iter().map(|(replica, _)| *replica))
}

/// Whether nothing happened to any partition during the request, so that only the timeout may complete the Fetch.
fn is_idle(exchange: &Exchange<'_>, fetched: &FetchPartitions<'_>) -> bool {
    let is_unchanged = |replica: &Replica| {
        let changes = [replica.role.since(), replica.start.since(), replica.end.since(), replica.truncated_at];
        changes.into_iter().chain([replica.high_watermark.since()]).all(|at| at < exchange.read_at)
    };
    fetched.is_complete
        && fetched.responses.iter().all(|it| is_normal_read(it.data) && records_size(it.data) == 0)
        && fetched.responses.len() + fetched.omitted.len() > 0
        && replicas(fetched).all(|replica| replica.is_some_and(is_unchanged))
}

/// The exemption for an early, empty response after a leader epoch change.
///
/// A new leader epoch wakes a waiting Fetch at once, but the replica reports its new role only when it is ready to
/// serve. A Fetch that reads the partition again waits for that report. A Fetch whose session was evicted has no
/// partitions to read, so its response may come first.
fn why_woken(exchange: &Exchange<'_>, fetched: &FetchPartitions<'_>) -> Option<Reason> {
    let is_outdated = |replica: &Replica| exchange.model.leader_epoch_outdated_since(exchange.node, replica).is_some();
    let was_evicted = exchange.model.has_lost_session(exchange.node.id, exchange.request);
    (was_evicted && replicas(fetched).flatten().any(is_outdated)).then_some(WOKEN_IN_EVICTED_SESSION)
}

/// The request and the response for one partition of a Fetch.
struct FetchedPartition<'a> {
    exchange: Exchange<'a>,
    fetcher: Fetcher,
    replica: &'a Replica,
    requested: &'a PartitionRequest,
    data: &'a PartitionData,
}

impl FetchedPartition<'_> {
    /// Checks that OFFSET_OUT_OF_RANGE is returned exactly for offsets outside the log.
    fn check_offset_range(&self, error: ErrorCode) {
        let Self { exchange, replica, requested, .. } = self;
        let offset = requested.offset;
        let detail = format_args!(
            "{error} for offset {offset}; the log range is {}..{}",
            replica.start.now(),
            replica.end.now()
        );
        let above_start = |start: &Offset| *start <= offset;
        let below_end = |end: &Offset| offset <= *end;
        if is_normal_read(self.data) {
            let is_inside = replica.start.possibly_held(exchange.read_at, above_start)
                && replica.end.possibly_held(exchange.read_at, below_end);
            exchange.require(is_inside, OFFSET_OUTSIDE_LOG, detail);
        } else if error == ErrorCode::OffsetOutOfRange {
            let knows_epoch = requested.last_fetched_epoch < 0
                || replica.role.always_held(exchange.read_at, |role| {
                    role.is_leader() && requested.last_fetched_epoch <= role.epoch.0
                });
            let is_inside = replica.start.always_held(exchange.read_at, above_start)
                && replica.end.always_held(exchange.read_at, below_end);
            exchange.require(!is_inside || !knows_epoch, OFFSET_IN_RANGE, detail);
        }
    }

    /// Checks the high watermark, the log start offset, the last stable offset and the preferred read replica.
    fn check_offsets(&self) {
        let Self { exchange, replica, data, .. } = self;
        exchange.require(
            replica.high_watermark.possibly_held(exchange.read_at, |it| it.0 == data.high_watermark),
            FETCH_HIGH_WATERMARK,
            format_args!("got {}, expected {}", data.high_watermark, replica.high_watermark.now()),
        );
        exchange.require(
            exchange.request.version < 5
                || replica.start.possibly_held(exchange.read_at, |it| it.0 == data.log_start_offset),
            FETCH_LOG_START,
            format_args!("got {}, expected {}", data.log_start_offset, replica.start.now()),
        );

        let high_watermark = Offset(data.high_watermark);
        let last_stable = Offset(data.last_stable_offset);
        exchange.count_if_unchecked(check_last_stable(exchange, replica, last_stable, high_watermark..=high_watermark));

        if data.preferred_read_replica >= 0 {
            exchange.require(
                replica.isr.possibly_held(exchange.read_at, |isr| isr.contains(&NodeId(data.preferred_read_replica))),
                READ_REPLICA,
                format_args!(
                    "redirected to {}; the ISR is {}",
                    HostOf(data.preferred_read_replica),
                    hosts(replica.isr.now())
                ),
            );
        }
    }

    /// Checks that `DivergingEpoch` is returned exactly if the fetcher's log has diverged, and that its value is
    /// correct.
    fn check_divergence(&self) -> RuleResult {
        let Self { exchange, fetcher, replica, requested, data } = self;
        let last_epoch = LeaderEpoch(requested.last_fetched_epoch);
        let (epoch, end) = epoch_end(exchange, replica, last_epoch)?;
        let diverging_epoch = &data.diverging_epoch;
        let detail = format_args!(
            "the fetcher ends at {} in epoch {last_epoch}; the leader's epoch {epoch} ends at {}",
            requested.offset,
            end.unwrap_or(*replica.end.now())
        );

        let diverges = diverges(exchange, replica, last_epoch, requested.offset);
        if diverging_epoch.epoch < 0 {
            exchange.require(!diverges, DIVERGENCE_MISSED, detail);
            return Ok(());
        }

        // A follower whose fetch offset has been compacted may have missed a marker or a tombstone. The leader then
        // returns the end offset 0, so that the follower copies the whole log again.
        let is_behind_compaction = exchange.leader_log(replica)?.log.is_removed(requested.offset);
        if is_behind_compaction
            && !fetcher.replica.is_none()
            && diverging_epoch.epoch == requested.last_fetched_epoch
            && diverging_epoch.end_offset == 0
        {
            exchange.exempt(Guarantee::ResponsesMatchState, BATCH_REMOVED);
            return Ok(());
        }

        let may_diverge =
            diverges || end.is_none() && replica.end.possibly_held(exchange.read_at, |end| *end < requested.offset);
        exchange.require(may_diverge, FALSE_DIVERGENCE, detail);
        check_epoch_end(
            exchange,
            replica,
            last_epoch,
            (LeaderEpoch(diverging_epoch.epoch), Offset(diverging_epoch.end_offset)),
        )
    }

    /// Checks the returned batches. `remaining_bytes` is what earlier partitions have left of the request's `MaxBytes`.
    /// `is_first_with_records` is true if no earlier partition returned records.
    fn check_records(&self, remaining_bytes: usize, is_first_with_records: bool, fetched: &FetchPartitions<'_>) {
        let Self { exchange, fetcher, requested, data, .. } = self;
        let offset = requested.offset;
        let Some(records) = data.records.as_ref().filter(|records| !records.is_empty()) else {
            return self.check_empty_result(fetched);
        };

        let mut batches = Batches::new(records.clone()).map_while(Result::ok).map(|batch| batch.header);
        let first = batches.next();
        exchange.require(
            first.map_or(!is_first_with_records, |first| first.last_offset() >= offset),
            FIRST_BATCH,
            format_args!(
                "offset {offset}; the first batch ends at {}",
                ValueOr(first.map(|first| first.last_offset()), "an unknown position (it is incomplete)")
            ),
        );

        // Only the first batch of a response may exceed the size limits (KIP-74).
        let limit = remaining_bytes.min(usize::try_from(requested.max_bytes).unwrap_or(0));
        exchange.require(
            records.len() <= limit
                || is_first_with_records && first.is_some_and(|first| first.total_size() == records.len()),
            FETCH_SIZE,
            format_args!("got {} bytes, expected at most {limit}", records.len()),
        );

        if fetcher.reads_committed
            && let Some(last) = batches.last().or(first)
        {
            exchange.require(
                last.base_offset.0 < data.last_stable_offset,
                BEYOND_LAST_STABLE,
                format_args!("offset {}; the last stable offset is {}", last.base_offset, data.last_stable_offset),
            );
        }
    }

    /// Checks that the partition returned no records only if none were readable, or if other partitions returned some.
    fn check_empty_result(&self, fetched: &FetchPartitions<'_>) {
        let Self { exchange, fetcher, replica, requested, data } = self;
        let offset = requested.offset;
        let readable_end = if fetcher.reads_committed { data.last_stable_offset } else { data.high_watermark };
        let is_readable = |offset: Offset| {
            readable_end > offset.0
                || !fetcher.replica.is_none() && replica.end.always_held(exchange.read_at, |it| *it > offset)
        };

        // Compaction may have removed all readable records. In particular, a truncation that removes a transaction
        // marker can move the last stable offset back into a range of compacted offsets.
        let log = exchange.model.written_log(&replica.partition);
        let ends_in_gap = fetcher.reads_committed
            && log.is_some_and(|log| log.lineage.may_have_gap(exchange.node.id, Offset(readable_end)));
        let removed = (ends_in_gap || !is_readable(replica.last_possible_gap(offset))).then_some(BATCH_REMOVED);

        let others_have_records = || fetched.responses.iter().any(|other| records_size(other.data) > 0);
        if ends_in_gap
            && is_readable(replica.last_possible_gap(offset))
            && is_normal_read(data)
            && !others_have_records()
        {
            instrument::sometimes!("stable_offset_in_compacted_gap");
        }
        exchange.require_unless(
            !is_readable(offset) || !is_normal_read(data) || others_have_records(),
            removed
                .or(replica.damage.read_exemption(offset, exchange.read_at))
                .or(fetcher.throttle_exemption(replica, exchange.read_at)),
            EMPTY_FETCH,
            format_args!("at offset {offset}, with high watermark {}", data.high_watermark),
        );
    }

    /// Checks that a Fetch with a `MinBytes` of at most 1 was completed as soon as this partition had records.
    fn check_prompt_completion(&self, request: &FetchRequest) {
        let Self { exchange, fetcher, replica, requested, data } = self;
        let offset = replica.last_possible_gap(requested.offset);
        if request.min_bytes > 1 || records_size(data) == 0 {
            return;
        }

        // As in Kafka, new records do not wake a Fetch for a topic that the broker did not know when the Fetch arrived.
        if !replica.role.always_held(exchange.read_at, |role| role.topic == replica.partition.topic) {
            instrument::sometimes!("fetch_before_topic_known");
        } else if let Some(since) =
            fetcher.has_records_since(replica, exchange.unblocked_at, offset, data.last_stable_offset)
        {
            let may_wait = exchange.is_in_time(exchange.now, exchange.unblocked_at, millis(request.max_wait_ms));
            let throttled = if may_wait { fetcher.throttle_exemption(replica, exchange.read_at) } else { None };
            exchange.require_within_unless(
                since,
                Duration::ZERO,
                throttled,
                WAITING_FETCH,
                format_args!("at offset {}", requested.offset),
            );
        }
    }
}
