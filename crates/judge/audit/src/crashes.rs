//! Which nodes crashed, and when.

use history::LogFacts;
use protocol::NodeId;
use runtime::Observation;
use runtime::observation::ProcessEnd;

use crate::event::Stamped;

/// The crashes of a run, and what else was seen that excuses a record.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Crashes {
    /// Each node's last crash, with its time in ns. A fault of its disk counts as one, since it may take the proof of a
    /// clean shutdown.
    pub(crate) last: Vec<(NodeId, u64)>,
    pub(crate) log_facts: LogFacts,
}

impl Crashes {
    /// Takes an event. Returns whether it was a crash.
    pub fn observe(&mut self, event: &Stamped) -> bool {
        let is_crash = match &event.what {
            Observation::ProcessEnded { how, .. } => *how != ProcessEnd::Exited,
            Observation::Fatal { .. } | Observation::DiskFault { .. } | Observation::DiskReplaced => true,
            _ => false,
        };
        if is_crash {
            self.last.retain(|(node, _)| *node != event.node);
            self.last.push((event.node, event.at_ns));
        }
        is_crash
    }

    /// The number of nodes that have crashed since this time.
    pub fn since(&self, at_ns: u64) -> usize {
        history::crashed_since(&self.last, at_ns)
    }
}
