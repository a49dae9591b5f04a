//! Passes requests to their partitions. A request waits while the log is being opened, or while a new leader is making
//! its epoch durable.

use instrument::{Scale, inject};
use protocol::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};
use runtime::Post;

use super::backlog::{Append, GUARANTEED_PARTITIONS, LARGE_BATCH_BYTES, PendingFetch};
use super::context::NewWatch;
use super::requests::RequestId;
use super::requests::deletions::{Deletion, DeletionReply};
use super::requests::fetch::{Fetch, FetchPart, FetchReply, PartData, ReplyTo};
use super::requests::offsets::{EpochEnd, EpochEndReply, ListOffset, OffsetReply};
use super::requests::produce::{Produce, ProducePart, ProduceReply};
use super::state::{Shard, Slot, Waiting};

impl Shard {
    /// Appends as many batches as the current slice allows, and queues the others in the backlog.
    pub fn produce(&mut self, produce: Produce) {
        for (index, part) in produce.parts.into_iter().enumerate() {
            let is_large = part.batch.as_ref().is_ok_and(|batch| batch.bytes.len() >= LARGE_BATCH_BYTES);
            let fits_in_slice = index < Scale::TurnItems.limit(GUARANTEED_PARTITIONS) && !is_large
                || self.slice.admit_partition(&self.ctx.env);
            if fits_in_slice && !self.backlog.has_appends(part.partition) {
                self.produce_part(produce.acks, part, &produce.reply);
            } else {
                self.backlog.push_append(Append { acks: produce.acks, part, reply: produce.reply.clone() });
            }
        }
    }

    /// Serves the backlog for one slice, alternating between appends and reads.
    pub(crate) fn serve_backlog(&mut self) {
        while !self.backlog.is_empty() {
            if let Some(Append { acks, part, reply }) = self.backlog.pop_append() {
                self.produce_part(acks, part, &reply);
            }
            if let Some(mut pending) = self.backlog.fetches.pop_front() {
                self.read_next(&mut pending);
                self.backlog.fetches.extend(Some(pending).filter(|pending| pending.parts.len() > 0));
            }
            if !self.slice.admit_partition(&self.ctx.env) {
                return;
            }
        }
    }

    pub(crate) fn produce_part(&mut self, acks: i16, part: ProducePart, reply: &Post<ProduceReply>) {
        match self.slots.get_mut(&part.partition) {
            _ if self.stopping.is_some() => {}
            Some(Slot::Opening { waiting, .. }) => {
                return waiting.push(Waiting::Produce { acks, part, reply: reply.clone() });
            }
            // Requests that have waited are retried only after the current batch of messages, and must not be
            // overtaken.
            Some(Slot::Open(hosted, waiting)) if hosted.is_about_to_lead() || !waiting.is_empty() => {
                return waiting.push(Waiting::Produce { acks, part, reply: reply.clone() });
            }
            Some(Slot::Open(hosted, _)) => return hosted.produce(&mut self.ctx, acks, part, reply),
            Some(Slot::Failed) | None => {}
        }

        let error = self.unavailable_error(part.partition);
        reply.post(ProduceReply {
            part: part.part,
            error: Some(error),
            base: Offset::NONE,
            end: Offset::NONE,
            log_start_offset: Offset::NONE,
            leader_epoch: LeaderEpoch::NONE,
            repeated: None,
        });
    }

    /// The error for a partition that this shard does not serve.
    pub(crate) fn unavailable_error(&self, partition: TopicIdPartition) -> ErrorCode {
        match self.slots.get(&partition) {
            Some(Slot::Failed) => ErrorCode::KafkaStorageError,
            _ => ErrorCode::NotLeaderOrFollower,
        }
    }

    /// Reads as many partitions as the current slice allows, and queues the others in the backlog.
    pub fn fetch(&mut self, mut fetch: Fetch<ReplyTo>) {
        // A repeated read ends the watches that the first read has set.
        if !fetch.is_first_read {
            self.unwatch(fetch.request);
        }

        let parts = std::mem::take(&mut fetch.parts).into_iter();
        let mut pending = PendingFetch { remaining_bytes: fetch.max_bytes, has_records: false, parts, fetch };
        for index in 0..pending.parts.len() {
            if index >= Scale::TurnItems.limit(GUARANTEED_PARTITIONS) && !self.slice.admit_partition(&self.ctx.env) {
                return self.backlog.fetches.push_back(pending);
            }
            self.read_next(&mut pending);
        }
    }

    fn read_next(&mut self, pending: &mut PendingFetch) {
        let Some(part) = pending.parts.next() else { return };
        let bytes = self.fetch_part(&pending.fetch, &part, pending.remaining_bytes, !pending.has_records);
        pending.has_records |= bytes > 0;
        pending.remaining_bytes = pending.remaining_bytes.saturating_sub(bytes);
    }

