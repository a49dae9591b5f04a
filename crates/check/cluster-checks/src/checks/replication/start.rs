//! C-START: a replica's log start offset never decreases and never exceeds its high watermark. A client that fetches
//! after a successful DeleteRecords gets no deleted records.
//!
//! The log start offset may decrease in these cases:
//!
//! - The follower empties its log, because its leader's log starts elsewhere.
//! - The process did not stop cleanly. Kafka checkpoints the log start offset only once a minute.
//! - The log's files were corrupted or replaced.
//! - The log is truncated below its start. Other checks decide whether that truncation was allowed.
//!
//! Deleted records may reappear only on a replica that was out of sync during the deletion, or whose log start offset
//! has decreased since. The leader that confirmed the deletion must not lose it in a crash.

use std::ops::RangeInclusive;

use collections::{SortedMap, SortedSet};
use history::hosts::host_of;
use history::{ClientId, Deletion, PartitionIndex, Seconds};
use history_checks::{Reason, Violation};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::checks::replication::checker::ReplicationChecker;
use crate::checks::replication::starts::{StartDecrease, StartIncrease};
use crate::defaults::{self, OffsetOrZero};
use crate::disk::damage::DAMAGED;
use crate::event::Stamped;
use crate::host_disk::HostDisk;
use crate::model::Model;
use crate::model::partition::Partition;
use crate::run_end::RunEnd;

history_checks::rules! {
    DECREASED_ACROSS_CLEAN_STOP = "log-start-monotone/back-over-clean-stop",
        "a log start offset decreased across a clean restart";
    ABOVE_HIGH_WATERMARK = "log-start-monotone/above-high-watermark",
        "a log start offset is above the replica's high watermark";
    DELETED_RECORDS_BACK = "log-start-monotone/deleted-records-back", "deleted records reappeared",
        tags: [Critical, DataLoss];
    DELETION_FORGOTTEN = "log-start-monotone/deletion-forgotten",
        "a leader lost the log start offset that it had acknowledged in DeleteRecords", tags: [Critical, DataLoss];
    START_DECREASED = "log-start-monotone/back", "a log start offset decreased";
}

history_checks::reasons! {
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

/// A DeleteRecords request that was answered successfully.
struct ConfirmedDeletion<'a> {
    deletion: &'a Deletion,
    answered_at: Time,
    /// The last leader that raised its log start offset for this deletion before the response, and when it did so.
    leader: Option<NodeId>,
    raised_at: Time,
}

impl ConfirmedDeletion<'_> {
    fn add_evidence(&self, mut violation: Violation) -> Violation {
        let Deletion { partition, below, .. } = self.deletion;
        violation.partition = Some(partition.clone());
        violation
            .with("deleted", format!("{partition} below {}, answered at {}", below.0, Seconds(self.answered_at.0)))
            .about_times([self.answered_at.0])
    }
}

impl ReplicationChecker {
    /// Before a process starts, forgets the log start offsets of the logs that are no longer on its disk.
    pub(super) fn forget_missing_logs(&mut self, disk: &HostDisk) {
        let directories: SortedSet<&str> = disk.files.keys().flat_map(|path| path.rsplit('/').skip(1)).collect();
        self.starts.forget_logs(disk.node, self.now, |partition| {
            !directories.contains(format!("{}-{}", partition.topic, partition.partition).as_str())
        });
    }

    /// Checks that a newly opened log does not start below the log start offset that the replica had before.
    pub(super) fn check_opened_start(&mut self, event: &Stamped, partition: &Partition, start: Offset, clean: bool) {
        self.log_start.checked += 1;
        let before = self.starts.current.entry(event.node).or_default().insert(partition.name.clone(), start);
        if let Some(before) = before.filter(|before| start < *before) {
            let is_damaged = partition.replica(event.node).is_some_and(|it| it.stored.is_damaged());
            self.starts.record_decrease(
                event.node,
                &partition.name,
                StartDecrease { at: event.at(), to: start, is_lost_in_crash: !is_damaged },
            );

            // A process that exited normally may have had no disk space for the clean-shutdown marker or the
            // checkpoint.
            let is_clean = clean && self.starts.stopped_cleanly.contains(&event.node);
            self.log_start.violation_unless(
                is_damaged.then_some(DAMAGED).or((!is_clean).then_some(UNCLEAN_STOP)),
                || {
                    Violation::of(DECREASED_ACROSS_CLEAN_STOP)
                        .with("log", format!("{partition} on {}", event.host))
                        .with("start", format!("{} -> {}", before.0, start.0))
                        .at(event)
                },
            );
        }
    }

