//! ListOffsets, OffsetForLeaderEpoch, DeleteRecords and Metadata: their responses say what the replicas had.

use std::ops::RangeInclusive;

use history::hosts::HostOf;
use protocol::messages::{DeleteRecordsRequest, ListOffsetsRequest, MetadataRequest, OffsetForLeaderEpochRequest};
use protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use crate::checks::partitions::roles::{Demand, Roles};
use crate::checks::requests::exchange::{Exchange, Paired};
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::model::partition::lineage::View;
use crate::model::partition::written::WrittenLog;
use crate::model::replica::Replica;
use crate::reasons::REMOVED;
use crate::words::Both;

rules! {
    /// Applies to Fetch, ListOffsets. Checks the last stable offset.
    LAST_STABLE_BEHIND = "responses-match-state/last-stable-behind",
        "the last stable offset did not advance although no open transaction held it back",
        tags: [Offsets, Transaction];
    /// Applies to Fetch, ListOffsets. Checks the last stable offset.
    LAST_STABLE_AHEAD = "responses-match-state/last-stable-ahead",
        "the last stable offset passed an open transaction or the high watermark", tags: [Offsets, Transaction];
    /// Applies to Fetch, OffsetForLeaderEpoch. Checks the end of an epoch.
    EPOCH_END = "responses-match-state/epoch-end", "a leader returned the wrong end offset for a leader epoch";
    /// Applies to ListOffsets. Checks the earliest and the latest offset.
    LIST_OFFSETS = "responses-match-state/list-offsets", "ListOffsets returned the wrong earliest or latest offset";
    /// The offset must be below the high watermark, or below the last stable offset with `read_committed`.
    LOOKUP_BY_TIME = "committed-first/lookup-by-time",
        "ListOffsets by timestamp returned an offset that is not yet visible to the consumer";
    /// A new leader must return OFFSET_NOT_AVAILABLE until the records of earlier epochs are committed (KIP-207).
    END_OF_NEW_LEADER = "committed-first/end-of-new-leader",
        "a new leader answered ListOffsets(latest) before its high watermark had caught up";
    /// The error is valid only while the high watermark is below the start offset of the leader epoch.
    LOG_END_WITHHELD = "valid-accepted/log-end-withheld",
        "ListOffsets returned OFFSET_NOT_AVAILABLE although the high watermark had caught up";
    /// OFFSET_OUT_OF_RANGE is valid only above the high watermark.
    VALID_DELETE_RECORDS = "valid-accepted/delete-records",
        "DeleteRecords rejected an offset at or below the high watermark", tags: [Offsets];
    /// Applies to DeleteRecords.
    EARLY_DELETE_RECORDS = "committed-first/delete-records",
        "DeleteRecords succeeded before all in-sync replicas had advanced their log start offset";
    /// Applies to Metadata.
    METADATA_LEADER_EPOCH = "epoch-steps/metadata-leader-epoch",
        "Metadata returned an older leader epoch than the broker's own replica has";
    /// Applies to Metadata. Checks the leader of an epoch.
    METADATA_LEADER = "responses-match-state/metadata-leader", "Metadata returned the wrong leader for a leader epoch";
}

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const NEWEST: i64 = -3;
/// The replica ids of consumers, and of tools that may ask any replica.
const CONSUMER: i32 = -1;
const DEBUGGING: i32 = -2;

/// The log of a replica that has kept its role and its records since the request was read.
fn steady_log<'a>(x: &Exchange<'a>, guarantee: Guarantee, replica: &Replica) -> Ruling<(&'a WrittenLog, View<'a>)> {
    if replica.cut_at >= x.read_at || replica.role.since() >= x.read_at {
        return Err(Skip::Unchecked(guarantee, Unknown::Change));
    }
    if *replica.end.now() == Offset::ZERO && !replica.role.now().leads() {
        return Err(Skip::NoItem);
    }
    x.log_of(guarantee, replica)
}

/// Checks a last stable offset that was read with one of these high watermarks.
pub fn check_last_stable(
    x: &Exchange<'_>,
    replica: &Replica,
    said: Offset,
    high_watermark: RangeInclusive<Offset>,
) -> Ruling {
    let (log, view) = steady_log(x, Guarantee::State, replica)?;
    let last_stable = |end| log.last_stable(view, end).or_unchecked(Guarantee::State, Unknown::Log);
    if let Some(least) = x.count(last_stable(*high_watermark.start())) {
        x.require(said >= least, LAST_STABLE_BEHIND, format_args!("got {said}, expected at least {least}"));
    }
    // A log that was opened or cut does not wait for the commit of markers that it has.
    let open = last_stable(*replica.end.now())?.max(*replica.start.now());
    x.require_unless(
        said <= open.min(*high_watermark.end()),
        log.is_removed(open.plus(-1)).then_some(REMOVED),
        LAST_STABLE_AHEAD,
        format_args!("got {said}, but the log is stable below {open} and committed below {}", high_watermark.end()),
    );
    Ok(())
}

