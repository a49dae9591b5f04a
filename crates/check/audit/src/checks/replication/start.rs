//! C-START: a replica's log start never goes back and is never above its high watermark, and clients that ask after a
//! successful deletion get no deleted records.
//!
//! Exceptions for the log start: a log that begins again, because its leader's log begins elsewhere, may begin
//! anywhere. So may a log whose process did not stop cleanly, since Kafka writes the start only once a minute, and a
//! log whose files were damaged or replaced. A log that is cut below its start takes the start along (other checkers
//! evaluate whether the cut was allowed).
//!
//! Deleted records may come back only from a replica that was not in sync when they were deleted, or whose start has
//! gone back since. The leader that confirmed the deletion does not forget it in a crash.

use std::ops::RangeInclusive;

use check::{Reason, Violation};
use collections::{SortedMap, SortedSet};
use history::hosts::host_of;
use history::{ClientId, Deletion, PartitionIndex, Seconds};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::checks::replication::checker::Replication;
use crate::checks::replication::starts::{Fall, Raise};
use crate::disk::damage::DAMAGED;
use crate::event::Stamped;
use crate::known::{self, Offset0};
use crate::model::Model;
use crate::model::partition::Partition;
use crate::run_end::{HostDisk, RunEnd};

check::rules! {
    BACK_OVER_CLEAN_STOP = "log-start-monotone/back-over-clean-stop",
        "a log start offset decreased across a clean restart";
    ABOVE_HIGH_WATERMARK = "log-start-monotone/above-high-watermark",
        "a log start offset is above the replica's high watermark";
    DELETED_RECORDS_BACK = "log-start-monotone/deleted-records-back", "deleted records reappeared",
        tags: [Critical, DataLoss];
    DELETION_FORGOTTEN = "log-start-monotone/deletion-forgotten",
        "a leader lost the log start offset that it had acknowledged in DeleteRecords", tags: [Critical, DataLoss];
    BACK = "log-start-monotone/back", "a log start offset decreased";
}

check::reasons! {
    /// Used by `log-start-monotone`. Covers a log start offset that decreases, and deleted records that come from that
    /// replica. Tested by `log_start_not_stored`. This never covers the leader that confirmed the deletion.
    UNCLEAN_STOP: Exemption = "log-start-lost-in-crash", "the replica lost its log start offset in an unclean shutdown";
    /// Used by `log-start-monotone`. Covers a log start offset that decreases, and deleted records that come from that
    /// replica. Tested by `log_start_not_stored`. No replica may have served the record since.
    FETCHED_BEFORE_DELETION: Exemption = "fetched-before-deletion",
        "the consumer had fetched the record before it was deleted";
    /// Used by `log-start-monotone`. Covers a log start offset that decreases, and deleted records that come from that
    /// replica. Tested by `log_start_not_stored`.
    OUT_OF_SYNC_DURING_DELETION: Exemption = "out-of-sync-during-deletion",
        "the replica was not in sync when the records were deleted";
    /// Used by `log-start-monotone`. Covers a log start offset that decreases, and deleted records that come from that
    /// replica. Tested by `log_start_not_stored`.
    LOG_CHANGED_SINCE_DELETION: Exemption = "log-changed-since-deletion",
        "the replica's log was corrupted, replaced or truncated after the deletion";
}

/// A deletion that was confirmed.
struct Confirmed<'a> {
    deletion: &'a Deletion,
    answered_at: Time,
    /// The last leader that raised its start for it before, and when.
    leader: Option<NodeId>,
    raised_at: Time,
}

impl Confirmed<'_> {
    fn about(&self, mut violation: Violation) -> Violation {
        let Deletion { partition, below, .. } = self.deletion;
        violation.partition = Some(partition.clone());
        violation
            .with("deleted", format!("{partition} below {}, answered at {}", below.0, Seconds(self.answered_at.0)))
            .about_times([self.answered_at.0])
    }
}

impl Replication {
    /// Forgets the starts of the logs that are not on the disk any more.
    pub(super) fn before_start(&mut self, disk: &HostDisk) {
        let directories: SortedSet<&str> = disk.files.keys().flat_map(|path| path.rsplit('/').skip(1)).collect();
        self.starts.forget(disk.node, self.now, |partition| {
            !directories.contains(format!("{}-{}", partition.topic, partition.partition).as_str())
        });
    }

