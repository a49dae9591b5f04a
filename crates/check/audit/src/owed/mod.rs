//! C-OWED: what a node owes without being asked is done (docs/protocol-checks.md#background-work).
//!
//! At each [`Survey`] the rules list what is undone. The `Debts` keep since when, and judges that by the stopwatch of
//! the host. So a rule compares states only, and has no excuse of its own for time.
//!
//! | module | has |
//! |---|---|
//! | `rules` | what is owed, by machine |
//! | `debts` | the open debts, and the description of a breach |
//! | `node` | a node at the instant of a survey |
//! | `model` | what is known from events and facts |

pub(crate) mod debts;
mod model;
pub(crate) mod node;
pub(crate) mod rules;
#[cfg(test)]
mod tests;

use std::cell::RefCell;

use check::{Excused, Judgement, Violation};

use crate::checker::Checker;
use crate::event::{Stamped, StampedFact};
use crate::run_end::RunEnd;
use crate::survey::Survey;
use crate::takeovers::{DiskChange, SUPERSEDED};
use debts::{Debtor, Debts};
use model::cluster::Cluster;
use model::directory::directories;
use model::process::Stage;
use model::settings::Settings;
use node::{Node, Nodes, circumstances};

#[derive(Default)]
pub struct WorkDone {
    cluster: Cluster,
    debts: RefCell<Debts>,
}

impl Checker for WorkDone {
    fn id(&self) -> &'static str {
        "C-OWED"
    }

    fn follows_records(&self) -> bool {
        true
    }

    fn before_disk_change(&mut self, _: protocol::NodeId, _: DiskChange) {
        self.cluster.keeps_damage = true;
    }

    fn observe(&mut self, event: &Stamped) {
        self.cluster.observe(event);
    }

    fn observe_superseded(&mut self, event: &Stamped) {
        self.cluster.observe(event);
    }

    fn follows_messages(&self) -> bool {
        true
    }

    fn observe_fact(&mut self, fact: &StampedFact) {
        self.cluster.observe_fact(fact);
    }

    fn observe_survey(&mut self, survey: &Survey) {
        self.cluster.surveyed(survey);
        let cluster = &self.cluster;
        let disks: Vec<_> = survey.hosts.iter().map(|host| directories(&host.files)).collect();
        let mut nodes = Nodes::new();
        for (host, directories) in survey.hosts.iter().zip(&disks) {
            let Some(process) = cluster.processes.get(&host.host) else { continue };
            let debtor = Debtor::new(&self.debts, cluster, survey, &host.host);
            let debtor = debtor.in_state(&[process.started_at.0.cast_signed()]);
            match process.stage {
                Stage::Working if !process.node.is_none() => {
                    nodes.insert(process.node, Node::new(cluster, process, host, directories, debtor));
                }
                Stage::Stopping => {
                    rules::stop(&debtor, Settings::new(&cluster.metadata, process.node, &host.properties))
                }
                Stage::Working | Stage::Superseded => debtor.is_not_followed(SUPERSEDED),
                Stage::Over => {}
            }
        }
        rules::list_debts(&nodes, &cluster.metadata, survey);
        self.debts.borrow_mut().close_all_but_of(survey, |parties| circumstances(&nodes, survey, parties));
    }

    fn breach(&self) -> Option<Violation> {
        self.debts.borrow().tally.first()
    }

    fn finish(&mut self, _run: &RunEnd) -> Judgement {
        let debts = self.debts.get_mut();
        debts.close_all();
        debts.tally.verdict("no work of a node became due")
    }

    fn excused(&self) -> Excused {
        self.debts.borrow().tally.excused.clone()
    }
}
