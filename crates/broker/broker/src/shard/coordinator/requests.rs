//! Requests on the way to their coordinator, and what coordinators and partitions send each other.

use std::time::Duration;

use collections::SortedMap;
use config::Config;
use coordinator::partition_of;
use coordinator::transactions::{Coordinator, Event};
use instrument::{Timer, TimerKind};
use metadata::Image;
use protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ErrorCode, LeaderEpoch, NodeId, TopicIdPartition};
use runtime::credentials::Peer;
use runtime::{Env, Post};
use transport::client::{Channel, ChannelOptions, ChannelTimers, ClientOptions};

use super::hosted::Hostable;
use crate::shard::copying::source::address;
use crate::shard::message::ShardMessage;
use crate::shard::requests::markers::{Mark, Marked, Markers};
use crate::shard::requests::produce::ProduceReply;
use crate::shard::requests::verification::{answers, request};
use crate::shard::state::{Shard, Slot};

const JOIN_AGAIN: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to add a partition to a transaction");
const REQUEST: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "a broker that does not respond about a transaction");
const TIMERS: ChannelTimers = ChannelTimers::of_node(REQUEST);

/// Kafka's `add.partitions.to.txn.retry.backoff.ms`.
const JOIN_BACKOFF: Duration = Duration::from_millis(20);

impl Shard {
    /// Passes a request about a group or a transactional id to the partition that has its records.
    pub fn coordinate<M: Hostable>(&mut self, partition: TopicIdPartition, request: M::Request, reply: M::ReplyTo) {
        let error = match self.slots.get_mut(&partition) {
            _ if self.stopping.is_some() => ErrorCode::NotCoordinator,
            Some(Slot::Open(hosted, _)) => return hosted.coordinate_request::<M>(&mut self.ctx, request, reply),
            Some(Slot::Opening { .. }) => ErrorCode::CoordinatorLoadInProgress,
            Some(Slot::Failed) | None => ErrorCode::NotCoordinator,
        };
        M::respond(reply, M::refused(&request, error));
    }

    /// Passes a marker to its partition.
    pub fn mark(&mut self, mark: Mark, reply: &Post<ProduceReply>) {
        let error = match self.slots.get_mut(&mark.partition) {
            Some(Slot::Open(hosted, _)) if self.stopping.is_none() => return hosted.mark(&mut self.ctx, mark, reply),
            _ => self.absent(mark.partition),
        };
        reply.post(ProduceReply::refused(mark.part, error, LeaderEpoch::NONE));
    }

    /// Sends the markers that the coordinators of transactions have written to the leaders of their partitions.
    pub fn send_markers(&mut self) {
        for Markers { partition, flight, broker, request } in std::mem::take(&mut self.ctx.markers) {
            let post = self.ctx.post.clone();
            let marked = move |response| ShardMessage::Marked(Marked { partition, flight, response });
            match self.channel(broker, "txn-marker-sender", |shard| &mut shard.marker_channels) {
                Some(channel) => channel.submit(request, move |result| {
                    use transport::client::{Reason, RpcError};
                    if matches!(result, Err(RpcError::Connect { reason: Reason::Timeout, .. })) {
                        instrument::sometimes!("marker_connect_timed_out");
                    }
                    post.post(marked(result.ok()));
                }),
                None => post.post(marked(None)),
            }
        }
    }

