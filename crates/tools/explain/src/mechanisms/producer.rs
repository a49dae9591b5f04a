//! Finds what a record waited for before its acknowledgement, and why records failed.

use std::ops::Range;
use std::time::Duration;

use client::ClientConfig;
use collections::{SortedMap, StableSort};
use history::hosts::host_of;
use history::{SendOutcome, SendRef, Transaction};
use protocol::batch::BatchBuilder;
use protocol::run_time::nanos;
use protocol::{ErrorCode, TopicPartition};
use report::measure::OUTAGE_NS;
use scenario::{Load, client_host};

use crate::mechanisms::mechanism::{Kind, Mechanism};
use crate::mechanisms::partition::{
    self, BROKER_SESSION_TIMEOUT, GROUP_COORDINATOR, REPLICA_LAG_TIME_MAX, TRANSACTION_COORDINATOR,
};
use crate::mechanisms::requests::{Requests, explain_rejection};
use crate::mechanisms::run::{Run, format_instant, millis_setting};
use crate::mechanisms::sampling::sample;
use crate::{ACKS_ALL, NO_ERROR_CODE};

/// A record that is acknowledged sooner than this is ignored when the use of the producer's buffer is estimated.
const MIN_BUFFERED_NS: u64 = OUTAGE_NS / 10;

/// The producers of one workload.
pub(super) struct Producer<'a> {
    run: &'a Run<'a>,
    /// The index of the workload in the clients' history.
    index: u16,
    load: &'a Load,
    config: ClientConfig,
    transactions: Vec<&'a Transaction>,
}

impl<'a> Producer<'a> {
    /// Returns `None` unless the workload with this index in the history produces records and is in the scenario.
    pub fn of(run: &'a Run<'a>, index: u16) -> Option<Self> {
        if !run.history.loads[usize::from(index)].produces {
            return None;
        }
        let load = run.load(index)?;
        let transactions = run.history.transactions.iter().filter(|it| it.load == index).collect();
        Some(Self { run, index, load, config: run.client_config(load), transactions })
    }

    /// The producers of the workload with this name.
    pub fn named(run: &'a Run<'a>, name: &str) -> Option<Self> {
        let index = run.history.loads.iter().position(|load| load.produces && load.name == name)?;
        Self::of(run, index as u16)
    }

    pub fn sends(&self) -> impl Iterator<Item = SendRef<'a>> + use<'a> {
        self.run.history.sends.of_load(self.index.into()).map(|(_, send)| send)
    }

    /// Finds what kept a record from being acknowledged at `at_ns`. `time` is the record's whole wait.
    pub fn find_obstacle(&self, send: SendRef<'_>, time: &Range<u64>, at_ns: u64) -> Option<Mechanism> {
        let Self { run, load, config, .. } = self;
        let partition = send.partition;
        if at_ns < send.sent_ns && (send.intended_ns..send.intended_ns + nanos(config.linger)).contains(&at_ns) {
            let detail = format!("{} waited for more records to fill its batches", load.name.value);
            return Some(
                Mechanism::new(Kind::Batching, detail).with_setting(millis_setting("linger.ms", config.linger)),
            );
        }

        let hosts = match self.transactions.as_slice() {
            [] => vec![run.history.host(send.client_id())],
            _ => (0..load.clients).map(|client| client_host(&load.name.value, client)).collect(),
        };
        let requests = Requests { run, load, config, hosts: &hosts, partition, is_producer: true, time: time.clone() };
        // The possible obstacles are checked in the order in which a record meets them.
        partition::find_obstacle(run, partition, false, at_ns)
            .or_else(|| requests.check_link(at_ns))
            .or_else(|| partition::find_obstacle(run, partition, send.acks == ACKS_ALL, at_ns))
            .or_else(|| self.check_coordinators(send, at_ns))
            .or_else(|| self.check_hosts(&hosts, at_ns))
            .or_else(|| self.check_other_partitions(send, at_ns))
            .or_else(|| requests.find_obstacle(at_ns))
            .or_else(|| self.check_isr_shrink(send, time, at_ns))
    }

    /// Checks whether a fault had stopped the host of the producer itself.
    fn check_hosts(&self, hosts: &[String], at_ns: u64) -> Option<Mechanism> {
        let (host, state) = hosts.iter().find_map(|host| Some((host, self.run.client_failure(host, at_ns)?)))?;
        Some(Mechanism::new(Kind::ClientDown, format!("{host} was {state}, and no other producer sends its records")))
    }

