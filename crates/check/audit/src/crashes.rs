//! Which nodes crashed, and when.

use collections::SortedSet;
use history::LogFacts;
use protocol::NodeId;
use runtime::observation::ProcessEnd;
use runtime::{Fact, Observation};

use crate::event::{Stamped, StampedFact};

/// The crashes of a run, and what else was seen that exempts a record.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Crashes {
    /// Each node's last crash, with its time in ns. A fault of its disk counts as one, since it may take the proof of a
    /// clean shutdown.
    pub(crate) last: Vec<(NodeId, u64)>,
    pub(crate) log_facts: LogFacts,
    /// The nodes whose process has a log directory that is offline. As in Kafka, they cannot prove a clean shutdown.
    with_offline_directory: SortedSet<NodeId>,
}

impl Crashes {
    /// Takes an event. Returns whether it was a crash.
    pub fn observe(&mut self, event: &Stamped) -> bool {
        let is_crash = match &event.what {
            Observation::ProcessEnded { how, .. } => {
                self.with_offline_directory.remove(&event.node) || *how != ProcessEnd::Exited
            }
            Observation::Fatal { .. } | Observation::DiskFault { .. } | Observation::DiskReplaced => true,
            _ => false,
        };
        if is_crash {
            self.last.retain(|(node, _)| *node != event.node);
            self.last.push((event.node, event.at_ns));
        }
        is_crash
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        if matches!(fact.what, Fact::DirectoryOffline { .. }) {
            self.with_offline_directory.insert(fact.node);
        }
    }

    /// The number of nodes that have crashed since this time.
    pub fn since(&self, at_ns: u64) -> usize {
        history::crashed_since(&self.last, at_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_orderly_stop_is_a_crash_only_for_the_process_that_has_lost_a_directory() {
        let mut crashes = Crashes::default();
        let offline = Fact::DirectoryOffline { directory: "data".into(), why: String::new() };
        crashes.observe_fact(&StampedFact::new(1, 1, "b1".into(), NodeId(1), offline));
        for (node, is_crash) in [(2, false), (1, true), (1, false)] {
            let what = Observation::ProcessEnded { how: ProcessEnd::Exited, why: String::new() };
            let event =
                Stamped { id: 2, at_ns: 2, host: format!("b{node}").into(), node: NodeId(node), cause: 0, what };
            assert_eq!(crashes.observe(&event), is_crash);
        }
    }
}
