//! The requests with which faults change topics and brokers while loads use them.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Admin, AdminError, NewTopic, OffsetSpec};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};
use protocol::run_time::Time;
use protocol::{ErrorCode, NodeId, Offset, Str, TopicPartition, Uuid};

use crate::access::Change;
use crate::directories::Moves;
use crate::record::Recorder;

/// A request with everything that it needs.
#[derive(Clone)]
pub enum TopicRequest {
    Delete(Uuid),
    Create(NewTopic),
    Alter(BTreeMap<String, Option<String>>),
    /// The properties of one broker, or the defaults of all.
    AlterBrokers(Option<NodeId>, BTreeMap<String, Option<String>>),
    DeleteRecords(Vec<i32>, u32),
    Elect(Vec<i32>),
    ElectUnclean(Vec<i32>),
    Reassign(BTreeMap<i32, Vec<NodeId>>),
    Wait(Duration),
    Move(Moves),
    Cancel(Vec<i32>),
    /// To this number of partitions.
    Grow(i32),
    Upgrade(i16),
    Access(Change),
}

/// Carries out requests one after the other, and repeats each until it succeeds. `Err` says what was refused for
/// good.
pub async fn carry_out(
    admin: &Admin,
    topic: &Str,
    requests: Vec<TopicRequest>,
    recorder: &Recorder,
) -> Result<(), AdminError> {
    for request in requests {
        loop {
            let result = match &request {
                TopicRequest::Delete(id) => admin.delete_topic(*id).await,
                TopicRequest::Create(new) => {
                    admin.create_topics(std::slice::from_ref(new)).await.remove(topic).map_or(Ok(()), |it| it.map(drop))
                }
                TopicRequest::Alter(changes) => admin.alter_topic(topic, changes).await,
                TopicRequest::AlterBrokers(node, changes) => alter_brokers(admin, *node, changes).await,
                TopicRequest::DeleteRecords(partitions, leave) => {
                    delete_records(admin, topic, partitions, i64::from(*leave), recorder).await
                }
                TopicRequest::Elect(partitions) => admin.elect_preferred_leaders(topic, partitions.clone()).await,
                TopicRequest::ElectUnclean(partitions) => admin.elect_unclean_leaders(topic, partitions.clone()).await,
                TopicRequest::Reassign(replicas) => admin.reassign(topic, replicas).await,
                TopicRequest::Wait(time) => break admin.cluster().env().sleep(*time).await,
                TopicRequest::Move(moves) => break moves.begin(admin).await?,
                TopicRequest::Cancel(partitions) => admin.cancel_reassignments(topic, partitions).await,
                TopicRequest::Grow(count) => admin.grow_topic(topic, *count).await,
                TopicRequest::Access(change) => change.make(admin).await,
                TopicRequest::Upgrade(level) => admin.upgrade_feature(topic, *level).await,
            };
            match result {
                Ok(()) | Err(AdminError::Code { code: ErrorCode::TopicAlreadyExists, .. }) => break,
                Err(AdminError::TimedOut(_)) => {}
                // All replicas were down.
                Err(AdminError::Code { code: ErrorCode::InvalidReplicaAssignment, .. }) => {}
                Err(error) => return Err(error),
            }
            admin.cluster().env().sleep(RETRY_INTERVAL).await;
        }
    }
    Ok(())
}

/// Sets properties of a broker, which only that one takes, or the defaults of all. `None` deletes a value.
pub(crate) async fn alter_brokers(
    admin: &Admin,
    node: Option<NodeId>,
    changes: &BTreeMap<String, Option<String>>,
) -> Result<(), AdminError> {
    const BROKER: i8 = 4;
    let resource = config_changes(BROKER, node.map_or(Str::EMPTY, |node| node.to_string().into()), changes);
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    let result = |response: &IncrementalAlterConfigsResponse| {
        response.responses.first().map(|result| (result.error_code, result.error_message.clone()))
    };
    let Some(node) = node else { return admin.until_done(&request, result, &[]).await };
    let cluster = admin.cluster();
    loop {
        if let Some(channel) = cluster.channel(node)
            && let Ok(response) = channel.send(request.clone()).await
            && let Some((code, message)) = result(&response)
        {
            match ErrorCode::from_code(code) {
                ErrorCode::None => return Ok(()),
                ErrorCode::NotController | ErrorCode::RequestTimedOut => {}
                code => return Err(AdminError::Code { code, message: message.unwrap_or_default().to_string() }),
            }
        }
        cluster.env().sleep(RETRY_INTERVAL).await;
        // A broker that has been fenced is not in the metadata.
        _ = cluster.refresh(&[]).await;
    }
}

/// One resource of an IncrementalAlterConfigs request. `None` deletes a value.
pub(crate) fn config_changes(
    resource_type: i8,
    resource_name: Str,
    changes: &BTreeMap<String, Option<String>>,
) -> AlterConfigsResource {
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    let mut resource = AlterConfigsResource { resource_type, resource_name, ..Default::default() };
    for (name, value) in changes {
        resource.configs.push(AlterableConfig {
            name: name.as_str().into(),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: value.as_deref().map(Str::from),
            ..Default::default()
        });
    }
    resource
}

/// Deletes all records of these partitions except the last `leave` ones of each.
async fn delete_records(
    admin: &Admin,
    topic: &Str,
    partitions: &[i32],
    leave: i64,
    recorder: &Recorder,
) -> Result<(), AdminError> {
    let latest = |number: &i32| (TopicPartition::new(topic.clone(), *number), OffsetSpec::Latest);
    let ends = admin.list_offsets(&partitions.iter().map(latest).collect::<Vec<_>>()).await?;
    let below = ends.into_iter().map(|(partition, end)| (partition, Offset(end.offset.0 - leave)));
    let below: Vec<(TopicPartition, Offset)> = below.filter(|(_, below)| *below > Offset::ZERO).collect();
    recorder.deleting(&below);
    admin.delete_records(&below).await?;
    recorder.deleted(&below, Time(admin.cluster().env().mono().0));
    Ok(())
}

/// The time before a request is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
