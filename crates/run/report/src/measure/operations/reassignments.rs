//! How long each reassignment took.

use cluster_checks::event::Stamped;
use collections::{SortedMap, StableSort};
use protocol::TopicPartition;
use protocol::run_time::Time;
use runtime::Observation;
use scenario::{Action, FaultKind, Scenario, TopicOrder};
use serde::{Deserialize, Serialize};

use crate::measure::fault_span::FaultSpan;
use crate::measure::gauges::{Gauges, PartitionState};
use crate::measure::input::Input;
use crate::measure::scale::Scale;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReassignmentRow {
    /// The label of its fault.
    pub label: String,
    /// For example `drain b1`.
    pub what: String,
    pub start_ns: u64,
    pub end_ns: u64,
    pub outcome: ReassignmentOutcome,
    /// The partitions that were to get other replicas.
    pub partitions: u64,
    /// How many of these partitions had not moved at `end_ns`.
    pub remaining: u64,
    /// The replication throttle that was set, in bytes per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttle: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReassignmentOutcome {
    Finished,
    Cancelled,
    /// The last phase ended first.
    Unfinished,
}

impl ReassignmentRow {
    pub(crate) const fn length_ns(&self) -> u64 {
        self.end_ns.saturating_sub(self.start_ns)
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.outcome == ReassignmentOutcome::Finished
    }
}

/// A reassignment as the cluster's driver saw it. Partitions are counted by topic, since each topic has its own scale.
pub struct PlayedReassignment {
    pub span: FaultSpan,
    pub ended_at: Option<Time>,
    pub is_cancelled: bool,
    pub partitions: SortedMap<String, u64>,
    pub remaining: SortedMap<String, u64>,
}

impl PlayedReassignment {
    pub(super) fn row(&self, scale: &Scale, end_ns: u64) -> ReassignmentRow {
        let real = |counts: &SortedMap<String, u64>| {
            counts.iter().map(|(topic, count)| *count as f64 * scale.partitions_of(topic)).sum::<f64>().round() as u64
        };
        let ended_at = self.ended_at.filter(|at| at.0 <= end_ns);
        ReassignmentRow {
            label: self.span.label.clone(),
            what: self.span.describe(),
            start_ns: self.span.start_ns,
            end_ns: ended_at.map_or(end_ns, |at| at.0),
            outcome: match ended_at {
                None => ReassignmentOutcome::Unfinished,
                Some(_) if self.is_cancelled => ReassignmentOutcome::Cancelled,
                Some(_) => ReassignmentOutcome::Finished,
            },
            partitions: real(&self.partitions),
            remaining: real(&self.remaining),
            throttle: None,
        }
    }
}

/// Adds the `reassign` faults that have no plan. The driver does not poll their progress, so their end is derived from
/// the partition changes that the controller committed.
pub(super) fn add_unplanned(
    rows: &mut Vec<ReassignmentRow>,
    scenario: &Scenario,
    scale: &Scale,
    input: &Input<'_>,
    milestones: &[Stamped],
) {
    for fault in scenario.faults.iter().filter(|it| it.action.kind() == FaultKind::Reassign && !it.is_generated()) {
        let Action::Topic(action) = &fault.action else { continue };
        if matches!(action.order, TopicOrder::ReassignWith { cancel_after: Some(_), .. }) {
            continue;
        }
        for span in input.faults.iter().filter(|span| span.label == fault.label && span.hits > 0) {
            let played = find_end(span, &action.topic.value, input, milestones);
            rows.extend(played.map(|played| played.row(scale, input.end_ns)));
        }
    }
    rows.stable_sort_by_key(|row| row.start_ns);
}

/// Replays the partition changes of `topic` to find when a reassignment ended. `None` if no replica was added before
/// the next reassignment.
fn find_end(span: &FaultSpan, topic: &str, input: &Input<'_>, milestones: &[Stamped]) -> Option<PlayedReassignment> {
    let kinds = [FaultKind::Reassign, FaultKind::AddBroker, FaultKind::Drain].map(FaultKind::word);
    let next = input.faults.iter().find(|it| it.start_ns > span.start_ns && kinds.contains(&it.kind.as_str()));

    let mut states: SortedMap<&TopicPartition, PartitionState> = SortedMap::new();
    let mut gauges = Gauges::default();
    let mut peak = 0;
    let mut ended_at = None;
    for event in milestones.iter().take_while(|event| event.at_ns <= input.end_ns) {
        let Observation::PartitionCommitted { partition, leader, leader_epoch, partition_epoch, isr, replicas, .. } =
            &event.what
        else {
            continue;
        };
        let before = states.get(&partition);
        if partition.topic != topic || before.is_some_and(|it| it.partition_epoch >= partition_epoch.0) {
            continue;
        }

        let state = PartitionState {
            leader: *leader,
            leader_epoch: *leader_epoch,
            partition_epoch: partition_epoch.0,
            isr: isr.clone(),
            replicas: replicas.clone(),
        };
        gauges.change(event.at_ns, partition, before, Some(&state));
        states.insert(partition, state);

        if event.at_ns >= span.start_ns && next.is_none_or(|next| event.at_ns < next.start_ns) {
            peak = peak.max(gauges.reassigning());
        }
        if peak > 0 && gauges.reassigning() == 0 {
            ended_at = Some(Time(event.at_ns));
            break;
        }
    }

    let [partitions, remaining] =
        [peak, gauges.reassigning()].map(|count| SortedMap::from_iter([(topic.to_owned(), count as u64)]));
    (peak > 0).then(|| PlayedReassignment { span: span.clone(), ended_at, is_cancelled: false, partitions, remaining })
}