/// The largest epoch up to `asked` in the log of a leader, with its end unless it is the present one. There is no
/// item if the replica does not lead, or need not know that epoch any more.
pub fn epoch_end(x: &Exchange<'_>, replica: &Replica, asked: LeaderEpoch) -> Ruling<(LeaderEpoch, Option<Offset>)> {
    let role = replica.role.now();
    if !role.leads() || asked.0 < 0 || asked > role.epoch {
        return Err(Skip::NoItem);
    }
    if replica.role.since() >= x.read_at {
        return Err(Skip::Unchecked(Guarantee::State, Unknown::Change));
    }
    if asked < role.epoch && replica.damage.has_misread_epochs() {
        return Err(Skip::Unchecked(Guarantee::State, Unknown::Damage));
    }
    let view = x.led(replica)?.view;
    match view.end_of(asked) {
        Some((_, Some(end))) if end <= *replica.start.now() => Err(Skip::NoItem),
        Some(found) => Ok(found),
        None if view.is_whole() => Err(Skip::NoItem),
        None => Err(Skip::Unchecked(Guarantee::State, Unknown::Log)),
    }
}

/// Whether a log that ends at this offset, in this epoch, has certainly left that of the leader.
pub fn diverges(x: &Exchange<'_>, replica: &Replica, last_epoch: LeaderEpoch, offset: Offset) -> bool {
    epoch_end(x, replica, last_epoch)
        .is_ok_and(|(epoch, end)| epoch < last_epoch || end.is_some_and(|end| end < offset))
}

/// Checks what a leader says about the end of an epoch.
pub fn check_epoch_end(x: &Exchange<'_>, replica: &Replica, asked: LeaderEpoch, said: (LeaderEpoch, Offset)) -> Ruling {
    let (epoch, end) = epoch_end(x, replica, asked)?;
    x.require(
        said.0 == epoch && end.map_or(replica.end.ever(x.read_at, |end| *end == said.1), |end| end == said.1),
        EPOCH_END,
        format_args!(
            "requested epoch {asked}: got {}, expected epoch {epoch} and end {}",
            Both(["epoch", "end"], said),
            end.unwrap_or(*replica.end.now())
        ),
    );
    Ok(())
}

pub fn offset_for_leader_epoch(x: &Exchange<'_>, roles: &mut Roles) -> Ruling {
    let (request, response) = x.decode::<OffsetForLeaderEpochRequest>()?;
    for Paired { key, asked, result } in x.paired(request, response) {
        let error = x.partition_error(result.error_code);
        let demand = Demand { epoch: asked.current_leader_epoch, ..Demand::LEADER };
        if let Some(replica) = roles.judge(x, &key, error, demand)
            && error.is_ok()
        {
            let said = (LeaderEpoch(result.leader_epoch), Offset(result.end_offset));
            x.count(check_epoch_end(&x.on(&replica.partition), replica, LeaderEpoch(asked.leader_epoch), said));
        }
    }
    Ok(())
}

pub fn list_offsets(x: &Exchange<'_>, roles: &mut Roles) -> Ruling {
    let (request, response) = x.decode::<ListOffsetsRequest>()?;
    for Paired { key, asked, result } in x.paired(request, response) {
        let error = x.partition_error(result.error_code);
        let epoch = asked.current_leader_epoch;
        let demand = Demand { epoch, needs_leader: request.replica_id != DEBUGGING, may_refuse: epoch < -1 };
        let Some(replica) = roles.judge(x, &key, error, demand) else { continue };
        let x = x.on(&replica.partition);
        let said = Offset(result.offset);
        if asked.timestamp == LATEST && request.replica_id == CONSUMER {
            x.count(check_certainty(&x, replica, error));
        }
        let track = match asked.timestamp {
            _ if !error.is_ok() => continue,
            EARLIEST => &replica.start,
            LATEST if request.replica_id != CONSUMER => &replica.end,
            LATEST if request.isolation_level != 1 => &replica.high_watermark,
            LATEST => {
                let first = replica.high_watermark.at(x.read_at).copied().unwrap_or(Offset::ZERO);
                x.count(check_last_stable(&x, replica, said, first..=*replica.high_watermark.now()));
                continue;
            }
            _ if request.replica_id == CONSUMER && asked.timestamp >= NEWEST => {
                x.count(check_lookup(&x, replica, said, request.isolation_level == 1));
                continue;
            }
            _ => continue,
        };
        x.require(
            track.ever(x.read_at, |offset| *offset == said),
            LIST_OFFSETS,
            format_args!("got {said}, expected {} for timestamp {}", track.now(), asked.timestamp),
        );
    }
    Ok(())
}

