//! C-START: a replica's log start never goes back and is never above its high watermark, and clients that ask after a
//! successful deletion get no deleted records.
//!
//! Exceptions for the log start: a log that begins anew, because its leader's log begins elsewhere, may begin
//! anywhere. So may a log whose process did not stop cleanly, since the start is written only once a minute, and a
//! log whose disk was emptied. A log that is cut below its start takes the start along (other checkers judge whether
//! the cut was allowed). If all in-sync replicas have stopped uncleanly, deleted records may come back.

use std::collections::BTreeMap;

use check::Violation;
use history::{ClientId, Deletion, PartitionIndex, Seconds, grouped};
use protocol::{NodeId, Offset, TopicPartition};

use crate::event::Stamped;
use crate::replication::memory::Memory;
use crate::run_end::{HostDisk, RunEnd};

impl Memory {
    /// Forgets the starts of logs that are not on the disk any more, or that are damaged.
    pub(super) fn before_start(&mut self, disk: &HostDisk) {
        if !disk.damage.is_empty() {
            self.starts.forget(disk.node);
        }
        if let Some(starts) = self.starts.known.get_mut(&disk.node) {
            starts.retain(|partition, _| {
                let dir = format!("{}-{}/", partition.topic, partition.partition);
                disk.files.keys().any(|path| path.starts_with(&dir) || path.contains(&format!("/{dir}")))
            });
        }
    }

    /// A process starts and opens a log that begins at `start`.
    pub(super) fn start_opened(&mut self, event: &Stamped, partition: &TopicPartition, start: Offset, clean: bool) {
        self.log_start.judged += 1;
        if !clean {
            // The process exited, but its disk had no space for the marker of a clean shutdown or for the log starts.
            self.starts.unclean.push((event.node, event.at_ns));
        }
        let before = self.starts.known.entry(event.node).or_default().insert(partition.clone(), start);
        if let Some(before) = before.filter(|before| start < *before)
            && clean
            && self.starts.clean.contains(&event.node)
        {
            self.log_start.breach(|| {
                Violation::new("a log start went back over a clean stop")
                    .with("log", format!("{partition} on {}", event.host))
                    .with("start", format!("{} -> {}", grouped(before.0), grouped(start.0)))
                    .at(event)
            });
        }
    }

    pub(super) fn start_moved(&mut self, event: &Stamped, partition: &TopicPartition, from: Offset, to: Offset) {
        self.log_start.judged += 1;
        let high_watermark =
            self.shadow.replica(partition, event.node).map_or(Offset::NONE, |replica| replica.high_watermark);
        if to > high_watermark {
            self.log_start.breach(|| {
                Violation::new("a log start lies above the replica's high watermark")
                    .with("log", format!("{partition} on {}", event.host))
                    .with("start", format!("{}, high watermark {}", grouped(to.0), grouped(high_watermark.0)))
                    .at(event)
            });
        }
        let known = self.starts.known.entry(event.node).or_default().insert(partition.clone(), to);
        let before = known.map_or(from, |known| known.max(from));
        let anew = self.starts.anew.as_ref();
        let anew = anew.is_some_and(|(node, of, at)| (*node, of, *at) == (event.node, partition, event.at_ns));
        if to < before && !anew {
            self.starts.back = Some((before, event.clone()));
        }
    }

