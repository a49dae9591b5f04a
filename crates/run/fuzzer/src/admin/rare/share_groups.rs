//! Changes of a share group without members. The rules of share groups check what its coordinators store.

use ErrorCode as E;
use protocol::ErrorCode;
use protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic;
use protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use protocol::messages::write_share_group_state_request::{PartitionData, WriteStateData};
use protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteGroupsRequest, DeleteShareGroupOffsetsRequest, WriteShareGroupStateRequest,
};
use rand::RngExt;

use super::outcome::Outcome;
use crate::caller::{Caller, To};
use crate::topics::Topic;
use crate::verdict::default;

/// A cluster that began at an old `metadata.version` answers UNSUPPORTED_VERSION until its upgrade.
pub async fn ask(caller: &mut Caller, topic: &Topic) -> Outcome {
    let group = caller.name("queue");
    let group_id = group.clone();
    let topic_name = topic.name.clone();
    let to = To::Group(&group);
    match caller.rng.random_range(0..10) {
        0 => {
            let request = DeleteGroupsRequest { groups_names: vec![group_id], ..default() };
            Some((caller.ask(to, request).await?.results.pop()?.error_code, vec![E::None, E::GroupIdNotFound]))
        }
        1 => {
            let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name, ..default() }];
            let response = caller.ask(to, DeleteShareGroupOffsetsRequest { group_id, topics, ..default() }).await?;
            Some((response.error_code, vec![E::None, E::GroupIdNotFound, E::UnsupportedVersion]))
        }
        2..=5 => {
            let topics =
                vec![AlterShareGroupOffsetsRequestTopic { topic_name, partitions: vec![default()], ..default() }];
            let response = caller.ask(to, AlterShareGroupOffsetsRequest { group_id, topics, ..default() }).await?;
            Some((response.error_code, vec![E::None, E::UnsupportedVersion]))
        }
        _ => {
            // The write of a leader that has not read the state. It must leave the stored epochs alone.
            let part = PartitionData { state_epoch: -1, leader_epoch: 7, start_offset: -1, ..default() };
            let topics = vec![WriteStateData { topic_id: topic.id, partitions: vec![part], ..default() }];
            let request = WriteShareGroupStateRequest { group_id, topics, ..default() };
            let result = caller.ask(To::Anybody, request).await?.results.pop()?.partitions.pop()?;
            Some((result.error_code, vec![E::None, E::InvalidRequest]))
        }
    }
}
