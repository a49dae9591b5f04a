//! The goals of a scenario (`reach` in `[expect]`), and how often each was reached.

use std::collections::BTreeMap;

use protocol::TopicPartition;
use scenario::reach::is_about;
use scenario::{Reach, ReachKind};

/// How often a goal was reached, and when first.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Reached {
    pub times: u64,
    pub first_ns: Option<u64>,
}

pub struct Goals {
    reach: Vec<(Reach, Reached)>,
    /// How often each kind of event has happened, by its word.
    pub happened: BTreeMap<&'static str, u64>,
    /// From when on goals count. Nothing counts while the cluster forms.
    counts_from_ns: u64,
    /// How often each probe had been reached when the counting began.
    probes_before: BTreeMap<&'static str, u64>,
}

impl Goals {
    /// The goals in the scenario's order. Nothing counts yet.
    pub fn new(reach: &[Reach]) -> Self {
        let reach = reach.iter().map(|reach| (reach.clone(), Reached::default())).collect();
        Self { reach, happened: BTreeMap::new(), counts_from_ns: u64::MAX, probes_before: BTreeMap::new() }
    }

    /// Counts from `at_ns` on.
    pub fn count_from(&mut self, at_ns: u64) {
        self.counts_from_ns = at_ns;
        self.probes_before = probe::reached();
    }

    /// The goals in the scenario's order, with their counts.
    pub fn reached(&self) -> impl Iterator<Item = (&Reach, Reached)> {
        self.reach.iter().map(|(reach, reached)| match reach.kind {
            ReachKind::Probe(name) => {
                let before = self.probes_before.get(name).copied().unwrap_or(0);
                let times = probe::times(name).unwrap_or(0) - before;
                (reach, Reached { times, first_ns: None })
            }
            _ => (reach, *reached),
        })
    }

    /// Takes something that happened, with its partition if it has one.
    pub fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, at_ns: u64) {
        if at_ns < self.counts_from_ns {
            return;
        }
        *self.happened.entry(kind.word()).or_default() += 1;
        for (reach, reached) in &mut self.reach {
            if reach.kind == kind && is_about(reach.topic.as_deref(), reach.partition, partition) {
                reached.times += 1;
                reached.first_ns.get_or_insert(at_ns);
            }
        }
    }
}
