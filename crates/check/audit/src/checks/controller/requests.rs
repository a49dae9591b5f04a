//! What the controller answers brokers: it refuses old epochs, and responds when its records are committed.

use std::fmt;

use collections::{SortedMap, SortedSet};
use history::hosts::{HostOf, node_name};
use protocol::messages::{AllocateProducerIdsRequest, AlterPartitionRequest, BrokerRegistrationRequest};
use protocol::{NodeId, Offset, TopicPartition, Uuid};
use runtime::Observation;

use crate::checks::requests::exchange::{Exchange, Paired};
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::event::Stamped;
use crate::words::{Both, Or};

rules! {
    /// Applies to BrokerRegistration, BrokerHeartbeat, AlterPartition, AllocateProducerIds. Checks the controller's
    /// role.
    NOT_CONTROLLER = "stale-refused/not-controller",
        "a node that is not the quorum leader acted as the active controller", tags: [Quorum];
    /// Applies to BrokerRegistration, BrokerHeartbeat, AlterPartition, AllocateProducerIds, and each member of a new
    /// ISR. Checks the broker epoch.
    BROKER_EPOCH = "stale-refused/broker-epoch",
        "the controller accepted a broker epoch that differs from the registered epoch";
    /// Applies to AllocateProducerIds.
    PRODUCER_ID_BLOCK = "epoch-steps/producer-id-block", "the controller allocated overlapping producer id blocks";
    /// Applies to AlterPartition. Checks leader, leader epoch and partition epoch.
    ISR_CHANGE = "stale-refused/isr-change",
        "the controller accepted AlterPartition with a stale leader epoch or partition epoch";
    /// Applies to responses with a broker epoch, a new ISR or a producer id block. The record must be below the
    /// quorum's high watermark.
    CONTROLLER_RESPONSE = "committed-first/controller-response",
        "the controller responded before its metadata record was committed";
}

/// The committed states of one thing, by the offsets of their records.
pub struct Records<T>(SortedMap<Offset, T>);

impl<T> Default for Records<T> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<T> Records<T> {
    pub fn below(&self, end: Offset) -> Option<&T> {
        self.0.range(..end).next_back().map(|(_, state)| state)
    }

    /// The offset of the last record.
    pub fn newest(&self) -> Option<Offset> {
        self.0.keys().next_back().copied()
    }

    /// The state that the controller of an exchange has certainly known, unless it knows a later one.
    pub fn known(&self, x: &Exchange<'_>) -> Option<&T> {
        self.below(*x.node.voter.high_watermark.at(x.read_at)?)
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Broker {
    pub epoch: i64,
    pub is_fenced: bool,
}

impl fmt::Display for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in epoch {}", if self.is_fenced { "fenced" } else { "unfenced" }, self.epoch)
    }
}

#[derive(Clone, Copy, Debug)]
struct Partition {
    leader: NodeId,
    leader_epoch: i32,
    partition_epoch: i32,
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { leader, leader_epoch, partition_epoch } = self;
        write!(f, "led by {} in leader epoch {leader_epoch} and partition epoch {partition_epoch}", node_name(*leader))
    }
}

#[derive(Default)]
pub struct Controller {
    pub brokers: SortedMap<NodeId, Records<Broker>>,
    partitions: SortedMap<(Uuid, i32), Records<Partition>>,
    /// The epochs that brokers were given.
    given: SortedSet<(i32, i64)>,
    /// The end of each block of producer ids that was given, by its start.
    blocks: SortedMap<i64, i64>,
}

impl Controller {
    pub fn observe(&mut self, event: &Stamped) {
        match event.what {
            Observation::BrokerCommitted { broker, epoch, fenced, offset } => {
                self.given.insert((broker.0, epoch.0));
                self.brokers.entry(broker).or_default().0.insert(offset, Broker { epoch: epoch.0, is_fenced: fenced });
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
                let state = Partition { leader, leader_epoch: leader_epoch.0, partition_epoch: partition_epoch.0 };
                self.partitions.entry((topic_id, partition.partition)).or_default().0.insert(offset, state);
            }
            _ => {}
        }
    }

