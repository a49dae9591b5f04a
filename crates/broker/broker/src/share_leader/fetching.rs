//! The way of a fetch through its share-partitions: it reads those that may have records, and waits at the others.

use std::sync::Arc;

use coordinator::share_partition::{Event, Token};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset};
use replication::{FetchEnd, FetchFrom, ListOffsets};

use super::batches;
use super::message::{LoadId, Message, News};
use super::state::{Leader, Reading, Subject};
use crate::shard::requests::RequestId;
use crate::shard::requests::fetch::{self, FetchPart, FetchReply, PartData, ReplyCallback, ReplyTo};

/// The size of a read while the size of the records is unknown, and the least size afterwards.
const FIRST_READ_BYTES: usize = 1 << 20;
const READ_BYTES_MIN: usize = 32 << 10;

impl Leader {
    /// Lets a fetch read its next partition, or ends it.
    pub fn advance_fetch(&mut self, token: Token) {
        let Some(fetch) = self.fetches.get_mut(&token).filter(|fetch| fetch.reading.is_none()) else { return };
        let is_late = fetch.terms.deadline <= self.now.mono;
        if is_late {
            fetch.take_any_size();
        }
        let has_room = fetch.terms.demand.records > 0 && fetch.bytes < fetch.terms.max_bytes;
        let answers = &self.requests[&token].answer.partitions;
        while has_room && let Some(id) = fetch.due.pop_front() {
            let Some(hosted) = self.partitions.get_mut(&id) else { continue };
            if answers.get(&hosted.identity.partition).is_some_and(|answer| !answer.acquired.is_empty()) {
                continue;
            }
            if let Some(from) = hosted.next_read() {
                return self.read(id, token, from);
            }
            hosted.waiting.insert(token);
        }
        if is_late || fetch.bytes > 0 || fetch.partitions.is_empty() {
            self.end_fetch(token);
        }
    }

    /// The fetch keeps what it has got, and gets no more.
    pub fn end_fetch(&mut self, token: Token) {
        let Some(mut fetch) = self.fetches.remove(&token) else { return };
        for id in &fetch.partitions {
            let hosted = self.hosted(*id);
            hosted.waiting.remove(&token);
            hosted.waiting_for_more.remove(&token);
        }
        self.deadlines.remove(&(fetch.terms.deadline, Subject::Request(token)));
        let pending = self.requests.get_mut(&token).expect("a fetch has no response yet");
        self.fetch_of.remove(&pending.member);
        fetch.terms.memory.set(fetch.bytes);
        pending.answer.memory = Some(fetch.terms.memory);
        self.changed.push_back(Subject::Request(token));
    }

    /// Wakes the fetches that wait for a share-partition, until one of them reads it.
    pub fn wake(&mut self, id: LoadId) {
        while let Some(hosted) = self.partitions.get_mut(&id)
            && hosted.next_read().is_some()
            && let Some(token) = hosted.waiting.pop_first()
        {
            self.fetches.get_mut(&token).expect("a fetch that has ended waits nowhere").due.push_back(id);
            self.advance_fetch(token);
        }
    }

    fn read(&mut self, id: LoadId, token: Token, from: i64) {
        let (Some(hosted), Some(fetch)) = (self.partitions.get_mut(&id), self.fetches.get_mut(&token)) else { return };
        let terms = &mut fetch.terms;
        // `MaxBytes` is usually far more than `MaxRecords` records have.
        let records = terms.demand.records.min(hosted.settings.record_locks_max) as usize;
        let likely = hosted.bytes_per_offset.map_or(FIRST_READ_BYTES, |size| size.saturating_mul(2 * records));
        let wanted = likely.max(READ_BYTES_MIN).max(terms.min_bytes).min(terms.max_bytes - fetch.bytes);
        let max_bytes = terms.memory.for_records(fetch.bytes + wanted, false).saturating_sub(fetch.bytes);
        let request = self.node.shards.request_id();
        let reads_committed = hosted.settings.reads_committed;
        hosted.unwatch(&self.node.shards);
        hosted.watch = Some(request);
        hosted.reading = Some(Reading { token, from, reads_committed });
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
        let post = self.post.clone();
        let callback = move |reply| post.post(Message::Partition(id, News::Log(request, Box::new(reply))));
        let read = fetch::Fetch {
            request,
            parts: vec![FetchPart { part: 0, partition, from, log_start_offset: Offset::NONE, max_bytes, place: None }],
            max_bytes,
            min_bytes: terms.min_bytes.max(1),
            near: Arc::default(),
            arrives: true,
            may_wait: true,
            reply: ReplyTo::SharePartition(ReplyCallback(Arc::new(callback))),
        };
        self.node.shards.read(hosted.identity.shard, read);
    }