    /// Asks the coordinators of transactions about the partitions that got transactional batches. Those of one Produce
    /// request share a request, so the coordinator writes one record for them.
    pub fn call_coordinators(&mut self) {
        let mut requests = std::mem::take(&mut self.ctx.verifications).into_iter().peekable();
        while let Some(first) = requests.next() {
            let mut together = vec![first];
            while let Some(next) = requests.next_if(|next| next.asker == together[0].asker) {
                together.push(next);
            }
            let (transaction, _) = &together[0].asker;
            let coordinator = self.image.as_ref().and_then(|image| coordinator(image, &transaction.id));
            let post = self.ctx.post.clone();
            let request = request(&together);
            // Kafka's coordinators let no request wait. Its leaders ask again for a Produce request that joins.
            let repeats =
                transaction.joins && together[0].name.topic != OFFSETS_TOPIC && self.ctx.config.conduct().is_kafka();
            let respond = move |response: Option<AddPartitionsToTxnResponse>| {
                for outcome in answers(&together, response) {
                    post.post(ShardMessage::Verified(outcome));
                }
            };
            match coordinator.and_then(|broker| self.coordinator_channel(broker)) {
                Some(channel) if repeats => {
                    let patience = Config::ms(self.ctx.config.numbers.add_partitions_to_txn_retry_backoff_max_ms);
                    let requested = call_until_settled(self.ctx.env.clone(), channel, request, patience);
                    self.ctx.env.spawn_detached("joining a transaction", async move { respond(requested.await) });
                }
                Some(channel) => channel.submit(request, move |result| respond(result.ok())),
                None => respond(None),
            }
        }
    }

    /// The connection to the coordinators at a broker.
    pub fn coordinator_channel(&mut self, broker: NodeId) -> Option<Channel> {
        self.channel(broker, "coordination", |shard| &mut shard.coordinator_channels)
    }

    /// The connection to a broker for this purpose.
    fn channel(
        &mut self,
        broker: NodeId,
        purpose: &str,
        channels: fn(&mut Self) -> &mut SortedMap<NodeId, Channel>,
    ) -> Option<Channel> {
        let address = address(self.image.as_ref()?, &self.ctx.config, broker)?;
        if let Some(channel) = channels(self).get(&broker) {
            channel.set_address(address);
            return Some(channel.clone());
        }
        let request_timeout = Config::ms(self.ctx.config.numbers.request_timeout_ms);
        let name = format!("broker-{}-{purpose}", self.ctx.node);
        let mut options = ClientOptions { request_timeout, ..ClientOptions::new(name) };
        // As in Kafka, a request that cannot be sent times out too. Its partition may have another leader by then.
        options.connect_timeout = options.connect_timeout.min(request_timeout);
        let channel = Channel::timed(Peer::Broker, &self.ctx.env, address, ChannelOptions::new(options), &TIMERS);
        channels(self).insert(broker, channel.clone());
        Some(channel)
    }

    /// A broker has responded to markers.
    pub fn marked(&mut self, Marked { partition, flight, response }: Marked) {
        if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition) {
            hosted.apply_own::<Coordinator>(&mut self.ctx, Event::MarkersAnswered { flight, response });
            hosted.settle(&mut self.ctx);
        }
    }
}

/// Repeats a request while it gets CONCURRENT_TRANSACTIONS, until `patience` is over.
async fn call_until_settled(
    env: Env,
    channel: Channel,
    request: AddPartitionsToTxnRequest,
    patience: Duration,
) -> Option<AddPartitionsToTxnResponse> {
    let until = env.mono() + patience;
    loop {
        let response = channel.send(request.clone()).await.ok()?;
        let topics = response.results_by_transaction.iter().flat_map(|transaction| &transaction.topic_results);
        let mut codes = topics.flat_map(|topic| &topic.results_by_partition).map(|it| it.partition_error_code);
        if !codes.any(|code| code == ErrorCode::ConcurrentTransactions.code()) || env.mono() >= until {
            return Some(response);
        }
        env.sleep(JOIN_BACKOFF).await;
        JOIN_AGAIN.ran_out(JOIN_BACKOFF);
    }
}

/// The broker that coordinates a transactional id.
fn coordinator(image: &Image, transactional_id: &str) -> Option<NodeId> {
    let topic = image.topic_named(TRANSACTIONS_TOPIC)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let partition = topic.partitions.get(&partition_of(transactional_id, count))?;
    Some(partition.leader).filter(|leader| !leader.is_none())
}
