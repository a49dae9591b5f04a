//! Routes requests to coordinators, and sends the transaction protocol's requests between brokers: WriteTxnMarkers from
//! a coordinator to partition leaders, and AddPartitionsToTxn from a partition leader to a coordinator.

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
use crate::shard::requests::verification::{build_request, split_response};
use crate::shard::state::{Shard, Slot};

const ADD_PARTITIONS_RETRY_TIMER: Timer =
    Timer::fixed(TimerKind::Repeat, "the next attempt to add a partition to a transaction");
const REQUEST_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "a broker that does not respond about a transaction");
const TIMERS: ChannelTimers = ChannelTimers::of_node(REQUEST_TIMER);

/// Kafka's `add.partitions.to.txn.retry.backoff.ms`.
const ADD_PARTITIONS_BACKOFF: Duration = Duration::from_millis(20);

impl Shard {
    /// Passes a request to the coordinator that runs in `partition`.
    pub fn coordinate<M: Hostable>(&mut self, partition: TopicIdPartition, request: M::Request, reply: M::ReplyTo) {
        let error = match self.slots.get_mut(&partition) {
            _ if self.stopping.is_some() => ErrorCode::NotCoordinator,
            Some(Slot::Open(hosted, _)) => return hosted.coordinate_request::<M>(&mut self.ctx, request, reply),
            Some(Slot::Opening { .. }) => ErrorCode::CoordinatorLoadInProgress,
            Some(Slot::Failed) | None => ErrorCode::NotCoordinator,
        };
        M::respond(reply, M::refused(&request, error));
    }

    /// Passes a transaction marker to the partition that must append it.
    pub fn mark(&mut self, mark: Mark, reply: &Post<ProduceReply>) {
        let error = match self.slots.get_mut(&mark.partition) {
            Some(Slot::Open(hosted, _)) if self.stopping.is_none() => return hosted.mark(&mut self.ctx, mark, reply),
            _ => self.unavailable_error(mark.partition),
        };
        reply.post(ProduceReply::refused(mark.part, error, LeaderEpoch::NONE));
    }

    /// Sends the markers that the transaction coordinators have queued to the partition leaders.
    pub(crate) fn send_markers(&mut self) {
        for Markers { partition, flight, broker, request } in std::mem::take(&mut self.ctx.markers) {
            let shard_sender = self.ctx.shard_sender.clone();
            let marked = move |response| ShardMessage::Marked(Marked { partition, flight, response });
            match self.channel(broker, "txn-marker-sender", |shard| &mut shard.marker_channels) {
                Some(channel) => channel.submit(request, move |result| {
                    use transport::client::{Reason, RpcError};
                    if matches!(result, Err(RpcError::Connect { reason: Reason::Timeout, .. })) {
                        instrument::sometimes!("marker_connect_timed_out");
                    }
                    shard_sender.post(marked(result.ok()));
                }),
                None => shard_sender.post(marked(None)),
            }
        }
    }

    /// Sends the queued verification requests to the transaction coordinators. Consecutive partitions of the same
    /// transaction, as from one Produce request, share a request, so that the coordinator writes one record for them.
    pub(crate) fn send_verification_requests(&mut self) {
        let mut requests = std::mem::take(&mut self.ctx.verifications).into_iter().peekable();
        while let Some(first) = requests.next() {
            let mut batch = vec![first];
            while let Some(next) = requests.next_if(|next| next.transaction == batch[0].transaction) {
                batch.push(next);
            }

            let (transaction, _) = &batch[0].transaction;
            let coordinator =
                self.image.as_ref().and_then(|image| find_transaction_coordinator(image, &transaction.id));
            let shard_sender = self.ctx.shard_sender.clone();
            let request = build_request(&batch);
            // While a producer's previous transaction is completing, this broker's coordinator delays the request, but
            // Kafka's returns CONCURRENT_TRANSACTIONS. Kafka's leader then retries, if the request adds a partition for
            // a Produce request.
            let should_retry =
                transaction.joins && batch[0].name.topic != OFFSETS_TOPIC && self.ctx.config.conduct().is_kafka();
            let respond = move |response: Option<AddPartitionsToTxnResponse>| {
                for outcome in split_response(&batch, response) {
                    shard_sender.post(ShardMessage::Verified(outcome));
                }
            };

            match coordinator.and_then(|broker| self.coordinator_channel(broker)) {
                Some(channel) if should_retry => {
                    let timeout = Config::ms(self.ctx.config.numbers.add_partitions_to_txn_retry_backoff_max_ms);
                    let response = send_with_retries(self.ctx.env.clone(), channel, request, timeout);
                    self.ctx.env.spawn_detached("joining a transaction", async move { respond(response.await) });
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

    /// The connection to a broker from the map that `channels` selects, created on first use. `purpose` ends the client
    /// id.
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
        // As in Kafka, a request that cannot be sent times out too, because its partition may have another leader by
        // then.
        options.connect_timeout = options.connect_timeout.min(request_timeout);
        let channel = Channel::timed(Peer::Broker, &self.ctx.env, address, ChannelOptions::new(options), &TIMERS);
        channels(self).insert(broker, channel.clone());
        Some(channel)
    }

    /// Passes a WriteTxnMarkers response to the transaction coordinator that sent the markers.
    pub(crate) fn handle_markers_response(&mut self, Marked { partition, flight, response }: Marked) {
        if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition) {
            hosted.apply_own::<Coordinator>(&mut self.ctx, Event::MarkersAnswered { flight, response });
            hosted.process_pending_events(&mut self.ctx);
        }
    }
}

/// Sends a request, and retries it for up to `timeout` while it fails with CONCURRENT_TRANSACTIONS.
async fn send_with_retries(
    env: Env,
    channel: Channel,
    request: AddPartitionsToTxnRequest,
    timeout: Duration,
) -> Option<AddPartitionsToTxnResponse> {
    let deadline = env.mono() + timeout;
    loop {
        let response = channel.send(request.clone()).await.ok()?;
        let topics = response.results_by_transaction.iter().flat_map(|transaction| &transaction.topic_results);
        let mut codes = topics.flat_map(|topic| &topic.results_by_partition).map(|it| it.partition_error_code);
        if !codes.any(|code| code == ErrorCode::ConcurrentTransactions.code()) || env.mono() >= deadline {
            return Some(response);
        }
        env.sleep(ADD_PARTITIONS_BACKOFF).await;
        ADD_PARTITIONS_RETRY_TIMER.ran_out(ADD_PARTITIONS_BACKOFF);
    }
}

/// The broker that coordinates a transactional id.
fn find_transaction_coordinator(image: &Image, transactional_id: &str) -> Option<NodeId> {
    let topic = image.topic_named(TRANSACTIONS_TOPIC)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let partition = topic.partitions.get(&partition_of(transactional_id, count))?;
    Some(partition.leader).filter(|leader| !leader.is_none())
}