    pub fn log_replied(&mut self, id: LoadId, request: RequestId, reply: FetchReply) {
        let Some(hosted) = self.partitions.get_mut(&id) else { return };
        match reply {
            FetchReply::Read(data) if data.error == ErrorCode::None => self.offer(id, data),
            FetchReply::Read(data) if data.error == ErrorCode::OffsetOutOfRange => {
                let node = self.node.clone();
                let identity = hosted.identity.clone();
                let start = async move { News::LogStart(node.list_offset(&identity, ListOffsets::Earliest).await) };
                self.await_news(id, start);
            }
            FetchReply::Read(data) => self.drop_partition(id, data.error),
            FetchReply::Moved { .. } | FetchReply::Changed => {
                if hosted.watch == Some(request) {
                    hosted.unwatch(&self.node.shards);
                    hosted.waiting.append(&mut hosted.waiting_for_more);
                    self.changed.push_back(Subject::Partition(id));
                }
            }
        }
    }

    /// A read was out of range. If it was beyond the end of the log, the next fetch tries again.
    pub fn log_start_found(&mut self, id: LoadId, start: Offset) {
        let reading = self.end_read(id);
        if reading.from < start.0 {
            self.step(id, Event::LogStart(start.0));
            self.look_again(id, reading.token);
        }
    }

    fn end_read(&mut self, id: LoadId) -> Reading {
        let reading = self.hosted(id).reading.take().expect("a read is under way");
        if let Some(fetch) = self.fetches.get_mut(&reading.token) {
            fetch.reading = None;
            fetch.terms.memory.set(fetch.bytes);
        }
        self.changed.extend([Subject::Request(reading.token), Subject::Partition(id)]);
        reading
    }

    fn look_again(&mut self, id: LoadId, token: Token) {
        if let Some(fetch) = self.fetches.get_mut(&token)
            && fetch.bytes == 0
            && self.now.mono < fetch.terms.deadline
        {
            fetch.due.push_back(id);
        }
    }

    /// Offers what was read to the share-partition, for the fetch that has read it.
    fn offer(&mut self, id: LoadId, data: PartData) {
        let Reading { token, from, reads_committed } = self.end_read(id);
        let (Some(hosted), Some(fetch)) = (self.partitions.get_mut(&id), self.fetches.get_mut(&token)) else { return };
        if !data.watched {
            hosted.watch = None;
        }
        if reads_committed != hosted.settings.reads_committed {
            return self.look_again(id, token);
        }
        let limit = if reads_committed { data.last_stable_offset.0 } else { data.high_watermark.0 };
        if from >= limit {
            if hosted.watch.is_some() {
                hosted.readable_end = Some(from);
                hosted.waiting.insert(token);
            }
            return;
        }
        let size = data.records.len();
        let is_all = data.read.end == FetchEnd::Waits;
        // Only the first batch of a response may exceed `MaxBytes`.
        if size == 0 && !is_all || fetch.bytes > 0 && fetch.bytes + size > fetch.terms.max_bytes {
            return;
        }
        if size > 0 {
            fetch.left.remove(&id);
            if is_all && size + fetch.left.values().sum::<usize>() < fetch.terms.min_bytes {
                fetch.left.insert(id, size);
                // The watch may have ended while the disk was read.
                let has_grown = data.watched && hosted.watch.is_none();
                let waiting = if has_grown { &mut hosted.waiting } else { &mut hosted.waiting_for_more };
                waiting.insert(token);
                return;
            }
            fetch.take_any_size();
        }
        let (mut read, bytes) = match batches::split(from, data.records, &data.aborted.unwrap_or_default()) {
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
            // Compaction has removed all the rest.
            None => read.offsets.end = limit,
        }
        let demand = fetch.terms.demand.clone();
        self.step_with(id, Event::Offer { token, demand: &demand, read: &read }, bytes);
        if self.partitions[&id].next_read() != Some(from) {
            self.look_again(id, token);
        }
    }
}
