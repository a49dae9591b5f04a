//! How a ShareFetch moves through its share-partitions. It reads those that may have records, one at a time, and waits
//! for the others.
//!
//! 1. `advance_fetch` picks the next share-partition, and `start_read` sends a read to its shard.
//! 2. `offer_records` passes the batches to the state machine, which acquires records for the member.
//! 3. If the log has nothing to read, the fetch waits until the shard's watch reports new records.
//! 4. The fetch ends when it has nothing more to read and either has records or has reached its deadline.

use std::sync::Arc;

use coordinator::share_partition::{Event, Token};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset};
use replication::{FetchEnd, FetchFrom, ListOffsets};

use super::batches;
use super::message::{LoadId, Message, PartitionEvent};
use super::state::{LeaderTask, ReadInFlight, WorkItem};
use crate::shard::requests::RequestId;
use crate::shard::requests::fetch::{self, FetchPart, FetchReply, PartData, ReplyCallback, ReplyTo};

/// The size of a read as long as the average size of the records is unknown.
const FIRST_READ_BYTES: usize = 1 << 20;
/// The lower bound for the estimated size of a read.
const MIN_READ_BYTES: usize = 32 << 10;

impl LeaderTask {
    /// Starts the next read of a fetch, or ends the fetch if it is finished. Does nothing while a read is in progress.
    pub(crate) fn advance_fetch(&mut self, token: Token) {
        let Some(fetch) = self.fetches.get_mut(&token).filter(|fetch| fetch.reading.is_none()) else { return };
        let is_past_deadline = fetch.params.deadline <= self.now.mono;
        if is_past_deadline {
            fetch.waive_min_bytes();
        }

        let has_room = fetch.params.demand.records > 0 && fetch.bytes < fetch.params.max_bytes;
        let results = &self.requests[&token].result.partitions;
        while has_room && let Some(id) = fetch.to_read.pop_front() {
            let Some(hosted) = self.partitions.get_mut(&id) else { continue };
            if results.get(&hosted.identity.partition).is_some_and(|result| !result.acquired.is_empty()) {
                continue;
            }
            if let Some(from) = hosted.next_read_offset() {
                return self.start_read(id, token, from);
            }
            hosted.waiting.insert(token);
        }

        if is_past_deadline || fetch.bytes > 0 || fetch.partitions.is_empty() {
            self.end_fetch(token);
        }
    }

    /// Stops a fetch from reading and waiting. It keeps the records that it has acquired.
    pub(crate) fn end_fetch(&mut self, token: Token) {
        let Some(mut fetch) = self.fetches.remove(&token) else { return };
        for id in &fetch.partitions {
            let hosted = self.hosted_mut(*id);
            hosted.waiting.remove(&token);
            hosted.waiting_for_more.remove(&token);
        }
        self.deadlines.remove(&(fetch.params.deadline, WorkItem::Request(token)));

        let pending = self.requests.get_mut(&token).expect("a fetch has no response yet");
        self.fetch_by_member.remove(&pending.member);
        fetch.params.memory.set(fetch.bytes);
        pending.result.memory = Some(fetch.params.memory);
        self.work_queue.push_back(WorkItem::Request(token));
    }

    /// Wakes the fetches that wait for a share-partition, oldest first, until one of them starts to read it.
    pub fn wake_waiting_fetches(&mut self, id: LoadId) {
        while let Some(hosted) = self.partitions.get_mut(&id)
            && hosted.next_read_offset().is_some()
            && let Some(token) = hosted.waiting.pop_first()
        {
            self.fetches.get_mut(&token).expect("a fetch that has ended waits nowhere").to_read.push_back(id);
            self.advance_fetch(token);
        }
    }

    /// Sends a read at the offset `from` to the shard that owns the log.
    fn start_read(&mut self, id: LoadId, token: Token, from: i64) {
        let (Some(hosted), Some(fetch)) = (self.partitions.get_mut(&id), self.fetches.get_mut(&token)) else { return };
        let params = &mut fetch.params;

        // `MaxBytes` is usually far more than `MaxRecords` records need, so read only twice their estimated size.
        let records = params.demand.records.min(hosted.settings.record_locks_max) as usize;
        let estimated = hosted.bytes_per_offset.map_or(FIRST_READ_BYTES, |size| size.saturating_mul(2 * records));
        let wanted = estimated.max(MIN_READ_BYTES).max(params.min_bytes).min(params.max_bytes - fetch.bytes);
        let max_bytes = params.memory.for_records(fetch.bytes + wanted, false).saturating_sub(fetch.bytes);

        let request = self.broker.shards.request_id();
        let reads_committed = hosted.settings.reads_committed;
        hosted.unwatch(&self.broker.shards);
        hosted.watch = Some(request);
        hosted.reading = Some(ReadInFlight { token, from, reads_committed });
        fetch.reading = Some(id);

        let from = FetchFrom {
            replica: NodeId::NONE,
            broker_epoch: BrokerEpoch::NONE,
            current_leader_epoch: hosted.identity.leader_epoch,
            last_fetched_epoch: LeaderEpoch::NONE,
            offset: Offset(from),
            leader_only: true,
            read_committed: reads_committed,
        };
        let partition = hosted.identity.partition;
        let sender = self.sender.clone();
        let callback = move |reply| sender.post(Message::Partition(id, PartitionEvent::Log(request, Box::new(reply))));
        let read = fetch::Fetch {
            request,
            parts: vec![FetchPart { part: 0, partition, from, log_start_offset: Offset::NONE, max_bytes, place: None }],
            max_bytes,
            min_bytes: params.min_bytes.max(1),
            same_rack_brokers: Arc::default(),
            is_first_read: true,
            may_wait: true,
            reply: ReplyTo::SharePartition(ReplyCallback(Arc::new(callback))),
        };
        self.broker.shards.read(hosted.identity.shard, read);
    }

