//! The controller's responses to brokers: it rejects stale epochs, and responds only once its records are committed.

use std::fmt;

use collections::{SortedMap, SortedSet};
use history::hosts::{HostOf, node_name};
use protocol::messages::{AllocateProducerIdsRequest, AlterPartitionRequest, BrokerRegistrationRequest};
use protocol::{NodeId, Offset, TopicPartition, Uuid};
use runtime::Observation;

use crate::display::{LabelledPair, ValueOr};
use crate::event::Stamped;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::{Exchange, PartitionPair};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

rules! {
    /// Applies to BrokerRegistration, BrokerHeartbeat, AlterPartition, AllocateProducerIds. Checks the controller's
    /// role.
    NOT_CONTROLLER = "stale-refused/not-controller",
        "a node that is not the quorum leader acted as the active controller", tags: [Quorum, Outside];
    /// Applies to BrokerRegistration, BrokerHeartbeat, AlterPartition, AllocateProducerIds, and each member of a new
    /// ISR. Checks the broker epoch.
    BROKER_EPOCH = "stale-refused/broker-epoch",
        "the controller accepted a broker epoch that differs from the registered epoch", tags: [Outside];
    /// Applies to AllocateProducerIds.
    PRODUCER_ID_BLOCK = "epoch-steps/producer-id-block", "the controller allocated overlapping producer id blocks",
        tags: [Outside];
    /// Applies to AlterPartition. Checks leader, leader epoch and partition epoch.
    ISR_CHANGE = "stale-refused/isr-change",
        "the controller accepted AlterPartition with a stale leader epoch or partition epoch", tags: [Outside];
    /// Applies to responses with a broker epoch, a new ISR or a producer id block. The record must be below the
    /// quorum's high watermark.
    CONTROLLER_RESPONSE = "committed-first/controller-response",
        "the controller responded before its metadata record was committed";
}

/// The committed states of one broker or partition, keyed by the offsets of their metadata records.
pub struct CommittedStates<T>(SortedMap<Offset, T>);

impl<T> Default for CommittedStates<T> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<T> CommittedStates<T> {
    /// The state after the last record below the offset `end`.
    pub(crate) fn state_below(&self, end: Offset) -> Option<&T> {
        self.0.range(..end).next_back().map(|(_, state)| state)
    }

    /// The offset of the last record.
    pub fn last_offset(&self) -> Option<Offset> {
        self.0.keys().next_back().copied()
    }

    /// The last state that was committed when the controller read the request. The controller may know a later one.
    pub(crate) fn known_at_request(&self, exchange: &Exchange<'_>) -> Option<&T> {
        self.state_below(*exchange.node.voter.high_watermark.at(exchange.read_at)?)
    }
}

#[derive(Clone, Copy, Debug)]
pub struct BrokerState {
    pub epoch: i64,
    pub is_fenced: bool,
}

impl fmt::Display for BrokerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in epoch {}", if self.is_fenced { "fenced" } else { "unfenced" }, self.epoch)
    }
}

#[derive(Clone, Copy, Debug)]
struct PartitionState {
    leader: NodeId,
    leader_epoch: i32,
    partition_epoch: i32,
}

impl fmt::Display for PartitionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { leader, leader_epoch, partition_epoch } = self;
        write!(f, "led by {} in leader epoch {leader_epoch} and partition epoch {partition_epoch}", node_name(*leader))
    }
}

/// The committed metadata with which the controller's responses are compared.
#[derive(Default)]
pub struct Controller {
    pub brokers: SortedMap<NodeId, CommittedStates<BrokerState>>,
    partitions: SortedMap<(Uuid, i32), CommittedStates<PartitionState>>,
    /// Each broker id with every broker epoch that it has been given.
    issued_epochs: SortedSet<(i32, i64)>,
    /// The end of each allocated block of producer ids, keyed by the block's start.
    producer_id_blocks: SortedMap<i64, i64>,
}

impl Controller {
    pub fn observe(&mut self, event: &Stamped) {
        match event.what {
            Observation::BrokerCommitted { broker, epoch, fenced, offset } => {
                self.issued_epochs.insert((broker.0, epoch.0));
                self.brokers
                    .entry(broker)
                    .or_default()
                    .0
                    .insert(offset, BrokerState { epoch: epoch.0, is_fenced: fenced });
            }
            Observation::PartitionCommitted {
                ref partition,
                topic_id,
                leader,
                leader_epoch,
                partition_epoch,
                offset,
                ..
            } => {
                let state = PartitionState { leader, leader_epoch: leader_epoch.0, partition_epoch: partition_epoch.0 };
                self.partitions.entry((topic_id, partition.partition)).or_default().0.insert(offset, state);
            }
            _ => {}
        }
    }

    /// Checks that an accepted request was handled by the active controller, and had the broker's current epoch.
    pub(crate) fn check_accepted_request(&self, exchange: &Exchange<'_>, broker: i32, epoch: i64) {
        let is_active = exchange.node.voter.leader_epoch.possibly_held(exchange.read_at, Option::is_some);
        exchange.require(is_active, NOT_CONTROLLER, format_args!("for broker {broker}"));
        self.check_broker_epoch(exchange, broker, epoch);
    }

