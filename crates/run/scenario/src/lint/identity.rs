//! Faults that give a node's identity to two processes, or make a node forget its data.

use history::Keep;

use crate::fault::{Action, DirectoryFault, FaultLine, ProcessAction};
use crate::lint::context::{self, Lint};
use crate::syntax::diagnostic::{Suggest, code};
use crate::syntax::term::NodeTerm;

impl Lint<'_> {
    /// Only the controllers of a cluster whose log names the voters can be added and removed.
    pub(super) fn voter_fault(&mut self, fault: &FaultLine) {
        let Action::Voters(change) = &fault.action else { return };
        let cluster = &self.scenario.cluster;
        if cluster.first_voters().is_none() || !self.scenario.needs_cluster() {
            self.problems
                .error(
                    code::NOT_TOGETHER,
                    fault.span.clone(),
                    "this cluster has a static controller quorum, so its voters cannot change",
                )
                .label("set the initial number of voters: `config = { \"wavetank.world.voters\" = 3 }` in [cluster]");
        }
        let controllers = cluster.controller_hosts();
        for term in &change.hosts {
            if let NodeTerm::Host(host) = &term.value
                && cluster.hosts().contains(host)
                && !controllers.contains(host)
            {
                self.problems
                    .error(code::NO_SUCH_HOST, term.span.clone(), format!("`{host}` is not a controller"))
                    .suggest(host, "controllers", controllers.iter().map(String::as_str));
            }
        }
    }

    /// Reports faults that a voter must not have in a quorum without directory ids (`kraft.version` 0).
    pub(super) fn identity(&mut self, fault: &FaultLine) {
        let (what, why) = match &fault.action {
            Action::Process(ProcessAction::Twin(_)) => {
                ("be duplicated", "two voters with the same id could both vote in one epoch and elect two leaders")
            }
            Action::Process(ProcessAction::Wipe(_))
                if self.scenario.expect.keep != Keep::Nothing && self.scenario.cluster.first_voters().is_none() =>
            {
                (
                    "lose its disk",
                    "a voter that loses its disk could vote twice in one epoch, or elect a leader that lacks \
                     committed records",
                )
            }
            Action::Directory(DirectoryFault::BadStart(_, mistake))
                if mistake.changes_metadata_log() && self.hits_metadata_log(fault) =>
            {
                (
                    "restart with an outdated metadata log",
                    "the voter could vote twice in one epoch; set `dir` to a directory without the metadata log",
                )
            }
            _ => return,
        };
        let voters = self.scenario.cluster.controller_hosts();
        let votes = |term: &NodeTerm| match term {
            NodeTerm::Host(host) => voters.contains(host),
            NodeTerm::Rack(rack) => self.scenario.cluster.rack(rack).iter().any(|host| voters.contains(host)),
            NodeTerm::Controller | NodeTerm::Minority | NodeTerm::Majority | NodeTerm::Nodes => true,
            NodeTerm::Leader(..)
            | NodeTerm::Follower(..)
            | NodeTerm::Coordinator(_)
            | NodeTerm::Any
            | NodeTerm::There
            | NodeTerm::Except(_) => self.scenario.cluster.controllers == 0,
        };
        let voter = context::terms(&fault.action)
            .into_iter()
            .find(|(term, _)| votes(term))
            .map(|(term, span)| (term.clone(), span));
        if let Some((term, span)) = voter {
            self.problems
                .error(code::NOT_TOGETHER, span, format!("`{term}` is a KRaft voter, so it must not {what}"))
                .label("use dedicated controllers: `controllers = 3` in [cluster]")
                .note(why);
        }
    }
}