    /// Handles the result of a read, or a notification from its watch.
    pub(crate) fn handle_log_reply(&mut self, id: LoadId, request: RequestId, reply: FetchReply) {
        let Some(hosted) = self.partitions.get_mut(&id) else { return };
        match reply {
            FetchReply::Read(data) if data.error == ErrorCode::None => self.offer_records(id, data),
            FetchReply::Read(data) if data.error == ErrorCode::OffsetOutOfRange => {
                // Retention may have deleted the records at this offset, so find out where the log starts.
                let broker = self.broker.clone();
                let identity = hosted.identity.clone();
                let start =
                    async move { PartitionEvent::LogStart(broker.list_offset(&identity, ListOffsets::Earliest).await) };
                self.spawn_partition_task(id, start);
            }
            FetchReply::Read(data) => self.drop_partition(id, data.error),
            FetchReply::Moved { .. } | FetchReply::Changed => {
                if hosted.watch == Some(request) {
                    hosted.unwatch(&self.broker.shards);
                    hosted.waiting.append(&mut hosted.waiting_for_more);
                    self.work_queue.push_back(WorkItem::Partition(id));
                }
            }
        }
    }

    /// Continues after a read that was out of range. If the read was below the log start offset, the share-partition
    /// skips ahead and the fetch reads again. If it was beyond the log end, the next fetch tries again.
    pub(crate) fn handle_log_start(&mut self, id: LoadId, start: Offset) {
        let reading = self.end_read(id);
        if reading.from < start.0 {
            self.step_partition(id, Event::LogStart(start.0));
            self.schedule_reread(id, reading.token);
        }
    }

    /// Marks the read of a share-partition as finished, so that its fetch and other fetches can continue.
    fn end_read(&mut self, id: LoadId) -> ReadInFlight {
        let reading = self.hosted_mut(id).reading.take().expect("a read is under way");
        if let Some(fetch) = self.fetches.get_mut(&reading.token) {
            fetch.reading = None;
            fetch.params.memory.set(fetch.bytes);
        }
        self.work_queue.extend([WorkItem::Request(reading.token), WorkItem::Partition(id)]);
        reading
    }

    /// Schedules another read of a share-partition, if the fetch has no records yet and its deadline has not passed.
    fn schedule_reread(&mut self, id: LoadId, token: Token) {
        if let Some(fetch) = self.fetches.get_mut(&token)
            && fetch.bytes == 0
            && self.now.mono < fetch.params.deadline
        {
            fetch.to_read.push_back(id);
        }
    }

    /// Offers the batches that were read to the share-partition, which acquires records for the fetch that read them.
    fn offer_records(&mut self, id: LoadId, data: PartData) {
        let ReadInFlight { token, from, reads_committed } = self.end_read(id);
        let (Some(hosted), Some(fetch)) = (self.partitions.get_mut(&id), self.fetches.get_mut(&token)) else { return };
        if !data.watched {
            hosted.watch = None;
        }

        // The group's isolation level has changed during the read, so the result is not usable.
        if reads_committed != hosted.settings.reads_committed {
            return self.schedule_reread(id, token);
        }

        // If the read was at the end of the readable records, wait for the watch to report more.
        let limit = if reads_committed { data.last_stable_offset.0 } else { data.high_watermark.0 };
        if from >= limit {
            if hosted.watch.is_some() {
                hosted.readable_end = Some(from);
                hosted.waiting.insert(token);
            }
            return;
        }

        let size = data.records.len();
        let reached_end = data.read.end == FetchEnd::Waits;

        // Give up on this partition if the read had no room for a batch, or if its records do not fit: only the first
        // batch of a response may exceed `MaxBytes`.
        if size == 0 && !reached_end || fetch.bytes > 0 && fetch.bytes + size > fetch.params.max_bytes {
            return;
        }

        // Acquire nothing until all partitions together have `MinBytes`.
        if size > 0 {
            fetch.below_min_bytes.remove(&id);
            if reached_end && size + fetch.below_min_bytes.values().sum::<usize>() < fetch.params.min_bytes {
                fetch.below_min_bytes.insert(id, size);
                // The watch may have fired during the disk read. Then there is already more to read.
                let has_grown = data.watched && hosted.watch.is_none();
                let waiting = if has_grown { &mut hosted.waiting } else { &mut hosted.waiting_for_more };
                waiting.insert(token);
                return;
            }
            fetch.waive_min_bytes();
        }

        let (mut read, bytes) = match batches::split_batches(from, data.records, &data.aborted.unwrap_or_default()) {
            Ok(found) => found,
            Err(error) => {
                tracing::warn!(share_partition = %hosted.identity, from, %error, "a batch cannot be read");
                return self.drop_partition(id, ErrorCode::CorruptMessage);
            }
        };
        match read.batches.first() {
            Some(first) => {
                let offsets = (read.offsets.end - first.offsets.start).max(1);
                hosted.bytes_per_offset = Some(size.div_ceil(offsets as usize));
            }
            // Compaction has removed all remaining batches below the limit.
            None => read.offsets.end = limit,
        }

        let demand = fetch.params.demand.clone();
        self.step_partition_with_batches(id, Event::Offer { token, demand: &demand, read: &read }, bytes);
        // If the share-partition has moved on, another read may find records to acquire.
        if self.partitions[&id].next_read_offset() != Some(from) {
            self.schedule_reread(id, token);
        }
    }
}
