//! What the messages of a process show of its replicas: roles, high watermarks and log start offsets.
//!
//! A node writes a response some time after it has read its state, so each offset in it is only a lower bound.

use cluster_checks::{PartitionKey, Partitioned};
use history::hosts::node_id;
use protocol::batch::Batches;
use protocol::messages::{
    AlterPartitionRequest, DeleteRecordsResponse, FetchRequest, FetchResponse, InitProducerIdRequest,
    InitProducerIdResponse, ListOffsetsRequest, ListOffsetsResponse, OffsetForLeaderEpochRequest, ProduceRequest,
    ProduceResponse, fetch_response,
};
use protocol::{ApiKey, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{Observation, WireMessage};
use scenario::node::CONTROLLER_PORT;

use super::known::Known;
use super::process::Process;
use super::replica::Replica;

/// The timestamps with which ListOffsets asks for the end and for the start of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

const fn has_data(answer: &fetch_response::PartitionData) -> bool {
    answer.error_code == 0 && answer.diverging_epoch.end_offset < 0
}

impl Process {
    pub(super) fn write_message(&mut self, message: &WireMessage, known: &mut Known) -> Option<()> {
        let api = message.frame.api;
        let is_of_quorum = message.route.port == CONTROLLER_PORT;
        if is_of_quorum && matches!(api, ApiKey::Fetch | ApiKey::Vote) {
            self.voter.open(known);
        }
        if !is_of_quorum && message.frame.is_answer {
            known.serving.insert(self.node);
        }

        match (api, message.request.as_deref()) {
            (_, None) if message.frame.is_answer => None,
            (ApiKey::Fetch, Some(request)) if is_of_quorum => self.answer_quorum_fetch(request, message, known),
            (ApiKey::Fetch, Some(request)) => self.answer_fetch(request, message, known),
            (ApiKey::Fetch, None) if !is_of_quorum => self.send_fetch(message.decode()?, known),
            (ApiKey::ListOffsets, None) => {
                self.follow(message.decode::<ListOffsetsRequest>()?, |it| it.current_leader_epoch, known)
            }
            (ApiKey::OffsetForLeaderEpoch, None) => {
                self.follow(message.decode::<OffsetForLeaderEpochRequest>()?, |it| it.current_leader_epoch, known)
            }
            (ApiKey::AlterPartition, None) => self.propose_isrs(message, known),
            (ApiKey::Produce, Some(request)) => self.answer_produce(request, message, known),
            (ApiKey::ListOffsets, Some(request)) => self.answer_list_offsets(request, message, known),
            (ApiKey::DeleteRecords, Some(request)) => self.answer_delete_records(request, message, known),
            (ApiKey::InitProducerId, Some(request)) => give_producer_id(request.decode()?, message, known),
            _ => None,
        }
    }

    /// A follower takes its leader's high watermark, as far as it has the records.
    pub(super) fn read_message(&mut self, message: &WireMessage, known: &mut Known) -> Option<()> {
        if message.frame.api != ApiKey::Fetch || message.route.port == CONTROLLER_PORT {
            return None;
        }
        let request = message.request.as_ref()?;
        let leader = node_id(&message.route.from);
        for (key, answer) in message.decode::<FetchResponse>()?.parts().filter(|(_, answer)| has_data(answer)) {
            if let Some(replica) = self.open_replica(&key, known)
                && replica.role == ReplicaRole::Follower
                && replica.disturbed_at.0 <= request.written_ns
                && replica.state(known).leaders.get(&replica.epoch) == Some(&leader)
            {
                replica.raise_high_watermark(Offset(answer.high_watermark).min(replica.end), known);
            }
        }
        Some(())
    }

    fn find_replica(&mut self, key: &PartitionKey, known: &Known) -> Option<&mut Replica> {
        let name = if key.id.is_zero() { &key.name } else { known.names.get(&key.id)? };
        self.replicas.get_mut(&TopicPartition::new(name.clone(), key.partition))
    }

    fn open_replica(&mut self, key: &PartitionKey, known: &mut Known) -> Option<&mut Replica> {
        let replica = self.find_replica(key, known)?;
        replica.open(key.id, known)?;
        Some(replica)
    }

    /// The replica has served a request with this epoch, so it has the role that the metadata gives it there.
    fn confirm_epoch(&mut self, key: &PartitionKey, epoch: i32, server: NodeId, known: &mut Known) -> Option<()> {
        let replica = self.open_replica(key, known)?;
        let leader = *replica.state(known).leaders.get(&LeaderEpoch(epoch))?;
        let role = if leader == server { ReplicaRole::Leader } else { ReplicaRole::Follower };
        replica.take_role(role, LeaderEpoch(epoch), known);
        Some(())
    }

    /// The replica that has answered a request. `None` if it is not known in which role and from which log.
    fn find_responder(&mut self, key: &PartitionKey, request: &WireMessage, known: &mut Known) -> Option<&mut Replica> {
        let replica = self.open_replica(key, known)?;
        let mut later_leaders = replica.state(known).leaders.range(replica.epoch..).map(|(_, leader)| *leader);
        let is_role_known = match replica.role {
            ReplicaRole::Leader => true,
            ReplicaRole::Follower => !later_leaders.any(|leader| leader == node_id(&request.route.to)),
            ReplicaRole::Offline => false,
        };
        (is_role_known && replica.disturbed_at.0 < *request.read_ns.get()?).then_some(replica)
    }

    /// Only a follower sends such a request.
    fn follow<R: Partitioned>(&mut self, request: &R, epoch_of: fn(&R::Part) -> i32, known: &mut Known) -> Option<()> {
        for (key, asked) in request.parts() {
            if let Some(replica) = self.open_replica(&key, known) {
                replica.take_role(ReplicaRole::Follower, LeaderEpoch(epoch_of(asked)), known);
            }
        }
        Some(())
    }

    fn send_fetch(&mut self, request: &FetchRequest, known: &mut Known) -> Option<()> {
        for (key, asked) in request.parts() {
            let Some(replica) = self.find_replica(&key, known) else { continue };
            if asked.last_fetched_epoch < 0 {
                replica.open_before_truncation(key.id, known);
            }
            if replica.open(key.id, known).is_some() {
                replica.take_role(ReplicaRole::Follower, LeaderEpoch(asked.current_leader_epoch), known);
                replica.fetch_from(Offset(asked.fetch_offset), known);
                replica.raise_start(Offset(asked.log_start_offset).min(replica.end), known);
            }
        }
        Some(())
    }

    fn answer_fetch(&mut self, request: &WireMessage, response: &WireMessage, known: &mut Known) -> Option<()> {
        let answers = response.decode::<FetchResponse>().filter(|it| it.error_code == 0)?;
        let refused = Vec::from_iter(answers.parts().filter(|(_, it)| it.error_code != 0).map(|(key, _)| key));

        // In a fetch session, the response leaves out the partitions without news.
        for (key, asked) in request.decode::<FetchRequest>()?.parts().filter(|(key, _)| !refused.contains(key)) {
            self.confirm_epoch(&key, asked.current_leader_epoch, node_id(&response.route.from), known);
        }

        let is_for_consumer = node_id(&response.route.to).is_none();
        for (key, answer) in answers.parts().filter(|(_, answer)| has_data(answer)) {
            let Some(replica) = self.find_responder(&key, request, known) else { continue };
            let high_watermark = Offset(answer.high_watermark);
            replica.raise_start(Offset(answer.log_start_offset), known);
            replica.raise_high_watermark(high_watermark, known);

            if !is_for_consumer {
                continue;
            }
            let records = answer.records.clone().unwrap_or_default();
            let offsets = Batches::new(records).map_while(Result::ok).map(|it| it.header);
            let offsets = offsets.map(|header| (header.base_offset, header.next_offset()));
            if let Some((from, to)) = offsets.reduce(|(from, _), (_, to)| (from, to)) {
                let partition = replica.partition.clone();
                let leader_epoch = replica.epoch;
                known.report(self.node, Observation::Served { partition, from, to, high_watermark, leader_epoch });
            }
        }
        Some(())
    }

    fn answer_quorum_fetch(&mut self, request: &WireMessage, response: &WireMessage, known: &mut Known) -> Option<()> {
        let (_, asked) = request.decode::<FetchRequest>()?.parts().next()?;
        let (_, answer) = response.decode::<FetchResponse>()?.parts().find(|(_, answer)| answer.error_code == 0)?;
        self.voter.raise_high_watermark(LeaderEpoch(asked.current_leader_epoch), Offset(answer.high_watermark), known);
        Some(())
    }

    fn answer_produce(&mut self, request: &WireMessage, response: &WireMessage, known: &mut Known) -> Option<()> {
        let sent = request.decode::<ProduceRequest>()?;
        for (key, answer) in response.decode::<ProduceResponse>()?.parts().filter(|(_, it)| it.error_code == 0) {
            let Some(replica) = self.find_responder(&key, request, known) else { continue };
            let (_, data) = sent.parts().find(|(sent_key, _)| *sent_key == key)?;
            let header = Batches::new(data.records.clone()?).next()?.ok()?.header;
            let base = Offset(answer.base_offset);
            let end = base.plus(header.count.into());

            replica.raise_start(Offset(answer.log_start_offset), known);
            if sent.acks == history::ACKS_ALL {
                replica.raise_high_watermark(end, known);
            } else if header.has_producer() {
                // The response may be about a duplicate that an earlier leader has written.
                continue;
            }
            let partition = replica.partition.clone();
            let leader_epoch = replica.epoch;
            let last = end.plus(-1);
            let acks = sent.acks;
            known.report(self.node, Observation::Acknowledged { partition, base, last, acks, leader_epoch });
        }
        Some(())
    }

    /// Nothing else shows the high watermark if the followers are down and the producers use acks=1.
    fn answer_list_offsets(&mut self, request: &WireMessage, response: &WireMessage, known: &mut Known) -> Option<()> {
        let questions = request.decode::<ListOffsetsRequest>()?;
        for (key, answer) in response.decode::<ListOffsetsResponse>()?.parts().filter(|(_, it)| it.error_code == 0) {
            let (_, asked) = questions.parts().find(|(asked_key, _)| *asked_key == key)?;
            self.confirm_epoch(&key, asked.current_leader_epoch, node_id(&response.route.from), known);
            let Some(replica) = self.find_responder(&key, request, known) else { continue };
            match asked.timestamp {
                EARLIEST => replica.raise_start(Offset(answer.offset), known),
                // A replica is told the log end offset.
                LATEST if NodeId(questions.replica_id) == NodeId::NONE => {
                    replica.raise_high_watermark(Offset(answer.offset), known);
                }
                _ => {}
            }
        }
        Some(())
    }

    fn answer_delete_records(
        &mut self,
        request: &WireMessage,
        response: &WireMessage,
        known: &mut Known,
    ) -> Option<()> {
        for (key, answer) in response.decode::<DeleteRecordsResponse>()?.parts().filter(|(_, it)| it.error_code == 0) {
            if let Some(replica) = self.find_responder(&key, request, known) {
                replica.raise_start(Offset(answer.low_watermark), known);
            }
        }
        Some(())
    }

    /// The leader's ISR is known only if its request has the present partition epoch.
    fn propose_isrs(&mut self, request: &WireMessage, known: &mut Known) -> Option<()> {
        for (key, asked) in request.decode::<AlterPartitionRequest>()?.parts() {
            self.confirm_epoch(&key, asked.leader_epoch, node_id(&request.route.from), known);
            let Some(replica) = self.open_replica(&key, known) else { continue };
            let leader_epoch = LeaderEpoch(asked.leader_epoch);
            let partition_epoch = PartitionEpoch(asked.partition_epoch);
            let state = replica.state(known);
            if state.partition_epoch != Some(partition_epoch) || replica.epoch != leader_epoch {
                continue;
            }

            let committed = state.isr.clone();
            let proposed = asked.new_isr.iter().copied().chain(asked.new_isr_with_epochs.iter().map(|it| it.broker_id));
            let joining = proposed.map(NodeId).filter(|node| !committed.contains(node));
            let maximal = committed.iter().copied().chain(joining).collect();
            let partition = replica.partition.clone();
            known.report(self.node, Observation::Isr { partition, leader_epoch, partition_epoch, committed, maximal });
        }
        Some(())
    }
}

/// A transactional id keeps its producer id, and gets it again with each new epoch.
fn give_producer_id(request: &InitProducerIdRequest, response: &WireMessage, known: &mut Known) -> Option<()> {
    let given = response.decode::<InitProducerIdResponse>().filter(|it| it.error_code == 0)?;
    if request.transactional_id.is_none() || request.producer_id < 0 && given.producer_epoch == 0 {
        known.report(node_id(&response.route.from), Observation::ProducerIdGiven { id: given.producer_id });
    }
    Some(())
}
