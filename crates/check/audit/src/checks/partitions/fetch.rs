//! Fetch: a response says what the replica had, and leaves when there is something to read or the time is over.

use std::time::Duration;

use check::Reason;
use history::Seconds;
use history::hosts::HostOf;
use protocol::batch::Batches;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_response::PartitionData;
use protocol::run_time::nanos;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::checks::partitions::aborted;
use crate::checks::partitions::offsets::{check_epoch_end, check_last_stable, diverges, epoch_end};
use crate::checks::partitions::roles::Roles;
use crate::checks::partitions::sessions::{Answered, Asked, Fetched, Reader, is_plain, size};
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::Ruling;
use crate::model::node::limits::millis;
use crate::model::replica::Replica;
use crate::reasons::REMOVED;
use crate::words::{Or, hosts};

rules! {
    /// Deadline for any Fetch: `MaxWaitMs`.
    FETCH_WAIT = "answered-in-time/fetch-wait", "a Fetch request was held for longer than its MaxWaitMs";
    /// A Fetch for idle partitions must wait for `MaxWaitMs` or 100 ms, whichever is shorter.
    EARLY_EMPTY_FETCH = "answered-in-time/early-empty-fetch",
        "Fetch returned an empty response before MaxWaitMs had passed";
    /// Applies to Fetch. Checks the offset.
    OFFSET_OUTSIDE_LOG = "responses-match-state/offset-outside-log",
        "Fetch did not return OFFSET_OUT_OF_RANGE for an offset outside the log", tags: [DataLoss, Offsets];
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
        "Fetch did not return DivergingEpoch although the fetcher's log had diverged";
    /// Applies to Fetch. Checks the diverging epoch.
    FALSE_DIVERGENCE = "responses-match-state/false-divergence",
        "Fetch returned DivergingEpoch although the fetcher's log matched the leader's";
    /// Fetch must return at least one batch.
    EMPTY_FETCH = "responses-match-state/empty-fetch", "Fetch returned no records although records were available";
    /// Applies to Fetch. Checks the first batch.
    FIRST_BATCH = "responses-match-state/first-batch",
        "a Fetch response does not start with a complete batch at the fetch offset", tags: [Offsets];
    /// Applies to Fetch. Checks the size limits.
    FETCH_SIZE = "responses-match-state/fetch-size", "a Fetch response exceeds the request's size limit";
    /// Applies to Fetch. Checks the last batch.
    BEYOND_LAST_STABLE = "responses-match-state/beyond-last-stable",
        "a read_committed Fetch returned records beyond the last stable offset", tags: [ClientHarm, DataLoss, Offsets];
    /// Due as soon as records are available.
    WAITING_FETCH = "answered-in-time/waiting-fetch", "a delayed Fetch was not completed when records became available";
}

check::reasons! {
    /// Used by `answered-in-time`. Covers a Fetch whose session was gone when it was woken, and that is answered early
    /// with nothing. The reason ends when that replica has its role.
    WOKEN: Exemption = "new-epoch-in-evicted-session",
        "a leader epoch change woke a Fetch whose session had been evicted";
}

/// A broker that is short of memory lets no Fetch wait longer.
const SCARCE_WAIT: Duration = Duration::from_millis(100);

pub fn judge(x: &Exchange<'_>, roles: &mut Roles, request: &FetchRequest, fetched: &Fetched<'_>) {
    let reader = Reader::of(request, x.request.version);
    let mut room = usize::try_from(request.max_bytes).unwrap_or(0);
    let mut is_first = true;
    // The whole request waits while one of its replicas opens its log or begins an epoch.
    let mut judge = x.judge;
    for replica in replicas(fetched).flatten().filter(|replica| replica.role.since() > x.read_at) {
        judge = judge.restarted(x.clock().restart_of(&replica.partition));
    }
    let x = &Exchange { judge, ..*x };
    for Answered { key, asked, data, .. } in &fetched.answered {
        // As in Kafka, a negative size gets UNKNOWN_SERVER_ERROR.
        if asked.max_bytes < 0 || request.max_bytes < 0 {
            continue;
        }
        let error = x.partition_error(data.error_code);
        let Some(replica) = roles.judge(x, key, error, reader.demand(asked)) else { continue };
        let part = Part { x: x.on(&replica.partition), reader, replica, asked, data };
        part.check_range(error);
        if error.is_ok() {
            part.check_offsets();
            x.count(part.check_divergence());
            part.check_records(room, is_first, fetched);
            if reader.reads_committed {
                aborted::judge(&part.x, replica, asked.offset, data);
            }
            part.check_wait(request);
        }
        room = room.saturating_sub(size(data));
        is_first &= size(data) == 0;
    }
    let max_wait = millis(request.max_wait_ms);
    x.within(x.free_at, max_wait, FETCH_WAIT, format_args!("{}", Seconds(nanos(max_wait))));
    // A Fetch waits for no more bytes than it may get.
    if request.min_bytes.min(request.max_bytes) > 0 && is_idle(x, fetched) {
        x.require_unless(
            x.has_passed(x.read_at, max_wait.min(SCARCE_WAIT)),
            why_woken(x, fetched),
            EARLY_EMPTY_FETCH,
            format_args!("the request's time limit is {}", Seconds(nanos(max_wait))),
        );
    }
}

