//! Everything that is known of a failed run, with the questions that several parts of a failure timeline ask.

use audit::event::Stamped;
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

/// Behind everything.
pub const END: Moment = Moment::end_of(u64::MAX);

pub struct RunIndex<'a> {
    plan: &'a Scenario,
    pub result: &'a RunResult,
    pub history: &'a History,
    pub transcript: &'a Transcript,
    pub events: Vec<&'a Stamped>,
    /// The events of each partition.
    logs: SortedMap<TopicPartition, Vec<&'a Stamped>>,
    /// The elections of each partition's leaders, with rising epochs.
    leaders: SortedMap<TopicPartition, Vec<&'a Stamped>>,
    /// The markers of each producer in each partition.
    markers: SortedMap<(i64, &'a TopicPartition), Vec<&'a Written>>,
    /// The names of the topics that were deleted.
    deleted: Vec<&'a str>,
}

pub const fn moment(event: &Stamped) -> Moment {
    Moment::of_event(event.at_ns, event.id)
}

/// The instant of a moment.
pub const fn time(moment: Moment) -> Time {
    Time(moment.at_ns)
}

/// The moment behind everything that happens at an instant.
pub const fn end_of(at: Time) -> Moment {
    Moment::end_of(at.0)
}

impl<'a> RunIndex<'a> {
    pub fn of(played: &'a RecordedRun) -> Self {
        let mut run = Self {
            plan: &played.plan,
            result: &played.result,
            history: &played.evidence.history,
            transcript: &played.transcript,
            events: played.events(),
            logs: SortedMap::new(),
            leaders: SortedMap::new(),
            markers: SortedMap::new(),
            deleted: Vec::new(),
        };
        // Each controller reports what is committed, and a restarted one all of its past.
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
        for record in &played.transcript.written {
            if record.marker.is_some()
                && let Some((producer, _)) = record.producer
            {
                run.markers.entry((producer, &record.partition)).or_default().push(record);
            }
        }
        run
    }

    pub fn events_of(&self, partition: &TopicPartition) -> &[&'a Stamped] {
        self.logs.get(partition).map_or(&[], Vec::as_slice)
    }

    /// Whether a host is the newest leader of a partition at a moment.
    pub fn leads(&self, host: &str, partition: &TopicPartition, at: Moment) -> bool {
        let leaders = self.leaders.get(partition).into_iter().flatten();
        leaders.rev().find(|event| moment(event) <= at).is_some_and(|event| *event.host == *host)
    }

    /// The faults of the plan that have the label and the kind of this one.
    pub fn actions_of(&self, span: &FaultSpan) -> Vec<&'a Action> {
        let lines = self.plan.faults.iter().filter(|line| line.label == span.label);
        lines.map(|line| &line.action).filter(|action| action.word() == span.kind).collect()
    }

    /// Whether an event names a file that this fault has hit.
    pub fn names_file(&self, span: &FaultSpan) -> bool {
        self.events.iter().any(|event| {
            matches!(&event.what, Observation::DiskFault { fault, .. } if *fault == span.kind)
                && (span.start_ns..=span.end_ns).contains(&event.at_ns)
                && span.hosts.iter().any(|host| **host == *event.host)
        })
    }

    /// Whether the offsets of a partition may belong to several topics.
    pub fn is_deleted(&self, partition: &TopicPartition) -> bool {
        self.deleted.contains(&partition.topic.as_str())
    }

    pub fn markers<'b>(&'b self, producer: i64, partition: &'b TopicPartition) -> &'b [&'b Written] {
        let markers: &SortedMap<(i64, &TopicPartition), Vec<&Written>> = &self.markers;
        markers.get(&(producer, partition)).map_or(&[], Vec::as_slice)
    }

    /// The marker that decides about a record of a producer, as of a moment.
    pub fn marker<'b>(
        &'b self,
        producer: i64,
        (partition, offset): (&'b TopicPartition, i64),
        at: Moment,
    ) -> Option<&'b Written> {
        self.markers(producer, partition).iter().copied().find(|it| it.offset > offset && it.exists_at(at))
    }

    /// Whether the transaction of a producer's record has a COMMIT marker at a moment.
    pub fn commits(&self, producer: i64, place: (&TopicPartition, i64), at: Moment) -> bool {
        self.marker(producer, place, at).is_some_and(|it| it.marker == Some(true))
    }

    /// The marker that decides in the end about a record of a transaction.
    pub fn marker_of<'b>(&'b self, record: &'b Written) -> Option<&'b Written> {
        if record.marker.is_some() {
            return None;
        }
        let (producer, _) = record.producer?;
        self.marker(producer, (&record.partition, record.offset), END)
    }

    pub fn written(&self, focus: &Focus) -> Vec<&'a Written> {
        self.transcript.written.iter().filter(|record| focus.has_written(record)).collect()
    }

    pub fn cleanings(&self, partition: &TopicPartition) -> impl DoubleEndedIterator<Item = &'a Cleaning> {
        self.transcript.cleanings.iter().filter(move |it| it.partition == *partition)
    }
}
