//! Removes offsets: OffsetDelete, and what is left of deleted topics.

use collections::SortedSet;
use instrument::inject;
use protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use protocol::{ErrorCode, Str, Uuid};

use crate::core::Core;
use crate::record::{OffsetKey, Record};

/// Removes the offsets that the request names, except those of topics to which the group is subscribed.
pub fn delete(
    core: &mut Core,
    request: &OffsetDeleteRequest,
    is_subscribed: impl Fn(&Core, &Str) -> bool,
) -> OffsetDeleteResponse {
    let group = request.group_id.detached();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let subscribed = is_subscribed(core, &topic.name);
        let error = if subscribed { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in &topic.partitions {
            let partition_index = requested.partition_index;
            let key = OffsetKey { group: group.clone(), topic: topic.name.clone(), partition: partition_index };
            if !subscribed && !core.journal.is_too_large() {
                remove(core, key);
            }
            let error_code = error.code();
            partitions.push(OffsetDeleteResponsePartition { partition_index, error_code, ..Default::default() });
        }
        topics.push(OffsetDeleteResponseTopic { name: topic.name.clone(), partitions, ..Default::default() });
    }
    OffsetDeleteResponse { topics, ..Default::default() }
}

/// Removes the offset of a partition, also one in an open transaction.
pub fn remove(core: &mut Core, key: OffsetKey) {
    if core.state.offsets.contains_key(&key) || core.state.is_undecided(&key) {
        core.write(Record::Offset(key, None));
    }
}

/// The partitions for which a group has offsets, also in open transactions.
pub fn keys_of(core: &Core, group: &Str) -> SortedSet<OffsetKey> {
    let first = OffsetKey::first(group.clone());
    let undecided = core.state.undecided_partitions.range((first.clone(), i64::MIN)..);
    let undecided = undecided.map(|((key, _), ())| key).take_while(|key| key.group == *group);
    let decided = core.state.offsets.range(first..).map(|(key, _)| key).take_while(|key| key.group == *group);
    decided.chain(undecided).cloned().collect()
}

/// Removes the offsets of deleted topics, for all groups.
pub(crate) fn topics_removed(core: &mut Core, removed: &[(Uuid, Str)]) {
    if removed.is_empty() {
        return;
    }
    inject!(offsets_outlive_topic, return);
    core.saw_deletion = true;
    // An offset without the id of its topic belongs to any topic of that name.
    let gone: SortedSet<(Uuid, &str)> =
        removed.iter().flat_map(|(id, name)| [(*id, &**name), (Uuid::ZERO, name)]).collect();
    let is_gone = |topic: &Str, id: Uuid| gone.contains(&(id, &**topic));
    let decided = core.state.offsets.iter().filter(|(key, found)| is_gone(&key.topic, found.value.topic_id));
    let undecided = core.state.undecided.iter().filter(|((_, key), found)| is_gone(&key.topic, found.value.topic_id));
    let keys: SortedSet<OffsetKey> =
        decided.map(|(key, _)| key).chain(undecided.map(|((_, key), _)| key)).cloned().collect();
    for key in keys {
        remove(core, key);
        // Nothing needs these records to be in one batch. If even one is too large, the offset stays.
        let _ = core.end_operation();
    }
}
