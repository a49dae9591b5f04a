//! Derives from the files and the messages of traced nodes what Wavetank's nodes would report, so that the same checks
//! judge them. This is a pure state machine.
//!
//! The files show each append, truncation, compaction and vote when it happens. Roles, high watermarks and log start
//! offsets are reported only when something shows them, and so later than the node has changed them. What nothing shows
//! is not reported.

mod folder;
mod known;
mod messages;
mod process;
mod replica;
#[cfg(test)]
mod tests;
mod voter;

use std::collections::BTreeMap;

use collections::SortedMap;
use history::hosts::node_id;
use protocol::run_time::Time;
use protocol::{Chunks, NodeId};
use runtime::{Fact, Observation};
use scenario::Scenario;
use traced_nodes::FileChange;

use known::Known;
pub(crate) use known::{MetadataProgress, Report};
use process::Process;

pub(super) struct Derivation {
    known: Known,
    processes: SortedMap<NodeId, Process>,
}

impl Derivation {
    pub fn new(scenario: &Scenario) -> Self {
        Self { known: Known::new(scenario), processes: SortedMap::new() }
    }

    /// Takes an event of the world. `read_disk` returns the node's files.
    pub fn observe_event(
        &mut self,
        node: NodeId,
        what: &Observation,
        read_disk: impl FnOnce() -> BTreeMap<String, Chunks>,
    ) {
        match what {
            Observation::ProcessStarted if !node.is_none() => {
                self.known.durable_ends.remove(&node);
                self.known.serving.remove(&node);
                let process = Process::start(node, &read_disk());
                let crashed = process.replicas.values().filter(|it| it.found.is_some_and(|found| !found.is_clean));
                self.known.unseen_recoveries.extend(crashed.map(|replica| (node, replica.partition.clone())));
                self.processes.insert(node, process);
            }
            Observation::ProcessEnded { .. } => _ = self.processes.remove(&node),
            _ => self.known.observe(what),
        }
    }

    pub fn observe_file_change(&mut self, node: NodeId, change: &FileChange, now: Time) -> Option<()> {
        self.known.now = now;
        self.processes.get_mut(&node)?.apply(change, &mut self.known)
    }

    pub fn observe_fact(&mut self, fact: &Fact, now: Time) -> Option<()> {
        self.known.now = now;
        match fact {
            Fact::MessageWritten(message) => {
                self.processes.get_mut(&node_id(&message.route.from))?.write_message(message, &mut self.known)
            }
            Fact::MessageRead(message) => {
                self.processes.get_mut(&node_id(&message.route.to))?.read_message(message, &mut self.known)
            }
            _ => None,
        }
    }

    /// What was derived since the last call, each with its node.
    pub fn take_reports(&mut self) -> Vec<(NodeId, Report)> {
        std::mem::take(&mut self.known.reports)
    }

    pub fn take_metadata_progress(&mut self) -> Vec<MetadataProgress> {
        std::mem::take(&mut self.known.metadata_progress)
    }
}
