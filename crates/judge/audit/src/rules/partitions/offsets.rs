//! ListOffsets, OffsetForLeaderEpoch, DeleteRecords and Metadata: their responses say what the replicas had.

use std::ops::RangeInclusive;

use history::hosts::HostOf;
use protocol::messages::{DeleteRecordsRequest, ListOffsetsRequest, MetadataRequest, OffsetForLeaderEpochRequest};
use protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use crate::rules::exchange::{Exchange, Paired};
use crate::rules::judge::Promise;
use crate::rules::model::lineage::View;
use crate::rules::model::log::Log;
use crate::rules::model::replica::Replica;
use crate::rules::partitions::roles::{Demand, Roles};
use crate::words::Both;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const NEWEST: i64 = -3;
/// The replica ids of consumers, and of tools that may ask any replica.
const CONSUMER: i32 = -1;
const DEBUGGING: i32 = -2;
const REMOVED: &str = "the transaction's first batch was compacted or deleted";

/// The log of a replica that has kept its role and its records since the request was read.
pub fn steady_log<'a>(x: &Exchange<'a>, replica: &Replica) -> Option<(&'a Log, View<'a>)> {
    let is_steady = replica.cut_at < x.read_at && replica.role.since() < x.read_at;
    if is_steady { x.cluster.log_of(replica) } else { None }
}

/// Judges a last stable offset that was read with one of these high watermarks.
pub fn judge_last_stable(x: &Exchange<'_>, replica: &Replica, said: Offset, high_watermark: RangeInclusive<Offset>) {
    let Some((log, view)) = steady_log(x, replica) else { return };
    if let Some(least) = log.last_stable(view, *high_watermark.start()) {
        x.require(
            Promise::State,
            said >= least,
            "the last stable offset stays behind although no transaction is open there",
            format_args!("{said} instead of {least}"),
        );
    }
    // A log that was opened or cut does not wait for the commit of markers that it has.
    if let Some(open) = log.last_stable(view, *replica.end.now()) {
        let open = open.max(*replica.start.now());
        x.require_unless(
            Promise::State,
            said <= open.min(*high_watermark.end()),
            log.is_removed(open.plus(-1)).then_some(REMOVED),
            "the last stable offset passed an open transaction or the high watermark",
            format_args!(
                "{said}, although the log is stable below {open} and committed below {}",
                high_watermark.end()
            ),
        );
    }
}

/// The largest epoch up to `asked` in the log of a leader, with its end unless it is the present one. `None` if the
/// replica has not led one epoch throughout, or need not know that epoch any more.
pub fn epoch_end(x: &Exchange<'_>, replica: &Replica, asked: LeaderEpoch) -> Option<(LeaderEpoch, Option<Offset>)> {
    let role = replica.role.now();
    if !role.leads() || replica.role.since() >= x.read_at || asked.0 < 0 || asked > role.epoch {
        return None;
    }
    x.led(replica)?.view.end_of(asked).filter(|(_, end)| end.is_none_or(|end| end > *replica.start.now()))
}

/// Whether a log that ends at this offset, in this epoch, has certainly left that of the leader.
pub fn diverges(x: &Exchange<'_>, replica: &Replica, last_epoch: LeaderEpoch, offset: Offset) -> bool {
    epoch_end(x, replica, last_epoch)
        .is_some_and(|(epoch, end)| epoch < last_epoch || end.is_some_and(|end| end < offset))
}

/// Judges what a leader says about the end of an epoch.
pub fn judge_epoch_end(x: &Exchange<'_>, replica: &Replica, asked: LeaderEpoch, said: (LeaderEpoch, Offset)) {
    let Some((epoch, end)) = epoch_end(x, replica, asked) else { return };
    x.require(
        Promise::State,
        said.0 == epoch && end.map_or(replica.end.ever(x.read_at, |end| *end == said.1), |end| end == said.1),
        "a leader named a wrong end of an epoch",
        format_args!(
            "asked for epoch {asked}: {} instead of epoch {epoch} and end {}",
            Both(["epoch", "end"], said),
            end.unwrap_or(*replica.end.now())
        ),
    );
}

pub fn offset_for_leader_epoch(x: &Exchange<'_>, roles: &mut Roles) -> Option<()> {
    let (request, response) = x.decode::<OffsetForLeaderEpochRequest>()?;
    for Paired { key, asked, result } in x.paired(request, response) {
        let error = x.partition_error(result.error_code);
        let demand = Demand { epoch: asked.current_leader_epoch, ..Demand::LEADER };
        if let Some(replica) = roles.judge(x, &key, error, demand)
            && error.is_ok()
        {
            let said = (LeaderEpoch(result.leader_epoch), Offset(result.end_offset));
            judge_epoch_end(&x.on(&replica.partition), replica, LeaderEpoch(asked.leader_epoch), said);
        }
    }
    Some(())
}

