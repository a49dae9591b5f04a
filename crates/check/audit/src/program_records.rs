//! Finds the offsets that hold records of programs, so that the checks of the loads' records pass over exactly these.

use std::ops::Range;

use collections::{SortedMap, SortedSet, StableSort};
use history::topics::name_of;
use history::{Deletion, SendOutcome, SendRef, Value};
use protocol::batch::{Batch, Batches};
use protocol::messages::{DeleteRecordsRequest, ProduceRequest};
use protocol::{ApiKey, Offset, TopicPartition};
use runtime::{Fact, WireMessage};

use crate::run_end::RunEnd;

/// What a leader keeps of a batch even if it stamps or compresses it again: the number of its partition, its producer,
/// its first sequence, its number of records, and the first value.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    partition: i32,
    producer: i64,
    base_sequence: i32,
    count: i32,
    first_value_crc: u32,
}

fn mark(partition: i32, batch: &Batch) -> Mark {
    let value = batch.records().ok().and_then(|mut records| records.next()?.ok()?.value);
    let header = &batch.header;
    Mark {
        partition,
        producer: header.producer_id,
        base_sequence: header.base_sequence,
        count: header.count,
        first_value_crc: crc32c::crc32c(&value.unwrap_or_default()),
    }
}

/// What programs have done to logs.
#[derive(Default)]
pub struct ProgramRecords {
    /// The client hosts that are not those of programs.
    own_hosts: SortedSet<String>,
    sent: SortedSet<Mark>,
    written: SortedMap<TopicPartition, Vec<Range<Offset>>>,
    /// The topics with transactions of programs.
    transacted: SortedSet<String>,
    deletions: Vec<Deletion>,
}

impl ProgramRecords {
    pub fn new(own_hosts: SortedSet<String>) -> Self {
        Self { own_hosts, ..Self::default() }
    }

    pub fn observe(&mut self, fact: &Fact) {
        match fact {
            Fact::MessageRead(message)
                if !message.frame.is_answer && !self.own_hosts.contains(&*message.route.from) =>
            {
                self.request(message);
            }
            Fact::BatchWritten { partition, base, batch, .. }
                if self.sent.contains(&mark(partition.partition, batch)) =>
            {
                let offsets = *base..base.plus(batch.header.count.into());
                self.written.entry(partition.clone()).or_default().push(offsets);
                if batch.header.is_transactional() {
                    self.transacted.insert(name_of(&partition.topic).to_owned());
                }
            }
            _ => {}
        }
    }

    fn request(&mut self, message: &WireMessage) {
        match message.frame.api {
            ApiKey::Produce => {
                let topics = message.decode::<ProduceRequest>().into_iter().flat_map(|it| &it.topic_data);
                for data in topics.flat_map(|topic| &topic.partition_data) {
                    let batches = Batches::new(data.records.clone().unwrap_or_default()).map_while(Result::ok);
                    self.sent.extend(batches.map(|batch| mark(data.index, &batch)));
                }
            }
            ApiKey::DeleteRecords => {
                for topic in message.decode::<DeleteRecordsRequest>().into_iter().flat_map(|it| &it.topics) {
                    self.deletions.extend(topic.partitions.iter().map(|it| Deletion {
                        partition: TopicPartition::new(topic.name.clone(), it.partition_index),
                        // -1 stands for the high watermark.
                        below: Offset(if it.offset == -1 { i64::MAX } else { it.offset }),
                        answered_ns: None,
                    }));
                }
            }
            _ => {}
        }
    }

    /// Adds what it has seen to the facts of a run. What was read at these offsets becomes [`Value::Foreign`]: a
    /// program may copy the values of loads.
    pub fn add_to(self, end: &mut RunEnd) {
        let RunEnd { history, read_back, crashes, setup, .. } = end;
        let facts = &mut crashes.log_facts;
        for (partition, written) in self.written {
            facts.of_mut(&partition).of_programs = merged(written);
        }
        setup.transacted.extend(self.transacted);
        history.deletions.extend(self.deletions);

        let sends = &history.sends;
        let disown = |of_programs: bool, partition: &TopicPartition, offset: Offset, value: &mut Value| {
            // After a change of leaders, a record of a load may have the offset that one of a program had.
            let may_be_here = |send: SendRef<'_>| {
                send.partition == partition
                    && !matches!(send.outcome, SendOutcome::Ok(at) if !at.is_none() && at != offset)
            };
            let Value::Of(id) = *value else { return };
            if of_programs && !sends.get(id as usize).is_some_and(may_be_here) {
                *value = Value::Foreign;
            }
        };
        let disown_read = |index: u32, offset: Offset, value: &mut Value| {
            let partition = &history.partitions[index as usize];
            disown(facts.of(partition).is_of_program(offset), partition, offset, value);
        };
        history.reads.change_all(|read| disown_read(read.partition, read.offset, &mut read.value));
        for input in history.transactions.iter_mut().flat_map(|it| &mut it.inputs) {
            disown_read(input.partition, input.offset, &mut input.value);
        }
        for (partition, read) in read_back.partitions.iter_mut().chain(&mut read_back.committed) {
            for (offset, value) in &mut read.records {
                disown(facts.of(partition).is_of_program(*offset), partition, *offset, value);
            }
        }
        for (partition, facts) in &mut facts.partitions {
            let mut deleted = std::mem::take(&mut facts.deleted);
            for (offset, value) in deleted.iter_mut() {
                disown(facts.is_of_program(*offset), partition, *offset, value);
            }
            facts.deleted = deleted;
        }
    }
}

/// The same offsets in order, in ranges that do not touch.
fn merged(mut ranges: Vec<Range<Offset>>) -> Vec<Range<Offset>> {
    ranges.stable_sort_by_key(|range| range.start);
    ranges.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        if touches {
            last.end = last.end.max(next.end);
        }
        touches
    });
    ranges
}