/// A lookup by time finds only a record that the consumer may read.
fn check_lookup(x: &Exchange<'_>, replica: &Replica, found: Offset, reads_committed: bool) -> Ruling {
    let (log, view) = steady_log(x, Guarantee::Early, replica)?;
    let stable = || x.count(log.last_stable(view, *replica.end.now()).or_unchecked(Guarantee::Early, Unknown::Log));
    let open = if reads_committed { stable() } else { None };
    let committed = *replica.high_watermark.now();
    let end = open.map_or(committed, |open| open.min(committed));
    let exemption = (found < committed && log.is_removed(end.plus(-1))).then_some(REMOVED);
    x.require_unless(
        found < end,
        exemption,
        LOOKUP_BY_TIME,
        format_args!("got offset {found}; the consumer may only read below {end}"),
    );
    Ok(())
}

/// KIP-207: a leader names the end of its partition if, and only if, it has committed what former leaders may have.
fn check_certainty(x: &Exchange<'_>, replica: &Replica, error: ErrorCode) -> Ruling {
    let led = x.led(replica)?;
    if replica.role.since() >= x.read_at {
        return Err(Skip::Unchecked(Guarantee::Early, Unknown::Change));
    }
    let start = led.view.epoch.start;
    let detail =
        format_args!("{error} with high watermark {}; the leader epoch starts at {start}", led.view.epoch.committed);
    if error.is_ok() {
        x.require(led.view.epoch.committed >= start, END_OF_NEW_LEADER, detail);
    } else if error == ErrorCode::OffsetNotAvailable {
        x.require(led.from < start, LOG_END_WITHHELD, detail);
    }
    Ok(())
}

pub fn delete_records(x: &Exchange<'_>, roles: &mut Roles) -> Ruling {
    let (request, response) = x.decode::<DeleteRecordsRequest>()?;
    for Paired { key, asked, result } in x.paired(request, response) {
        let error = x.partition_error(result.error_code);
        let Some(replica) = roles.judge(x, &key, error, Demand::LEADER) else { continue };
        let judge = x.judge.on(&replica.partition);
        if error == ErrorCode::OffsetOutOfRange {
            judge.require(
                asked.offset < 0 || replica.high_watermark.ever(x.read_at, |end| end.0 < asked.offset),
                VALID_DELETE_RECORDS,
                format_args!("{} with high watermark {}", asked.offset, replica.high_watermark.now()),
            );
        } else if error.is_ok() {
            let start = result.low_watermark.max(asked.offset);
            let mut members = replica.isr.now().iter().filter(|id| replica.isr.always(x.read_at, |it| it.contains(id)));
            let behind =
                members.find(|id| x.model.replica(**id, &replica.partition).is_some_and(|it| it.peaks.start < start));
            judge.require(
                behind.is_none(),
                EARLY_DELETE_RECORDS,
                format_args!("the log of {} begins below {start}", HostOf(behind.map_or(-1, |id| id.0))),
            );
        }
    }
    Ok(())
}

pub fn metadata(x: &Exchange<'_>) -> Ruling {
    let (_, response) = x.decode::<MetadataRequest>()?;
    for topic in &response.topics {
        let Some(name) = x.model.topics.get(&topic.topic_id) else {
            // Before version 10 a response has only the name, which several topics may have had.
            if !topic.partitions.is_empty() {
                x.unchecked(Guarantee::State, Unknown::Topic);
            }
            continue;
        };
        for said in &topic.partitions {
            let partition = TopicPartition::new(name.clone(), said.partition_index);
            let judge = x.judge.on(&partition);
            let epoch = LeaderEpoch(said.leader_epoch);
            let detail = format_args!("leader {} in epoch {epoch}", said.leader_id);
            if let Some(replica) = x.model.replica(x.node.id, &partition) {
                let is_behind = replica.role.always(x.read_at, |role| role.topic == *name && role.epoch > epoch);
                judge.require(!is_behind, METADATA_LEADER_EPOCH, detail);
            }
            if let Some(view) = x.model.written_log(&partition).and_then(|log| log.lineage.view(epoch)) {
                let is_right = said.leader_id < 0 || said.leader_id == view.epoch.leader.0;
                judge.require(is_right, METADATA_LEADER, detail);
            }
        }
    }
    Ok(())
}