pub fn list_offsets(x: &Exchange<'_>, roles: &mut Roles) -> Option<()> {
    let (request, response) = x.decode::<ListOffsetsRequest>()?;
    for Paired { key, asked, result } in x.paired(request, response) {
        let error = x.partition_error(result.error_code);
        let epoch = asked.current_leader_epoch;
        let demand = Demand { epoch, needs_leader: request.replica_id != DEBUGGING, may_refuse: epoch < -1 };
        let Some(replica) = roles.judge(x, &key, error, demand) else { continue };
        let x = x.on(&replica.partition);
        let said = Offset(result.offset);
        if asked.timestamp == LATEST && request.replica_id == CONSUMER {
            judge_certainty(&x, replica, error);
        }
        let track = match asked.timestamp {
            _ if !error.is_ok() => continue,
            EARLIEST => &replica.start,
            LATEST if request.replica_id != CONSUMER => &replica.end,
            LATEST if request.isolation_level != 1 => &replica.high_watermark,
            LATEST => {
                let first = replica.high_watermark.at(x.read_at).copied().unwrap_or(Offset::ZERO);
                judge_last_stable(&x, replica, said, first..=*replica.high_watermark.now());
                continue;
            }
            _ if request.replica_id == CONSUMER && asked.timestamp >= NEWEST => {
                judge_lookup(&x, replica, said, request.isolation_level == 1);
                continue;
            }
            _ => continue,
        };
        x.require(
            Promise::State,
            track.ever(x.read_at, |offset| *offset == said),
            "ListOffsets returned a start or an end that the replica did not have",
            format_args!("{said} instead of {} for timestamp {}", track.now(), asked.timestamp),
        );
    }
    Some(())
}

/// A lookup by time finds only a record that the consumer may read.
fn judge_lookup(x: &Exchange<'_>, replica: &Replica, found: Offset, reads_committed: bool) {
    let Some((log, view)) = steady_log(x, replica) else { return };
    let open = if reads_committed { log.last_stable(view, *replica.end.now()) } else { None };
    let committed = *replica.high_watermark.now();
    let end = open.map_or(committed, |open| open.min(committed));
    let excuse = (found < committed && log.is_removed(end.plus(-1))).then_some(REMOVED);
    let claim = "a lookup by time found a record that its consumer may not read yet";
    x.require_unless(
        Promise::Early,
        found < end,
        excuse,
        claim,
        format_args!("offset {found}; it may read below {end}"),
    );
}

/// KIP-207: a leader names the end of its partition if, and only if, it has committed what former leaders may have.
fn judge_certainty(x: &Exchange<'_>, replica: &Replica, error: ErrorCode) {
    if replica.role.since() >= x.read_at {
        return;
    }
    let Some(led) = x.led(replica) else { return };
    let start = led.view.epoch.start;
    let detail = format_args!("{error} with high watermark {}; its epoch begins at {start}", led.view.epoch.committed);
    if error.is_ok() {
        let claim = "a new leader named the end of its log before it had committed the former epochs";
        x.require(Promise::Early, led.view.epoch.committed >= start, claim, detail);
    } else if error == ErrorCode::OffsetNotAvailable {
        x.require(Promise::Valid, led.from < start, "a leader withheld the end of its log without a reason", detail);
    }
}

pub fn delete_records(x: &Exchange<'_>, roles: &mut Roles) -> Option<()> {
    let (request, response) = x.decode::<DeleteRecordsRequest>()?;
    for Paired { key, asked, result } in x.paired(request, response) {
        let error = x.partition_error(result.error_code);
        let Some(replica) = roles.judge(x, &key, error, Demand::LEADER) else { continue };
        let judge = x.judge.on(&replica.partition);
        if error == ErrorCode::OffsetOutOfRange {
            judge.require(
                Promise::Valid,
                asked.offset < 0 || replica.high_watermark.ever(x.read_at, |end| end.0 < asked.offset),
                "DeleteRecords refused an offset that is committed",
                format_args!("{} with high watermark {}", asked.offset, replica.high_watermark.now()),
            );
        } else if error.is_ok() {
            let start = result.low_watermark.max(asked.offset);
            let mut members = replica.isr.now().iter().filter(|id| replica.isr.always(x.read_at, |it| it.contains(id)));
            let behind =
                members.find(|id| x.cluster.replica(**id, &replica.partition).is_some_and(|it| it.peaks.start < start));
            judge.require(
                Promise::Early,
                behind.is_none(),
                "DeleteRecords was answered before the replicas in sync had deleted",
                format_args!("the log of {} begins below {start}", HostOf(behind.map_or(-1, |id| id.0))),
            );
        }
    }
    Some(())
}

pub fn metadata(x: &Exchange<'_>) -> Option<()> {
    let (_, response) = x.decode::<MetadataRequest>()?;
    for topic in &response.topics {
        let Some(name) = x.cluster.topics.get(&topic.topic_id) else { continue };
        for said in &topic.partitions {
            let partition = TopicPartition::new(name.clone(), said.partition_index);
            let judge = x.judge.on(&partition);
            let epoch = LeaderEpoch(said.leader_epoch);
            let detail = format_args!("leader {} in epoch {epoch}", said.leader_id);
            if let Some(replica) = x.cluster.replica(x.node.id, &partition) {
                let is_behind = replica.role.always(x.read_at, |role| role.topic == *name && role.epoch > epoch);
                let claim = "Metadata has an older leader epoch than the broker's own replica";
                judge.require(Promise::Step, !is_behind, claim, detail);
            }
            if let Some(view) = x.cluster.logs.get(&partition).and_then(|log| log.lineage.view(epoch)) {
                let is_right = said.leader_id < 0 || said.leader_id == view.epoch.leader.0;
                judge.require(Promise::State, is_right, "Metadata names a broker that did not lead that epoch", detail);
            }
        }
    }
    Some(())
}