/// The node's replica of each partition of a Fetch.
fn replicas<'a>(fetched: &Fetched<'a>) -> impl Iterator<Item = Option<&'a Replica>> {
    fetched.answered.iter().map(|it| it.replica).chain(fetched.omitted.iter().map(|(replica, _)| *replica))
}

/// Whether the response has no reason to leave but the time.
fn is_idle(x: &Exchange<'_>, fetched: &Fetched<'_>) -> bool {
    let has_stood_still = |replica: &Replica| {
        let changes = [replica.role.since(), replica.start.since(), replica.end.since(), replica.cut_at];
        changes.into_iter().chain([replica.high_watermark.since()]).all(|at| at < x.read_at)
    };
    fetched.is_complete
        && fetched.answered.iter().all(|it| is_plain(it.data) && size(it.data) == 0)
        && fetched.answered.len() + fetched.omitted.len() > 0
        && replicas(fetched).all(|replica| replica.is_some_and(has_stood_still))
}

/// A new leader epoch ends a wait at once, but a leader reports its role only when it serves. A Fetch that reads the
/// partition again waits for that. One whose session was evicted has nothing to read, and leaves before.
fn why_woken(x: &Exchange<'_>, fetched: &Fetched<'_>) -> Option<Reason> {
    let is_outdated = |replica: &Replica| x.model.outdated_since(x.node, replica).is_some();
    (x.model.has_lost_session(x.node.id, x.request) && replicas(fetched).flatten().any(is_outdated)).then_some(WOKEN)
}

/// One partition of a Fetch.
struct Part<'a> {
    x: Exchange<'a>,
    reader: Reader,
    replica: &'a Replica,
    asked: &'a Asked,
    data: &'a PartitionData,
}