    /// Checks the coordinators that a transactional producer needs: that of its transactions, and that of its group.
    fn check_coordinators(&self, send: SendRef<'_>, at_ns: u64) -> Option<Mechanism> {
        if !self.load.options.transacts() {
            return None;
        }
        let begun = &self.transactions[..self.transactions.partition_point(|it| it.began_ns <= at_ns)];
        let host = client_host(&self.load.name.value, 0);
        let id = begun.iter().rfind(|it| it.client == send.client).or(begun.last()).map_or(host.as_str(), |it| &*it.id);
        TRANSACTION_COORDINATOR
            .find_obstacle(self.run, id, at_ns)
            .or_else(|| GROUP_COORDINATOR.find_obstacle(self.run, self.load.group_name()?, at_ns))
    }

    /// Checks whether the record was held up by another partition of its topic. A transaction waits for all its
    /// partitions. A connection returns responses in order, so it waits for every partition of its oldest request.
    fn check_other_partitions(&self, send: SendRef<'_>, at_ns: u64) -> Option<Mechanism> {
        let run = self.run;
        if run.recorded.faults.is_empty() || send.acks != ACKS_ALL {
            return None;
        }

        let leader_of = |partition: &TopicPartition| run.states.state_at(partition, at_ns).map(|state| state.leader);
        let leader = leader_of(send.partition);
        let is_transactional = !self.transactions.is_empty();
        let others = run.history.partitions.iter().filter(|it| it.topic == send.partition.topic);
        others
            .filter(|other| is_transactional || leader_of(other) == leader)
            .filter_map(|other| partition::find_obstacle(run, other, true, at_ns))
            .find(|obstacle| is_transactional || obstacle.kind == Kind::IsrWait)
    }

    /// Checks whether the wait ended when a follower left the ISR. In that case the record was waiting for that
    /// follower.
    fn check_isr_shrink(&self, send: SendRef<'_>, time: &Range<u64>, at_ns: u64) -> Option<Mechanism> {
        let before = self.run.states.state_at(send.partition, at_ns)?;
        let after = self.run.states.state_at(send.partition, time.end)?;
        let follower = host_of(*before.isr.iter().find(|node| !after.isr.contains(node))?);
        if send.acks != ACKS_ALL || before.leader != after.leader || time.end - after.at_ns > OUTAGE_NS {
            return None;
        }

        // A follower that failed and restarted at once stays in the ISR until its old broker session expires, which is
        // sooner than `replica.lag.time.max.ms`.
        let max_lag = Duration::from_millis(self.run.numeric_node_property(REPLICA_LAG_TIME_MAX).unwrap_or_default());
        let recent = after.at_ns.saturating_sub(nanos(max_lag))..=at_ns;
        let mut starts = self.run.faults().map(|fault| fault.start_ns).filter(|start_ns| recent.contains(start_ns));
        if let Some(state) = starts.find_map(|start_ns| self.run.states.ill(&follower, start_ns + 1)) {
            let detail =
                format!("{follower} had been {state}, and writes to {} waited until it left the ISR", send.partition);
            return Some(
                Mechanism::new(Kind::IsrWait, detail).with_setting(self.run.node_setting(BROKER_SESSION_TIMEOUT)),
            );
        }

        let detail = format!("{follower} fell behind, and writes to {} waited until it left the ISR", send.partition);
        Some(Mechanism::new(Kind::IsrWait, detail).with_setting(self.run.node_setting(REPLICA_LAG_TIME_MAX)))
    }

    /// Finds the first instant of `time` at which the pending records of one producer filled its buffer.
    pub fn find_full_buffer(&self, time: &Range<u64>) -> Option<Mechanism> {
        // A transactional workload queues the records of later transactions outside the producer's buffer.
        if self.load.options.transacts() {
            return None;
        }

        let size_of = |send: SendRef<'_>| {
            BatchBuilder::record_size_bound(
                send.key.map(|key| load::records::key(key).len()),
                Some(send.size as usize),
                &[],
            )
        };
        // The history does not have the sizes of headers, so the buffer counts as full at 95 %.
        let capacity = self.config.buffer_memory / 20 * 19;
        let reserves_batches = self.run.plan.cluster.conduct().is_kafka() && self.run.plan.scale.applied().is_none();
        let reservation = if reserves_batches { self.config.batch_size.max(1) } else { 1 };

