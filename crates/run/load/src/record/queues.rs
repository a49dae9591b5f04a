//! What the members of share groups do, and what their coordinators report.

use std::ops::Range;

use client::ShareOffset;
use collections::SortedMap;
use history::{ClientId, QueueAct, QueueCount, QueueDrain, QueueStart, Read, ReadBack};
use protocol::Offset;
use protocol::batch::Record;
use protocol::run_time::Time;

use crate::record::queue_state::LagReport;
use crate::record::state::Recorder;

impl Recorder {
    /// Puts a load into a share group, with its entries for further topics. Returns the first load of the group.
    pub(crate) fn add_to_queue(&self, load: u16, group: &str) -> u16 {
        self.with(|state| {
            let history = &mut state.history;
            let first = history.queues.groups.iter().find(|(_, name)| *name == group).map_or(load, |(first, _)| *first);
            for (entry, index) in history.loads.iter().zip(0u16..) {
                if entry.name == history.loads[usize::from(load)].name {
                    history.queues.groups.insert(index, group.to_owned());
                    state.queues.group_of.insert(index, first);
                }
            }
            first
        })
    }

    pub(crate) fn set_in_group(&self, member: ClientId, is_in_group: bool) {
        self.with(|state| if is_in_group { state.in_groups.insert(member) } else { state.in_groups.remove(&member) });
    }

    pub(crate) fn count_in_queue(&self, load: u16, what: QueueAct, times: u32, at: Time) {
        self.with(|state| match state.history.queues.counts.last_mut() {
            Some(last) if last.load == load && last.what == what && last.at_ns == at.0 => last.times += times,
            _ => state.history.queues.counts.push(QueueCount { load, what, times, at_ns: at.0 }),
        });
    }

    /// A member has worked on a record, and accepts or rejects it.
    pub(crate) fn finished_in_queue(&self, member: ClientId, partition: u32, record: &Record, at: Time) {
        self.with(|state| {
            let ClientId { load, client, .. } = member;
            let value = state.value_of_record(record);
            let offset = record.offset;
            state.history.queues.finished.push(Read { load, client, partition, offset, value, at_ns: at.0 });
            state.queues.progress_mut(load, partition).finish(offset);
        });
    }

    /// By partition: the last high watermark that a client was given.
    pub(crate) fn known_ends(&self) -> SortedMap<u32, Offset> {
        self.with(|state| state.queues.ends.clone())
    }

    /// Takes a report about the group whose first load this is. `ends` were known before the `call` began.
    pub(crate) fn queue_described(
        &self,
        load: u16,
        offsets: &[ShareOffset],
        ends: &SortedMap<u32, Offset>,
        call: Range<Time>,
    ) {
        let indexes: SortedMap<_, u32> = self.with(|state| state.history.partitions.iter().cloned().zip(0..).collect());
        for found in offsets {
            let Some(first) = indexes.get(&found.partition) else { continue };
            let partition = self.index_of(*first, found.topic_id);
            // The stored start offset is one write behind, and the lag is exact.
            let offset = match ends.get(&partition) {
                Some(end) if found.lag == 0 => found.start.max(*end),
                _ => found.start,
            };
            self.with(|state| {
                if state.queues.progress_mut(load, partition).raise(offset) {
                    state.history.queues.starts.push(QueueStart { load, partition, offset, at_ns: call.end.0 });
                }
            });
        }
        let lags = offsets.iter().map(|found| (found.partition.clone(), found.lag)).collect();
        self.with(|state| state.queues.reports.insert(load, LagReport { asked_at: call.start, lags }));
    }

    /// How far each share group has been drained in this time.
    pub fn queue_drains(&self, time: Range<Time>, read_back: &ReadBack) -> Vec<QueueDrain> {
        self.with(|state| {
            let mut drains: SortedMap<u16, QueueDrain> = SortedMap::new();
            for (load, first) in &state.queues.group_of {
                let drain = drains.entry(*first).or_default();
                if load == first {
                    drain.group.clone_from(&state.history.queues.groups[load]);
                    drain.began_ns = time.start.0;
                    drain.ended_ns = time.end.0;
                    if let Some(report) = state.queues.reports.get(load).filter(|it| it.asked_at >= time.start) {
                        drain.lags.clone_from(&report.lags);
                        drain.is_empty = true;
                    }
                }
                let topic = state.history.loads[usize::from(*load)].topic.as_str();
                for (partition, read) in &read_back.partitions {
                    if partition.topic == topic && !read.records.is_empty() {
                        drain.is_empty &= drain.lags.get(partition) == Some(&0);
                    }
                }
            }
            drains.into_values().collect()
        })
    }

    /// Ends the drain, and with it the observers.
    pub fn queues_drained(&self, drains: Vec<QueueDrain>) {
        self.with(|state| state.history.queues.drains = drains);
    }

    pub(crate) fn are_queues_drained(&self) -> bool {
        self.with(|state| !state.history.queues.drains.is_empty())
    }
}
