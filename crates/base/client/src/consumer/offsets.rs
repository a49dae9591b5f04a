//! Looks up the earliest or latest offset of partitions that have no position (ListOffsets).

use collections::SortedMap;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};
use transport::client::RpcError;

use super::position::{EARLIEST, LATEST, Position};
use super::{Consumer, ConsumerEvent, Event};
use crate::metadata::Metadata;

impl Consumer {
    pub(super) fn send_list_offsets(&mut self, node: NodeId, partitions: Vec<TopicPartition>, metadata: &Metadata) {
        let Some(channel) = self.cluster.channel(node) else {
            self.refresh.wanted = true;
            return;
        };

        let mut request = ListOffsetsRequest {
            replica_id: NodeId::NONE.0,
            isolation_level: self.cluster.config().isolation_level.code(),
            timeout_ms: self.cluster.config().request_timeout.as_millis() as i32,
            ..ListOffsetsRequest::default()
        };

        for partition in &partitions {
            let epoch =
                metadata.leader(&partition.topic, partition.partition).map_or(LeaderEpoch::NONE, |(_, epoch)| epoch);
            let latest = self.partitions.get(partition).is_some_and(|state| state.position == Position::Latest);
            let requested = ListOffsetsPartition {
                partition_index: partition.partition,
                current_leader_epoch: epoch.0,
                timestamp: if latest { LATEST } else { EARLIEST },
                ..ListOffsetsPartition::default()
            };
            match request.topics.last_mut() {
                Some(last) if last.name == partition.topic => last.partitions.push(requested),
                _ => request.topics.push(ListOffsetsTopic {
                    name: partition.topic.clone(),
                    partitions: vec![requested],
                    ..ListOffsetsTopic::default()
                }),
            }
        }

        let requested = self.register_request(node, partitions);
        let events = self.events.clone();
        channel.submit(request, move |result| events.post(Event::Listed(requested, result)));
    }

    pub(super) fn on_list_offsets_response(
        &mut self,
        requested: Vec<TopicPartition>,
        result: Result<ListOffsetsResponse, RpcError>,
    ) {
        let Ok(response) = result else { return self.back_off_and_refresh(&requested) };
        let mut outcomes = SortedMap::new();
        for topic in &response.topics {
            for outcome in &topic.partitions {
                outcomes.entry(TopicPartition::new(topic.name.clone(), outcome.partition_index)).or_insert(outcome);
            }
        }

        for partition in requested {
            let Some(outcome) = outcomes.get(&partition) else {
                self.back_off(&partition);
                continue;
            };
            match ErrorCode::from_code(outcome.error_code) {
                ErrorCode::None => {
                    let offset = Offset(outcome.offset);
                    if let Some(state) = self.partitions.get_mut(&partition) {
                        state.position = Position::At { offset, epoch: LeaderEpoch::NONE };
                        state.failures = 0;
                    }
                    self.emit(ConsumerEvent::Positioned { partition, offset });
                }
                error => self.on_partition_error(partition, error, Offset::NONE),
            }
        }
    }
}