    /// A process starts and opens a log that begins at `start`.
    pub(super) fn check_opened_start(&mut self, event: &Stamped, partition: &Partition, start: Offset, clean: bool) {
        self.log_start.judged += 1;
        let before = self.starts.known.entry(event.node).or_default().insert(partition.name.clone(), start);
        if let Some(before) = before.filter(|before| start < *before) {
            let is_damaged = partition.replica(event.node).is_some_and(|it| it.stored.is_damaged());
            self.starts.fell(
                event.node,
                &partition.name,
                Fall { at: event.at(), to: start, is_forgotten: !is_damaged },
            );
            // A process that exits may have had no space for the marker of a clean shutdown or for the log starts.
            let is_clean = clean && self.starts.clean.contains(&event.node);
            self.log_start.violation_unless(
                is_damaged.then_some(DAMAGED).or((!is_clean).then_some(UNCLEAN_STOP)),
                || {
                    Violation::of(BACK_OVER_CLEAN_STOP)
                        .with("log", format!("{partition} on {}", event.host))
                        .with("start", format!("{} -> {}", before.0, start.0))
                        .at(event)
                },
            );
        }
    }

    pub(super) fn check_moved_start(&mut self, event: &Stamped, partition: &Partition, from: Offset, to: Offset) {
        self.log_start.judged += 1;
        let replica = partition.replica(event.node);
        let moves = known::of(&mut self.starts.moves, &partition.name);
        moves.highest = moves.highest.max(Offset0(to));
        let is_of_leader = replica.is_some_and(|replica| replica.current_role() == ReplicaRole::Leader);
        moves.raises.push(Raise { at: event.at(), node: event.node, to, is_of_leader });
        let high_watermark = replica.map_or(Offset::NONE, |replica| replica.current_high_watermark());
        if to > high_watermark {
            self.log_start.record_violation(|| {
                Violation::of(ABOVE_HIGH_WATERMARK)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("start", format!("{}, high watermark {}", to.0, high_watermark.0))
                    .at(event)
            });
        }
        let known = self.starts.known.entry(event.node).or_default().insert(partition.name.clone(), to);
        let before = known.map_or(from, |known| known.max(from));
        let anew = self.starts.anew.as_ref();
        let anew =
            anew.is_some_and(|it| it.node == event.node && it.partition == partition.name && it.at == event.at());
        if to < before && !anew {
            self.starts.back = Some((before, event.clone()));
        }
    }

    /// Checks what clients got, and where the logs begin at the end, after successful deletions.
    pub(super) fn check_deletions(&mut self, model: &Model, run: &RunEnd) {
        let mut deletions: SortedMap<&TopicPartition, Vec<Confirmed<'_>>> = SortedMap::new();
        for deletion in &run.history.deletions {
            let Some(answered_at) = deletion.answered_ns.map(Time) else { continue };
            let mut raises = self.starts.moves.get(&deletion.partition).into_iter().flat_map(|moves| &moves.raises);
            let raise =
                raises.rfind(|raise| raise.is_of_leader && raise.at <= answered_at && raise.to == deletion.below);
            let raised_at = raise.map_or(Time::ZERO, |raise| raise.at);
            let confirmed = Confirmed { deletion, answered_at, leader: raise.map(|raise| raise.node), raised_at };
            self.leader_remembers(model, &confirmed);
            deletions.entry(&deletion.partition).or_default().push(confirmed);
        }
        let mut tally = std::mem::take(&mut self.log_start);
        let mut look = |partition: &TopicPartition, offset: Offset, asked_at: Time, at: Time, what: &str| {
            let Some(deletions) = deletions.get(partition) else { return };
            tally.judged += 1;
            let broken = deletions.iter().filter(|it| it.answered_at < asked_at && offset < it.deletion.below);
            let exempted = broken.map(|it| {
                let sources = |from| self.sources(model, partition, offset, from..=at, at == Time(run.ended_ns));
                let mut raises = self.starts.moves.get(partition).into_iter().flat_map(|moves| &moves.raises);
                // Retention may have deleted more already, also on a follower that has been elected since.
                let was_deleted = raises.any(|raise| raise.at <= it.answered_at && raise.to >= it.deletion.below);
                let is_buffered = was_deleted && sources(it.answered_at).next().is_none();
                let buffered = is_buffered.then_some(FETCHED_BEFORE_DELETION);
                (sources(Time::ZERO).find_map(|node| self.unaware(model, node, it, at)).or(buffered), it)
            });
            if let Some((exemption, confirmed)) = exempted.min_by_key(|(exemption, _)| *exemption) {
                tally.violation_unless(exemption, || Violation {
                    at_ns: Some(at.0),
                    ..confirmed
                        .about(Violation::of(DELETED_RECORDS_BACK))
                        .with("then", format!("{what} {} at {}", offset.0, Seconds(at.0)))
                        .about_offsets([offset])
                        .about_times([at.0])
                });
            }
        };
        // A consumer that takes no time asks for more once it has handled what it got. So it asked between the last
        // time it got something and now.
        let mut given: SortedMap<(ClientId, PartitionIndex), (Time, Time)> = SortedMap::new();
        for read in run.history.reads.iter() {
            let (before, last) = given.entry(read.reader()).or_default();
            if *last < Time(read.at_ns) {
                *before = *last;
                *last = Time(read.at_ns);
            }
            look(run.history.partition_of(read), read.offset, *before, Time(read.at_ns), "a consumer received offset");
        }
        for (partition, read) in &run.read_back.partitions {
            look(partition, read.start, Time(run.ended_ns), Time(run.ended_ns), "the log begins at");
        }
        self.log_start = tally;
    }

