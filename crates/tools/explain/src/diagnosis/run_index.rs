//! An index of a failed run's events and transcript, with the lookups that several parts of the diagnosis share.

use cluster_checks::event::Stamped;
use collections::{SortedMap, SortedSet};
use history::History;
use history::topics::name_of;
use protocol::TopicPartition;
use protocol::run_time::Time;
use report::RunResult;
use report::measure::FaultSpan;
use runtime::Observation;
use runtime::observation::ReplicaRole;
use scenario::{Action, Scenario};
use transcript::{Cleaning, Moment, Transcript, Written};

use crate::focus::{Focus, log_of};
use crate::played::RecordedRun;

/// A moment later than everything in a run.
pub(crate) const END_OF_RUN: Moment = Moment::end_of(u64::MAX);

/// A failed run, with its events and transaction markers indexed by partition.
pub struct RunIndex<'a> {
    plan: &'a Scenario,
    pub result: &'a RunResult,
    pub history: &'a History,
    pub transcript: &'a Transcript,
    pub events: Vec<&'a Stamped>,
    /// The events of each partition.
    logs: SortedMap<TopicPartition, Vec<&'a Stamped>>,
    /// The events in which a replica became the leader of each partition, in order of increasing leader epoch.
    leaders: SortedMap<TopicPartition, Vec<&'a Stamped>>,
    /// The transaction markers of each producer id in each partition.
    markers: SortedMap<(i64, &'a TopicPartition), Vec<&'a Written>>,
    /// The names of the topics that were deleted.
    deleted: Vec<&'a str>,
}

/// The moment of an event: its time, and its position among the events of that time.
pub const fn moment(event: &Stamped) -> Moment {
    Moment::of_event(event.at_ns, event.id)
}

/// The time of a moment, without its position among the events of that time.
pub const fn time(moment: Moment) -> Time {
    Time(moment.at_ns)
}

/// The moment after all events that happen at the time `at`.
pub const fn end_of(at: Time) -> Moment {
    Moment::end_of(at.0)
}

impl<'a> RunIndex<'a> {
    pub fn of(recorded: &'a RecordedRun) -> Self {
        let mut run = Self {
            plan: &recorded.plan,
            result: &recorded.result,
            history: &recorded.evidence.history,
            transcript: &recorded.transcript,
            events: recorded.events(),
            logs: SortedMap::new(),
            leaders: SortedMap::new(),
            markers: SortedMap::new(),
            deleted: Vec::new(),
        };

        // Every controller reports each committed metadata record, and reports it again after a restart. Keep the
        // first.
        let mut known = SortedSet::new();
        run.events.retain(|event| match &event.what {
            Observation::PartitionCommitted { partition, offset, .. } => known.insert((offset, Some(partition))),
            Observation::BrokerCommitted { offset, .. } | Observation::TopicDeleted { offset, .. } => {
                known.insert((offset, None))
            }
            _ => true,
        });

        let epoch = |event: &Stamped| match event.what {
            Observation::ReplicaRole { role: ReplicaRole::Leader, leader_epoch, .. } => Some(leader_epoch),
            _ => None,
        };
        for event in &run.events {
            if let Observation::TopicDeleted { topic, .. } = &event.what {
                run.deleted.push(name_of(topic));
            }
            let Some(partition) = log_of(&event.what) else { continue };
            if epoch(event).is_some() {
                let leaders = run.leaders.entry(partition.clone()).or_default();
                if leaders.last().and_then(|it| epoch(it)) < epoch(event) {
                    leaders.push(event);
                }
            }
            run.logs.entry(partition).or_default().push(event);
        }

        for record in &recorded.transcript.written {
            if record.marker.is_some()
                && let Some((producer, _)) = record.producer
            {
                run.markers.entry((producer, &record.partition)).or_default().push(record);
            }
        }
        run
    }

    /// The events of one partition, in the order in which they happened.
    pub(crate) fn events_of(&self, partition: &TopicPartition) -> &[&'a Stamped] {
        self.logs.get(partition).map_or(&[], Vec::as_slice)
    }

    /// Whether `host` is the leader with the highest epoch of a partition at a moment.
    pub(crate) fn is_leader_at(&self, host: &str, partition: &TopicPartition, at: Moment) -> bool {
        let leaders = self.leaders.get(partition).into_iter().flatten();
        leaders.rev().find(|event| moment(event) <= at).is_some_and(|event| *event.host == *host)
    }

    /// The actions of the scenario's faults that have the same label and kind as `span`.
    pub(crate) fn actions_of(&self, span: &FaultSpan) -> Vec<&'a Action> {
        let lines = self.plan.faults.iter().filter(|line| line.label == span.label);
        lines.map(|line| &line.action).filter(|action| action.word() == span.kind).collect()
    }

    /// Whether the run has an event that names a file which this disk fault hit.
    pub(crate) fn has_event_with_file(&self, span: &FaultSpan) -> bool {
        self.events.iter().any(|event| {
            matches!(&event.what, Observation::DiskFault { fault, .. } if fault.word() == span.kind)
                && (span.start_ns..=span.end_ns).contains(&event.at_ns)
                && span.hosts.iter().any(|host| **host == *event.host)
        })
    }

    /// Whether the partition's topic was deleted during the run. If so, an offset may refer to records of several
    /// topics with the same name.
    pub fn is_deleted(&self, partition: &TopicPartition) -> bool {
        self.deleted.contains(&partition.topic.as_str())
    }

    pub fn markers<'b>(&'b self, producer: i64, partition: &'b TopicPartition) -> &'b [&'b Written] {
        let markers: &SortedMap<(i64, &TopicPartition), Vec<&Written>> = &self.markers;
        markers.get(&(producer, partition)).map_or(&[], Vec::as_slice)
    }

    /// The marker that commits or aborts a producer's record: the next marker after its offset that exists at `at`.
    pub(crate) fn marker_after<'b>(
        &'b self,
        producer: i64,
        (partition, offset): (&'b TopicPartition, i64),
        at: Moment,
    ) -> Option<&'b Written> {
        self.markers(producer, partition).iter().copied().find(|it| it.offset > offset && it.exists_at(at))
    }

    /// Whether the transaction of a producer's record has a COMMIT marker at the moment `at`.
    pub(crate) fn is_committed_at(&self, producer: i64, place: (&TopicPartition, i64), at: Moment) -> bool {
        self.marker_after(producer, place, at).is_some_and(|it| it.marker == Some(true))
    }

    /// The marker that has committed or aborted a transactional record by the end of the run.
    pub(crate) fn marker_of<'b>(&'b self, record: &'b Written) -> Option<&'b Written> {
        if record.marker.is_some() {
            return None;
        }
        let (producer, _) = record.producer?;
        self.marker_after(producer, (&record.partition, record.offset), END_OF_RUN)
    }

    /// The coordinator records and transaction markers that concern `focus`.
    pub fn records_of(&self, focus: &Focus) -> Vec<&'a Written> {
        self.transcript.written.iter().filter(|record| focus.has_written(record)).collect()
    }

    /// The compaction passes over all replicas of a partition.
    pub fn cleanings(&self, partition: &TopicPartition) -> impl DoubleEndedIterator<Item = &'a Cleaning> {
        self.transcript.cleanings.iter().filter(move |it| it.partition == *partition)
    }
}
