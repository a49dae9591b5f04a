//! Runs C-OWED: nodes finish their background work, such as retention (docs/internals/checks.md#background-work).
//!
//! At each [`StateSnapshot`] the rules list the work that is pending. The backlog remembers since when, and reports a
//! violation once the host's fault-adjusted clock has passed the deadline. A rule therefore only compares states. For
//! example, `replication/catch_up.rs` notes that a follower's log is shorter than its leader's, and allows two fetches.
//!
//! | file | has |
//! |---|---|
//! | `dispatch` | the calls of the rules, which are in the folders of their subjects |
//! | `backlog` | the pending work and its deadlines |
//! | `node`, `directory` | a node and its files at the instant of a snapshot |
//! | `stopping` | the rule that a stopping process ends |

pub(crate) mod backlog;
pub(crate) mod directory;
pub(crate) mod dispatch;
pub(crate) mod node;
pub(crate) mod stopping;
#[cfg(test)]
mod tests;

use std::cell::RefCell;

use check::Judgement;

use crate::checker::{Checker, Inspection, Visit};
use crate::checks::background::backlog::{Backlog, Worker};
use crate::checks::background::directory::directories;
use crate::checks::background::node::{Node, Nodes, circumstances};
use crate::model::Model;
use crate::model::metadata::settings::Settings;
use crate::model::node::process::Stage;
use crate::model::node::takeovers::SUPERSEDED;
use crate::run_end::RunEnd;

#[derive(Default)]
pub struct WorkDone {
    backlog: RefCell<Backlog>,
}

impl Checker for WorkDone {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-OWED", &self.backlog.borrow().tally);
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        let Inspection::Snapshot(snapshot) = inspection else { return };
        let disks: Vec<_> = snapshot.hosts.iter().map(|host| directories(&host.files)).collect();
        let mut nodes = Nodes::new();
        for (host, directories) in snapshot.hosts.iter().zip(&disks) {
            let Some(process) = &model.hosts[&host.host].process else { continue };
            let worker = Worker::new(&self.backlog, model, snapshot, &host.host);
            let worker = worker.in_state(&[process.started_at.0.cast_signed()]);
            match process.stage {
                Stage::Working if !process.node.is_none() => {
                    nodes.insert(process.node, Node::new(model, process, host, directories, worker));
                }
                Stage::Stopping => {
                    stopping::stop(&worker, Settings::new(&model.metadata, process.node, &host.properties))
                }
                Stage::Working | Stage::Superseded => worker.is_not_followed(SUPERSEDED),
                Stage::Over => {}
            }
        }
        dispatch::list_pending_work(&nodes, &model.metadata, snapshot);
        self.backlog.borrow_mut().close_finished(snapshot, |parties| circumstances(&nodes, snapshot, parties));
    }

    fn finish(&mut self, _: &Model, _run: &RunEnd) -> Vec<Judgement> {
        let backlog = self.backlog.get_mut();
        backlog.close_all();
        vec![backlog.tally.verdict("no background work became due")]
    }
}