    /// The nodes that served this offset, after another had deleted it, within a time. At the end of the run the last
    /// leader is among them.
    fn sources(
        &self,
        model: &Model,
        partition: &TopicPartition,
        offset: Offset,
        within: RangeInclusive<Time>,
        is_end: bool,
    ) -> impl Iterator<Item = NodeId> {
        let served = self.starts.moves.get(partition).into_iter().flat_map(|moves| &moves.served);
        let served = served.filter(move |it| within.contains(&it.at) && it.offsets.contains(&offset));
        let leader = match model.committed_log(partition) {
            Some(known) if is_end => known.led.last_key_value(),
            _ => None,
        };
        served.map(|it| it.node).chain(leader.map(|(_, (leader, _))| *leader))
    }

    /// Whether a node was outside the ISR at some moment of a deletion, which then does not wait for it.
    fn was_outside(&self, model: &Model, node: NodeId, confirmed: &Confirmed<'_>) -> bool {
        let Some(known) = model.committed_log(&confirmed.deletion.partition) else { return false };
        let from = if confirmed.leader.is_some() { confirmed.raised_at } else { confirmed.answered_at };
        let count = |until| known.states.partition_point(|state| state.at <= until);
        known.states[count(from).saturating_sub(1)..count(confirmed.answered_at)]
            .iter()
            .any(|state| !state.isr.contains(&node))
    }

    /// The first time that the start of a node's log went back behind a deletion.
    fn fall(&self, node: NodeId, confirmed: &Confirmed<'_>) -> Option<&Fall> {
        let mut falls = self.starts.moves.get(&confirmed.deletion.partition)?.falls.get(&node)?.iter();
        falls.find(|fall| fall.at >= confirmed.raised_at && fall.to < confirmed.deletion.below)
    }

    /// Why a node need not know of a deletion at this time.
    fn unaware(&self, model: &Model, node: NodeId, confirmed: &Confirmed<'_>, at: Time) -> Option<Reason> {
        if self.was_outside(model, node, confirmed) {
            return Some(OUT_OF_SYNC_DURING_DELETION);
        }
        let fall = self.fall(node, confirmed).filter(|fall| fall.at <= at)?;
        Some(if fall.is_forgotten { UNCLEAN_STOP } else { LOG_CHANGED_SINCE_DELETION })
    }

    /// Checks that the leader which confirmed a deletion has not forgotten it in a crash.
    fn leader_remembers(&mut self, model: &Model, confirmed: &Confirmed<'_>) {
        let Some(leader) = confirmed.leader.filter(|leader| !self.was_outside(model, *leader, confirmed)) else {
            return;
        };
        let fall = self.fall(leader, confirmed).filter(|fall| fall.is_forgotten && fall.at > confirmed.answered_at);
        if let Some(&Fall { at, to, .. }) = fall {
            self.log_start.record_violation(|| Violation {
                at_ns: Some(at.0),
                ..confirmed
                    .about(Violation::of(DELETION_FORGOTTEN))
                    .with("then", format!("{} opens the log from {} at {}", host_of(leader), to.0, Seconds(at.0)))
                    .about_times([at.0])
            });
        }
    }

    /// A start that went back before `now` did not belong to a log that begins again.
    pub(super) fn report_lowered_start(&mut self, now: Time) {
        if let Some((before, event)) = self.starts.back.take_if(|(_, event)| event.at() < now) {
            self.log_start
                .record_violation(|| Violation::of(BACK).with("start", format!("previously {}", before.0)).at(&event));
        }
    }
}
