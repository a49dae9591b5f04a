//! The shard's replica fetchers: assigns follower partitions to them, and passes their responses to the partitions.

pub mod source;

use instrument::inject;
use protocol::batch::{AnyBatch, AnyBatches};
use protocol::messages::{FetchResponse, ListOffsetsResponse};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Timestamp, TopicIdPartition};
use replication::{Event, FetchOutcome, FetcherEvent, Role};
use runtime::WorkPlace;
use transport::client::RpcError;

use self::source::{LeaderRange, Source, SourceContext, SourceResponse};
use crate::shard::message::owner;
use crate::shard::rules;
use crate::shard::state::{Shard, Slot};

impl Shard {
    /// Tells the replica fetchers which leader a partition follows, and from which offset.
    pub(crate) fn update_fetcher(&mut self, id: TopicIdPartition) {
        let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) else { return };
        let view = &hosted.view;
        let is_follower = view.role == Role::Follower && !view.leader.is_none() && self.stopping.is_none();

        // A shard has one fetcher for each leader, unless the simulator models Kafka's pool of fetcher threads.
        let wanted = is_follower.then(|| match self.ctx.env.thread_pools() {
            Some(pools) => (view.leader, owner(&hosted.name.topic, id.partition, pools.fetchers)),
            None => (view.leader, 0),
        });
        if hosted.following != wanted {
            if let Some(source) = hosted.following.and_then(|from| self.sources.get_mut(&from)) {
                source.step(self.ctx.now, FetcherEvent::Unfollow { partition: id });
            }
            hosted.following = wanted;
        }

        let Some(key @ (leader, _)) = wanted else { return };
        let source = self.sources.entry(key).or_insert_with(|| {
            self.generations += 1;
            Source::new(leader, &self.ctx.config, self.generations)
        });
        let event =
            FetcherEvent::Follow { partition: id, leader_epoch: view.leader_epoch, position: hosted.fetch_position() };
        source.step(self.ctx.now, event);