    /// Checks that the request of a broker was rightly accepted.
    pub fn accepted(&self, x: &Exchange<'_>, broker: i32, epoch: i64) {
        let is_active = x.node.voter.leads.ever(x.read_at, Option::is_some);
        x.require(is_active, NOT_CONTROLLER, format_args!("for broker {broker}"));
        self.check_epoch(x, broker, epoch);
    }

    fn check_epoch(&self, x: &Exchange<'_>, broker: i32, epoch: i64) {
        let known = self.brokers.get(&NodeId(broker)).and_then(|records| records.known(x));
        x.require(
            self.given.contains(&(broker, epoch)) && known.is_none_or(|known| known.epoch <= epoch),
            BROKER_EPOCH,
            format_args!(
                "accepted epoch {epoch} for broker {broker}; registered epoch: {}",
                Or(known, "not registered")
            ),
        );
    }

    pub fn registration(&mut self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<BrokerRegistrationRequest>()?;
        only_accepted(response.error_code)?;
        self.given.insert((request.broker_id, response.broker_epoch));
        self.accepted(x, request.broker_id, response.broker_epoch);
        check_committed(x, Offset(response.broker_epoch));
        Ok(())
    }

    pub fn allocate_producer_ids(&mut self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<AllocateProducerIdsRequest>()?;
        only_accepted(response.error_code)?;
        self.accepted(x, request.broker_id, request.broker_epoch);
        let start = response.producer_id_start;
        let end = start + i64::from(response.producer_id_len);
        let before = self.blocks.range(..end).next_back();
        x.require(
            before.is_none_or(|(_, end)| *end <= start),
            PRODUCER_ID_BLOCK,
            format_args!(
                "the new block has start {start} and end {end}; an earlier block has {}",
                Or(before.map(|block| Both(["start", "end"], block)), "none")
            ),
        );
        self.blocks.insert(start, end);
        check_committed(x, *x.node.voter.end.at(x.read_at).or_unchecked(Guarantee::Early, Unknown::Past)?);
        Ok(())
    }

    pub fn alter_partition(&self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<AlterPartitionRequest>()?;
        only_accepted(response.error_code)?;
        self.accepted(x, request.broker_id, request.broker_epoch);
        for Paired { key, asked, result } in
            x.paired(request, response).into_iter().filter(|it| it.result.error_code == 0)
        {
            let Some(topic) = x.model.topics.get(&key.id) else {
                x.unchecked(Guarantee::Fence, Unknown::Topic);
                continue;
            };
            let partition = TopicPartition::new(topic.clone(), key.partition);
            let x = x.on(&partition);
            let known = self.partitions.get(&(key.id, key.partition)).and_then(|records| records.known(&x));
            let is_current = |known: &Partition| {
                known.partition_epoch <= asked.partition_epoch
                    && (known.leader_epoch < asked.leader_epoch || known.leader.0 == request.broker_id)
            };
            let steps = result.partition_epoch - asked.partition_epoch;
            x.require(
                known.is_none_or(is_current) && result.leader_epoch >= asked.leader_epoch && matches!(steps, 0 | 1),
                ISR_CHANGE,
                format_args!(
                    "{} sent leader epoch {} and partition epoch {}, and got partition epoch {}; the partition was {}",
                    HostOf(request.broker_id),
                    asked.leader_epoch,
                    asked.partition_epoch,
                    result.partition_epoch,
                    Or(known, "not known")
                ),
            );
            for member in asked.new_isr_with_epochs.iter().filter(|member| member.broker_epoch >= 0) {
                self.check_epoch(&x, member.broker_id, member.broker_epoch);
            }
            if steps > 0 {
                check_committed(&x, *x.node.voter.end.at(x.read_at).or_unchecked(Guarantee::Early, Unknown::Past)?);
            }
        }
        Ok(())
    }
}

/// The rules of the controller are about the requests that it accepts.
pub const fn only_accepted(code: i16) -> Ruling {
    if code == 0 { Ok(()) } else { Err(Skip::NoItem) }
}

/// The response rests on a record at this offset, or behind it.
fn check_committed(x: &Exchange<'_>, offset: Offset) {
    let high_watermark = *x.node.voter.high_watermark.now();
    x.require(
        high_watermark > offset,
        CONTROLLER_RESPONSE,
        format_args!("the record is at {offset} or later, and the high watermark is {high_watermark}"),
    );
}
