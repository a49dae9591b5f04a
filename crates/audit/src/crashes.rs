//! Which nodes crashed, and when.

use protocol::NodeId;
use runtime::Observation;
use runtime::observation::ProcessEnd;

use crate::event::Stamped;

/// Each crash as node and time in ns. The time is `u64::MAX` for a node whose disk failed: it counts as crashed for
/// ever.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Crashes(pub(crate) Vec<(NodeId, u64)>);

impl Crashes {
    /// Takes an event. Returns whether it was a crash.
    pub fn observe(&mut self, event: &Stamped) -> bool {
        let at_ns = match &event.what {
            Observation::ProcessEnded { how: ProcessEnd::Exited, .. } => return false,
            Observation::ProcessEnded { .. } => event.at_ns,
            Observation::Fatal { .. } | Observation::DiskFault { .. } | Observation::DiskReplaced => u64::MAX,
            _ => return false,
        };
        self.0.push((event.node, at_ns));
        true
    }

    /// The number of nodes that have crashed since this time.
    pub fn since(&self, at_ns: u64) -> usize {
        history::crashed_since(&self.0, at_ns)
    }
}