    /// Checks a move of a replica's log start offset. A decrease is reported later, by [`Self::report_lowered_start`].
    pub(super) fn check_moved_start(&mut self, event: &Stamped, partition: &Partition, from: Offset, to: Offset) {
        self.log_start.checked += 1;
        let replica = partition.replica(event.node);
        let history = defaults::get_or_default(&mut self.starts.history, &partition.name);
        history.highest = history.highest.max(OffsetOrZero(to));
        let is_on_leader = replica.is_some_and(|replica| replica.current_role() == ReplicaRole::Leader);
        history.increases.push(StartIncrease { at: event.at(), node: event.node, to, is_on_leader });

        let high_watermark = replica.map_or(Offset::NONE, |replica| replica.current_high_watermark());
        if to > high_watermark.max(partition.replicated_end) {
            self.log_start.record_violation(|| {
                Violation::of(ABOVE_HIGH_WATERMARK)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("start", format!("{}, high watermark {}", to.0, high_watermark.0))
                    .at(event)
            });
        }

        let known = self.starts.current.entry(event.node).or_default().insert(partition.name.clone(), to);
        let before = known.map_or(from, |known| known.max(from));
        let is_reset = self
            .starts
            .last_reset
            .as_ref()
            .is_some_and(|it| it.node == event.node && it.partition == partition.name && it.at == event.at());
        if to < before && !is_reset {
            self.starts.unexplained_decrease = Some((before, event.clone()));
        }
    }

    /// Checks that no record reappeared after a successful deletion, either for a consumer or in the final log.
    pub(super) fn check_deletions(&mut self, model: &Model, run: &RunEnd) {
        let mut deletions: SortedMap<&TopicPartition, Vec<ConfirmedDeletion<'_>>> = SortedMap::new();
        for deletion in &run.history.deletions {
            let Some(answered_at) = deletion.answered_ns.map(Time) else { continue };
            let mut increases =
                self.starts.history.get(&deletion.partition).into_iter().flat_map(|history| &history.increases);
            let increase = increases.rfind(|it| it.is_on_leader && it.at <= answered_at && it.to == deletion.below);
            let raised_at = increase.map_or(Time::ZERO, |increase| increase.at);
            let confirmed =
                ConfirmedDeletion { deletion, answered_at, leader: increase.map(|increase| increase.node), raised_at };
            // Kafka stores a log start offset late, so there only the return of the records is a violation.
            if !model.is_outside {
                self.check_leader_keeps_deletion(model, &confirmed);
            }
            deletions.entry(&deletion.partition).or_default().push(confirmed);
        }

        // Checks an offset that a client saw at the time `at`, in response to a request sent at `requested_at` or
        // later.
        let mut tally = std::mem::take(&mut self.log_start);
        let mut check_offset =
            |partition: &TopicPartition, offset: Offset, requested_at: Time, at: Time, what: &str| {
                let Some(deletions) = deletions.get(partition) else { return };
                tally.checked += 1;
                let undone = deletions.iter().filter(|it| it.answered_at < requested_at && offset < it.deletion.below);
                let is_run_end = at == Time(run.ended_ns);
                let with_exemptions =
                    undone.map(|it| (self.why_record_may_reappear(model, it, offset, at, is_run_end), it));
                if let Some((exemption, confirmed)) = with_exemptions.min_by_key(|(exemption, _)| *exemption) {
                    tally.violation_unless(exemption, || Violation {
                        at_ns: Some(at.0),
                        ..confirmed
                            .add_evidence(Violation::of(DELETED_RECORDS_BACK))
                            .with("then", format!("{what} {} at {}", offset.0, Seconds(at.0)))
                            .about_offsets([offset])
                            .about_times([at.0])
                    });
                }
            };

        // A consumer that needs no processing time fetches again once it has handled its records. So it sent the Fetch
        // after the previous time at which it received records.
        let mut received_at: SortedMap<(ClientId, PartitionIndex), (Time, Time)> = SortedMap::new();
        for read in run.history.reads.iter() {
            let (previous, last) = received_at.entry(read.reader()).or_default();
            if *last < Time(read.at_ns) {
                *previous = *last;
                *last = Time(read.at_ns);
            }
            check_offset(
                run.history.partition_of(read),
                read.offset,
                *previous,
                Time(read.at_ns),
                "a consumer received offset",
            );
        }
        for (partition, read) in &run.read_back.partitions {
            check_offset(partition, read.start, Time(run.ended_ns), Time(run.ended_ns), "the log begins at");
        }
        self.log_start = tally;
    }

    /// Returns an exemption if a client may see the deleted `offset` at the time `at`.
    fn why_record_may_reappear(
        &self,
        model: &Model,
        confirmed: &ConfirmedDeletion<'_>,
        offset: Offset,
        at: Time,
        is_run_end: bool,
    ) -> Option<Reason> {
        let ConfirmedDeletion { deletion, answered_at, .. } = confirmed;
        let partition = &deletion.partition;
        let sources_since = |from| self.possible_sources(model, partition, offset, from..=at, is_run_end);

        // A slow consumer may still have the record in its buffer, if no replica has served it since the deletion. Any
        // increase that covers the deletion counts: retention may have deleted more already, even on a follower that
        // has been elected since.
        let mut increases = self.starts.history.get(partition).into_iter().flat_map(|history| &history.increases);
        let was_deleted = increases.any(|increase| increase.at <= *answered_at && increase.to >= deletion.below);
        let is_buffered = was_deleted && sources_since(*answered_at).next().is_none();

        // After an election has lost the offset, it belongs to another record. A deposed leader may confirm a deletion
        // until the new one has begun.
        let mut elections = model.committed_log(partition).into_iter().flat_map(|log| &log.elections);
        let is_reassigned =
            elections.any(|it| it.loss.offsets.start <= offset && (*answered_at..=at).contains(&Time(it.loss.at_ns)));

        let unaware_source =
            sources_since(Time::ZERO).find_map(|node| self.why_unaware_of_deletion(model, node, confirmed, at));
        unaware_source
            .or(is_reassigned.then_some(LOG_CHANGED_SINCE_DELETION))
            .or(is_buffered.then_some(FETCHED_BEFORE_DELETION))
    }