        if std::mem::take(&mut hosted.must_back_off) {
            // An append has failed. Without a backoff, the fetcher would fetch the same records in a tight loop.
            source.step(self.ctx.now, FetcherEvent::Rest { partition: id });
        }
        if hosted.is_leader_mistrusted {
            source.step(self.ctx.now, FetcherEvent::Mistrusted { partition: id });
        }
    }

    /// The key in `sources` of the fetcher that a response belongs to; `None` if that fetcher has been closed.
    fn source_key(&self, leader: NodeId, generation: u64) -> Option<(NodeId, usize)> {
        let mut of_leader = self.sources.range((leader, 0)..=(leader, usize::MAX));
        of_leader.find(|(_, source)| source.is_current(generation)).map(|(key, _)| *key)
    }

    /// Handles a leader's Fetch response: appends the records, and tells the fetcher the outcome for each partition.
    pub(crate) fn handle_fetch_response(
        &mut self,
        leader: NodeId,
        generation: u64,
        result: Result<FetchResponse, RpcError>,
    ) {
        let Some(from @ (_, index)) = self.source_key(leader, generation) else { return };
        let Some(source) = self.sources.get_mut(&from) else { return };
        self.ctx.env.work_at(WorkPlace::Fetcher { source: leader, index });

        let response = match result {
            Ok(response) if response.error_code == 0 => response,
            Ok(response) => {
                let error = ErrorCode::from_code(response.error_code);
                tracing::debug!(source = %leader, ?error, "fetch refused");
                return source.step(self.ctx.now, FetcherEvent::Refused(error));
            }
            Err(error) => {
                tracing::debug!(source = %leader, %error, "fetch failed");
                return source.step(self.ctx.now, FetcherEvent::Failed);
            }
        };

        let session = response.session_id;
        let mut parts = std::mem::take(&mut self.fetched);
        source.parts(response, &mut parts);
        let mut answers = Vec::with_capacity(parts.len());
        let address = |id: &TopicIdPartition| match self.slots.get(id) {
            Some(Slot::Open(hosted, _)) => std::ptr::from_ref(&**hosted).addr(),
            _ => 0,
        };
        instrument::disorder(&mut parts, |(id, _)| *id, |(id, _)| address(id));

        let mut counts_against_quota = false;
        for (partition, part) in parts.drain(..) {
            if let SourceResponse::Fetched { records, .. } = &part {
                counts_against_quota |= self.ctx.follower_throttle.add(self.ctx.now.mono, partition, records.len());
            }
            inject!(copy_checks_batch_size, {
                if let (SourceResponse::Fetched { records, .. }, Some(image)) = (&part, &self.image)
                    && let Some(topic) = image.topic(partition.topic_id)
                {
                    let max = rules::max_batch(image, &self.ctx.config, &topic.name);
                    let mut batches = AnyBatches::new(records.clone());
                    if batches.any(|it| matches!(it, Ok(AnyBatch::Now(batch)) if batch.bytes.len() > max)) {
                        answers.push((partition, FetchOutcome::Error(ErrorCode::MessageTooLarge)));
                        continue;
                    }
                }
            });

            let mut outcome = part.summary();
            if let (SourceResponse::Fetched { fetched, records }, Some(Slot::Open(hosted, _))) =
                (part, self.slots.get_mut(&partition))
                && let Some(error) = hosted.append_fetched(&mut self.ctx, fetched, records)
            {
                outcome = FetchOutcome::Error(error);
            }
            answers.push((partition, outcome));
        }
        self.fetched = parts;

        // Update the fetch positions before the fetcher sends its next request. Otherwise a partition whose append is
        // still pending would be fetched again from its old position.
        self.follow_touched();
        if counts_against_quota {
            self.throttle_lagging_replicas(from);
        }
        if let Some(source) = self.sources.get_mut(&from) {
            source.step(self.ctx.now, FetcherEvent::Answered { session, answers });
        }
    }

    /// If the follower's replication quota is exceeded, pauses the throttled replicas that are lagging and outside the
    /// ISR. The ISR alone is not enough, because a follower learns late that it has joined.
    fn throttle_lagging_replicas(&mut self, from: (NodeId, usize)) {
        let throttle = &self.ctx.follower_throttle;
        let Some(until) = throttle.exceeded_until(self.ctx.now.mono) else { return };
        let Some(source) = self.sources.get_mut(&from) else { return };
        for partition in &throttle.listed {
            if let Some(Slot::Open(hosted, _)) = self.slots.get(partition)
                && hosted.is_lagging
                && !hosted.view.isr.contains(&self.ctx.node)
            {
                source.fetcher.throttle(*partition, self.ctx.now.mono, until);
            }
        }
    }

    /// Handles a leader's response to one of the two ListOffsets requests that a follower sends when it has no valid
    /// fetch offset. Once the leader's log start and end offsets are both known, they are passed to the partition.
    pub(crate) fn handle_list_offsets_response(
        &mut self,
        source: NodeId,
        generation: u64,
        (partition, leader_epoch): (TopicIdPartition, LeaderEpoch),
        which: Timestamp,
        result: Result<ListOffsetsResponse, RpcError>,
    ) {
        let Some(source) = self.source_key(source, generation) else { return };
        let Some(from) = self.sources.get_mut(&source) else { return };

        let known = match from.handle_range_response(partition, which, result) {
            LeaderRange::Undecided => return,
            LeaderRange::Failed => false,
            LeaderRange::Known { start, end } => {
                self.notify(partition, Event::LeaderRange { leader_epoch, start, end });
                self.update_fetcher(partition);
                true
            }
        };
        if let Some(from) = self.sources.get_mut(&source) {
            from.step(self.ctx.now, FetcherEvent::Ranged { partition, known });
        }
    }

    /// Updates the replica fetchers for every partition that may have changed.
    pub(crate) fn follow_touched(&mut self) {
        for index in 0..self.ctx.touched.len() {
            self.update_fetcher(self.ctx.touched[index]);
        }
    }

    /// Sends the pending requests of all replica fetchers, and closes the fetchers that have no partitions left.
    pub(crate) fn send_fetcher_requests(&mut self) {
        let Some(image) = &self.image else { return };

        let slots = &self.slots;
        let name = |id: TopicIdPartition| match slots.get(&id) {
            Some(Slot::Open(hosted, _)) => Some(hosted.name.topic.clone()),
            _ => None,
        };
        let mut has_idle_source = false;
        for source in self.sources.values_mut() {
            if !source.fetcher.awaits_answer() {
                source.step(self.ctx.now, FetcherEvent::Tick);
            }
            if source.has_pending_requests() {
                let context = SourceContext {
                    env: &self.ctx.env,
                    config: &self.ctx.config,
                    node: self.ctx.node,
                    broker_epoch: self.ctx.lifecycle.broker_epoch(),
                    image,
                    shard_sender: &self.ctx.shard_sender,
                    name: &name,
                };
                source.send_requests(&context, self.ctx.now);
            }
            has_idle_source |= source.fetcher.is_empty();
        }

        if has_idle_source {
            // Late responses to a closed fetcher carry an old generation, and are ignored.
            self.sources.retain(|_, source| !source.fetcher.is_empty());
        }
    }
}