    fn check_broker_epoch(&self, exchange: &Exchange<'_>, broker: i32, epoch: i64) {
        let known = self.brokers.get(&NodeId(broker)).and_then(|states| states.known_at_request(exchange));
        exchange.require(
            self.issued_epochs.contains(&(broker, epoch)) && known.is_none_or(|known| known.epoch <= epoch),
            BROKER_EPOCH,
            format_args!(
                "accepted epoch {epoch} for broker {broker}; registered epoch: {}",
                ValueOr(known, "not registered")
            ),
        );
    }

    pub(crate) fn check_registration(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<BrokerRegistrationRequest>()?;
        skip_unless_accepted(response.error_code)?;
        self.issued_epochs.insert((request.broker_id, response.broker_epoch));
        self.check_accepted_request(exchange, request.broker_id, response.broker_epoch);
        check_committed(exchange, Offset(response.broker_epoch));
        Ok(())
    }

    pub(crate) fn check_allocate_producer_ids(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<AllocateProducerIdsRequest>()?;
        skip_unless_accepted(response.error_code)?;
        self.check_accepted_request(exchange, request.broker_id, request.broker_epoch);

        let start = response.producer_id_start;
        let end = start + i64::from(response.producer_id_len);
        let earlier_block = self.producer_id_blocks.range(..end).next_back();
        exchange.require(
            earlier_block.is_none_or(|(_, end)| *end <= start),
            PRODUCER_ID_BLOCK,
            format_args!(
                "the new block has start {start} and end {end}; an earlier block has {}",
                ValueOr(earlier_block.map(|block| LabelledPair(["start", "end"], block)), "none")
            ),
        );

        self.producer_id_blocks.insert(start, end);
        // The block's record was appended after the request was read, so it is at or above the log end of that moment.
        check_committed(
            exchange,
            *exchange
                .node
                .voter
                .end
                .at(exchange.read_at)
                .or_unchecked(Guarantee::CommittedFirst, Unknown::EarlierEvent)?,
        );
        Ok(())
    }

    pub(crate) fn check_alter_partition(&self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<AlterPartitionRequest>()?;
        skip_unless_accepted(response.error_code)?;
        self.check_accepted_request(exchange, request.broker_id, request.broker_epoch);
        for PartitionPair { key, requested, result } in
            exchange.pair_partitions(request, response).into_iter().filter(|it| it.result.error_code == 0)
        {
            let Some(topic) = exchange.model.topics.get(&key.id) else {
                exchange.count_unchecked(Guarantee::StaleRefused, Unknown::Topic);
                continue;
            };
            let partition = TopicPartition::new(topic.clone(), key.partition);
            let exchange = exchange.with_partition(&partition);

            let known =
                self.partitions.get(&(key.id, key.partition)).and_then(|states| states.known_at_request(&exchange));
            // The request must not be older than the committed state, and must come from that state's leader.
            let is_current = |known: &PartitionState| {
                known.partition_epoch <= requested.partition_epoch
                    && (known.leader_epoch < requested.leader_epoch || known.leader.0 == request.broker_id)
            };
            let epoch_increase = result.partition_epoch - requested.partition_epoch;
            exchange.require(
                known.is_none_or(is_current)
                    && result.leader_epoch >= requested.leader_epoch
                    && matches!(epoch_increase, 0 | 1),
                ISR_CHANGE,
                format_args!(
                    "{} sent leader epoch {} and partition epoch {}, and got partition epoch {}; the partition was {}",
                    HostOf(request.broker_id),
                    requested.leader_epoch,
                    requested.partition_epoch,
                    result.partition_epoch,
                    ValueOr(known, "not known")
                ),
            );

            for member in requested.new_isr_with_epochs.iter().filter(|member| member.broker_epoch >= 0) {
                self.check_broker_epoch(&exchange, member.broker_id, member.broker_epoch);
            }
            if epoch_increase > 0 {
                check_committed(
                    &exchange,
                    *exchange
                        .node
                        .voter
                        .end
                        .at(exchange.read_at)
                        .or_unchecked(Guarantee::CommittedFirst, Unknown::EarlierEvent)?,
                );
            }
        }
        Ok(())
    }
}

/// Skips a response with an error, because the controller's rules apply only to accepted requests.
pub(crate) const fn skip_unless_accepted(code: i16) -> RuleResult {
    if code == 0 { Ok(()) } else { Err(Skip::NotApplicable) }
}

/// Checks that the record on which the response depends is committed. That record is at `offset` or later.
fn check_committed(exchange: &Exchange<'_>, offset: Offset) {
    let high_watermark = *exchange.node.voter.high_watermark.now();
    exchange.require(
        high_watermark > offset,
        CONTROLLER_RESPONSE,
        format_args!("the record is at {offset} or later, and the high watermark is {high_watermark}"),
    );
}
