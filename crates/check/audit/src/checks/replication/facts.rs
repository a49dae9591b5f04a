//! Gathers the facts about logs that the black-box checks need.
//!
//! Records that retention or DeleteRecords removes are read from the disk of the first replica whose log start passes
//! them. That changes nothing in the run, and no record is removed too soon to be read.

use std::ops::Range;

use collections::{SortedMap, SortedSet, StableSort};
use history::topics::{name_of, named};
use history::{ClientId, LogFacts, LogStart, SendOutcome, Value};
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::checks::replication::checker::Replication;
use crate::disk::{reader, records};
use crate::event::Stamped;
use crate::model::Model;
use crate::model::metadata::settings::Settings;
use crate::model::partition::Partition;
use crate::run_end::{HostDisk, RunEnd};

impl Replication {
    /// The leader of an epoch has raised its log start. Records that as a deletion if a request has asked for it.
    pub(super) fn note_requested_start(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        start: Offset,
    ) {
        if !self.delete_requests.ask_for(&event.host, &partition.name, start) {
            return;
        }

        // A replaced leader deletes its own records, and not those that its successors have at the same offsets.
        let shared_end = partition.committed.losses_after(epoch).fold(start, |end, loss| end.min(loss.offsets.start));
        let below = &mut self.partitions.of(&partition.name).requested_below.0;
        *below = shared_end.max(*below);
    }

    /// A replica's log start has passed these offsets.
    pub(super) fn note_deletion(
        &mut self,
        model: &Model,
        event: &Stamped,
        partition: &Partition,
        offsets: Range<Offset>,
    ) {
        let known = self.partitions.of(&partition.name);
        let Some(replica) = partition.replica(event.node) else { return };
        let log = &partition.committed;
        let is_written = model.setup.topics.iter().any(|topic| topic.name == name_of(&partition.name.topic));
        if !is_written
            || offsets.is_empty()
            || log.replaced(replica.stored.last_epoch(), offsets.end.plus(-1)).is_some()
        {
            return;
        }
        if known.facts.starts.last().is_none_or(|last| last.offset < offsets.end) {
            let mut start = LogStart::new(event.node, offsets.end, event.at_ns);
            start.end = Some(replica.stored.end);
            start.requested_below = Some(known.requested_below.0);
            if let Some(file) = self.properties.get(&event.node)
                && !model.metadata.is_unknown
            {
                let settings = Settings::new(&model.metadata, event.node, file);
                start.retention = Some(settings.of_topic(name_of(&partition.name.topic)).lowest_retention());
            }
            known.facts.starts.push(start);
        }
        let offsets = offsets.start.max(known.read_end.0)..offsets.end.min(log.committed_end.0);
        self.deleting =
            (!offsets.is_empty() && !replica.stored.is_damaged()).then(|| (partition.name.clone(), offsets));
    }

    /// Reads the committed records that the last event has deleted.
    pub(super) fn read_deleted(&mut self, model: &Model, disk: &HostDisk) {
        let Some((partition, offsets)) = self.deleting.take() else { return };
        let known = self.partitions.of(&partition);
        let Some(committed) = model.committed_log(&partition) else { return };
        for log in reader::logs(&disk.files, &model.setup) {
            for (batch, bytes) in log.contents(&disk.files) {
                let is_passed = batch.last >= offsets.start && batch.base < offsets.end;
                if is_passed && committed.origins.epoch_at(batch.base) == Some(batch.epoch) {
                    known.read_end.0 = batch.last.plus(1).min(offsets.end);
                    let sends = records::of_batch(batch.base, &bytes).filter(|(offset, _)| offsets.contains(offset));
                    known.facts.deleted.extend(sends.map(|(offset, send)| (offset, Value::Of(send))));
                }
            }
        }
        // What this replica lacks by compaction was not deleted now, although another one may still have it.
        known.read_end.0 = known.read_end.0.max(offsets.end.min(committed.compacted.0));
    }

    pub(super) fn add_facts(&mut self, model: &Model, run: &RunEnd, all: &mut LogFacts) {
        let clients = self.clients(model, run);
        let mut cleanings: SortedMap<TopicPartition, Vec<(u64, Offset)>> = SortedMap::new();
        for Partition { name: partition, committed: log, .. } in model.partitions.iter() {
            let known = self.partitions.of(partition);
            let mut facts = std::mem::take(&mut known.facts);
            facts.elections = log.data_losses().map(|data_loss| data_loss.loss.clone()).collect();
            facts.deleted.retain(|(_, value)| run.history.send_of(*value).is_some());
            cleanings.entry(named(partition)).or_default().append(&mut facts.cleanings);
            for (mut forgotten, id) in std::mem::take(&mut facts.forgotten).into_iter().zip(&known.forgotten) {
                for client in clients.get(id).into_iter().flatten() {
                    forgotten.client = *client;
                    facts.forgotten.push(forgotten.clone());
                }
            }
            *all.of_mut(partition) = facts;
        }
        for (partition, mut cleanings) in cleanings {
            cleanings.stable_sort();
            for index in 1..cleanings.len() {
                cleanings[index].1 = cleanings[index].1.max(cleanings[index - 1].1);
            }
            all.of_mut(&partition).cleanings = cleanings;
        }
    }

    /// The clients whose records were seen in the batches of each producer, in partitions with forgotten producers.
    fn clients(&self, model: &Model, run: &RunEnd) -> SortedMap<i64, SortedSet<ClientId>> {
        let mut clients: SortedMap<i64, SortedSet<ClientId>> = SortedMap::new();
        if self.partitions.iter().all(|(_, known)| known.forgotten.is_empty()) {
            return clients;
        }
        let history = &run.history;
        let mut see = |partition: &TopicPartition, offset: Offset, value: Value| {
            if self.partitions.get(partition).is_some_and(|known| !known.forgotten.is_empty())
                && let Some(id) = model.committed_log(partition).and_then(|log| log.origins.producer_at(offset))
                && let Some(send) = history.send_of(value)
            {
                clients.entry(id).or_default().insert(send.client_id());
            }
        };
        for send in history.sends.iter() {
            if let SendOutcome::Ok(offset) = send.outcome {
                see(send.partition, offset, Value::Of(send.id));
            }
        }
        for read in history.reads.iter() {
            see(history.partition_of(read), read.offset, read.value);
        }
        let deleted = self.partitions.iter().map(|(partition, known)| (partition, &known.facts.deleted));
        for (partition, records) in
            deleted.chain(run.read_back.all().map(|(partition, read)| (partition, &read.records)))
        {
            for (offset, value) in records.iter() {
                see(partition, *offset, *value);
            }
        }
        clients
    }
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use protocol::NodeId;

    use super::*;
    use crate::model::partition::tests::Story;

    #[test]
    fn what_the_first_replica_lacks_is_read_from_the_next_unless_it_was_compacted() {
        for (compacted, read_end) in [(0, 0), (2, 2), (9, 3)] {
            let mut story = Story::new(orders(), false);
            story.compact(1, compacted);
            let mut memory = Replication { deleting: Some((orders(), Offset(0)..Offset(3))), ..Replication::default() };
            let disk = HostDisk { host: "b1".into(), node: NodeId(1), files: [].into(), damage: Vec::new() };
            memory.read_deleted(&story.model, &disk);
            assert_eq!(memory.partitions.of(&orders()).read_end.0, Offset(read_end));
        }
    }
}
