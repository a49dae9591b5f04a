//! What a run keeps of its programs, for their checker and for the checks of the cluster.

use std::sync::{Arc, Mutex};

use cluster_checks::ProgramRecords;
use cluster_checks::event::{Stamped, StampedFact};
use program_checks::{Standing, Traffic};
use protocol::run_time::Time;
use runtime::{Fact, lock};

/// It stays empty in a run without programs.
#[derive(Default)]
pub(crate) struct Observed {
    /// The records that they have written.
    pub records: Option<ProgramRecords>,
    /// What they do.
    pub traffic: Option<Arc<Mutex<Traffic>>>,
    /// How far they had come when the wait for them ended.
    pub standing: Option<Standing>,
}

impl Observed {
    /// Takes an event of a node.
    pub fn event(&self, event: &Stamped) {
        if let Some(traffic) = &self.traffic {
            lock(traffic).event(Time(event.at_ns), &event.host, event.node, &event.what);
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        if let Some(records) = &mut self.records {
            records.observe(&fact.what);
        }
        if let Some(traffic) = &self.traffic {
            let mut traffic = lock(traffic);
            if let Fact::MessageWritten(response) = &fact.what
                && response.frame.is_answer
                && fact.is_forced
            {
                traffic.note_forced_response(fact.at(), response);
            }
            traffic.fact(fact.at(), &fact.host, fact.node, &fact.what);
        }
    }
}