    /// The nodes that served `offset` during `within`, after some replica had deleted it. At the end of the run the
    /// last leader is included, because it serves the final read.
    fn possible_sources(
        &self,
        model: &Model,
        partition: &TopicPartition,
        offset: Offset,
        within: RangeInclusive<Time>,
        is_run_end: bool,
    ) -> impl Iterator<Item = NodeId> {
        let served = self.starts.history.get(partition).into_iter().flat_map(|history| &history.served);
        let served = served.filter(move |it| within.contains(&it.at) && it.offsets.contains(&offset));
        let leader = match model.committed_log(partition) {
            Some(committed_log) if is_run_end => committed_log.leaders.last_key_value(),
            _ => None,
        };
        served.map(|it| it.node).chain(leader.map(|(_, (leader, _))| *leader))
    }

    /// Whether the node was outside the ISR at some moment during the deletion. The leader does not wait for such a
    /// replica.
    fn was_outside_isr(&self, model: &Model, node: NodeId, confirmed: &ConfirmedDeletion<'_>) -> bool {
        let Some(committed_log) = model.committed_log(&confirmed.deletion.partition) else { return false };
        let from = if confirmed.leader.is_some() { confirmed.raised_at } else { confirmed.answered_at };
        let states_until = |until| committed_log.states.partition_point(|state| state.at <= until);
        committed_log.states[states_until(from).saturating_sub(1)..states_until(confirmed.answered_at)]
            .iter()
            .any(|state| !state.isr.contains(&node))
    }

    /// The first time after the deletion that the node's log start offset fell below the deleted offsets' end.
    fn first_decrease(&self, node: NodeId, confirmed: &ConfirmedDeletion<'_>) -> Option<&StartDecrease> {
        let mut decreases = self.starts.history.get(&confirmed.deletion.partition)?.decreases.get(&node)?.iter();
        decreases.find(|decrease| decrease.at >= confirmed.raised_at && decrease.to < confirmed.deletion.below)
    }

    /// Returns an exemption if the node may still have the deleted records at the time `at`.
    fn why_unaware_of_deletion(
        &self,
        model: &Model,
        node: NodeId,
        confirmed: &ConfirmedDeletion<'_>,
        at: Time,
    ) -> Option<Reason> {
        if self.was_outside_isr(model, node, confirmed) {
            return Some(OUT_OF_SYNC_DURING_DELETION);
        }
        let decrease = self.first_decrease(node, confirmed).filter(|decrease| decrease.at <= at)?;
        if !decrease.is_lost_in_crash {
            return Some(LOG_CHANGED_SINCE_DELETION);
        }
        // From inside, `check_leader_keeps_deletion` has reported the leader already.
        (!model.is_outside || confirmed.leader != Some(node)).then_some(UNCLEAN_STOP)
    }

    /// Checks that the leader which confirmed a deletion has not lost the new log start offset in a crash.
    fn check_leader_keeps_deletion(&mut self, model: &Model, confirmed: &ConfirmedDeletion<'_>) {
        let Some(leader) = confirmed.leader.filter(|leader| !self.was_outside_isr(model, *leader, confirmed)) else {
            return;
        };
        let decrease = self
            .first_decrease(leader, confirmed)
            .filter(|decrease| decrease.is_lost_in_crash && decrease.at > confirmed.answered_at);
        if let Some(&StartDecrease { at, to, .. }) = decrease {
            self.log_start.record_violation(|| Violation {
                at_ns: Some(at.0),
                ..confirmed
                    .add_evidence(Violation::of(DELETION_FORGOTTEN))
                    .with("then", format!("{} opens the log from {} at {}", host_of(leader), to.0, Seconds(at.0)))
                    .about_times([at.0])
            });
        }
    }

    /// Reports a decrease of a log start offset before the time `now`, which no truncation in the same instant has
    /// explained.
    pub(super) fn report_lowered_start(&mut self, now: Time) {
        if let Some((before, event)) = self.starts.unexplained_decrease.take_if(|(_, event)| event.at() < now) {
            self.log_start.record_violation(|| {
                Violation::of(START_DECREASED).with("start", format!("previously {}", before.0)).at(&event)
            });
        }
    }
}
