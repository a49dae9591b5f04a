//! The goals of a scenario (`reach` in `[expect]`), and how often each was reached.

use std::collections::BTreeMap;

use protocol::TopicPartition;
use protocol::run_time::Time;
use scenario::reach::is_about;
use scenario::{Reach, ReachKind};

/// How often a goal was reached, and when first.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Reached {
    pub times: u64,
    pub first_at: Option<Time>,
}

pub struct Goals {
    reach: Vec<(Reach, Reached)>,
    /// How often each kind of event has happened, by its word.
    pub happened: BTreeMap<&'static str, u64>,
    /// From when on goals count. Nothing counts while the cluster forms.
    counts_from: Time,
    /// How often each probe had been reached when the counting began.
    probes_before: BTreeMap<&'static str, u64>,
}

impl Goals {
    /// The goals in the scenario's order. Nothing counts yet.
    pub fn new(reach: &[Reach]) -> Self {
        let reach = reach.iter().map(|reach| (reach.clone(), Reached::default())).collect();
        Self { reach, happened: BTreeMap::new(), counts_from: Time::NEVER, probes_before: BTreeMap::new() }
    }

    /// Counts from `at` on.
    pub(crate) fn count_from(&mut self, at: Time) {
        assert_eq!(self.counts_from, Time::NEVER, "the counting begins once");
        self.counts_from = at;
        self.probes_before = probe::reached();
    }

    /// The goals in the scenario's order, with their counts.
    pub fn reached(&self) -> impl Iterator<Item = (&Reach, Reached)> {
        self.reach.iter().map(|(reach, reached)| match reach.kind {
            ReachKind::Probe(name) => {
                let before = self.probes_before.get(name).copied().unwrap_or(0);
                let times = probe::times(name).unwrap_or(0) - before;
                (reach, Reached { times, first_at: None })
            }
            _ => (reach, *reached),
        })
    }

    /// Takes something that happened, with its partition if it has one.
    pub fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, at: Time) {
        if at < self.counts_from {
            return;
        }
        *self.happened.entry(kind.word()).or_default() += 1;
        for (reach, reached) in &mut self.reach {
            if reach.kind == kind && is_about(reach.topic.as_deref(), reach.partition, partition) {
                reached.times += 1;
                reached.first_at.get_or_insert(at);
            }
        }
    }
}