impl Part<'_> {
    fn check_range(&self, error: ErrorCode) {
        let Self { x, replica, asked, .. } = self;
        let offset = asked.offset;
        let detail = format_args!(
            "{error} for offset {offset}; the log range is {}..{}",
            replica.start.now(),
            replica.end.now()
        );
        let above_start = |start: &Offset| *start <= offset;
        let below_end = |end: &Offset| offset <= *end;
        if is_plain(self.data) {
            let is_inside = replica.start.ever(x.read_at, above_start) && replica.end.ever(x.read_at, below_end);
            x.require(is_inside, OFFSET_OUTSIDE_LOG, detail);
        } else if error == ErrorCode::OffsetOutOfRange {
            let knows_epoch = asked.last_epoch < 0
                || replica.role.always(x.read_at, |role| role.leads() && asked.last_epoch <= role.epoch.0);
            let is_inside = replica.start.always(x.read_at, above_start) && replica.end.always(x.read_at, below_end);
            x.require(!is_inside || !knows_epoch, OFFSET_IN_RANGE, detail);
        }
    }

    fn check_offsets(&self) {
        let Self { x, replica, data, .. } = self;
        x.require(
            replica.high_watermark.ever(x.read_at, |it| it.0 == data.high_watermark),
            FETCH_HIGH_WATERMARK,
            format_args!("got {}, expected {}", data.high_watermark, replica.high_watermark.now()),
        );
        x.require(
            x.request.version < 5 || replica.start.ever(x.read_at, |it| it.0 == data.log_start_offset),
            FETCH_LOG_START,
            format_args!("got {}, expected {}", data.log_start_offset, replica.start.now()),
        );
        let high_watermark = Offset(data.high_watermark);
        x.count(check_last_stable(x, replica, Offset(data.last_stable_offset), high_watermark..=high_watermark));
        if data.preferred_read_replica >= 0 {
            x.require(
                replica.isr.ever(x.read_at, |isr| isr.contains(&NodeId(data.preferred_read_replica))),
                READ_REPLICA,
                format_args!(
                    "redirected to {}; the ISR is {}",
                    HostOf(data.preferred_read_replica),
                    hosts(replica.isr.now())
                ),
            );
        }
    }

    fn check_divergence(&self) -> Ruling {
        let Self { x, reader, replica, asked, data } = self;
        let last_epoch = LeaderEpoch(asked.last_epoch);
        let (epoch, end) = epoch_end(x, replica, last_epoch)?;
        let said = &data.diverging_epoch;
        let detail = format_args!(
            "the fetcher ends at {} in epoch {last_epoch}; the leader's epoch {epoch} ends at {}",
            asked.offset,
            end.unwrap_or(*replica.end.now())
        );
        let diverges = diverges(x, replica, last_epoch, asked.offset);
        if said.epoch < 0 {
            x.require(!diverges, DIVERGENCE_MISSED, detail);
            return Ok(());
        }
        // A follower that may have missed a marker or a tombstone has to copy the whole log again.
        let is_behind_compaction = x.led(replica)?.log.is_removed(asked.offset);
        if is_behind_compaction && !reader.replica.is_none() && said.epoch == asked.last_epoch && said.end_offset == 0 {
            x.exempt(Guarantee::State, REMOVED);
            return Ok(());
        }
        let may_diverge = diverges || end.is_none() && replica.end.ever(x.read_at, |end| *end < asked.offset);
        x.require(may_diverge, FALSE_DIVERGENCE, detail);
        check_epoch_end(x, replica, last_epoch, (LeaderEpoch(said.epoch), Offset(said.end_offset)))
    }

    /// `room` is what the partitions before have left of the response's size. `is_first`: they had no records.
    fn check_records(&self, room: usize, is_first: bool, fetched: &Fetched<'_>) {
        let Self { x, reader, replica, asked, data } = self;
        let offset = asked.offset;
        let Some(records) = data.records.as_ref().filter(|records| !records.is_empty()) else {
            let end = if reader.reads_committed { data.last_stable_offset } else { data.high_watermark };
            let reads_beyond = |offset: Offset| {
                end > offset.0 || !reader.replica.is_none() && replica.end.always(x.read_at, |it| *it > offset)
            };
            // A cut that takes a marker lets the last stable offset go back among compacted offsets.
            let log = x.model.written_log(&replica.partition);
            let ends_in_gap =
                reader.reads_committed && log.is_some_and(|log| log.lineage.may_have_gap(x.node.id, Offset(end)));
            let removed = (ends_in_gap || !reads_beyond(replica.last_possible_gap(offset))).then_some(REMOVED);
            let is_crowded_out = || fetched.answered.iter().any(|other| size(other.data) > 0);
            if ends_in_gap && reads_beyond(replica.last_possible_gap(offset)) && is_plain(data) && !is_crowded_out() {
                instrument::sometimes!("stable_offset_in_compacted_gap");
            }
            return x.require_unless(
                !reads_beyond(offset) || !is_plain(data) || is_crowded_out(),
                removed.or(replica.damage.at(offset, x.read_at)).or(reader.throttled(replica, x.read_at)),
                EMPTY_FETCH,
                format_args!("at offset {offset}, with high watermark {}", data.high_watermark),
            );
        };
        let mut batches = Batches::new(records.clone()).map_while(Result::ok).map(|batch| batch.header);
        let first = batches.next();
        x.require(
            first.map_or(!is_first, |first| first.last_offset() >= offset),
            FIRST_BATCH,
            format_args!(
                "offset {offset}; the first batch ends at {}",
                Or(first.map(|first| first.last_offset()), "an unknown position (it is incomplete)")
            ),
        );
        let limit = room.min(usize::try_from(asked.max_bytes).unwrap_or(0));
        x.require(
            records.len() <= limit || is_first && first.is_some_and(|first| first.total_size() == records.len()),
            FETCH_SIZE,
            format_args!("got {} bytes, expected at most {limit}", records.len()),
        );
        if reader.reads_committed
            && let Some(last) = batches.last().or(first)
        {
            x.require(
                last.base_offset.0 < data.last_stable_offset,
                BEYOND_LAST_STABLE,
                format_args!("offset {}; the last stable offset is {}", last.base_offset, data.last_stable_offset),
            );
        }
    }

    fn check_wait(&self, request: &FetchRequest) {
        let Self { x, reader, replica, asked, data } = self;
        let offset = replica.last_possible_gap(asked.offset);
        if request.min_bytes > 1 || size(data) == 0 {
            return;
        }
        // As in Kafka, a Fetch does not wait for a topic that the broker has only learnt of later.
        if !replica.role.always(x.read_at, |role| role.topic == replica.partition.topic) {
            instrument::sometimes!("fetch_before_topic_known");
        } else if let Some(since) = reader.has_records_since(replica, x.free_at, offset, data.last_stable_offset) {
            let may_wait = x.is_in_time(x.now, x.free_at, millis(request.max_wait_ms));
            let throttled = if may_wait { reader.throttled(replica, x.read_at) } else { None };
            x.within_unless(
                since,
                Duration::ZERO,
                throttled,
                WAITING_FETCH,
                format_args!("at offset {}", asked.offset),
            );
        }
    }
}