    /// Reads one partition, and returns the number of bytes that count against the fetch's limit. With `min_one`, the
    /// first batch is returned even if it exceeds the limit.
    pub(crate) fn fetch_part(
        &mut self,
        fetch: &Fetch<ReplyTo>,
        part: &FetchPart,
        remaining_bytes: usize,
        min_one: bool,
    ) -> usize {
        match self.slots.get_mut(&part.partition) {
            _ if self.stopping.is_some() => {}
            Some(Slot::Opening { waiting, .. }) => {
                waiting.push(Waiting::Fetch(Fetch { parts: vec![*part], ..fetch.clone() }));
                return 0;
            }
            Some(Slot::Open(hosted, waiting)) if hosted.is_about_to_lead() => {
                let mut held = Fetch { parts: vec![*part], ..fetch.clone() };
                inject!(held_fetch_never_wakes, held.may_wait = false);
                waiting.push(Waiting::Fetch(held));
                return 0;
            }
            Some(Slot::Open(hosted, _)) => {
                let (bytes, watch) = hosted.fetch(&mut self.ctx, fetch, part, remaining_bytes, min_one);
                if let Some(token) = watch {
                    self.ctx.watches.push(NewWatch { request: fetch.request, partition: part.partition, token });
                }
                self.index_watches();
                return bytes;
            }
            Some(Slot::Failed) | None => {}
        }

        let data = PartData { error: self.unavailable_error(part.partition), ..PartData::unread(part) };
        self.ctx.reply(&fetch.reply, FetchReply::Read(data));
        0
    }

    /// Moves new watches into the index by request, from which [`Self::unwatch`] removes them.
    pub(crate) fn index_watches(&mut self) {
        if self.ctx.watches.is_empty() {
            return;
        }
        for NewWatch { request, partition, token } in self.ctx.watches.drain(..) {
            self.watching.entry(request).or_default().push((partition, token));
        }
    }

    pub fn unwatch(&mut self, request: RequestId) {
        self.index_watches();
        let Some(watches) = self.watching.remove(&request) else { return };
        for (partition, token) in watches {
            if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition) {
                hosted.unwatch(&mut self.ctx, token);
            }
        }
    }

    /// Resumes the timestamp lookups that have examined a batch on another thread.
    pub(crate) fn resume_scans(&mut self) {
        while let Some(((partition, opening), scan)) = self.ctx.scans.1.try_recv() {
            match self.slots.get_mut(&partition) {
                Some(Slot::Open(hosted, _)) if hosted.opening == opening && self.stopping.is_none() => {
                    hosted.scan(&mut self.ctx, scan);
                    hosted.process_pending_events(&mut self.ctx);
                }
                _ => scan.respond(Err(self.unavailable_error(partition))),
            }
        }
    }

    pub(crate) fn list_offset(&mut self, part: ListOffset, reply: &Post<OffsetReply>) {
        match self.slots.get_mut(&part.partition) {
            _ if self.stopping.is_some() => {}
            Some(Slot::Opening { waiting, .. }) => return waiting.push(Waiting::ListOffset(part, reply.clone())),
            Some(Slot::Open(hosted, waiting)) if hosted.is_about_to_lead() => {
                return waiting.push(Waiting::ListOffset(part, reply.clone()));
            }
            Some(Slot::Open(hosted, _)) => {
                hosted.list_offset(&mut self.ctx, &part, reply);
                return hosted.process_pending_events(&mut self.ctx);
            }
            Some(Slot::Failed) | None => {}
        }
        reply.post((part.part, Err(self.unavailable_error(part.partition))));
    }

    pub fn epoch_end(&mut self, part: &EpochEnd, reply: &Post<EpochEndReply>) {
        let found = match self.slots.get(&part.partition) {
            Some(Slot::Open(hosted, _)) if self.stopping.is_none() => {
                hosted.end_of_epoch(part.current_leader_epoch, part.leader_epoch)
            }
            _ => Err(self.unavailable_error(part.partition)),
        };
        reply.post((part.part, found));
    }

    pub fn delete_records(&mut self, request: RequestId, part: &Deletion, reply: &Post<DeletionReply>) {
        match self.slots.get_mut(&part.partition) {
            Some(Slot::Open(hosted, _)) if self.stopping.is_none() => {
                hosted.delete_records(&mut self.ctx, request, part, reply);
            }
            _ => reply.post((part.part, Err((self.unavailable_error(part.partition), Offset::NONE)))),
        }
    }

    /// Makes all partitions respond to a DeleteRecords request that has timed out.
    pub(crate) fn end_deletions(&mut self, request: RequestId) {
        for slot in self.slots.values_mut() {
            if let Slot::Open(hosted, _) = slot {
                hosted.end_deletions(&mut self.ctx, request);
            }
        }
    }

    /// Retries requests that have waited for their partition.
    pub(crate) fn retry_waiting_requests(&mut self, waiting: Vec<Waiting>) {
        for waiting in waiting {
            match waiting {
                Waiting::Produce { acks, part, reply } => self.produce_part(acks, part, &reply),
                Waiting::Fetch(fetch) => self.fetch(fetch),
                Waiting::ListOffset(part, reply) => self.list_offset(part, &reply),
            }
        }
    }
}
