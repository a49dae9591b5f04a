//! Applies facts to the model: messages, written batches, and what the simulated world has done to a host.

use std::sync::Arc;
use std::time::Duration;

use history::hosts::partition_of_file;
use protocol::batch::Batch;
use protocol::run_time::Time;
use protocol::{ApiKey, LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::observation::ProducerBatch;
use runtime::{CoordinatorStep, Fact, Hindrance, WireMessage};

use crate::defaults;
use crate::event::{MessageTimes, StampedFact};
use crate::model::node::client_name;
use crate::model::node::host::Host;
use crate::model::partition::committed::FirstAppend;
use crate::model::partition::written::ProducerWrite;
use crate::model::replica::Replica;
use crate::model::{Model, RequestKey, link_key};

/// If a message takes longer than this, its link counts as disturbed, whatever the cause.
pub(crate) const SLOW_MESSAGE: Duration = Duration::from_millis(100);

impl Model {
    /// Applies a fact, and calls `check`. Producer states and coordinators change only after that call, because the
    /// checks compare a batch or a coordinator's step with the state before it.
    pub fn observe_fact(&mut self, fact: &StampedFact, check: impl FnOnce(&Self)) {
        match &fact.what {
            Fact::MessageRead(message) | Fact::MessageWritten(message) => self.observe_message(fact, message),
            Fact::BatchWritten { partition, base, leader_epoch, batch } => {
                self.record_batch(fact, partition, (*base, *leader_epoch), batch);
            }
            Fact::Busy { .. } => self.clocks.observe_fact(fact),
            _ => self.observe_rare_fact(fact),
        }

        check(self);

        // Only now does a written batch become part of its producer's state.
        if let Fact::BatchWritten { partition, batch, .. } = &fact.what
            && let Some((stamp, Some(written))) = self.batch_being_written.take()
        {
            let log = &mut self.partitions.ensure(partition).written;
            if log.lineage.view_of_epoch(stamp.epoch).is_some() {
                log.record_producer_write(stamp, batch.header.producer_id, written);
            }
            if self.is_outside {
                let timestamp = Duration::from_millis(batch.header.max_timestamp.0.max(0).cast_unsigned());
                let age = (self.start_date + stamp.at.since(Time::ZERO)).saturating_sub(timestamp);
                let greatest = log.greatest_batch_ages.entry(batch.header.producer_id).or_default();
                *greatest = age.max(*greatest);
            }
        }
        self.coordinators.observe_fact(fact, &self.setup);
    }

    fn observe_message(&mut self, fact: &StampedFact, message: &Arc<WireMessage>) {
        let is_read = matches!(fact.what, Fact::MessageRead(_));
        if is_read && fact.at() > message.written_at() + SLOW_MESSAGE {
            self.note_disturbed_link(message, fact.at());
        }
        if Host::needs_messages_of(message.frame.api)
            && let Some(host) = self.hosts.get_mut(&fact.host)
        {
            host.observe_message(message, is_read);
        }

        if message.frame.api == ApiKey::ElectLeaders && !is_read {
            if !message.frame.is_answer
                && let Some(request) = message.decode()
            {
                self.record_election_request(request);
            } else if let Some(request) = message.request.as_ref().and_then(|request| request.decode())
                && let Some(response) = message.decode()
            {
                self.record_election_response(request, response);
            }
        }

        // The broker never sees a request that the fault `force_error` answers.
        let is_at_server = is_read != message.frame.is_answer && !fact.is_forced;
        if is_at_server && let Some(node) = self.nodes.get_mut(&fact.node) {
            if is_read {
                node.waiting_requests.add(message);
            } else if let Some(request) = &message.request {
                node.waiting_requests.remove(request);
            }
        }
    }

    /// Notes that the link of a message is disturbed, if both of its ends are running processes of the cluster.
    fn note_disturbed_link(&mut self, message: &WireMessage, at: Time) {
        let route = &message.route;
        let has_process = |host: &str| self.hosts.get(host).is_some_and(|host| host.process.is_some());
        if has_process(&route.from) && has_process(&route.to) {
            self.disturbed_at.insert(link_key(&route.from, &route.to), at);
        }
    }

    /// Applies a batch that a leader has handed to its log. The append may still fail.
    fn record_batch(
        &mut self,
        fact: &StampedFact,
        name: &TopicPartition,
        (base, epoch): (Offset, LeaderEpoch),
        batch: &Batch,
    ) {
        let partition = self.partitions.ensure(name);
        let next = base.plus(i64::from(batch.header.last_offset_delta) + 1);
        self.batch_being_written = Some((
            partition.written.lineage.record_write(epoch, base, next, fact.at()),
            ProducerWrite::from_batch(batch),
        ));
        partition.written.batch_sizes.record_batch(base, batch.bytes.len());
        partition.bounds.get_or_insert_default().record_batch(epoch, base, &batch.header);

        // A superseded process has no node id, and writes to a disk that is not the node's.
        if !fact.node.is_none() {
            let header = &batch.header;
            let producer = header.has_producer().then_some(ProducerBatch {
                id: header.producer_id,
                epoch: header.producer_epoch,
                base_sequence: header.base_sequence,
            });
            let append = FirstAppend { node: fact.node, last: next.plus(-1), crc: header.crc, at: fact.at(), producer };
            partition.committed.unreported_appends.insert((base, epoch), append);
        }

        // The size of a transactional batch says nothing about the current limit: the batch may have waited long for
        // its coordinator after its size was validated.
        if !batch.header.is_transactional()
            && !name.topic.starts_with("__")
            && let Some(leader) = partition.replicas.get_mut(&fact.node)
        {
            let largest = &mut leader.maintenance.actions.get_mut().largest_batch;
            *largest = (*largest).max(batch.bytes.len() as i64);
        }
    }

    fn replica_mut(&mut self, node: NodeId, partition: &TopicPartition) -> Option<&mut Replica> {
        let id = self.nodes.get(&node)?.partitions.get(&client_name(partition))?;
        self.partitions[*id].replicas.get_mut(&node)
    }

    /// Applies any fact other than the frequent ones: messages, written batches and busy times.
    fn observe_rare_fact(&mut self, fact: &StampedFact) {
        self.clocks.observe_fact(fact);
        self.wall_clocks.observe_fact(fact);
        self.voters.observe_fact(fact);
        self.crashes.observe_fact(fact);
        if let Some(host) = self.hosts.get_mut(&fact.host) {
            host.observe_fact(fact, &self.clocks);
        }

        match &fact.what {
            Fact::MetadataApplied { last, records } => self.metadata.apply_batch(*last, records),
            Fact::RequestAbandoned(request) => self.note_disturbed_link(request, fact.at()),
            Fact::Hindered { by: Hindrance::FullDisk, .. } => {
                let until = self.clocks.for_host(&fact.host).disk_retry_until();
                let host = defaults::get_or_default(&mut self.hosts, &fact.host);
                host.retrying_until.insert(String::new(), until);
                host.has_had_full_disk = true;
            }
            Fact::FileDamaged { path, next } => {
                if let Some(replica) = partition_of_file(path).and_then(|it| self.replica_mut(fact.node, &it)) {
                    replica.maintenance.damaged_at = fact.at();
                }
                if let Some(node) = self.nodes.get_mut(&fact.node) {
                    node.note_damaged_file(path, next.as_deref(), &mut self.partitions);
                } else {
                    defaults::get_or_default(&mut self.hosts, &fact.host).damage_while_not_node.insert(path.clone());
                }
            }
            Fact::CleanerGaveUp { partition, .. } => {
                if let Some(replica) = self.replica_mut(fact.node, partition) {
                    replica.maintenance.has_cleaner_given_up = true;
                }
            }
            Fact::ReplicaCorrupt { partition, is_corrupt } => {
                if let Some(replica) = self.replica_mut(fact.node, partition) {
                    replica.maintenance.is_corrupt = *is_corrupt;
                    replica.maintenance.has_cleaner_given_up &= *is_corrupt;
                    replica.maintenance.repaired_at = fact.at();
                }
            }
            Fact::SegmentsRepaired { partition, .. } => {
                if let Some(replica) = self.replica_mut(fact.node, partition) {
                    replica.maintenance.repaired_at = fact.at();
                }
            }
            Fact::RequestGotMemory { client_id, correlation_id } => {
                let client_id = client_id.as_ref().map(Str::detached).unwrap_or_default();
                let key = RequestKey { node: fact.node, client_id, correlation_id: *correlation_id };
                self.got_memory_at.insert(key, fact.at());
            }
            Fact::FetchLostSession { client_id, correlation_id, image } => {
                if let Some(node) = self.nodes.get_mut(&fact.node).filter(|node| node.host == fact.host) {
                    node.image_offset.set(fact.at(), *image);
                }
                let key =
                    RequestKey { node: fact.node, client_id: client_id.detached(), correlation_id: *correlation_id };
                self.lost_session_at.insert(key, fact.at());
            }
            Fact::ProducerExpired { partition, id, next, .. } => {
                let partition = self.partitions.ensure(partition);
                partition.written.producers_expired_at.insert(*id, fact.at());
                if !fact.node.is_none() {
                    let replica = partition.ensure_replica(fact.node);
                    replica.stored.expire_producer(*id, *next);
                    replica.maintenance.expire_producer(*id, *next, replica.stored.end);
                }
            }
            Fact::Coordinator {
                partition, step: step @ (CoordinatorStep::Serves | CoordinatorStep::Ended), ..
            } => {
                if let Some(replica) = self.replica_mut(fact.node, partition) {
                    replica.coordinator_loaded_at = matches!(step, CoordinatorStep::Serves).then_some(fact.at());
                }
            }
            Fact::Coordinator { step: CoordinatorStep::TooLarge, .. } => {
                if let Some(node) = self.nodes.get_mut(&fact.node) {
                    node.write_too_large_at = Some(fact.at());
                }
            }
            Fact::FollowerThrottled { partition, follower } => {
                if let Some(leader) =
                    self.replica_mut(fact.node, partition).filter(|it| !it.isr.now().contains(follower))
                {
                    leader.throttled_at.insert(*follower, fact.at());
                }
            }
            _ => {}
        }
    }
}