        // The records of a batch get their outcome together. Kafka's producer reserves a whole batch for the first one.
        let mut batch_bytes: SortedMap<_, usize> = SortedMap::new();
        let mut pending = Vec::new();
        for send in self.sends().filter(|it| it.done_ns.saturating_sub(it.intended_ns) > MIN_BUFFERED_NS) {
            let bytes = batch_bytes.entry((send.client, send.partition, send.done_ns)).or_default();
            let reserved = bytes.next_multiple_of(reservation);
            *bytes += size_of(send);
            pending.push((send, bytes.next_multiple_of(reservation) - reserved));
        }
        pending.stable_sort_by_key(|(send, _)| send.intended_ns);
        let mut by_end = pending.clone();
        by_end.stable_sort_by_key(|(send, _)| send.done_ns);

        // Replay the sends in order of time, and track the buffered bytes of each client.
        let mut ended = by_end.into_iter().peekable();
        let mut used: SortedMap<u16, usize> = SortedMap::new();
        let (first, _) = pending.into_iter().find(|(send, bytes)| {
            while let Some((done, bytes)) = ended.next_if(|(it, _)| it.done_ns <= send.intended_ns) {
                *used.entry(done.client).or_default() -= bytes;
            }
            let used = used.entry(send.client).or_default();
            *used += bytes;
            *used + bytes > capacity && time.contains(&send.intended_ns) && self.run.has_fixed_rate(send.intended_ns)
        })?;

        let detail = format!(
            "unacknowledged records filled the buffer of {} at {}, which blocks or fails sends to every partition",
            self.run.history.host(first.client_id()),
            format_instant(first.intended_ns)
        );
        let max_block = self.load.options.shape.number("max.block.ms").map(Duration::from_millis);
        let mechanism = Mechanism::new(Kind::FullBuffer, detail)
            .with_setting(self.run.format_setting("buffer.memory", &self.config.buffer_memory.to_string()));
        Some(
            mechanism
                .with_setting(max_block.map_or("max.block.ms".to_owned(), |time| millis_setting("max.block.ms", time))),
        )
    }

    /// Explains the `failed` records by the state of their partition, and by the most common reason for giving up.
    pub fn explain_failures(&self, failed: &[SendRef<'_>]) -> Vec<Mechanism> {
        // A record that fails immediately has no wait to sample, so check the state of its partition when it failed.
        let obstacle = failed.get(failed.len() / 2).and_then(|send| {
            let at_ns = send.done_ns.min(self.run.end_ns - 1);
            partition::find_obstacle(self.run, send.partition, send.acks == ACKS_ALL, at_ns)
        });
        let mut found = Vec::from_iter(obstacle.filter(|it| it.kind != Kind::IsrWait));

        let reasons = Vec::from_iter(sample(failed).filter_map(|send| self.explain_failure(*send)));
        let most_common = reasons.iter().max_by_key(|one| reasons.iter().filter(|other| other == one).count());
        found.extend(most_common.cloned());
        found
    }

    /// Explains why the producer gave up on a record. Returns `None` if the record did not fail, or no reason is known.
    pub fn explain_failure(&self, send: SendRef<'_>) -> Option<Mechanism> {
        let Self { run, config, .. } = self;
        let (SendOutcome::Failed(code) | SendOutcome::Unknown(code)) = send.outcome else { return None };
        let name = &self.load.name.value;
        let topic = &*send.partition.topic;

        // The delivery timeout of a batch begins with its first record, so a later record may expire a little sooner.
        // 90 % of the timeout therefore counts as expired.
        if send.done_ns.saturating_sub(send.intended_ns) >= nanos(config.delivery_timeout) / 10 * 9 {
            let detail = format!("{name} gave up on records that were not acknowledged in time");
            return Some(
                Mechanism::new(Kind::DeliveryTimeout, detail)
                    .with_setting(millis_setting("delivery.timeout.ms", config.delivery_timeout)),
            );
        }
        if code == NO_ERROR_CODE && send.size as usize >= config.max_request_size {
            let detail = format!("the client of {name} refused records that are too large");
            return Some(
                Mechanism::new(Kind::Rejection, detail)
                    .with_setting(run.format_setting("max.request.size", &config.max_request_size.to_string())),
            );
        }
        if code == NO_ERROR_CODE || send.outcome == SendOutcome::NOT_TAKEN {
            return None;
        }

        Some(explain_rejection(run, self.load, config, topic, ErrorCode::from_code(code), send.done_ns))
    }
}
