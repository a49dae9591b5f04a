//! Counts the keys that changed their partition because partitions were added.

use collections::SortedMap;
use history::SendOutcome;
use protocol::run_time::Time;
use scenario::{FaultKind, Metric, Scenario};
use serde::{Deserialize, Serialize};

use crate::measure::input::Input;
use crate::measure::scale::Scale;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MovedKeys {
    pub topic: String,
    /// The distinct keys of the topic's acknowledged records.
    pub keys: u64,
    /// The keys that have records in more than one partition.
    pub moved: u64,
    /// The moved keys over time, as (start of a bin in ns, count).
    #[serde(default)]
    pub(crate) moved_by_bin: Vec<(u64, u64)>,
    /// Whether the run is scaled, and so has only some of the keys.
    pub is_sample: bool,
    /// Whether the topic got records, but none in an added partition.
    pub are_added_partitions_unused: bool,
}

pub(super) fn count(scenario: &Scenario, scale: &Scale, input: &Input<'_>) -> Vec<MovedKeys> {
    let added_partitions = scenario.added_partitions();
    // An SLO also needs the count in a run that adds no partitions.
    let has_slo = scenario.expect.slo.iter().any(|slo| slo.metric == Metric::MovedKeys);

    let mut rows = Vec::new();
    for topic in &scenario.topics {
        let name = topic.name.value.as_str();
        let grows = added_partitions.contains_key(name);
        if !grows && !has_slo {
            continue;
        }

        let mut first_partitions = SortedMap::new();
        let mut moved = SortedMap::new();
        let mut highest = None;
        for send in input.history.sends.iter() {
            if send.partition.topic != name || !matches!(send.outcome, SendOutcome::Ok(_)) {
                continue;
            }
            let partition = send.partition.partition;
            highest = highest.max(Some(partition));
            if let Some(key) = send.key
                && *first_partitions.entry(key).or_insert(partition) != partition
            {
                moved.entry(key).or_insert(Time(send.done_ns));
            }
        }
        if !grows && first_partitions.is_empty() {
            continue;
        }

        let has_grown =
            grows && input.faults.iter().any(|it| it.kind == FaultKind::AddPartitions.word() && it.hits > 0);
        rows.push(MovedKeys {
            topic: name.to_owned(),
            keys: first_partitions.len() as u64,
            moved: moved.len() as u64,
            moved_by_bin: input.count_by_bin(moved.values()),
            is_sample: scale.records_of(name) > 1,
            are_added_partitions_unused: has_grown
                && highest.is_some_and(|highest| highest < topic.partitions.cast_signed()),
        });
    }
    rows
}
