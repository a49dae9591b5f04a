//! Takes what is derived from the files and messages of traced nodes.
//!
//! Only the checks and the failure timelines get it. Faults never depend on it, and it is no part of the trace hash.

use cluster_checks::event::{Stamped, StampedFact};
use history::hosts::host_of;
use protocol::NodeId;
use protocol::run_time::Time;
use runtime::{Fact, Observation};

use super::Watch;

impl Watch {
    pub(crate) fn observe_derived_event(&mut self, at: Time, node: NodeId, what: Observation) {
        self.derived_events += 1;
        self.last_event += 1;
        let mut event = Stamped { id: self.last_event, at_ns: at.0, host: host_of(node).into(), node, cause: 0, what };
        self.topics.rename(&mut event);

        self.programs.event(&event);
        self.keep(&event);
        self.audit(|auditor| auditor.observe(event));
    }

    pub(crate) fn observe_derived_fact(&mut self, at: Time, node: NodeId, what: Fact) {
        let mut fact = StampedFact::new(self.last_event, at.0, host_of(node).into(), node, what);
        if let Some(recorder) = &self.transcript {
            recorder.fact(at.0, &fact.host, &fact.what);
        }
        self.topics.rename_fact(&mut fact);

        self.programs.observe_fact(&fact);
        self.audit(|auditor| auditor.observe_fact(fact));
    }
}