    /// Judges what clients got, and where the logs begin at the end, after successful deletions.
    pub(super) fn judge_deletions(&mut self, run: &RunEnd) {
        let mut deletions: BTreeMap<&TopicPartition, Vec<(&Deletion, u64)>> = BTreeMap::new();
        for deletion in &run.history.deletions {
            if let Some(answered) = deletion.answered_ns {
                deletions.entry(&deletion.partition).or_default().push((deletion, answered));
            }
        }
        if deletions.is_empty() {
            return;
        }
        let outside = std::mem::take(&mut self.starts.served_outside_isr);
        let mut look = |partition: &TopicPartition, offset: Offset, asked_ns: u64, at_ns: u64, what: &str| {
            let Some(deletions) = deletions.get(partition) else { return };
            self.log_start.judged += 1;
            let back = deletions.iter().find(|(deletion, answered)| {
                *answered < asked_ns
                    && offset < deletion.below
                    && !self.may_forget(partition, *answered, at_ns)
                    && !self.has_led_unaware(deletion, *answered)
            });
            if let Some((deletion, answered)) = back {
                self.log_start.breach(|| {
                    let mut violation = Violation::new("records that were deleted are there again")
                        .with(
                            "deleted",
                            format!(
                                "{partition} below {}, answered at {}",
                                grouped(deletion.below.0),
                                Seconds(*answered)
                            ),
                        )
                        .with("then", format!("{what} {} at {}", grouped(offset.0), Seconds(at_ns)));
                    violation.partition = Some(partition.clone());
                    violation.at_ns = Some(at_ns);
                    violation
                });
            }
        };
        // A consumer asks for more once it has handled what it got. So it asked between the last time it got
        // something and now.
        let mut given: BTreeMap<(ClientId, PartitionIndex), (u64, u64)> = BTreeMap::new();
        for read in &run.history.reads {
            let (before, last) = given.entry(read.reader()).or_default();
            if *last < read.at_ns {
                *before = *last;
                *last = read.at_ns;
            }
            let partition = run.history.partition_of(read);
            if !outside.iter().any(|(of, offsets)| offsets.contains(&read.offset) && of == partition) {
                look(partition, read.offset, *before, read.at_ns, "a consumer was given offset");
            }
        }
        for (partition, read) in &run.read_back.partitions {
            look(partition, read.start, run.ended_ns, run.ended_ns, "the log begins at");
        }
    }

    /// Whether at some moment between these times all in-sync replicas had stopped uncleanly since the first of them,
    /// or the leader came from outside the ISR: DeleteRecords does not wait for an eligible replica that is fenced.
    fn may_forget(&self, partition: &TopicPartition, since_ns: u64, until_ns: u64) -> bool {
        let Some(known) = self.partitions.get(partition) else { return false };
        let ends = known.isrs.iter().skip(1).map(|(at_ns, _)| *at_ns).chain([u64::MAX]);
        let mut before: Option<&[NodeId]> = None;
        known.isrs.iter().zip(ends).any(|((from, isr), to)| {
            let is_new = before.replace(isr).is_some_and(|before| !isr.iter().any(|id| before.contains(id)));
            let within = since_ns..=to.min(until_ns);
            let stopped = |id: &NodeId| self.starts.unclean.iter().any(|(node, at)| node == id && within.contains(at));
            since_ns <= to && *from <= until_ns && (is_new || isr.iter().all(stopped))
        })
    }

    /// Whether a replica that was outside the ISR during a deletion has led later, and has never heard of it. Its first
    /// fetch brings it into the ISR, and only the response has the log start.
    fn has_led_unaware(&self, deletion: &Deletion, answered_ns: u64) -> bool {
        let Some(known) = self.partitions.get(&deletion.partition) else { return false };
        let (before, after) = known.isrs.split_at(known.isrs.partition_point(|(at_ns, _)| *at_ns <= answered_ns));
        let start = |node: &NodeId| self.starts.known.get(node).and_then(|starts| starts.get(&deletion.partition));
        known.led.values().any(|(node, _)| {
            before.last().is_some_and(|(_, isr)| !isr.contains(node))
                && after.iter().any(|(_, isr)| isr.contains(node))
                && start(node).is_none_or(|start| *start < deletion.below)
        })
    }

    /// The time is now `now_ns`: a start that went back earlier did not belong to a log that begins anew.
    pub(super) fn start_went_back(&mut self, now_ns: u64) {
        if let Some((before, event)) = self.starts.back.take_if(|(_, event)| event.at_ns < now_ns) {
            self.log_start.breach(|| {
                Violation::new("a log start went back")
                    .with("start", format!("it was {}", grouped(before.0)))
                    .at(&event)
            });
        }
    }
}
