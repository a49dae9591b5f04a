//! OffsetCommit and TxnOffsetCommit.
//!
//! An offset is not compared with the log or with the offset before it: a consumer may go back.

use instrument::inject;
use protocol::messages::offset_commit_request::OffsetCommitRequestPartition;
use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, OffsetCommitValue};
use protocol::{ErrorCode, Str, Uuid};

use crate::classic::{Group, Phase};
use crate::core::Core;
use crate::record::{OffsetKey, Record};

/// Checks whether a member of a classic group may commit, and notes that it is alive.
pub(crate) fn check_classic(
    core: &mut Core,
    group: &mut Group,
    request: &OffsetCommitRequest,
) -> Result<(), ErrorCode> {
    let id = &request.member_id;
    let instance = request.group_instance_id.as_ref();
    let generation = request.generation_id_or_member_epoch;
    // Administrators, and consumers that chose their partitions themselves.
    if generation < 0 && group.phase == Phase::Empty {
        return Ok(());
    }
    if generation < 0 && id.is_empty() && instance.is_none() {
        return Err(ErrorCode::UnknownMemberId);
    }
    inject!(zombie_commit, return check_phase(core, group, id));
    group.check_member(id, instance)?;
    if generation != group.generation {
        return Err(ErrorCode::IllegalGeneration);
    }
    check_phase(core, group, id)
}

/// Checks whether a classic group takes commits in its present phase, and renews the session of the member `id`.
fn check_phase(core: &mut Core, group: &mut Group, id: &Str) -> Result<(), ErrorCode> {
    match group.phase {
        Phase::Completing => return Err(ErrorCode::RebalanceInProgress),
        // Members commit a last time before they join again.
        Phase::Preparing { .. } | Phase::Stable => group.renew_session(core, id),
        Phase::Empty => {}
    }
    Ok(())
}

/// Checks a commit in a transaction. The producer need not be the member, and need not name one.
pub(crate) fn check_classic_in_transaction(group: &Group, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
    let id = &request.member_id;
    let instance = request.group_instance_id.as_ref();
    let generation = request.generation_id_or_member_epoch;
    let names_no_member = id.is_empty() && instance.is_none();
    if generation < 0 && (group.phase == Phase::Empty || names_no_member) {
        return Ok(());
    }
    inject!(zombie_txn_offsets, return Ok(()));
    group.check_member(id, instance)?;
    if generation == group.generation { Ok(()) } else { Err(ErrorCode::IllegalGeneration) }
}

/// Writes the offsets of a request that was checked. `check_partition` is asked for each partition, and one error
/// refuses the whole request. `producer` is the id and epoch of the producer in whose transaction the offsets are.
pub fn write(
    core: &mut Core,
    request: &OffsetCommitRequest,
    producer: Option<(i64, i16)>,
    check_partition: impl Fn(Uuid, i32) -> Result<(), ErrorCode>,
) -> Result<OffsetCommitResponse, ErrorCode> {
    for topic in &request.topics {
        for requested in &topic.partitions {
            check_partition(topic.topic_id, requested.partition_index)?;
        }
    }
    let group = request.group_id.detached();
    let now = core.now.wall.0;
    let expires = if request.retention_time_ms == -1 { -1 } else { now.saturating_add(request.retention_time_ms) };

    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        // The image has a name of its own, which does not keep the request in memory.
        let known = core.image.topic(topic.topic_id).map(|known| known.name.clone());
        let name = known.unwrap_or_else(|| topic.name.detached());
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in &topic.partitions {
            let is_too_large = is_longer(requested.committed_metadata.as_deref(), core.config.offset_metadata_max);
            let error = if is_too_large { ErrorCode::OffsetMetadataTooLarge } else { ErrorCode::None };
            if error.is_ok() && !core.journal.is_too_large() {
                let key = OffsetKey { group: group.clone(), topic: name.clone(), partition: requested.partition_index };
                core.commits += 1;
                inject!(refused_commit_stays_pending if producer.is_none(), core.still_pending.remove(&key));
                match producer {
                    // Kafka stores no topic id here.
                    Some(producer) => {
                        let record = Record::Offset(key, Some(value(requested, Uuid::ZERO, now, expires)));
                        core.write_in_transaction(producer, record);
                    }
                    None => core.write(Record::Offset(key, Some(value(requested, topic.topic_id, now, expires)))),
                }
            }
            inject!(refused_commit_stays_pending if is_too_large && producer.is_none(), {
                let mut all = request.topics.iter().flat_map(|topic| &topic.partitions);
                if all.any(|it| !is_longer(it.committed_metadata.as_deref(), core.config.offset_metadata_max)) {
                    let partition = requested.partition_index;
                    core.still_pending.insert(OffsetKey { group: group.clone(), topic: name.clone(), partition });
                }
            });
            partitions.push(OffsetCommitResponsePartition {
                partition_index: requested.partition_index,
                error_code: error.code(),
                ..Default::default()
            });
        }
        let name = topic.name.clone();
        let topic_id = topic.topic_id;
        topics.push(OffsetCommitResponseTopic { name, topic_id, partitions, ..Default::default() });
    }
    Ok(OffsetCommitResponse { topics, ..Default::default() })
}

fn value(requested: &OffsetCommitRequestPartition, topic_id: Uuid, now: i64, expires: i64) -> OffsetCommitValue {
    let metadata = requested.committed_metadata.as_ref().filter(|metadata| !metadata.is_empty());
    OffsetCommitValue {
        offset: requested.committed_offset,
        leader_epoch: requested.committed_leader_epoch,
        metadata: metadata.map(Str::detached).unwrap_or_default(),
        commit_timestamp: now,
        expire_timestamp: expires,
        topic_id,
        ..Default::default()
    }
}

/// Whether a text is longer than `max` UTF-16 units, in which Kafka counts.
fn is_longer(text: Option<&str>, max: usize) -> bool {
    text.is_some_and(|text| text.len() > max && text.encode_utf16().count() > max)
}
