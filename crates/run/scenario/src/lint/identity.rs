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
                .error(code::NOT_TOGETHER, fault.span.clone(), "the voters of this cluster cannot change")
                .label(
                    "say how many controllers vote at first: `config = { \"wavetank.world.voters\" = 3 }` in [cluster]",
                );
        }
        let controllers = cluster.controller_hosts();
        for term in &change.hosts {
            if let NodeTerm::Host(host) = &term.value
                && cluster.hosts().contains(host)
                && !controllers.contains(host)
            {
                self.problems
                    .error(code::NO_SUCH_HOST, term.span.clone(), format!("`{host}` is no controller"))
                    .suggest(host, "controllers", controllers.iter().map(String::as_str));
            }
        }
    }

    /// Reports faults that a voter must not have in a quorum without directory ids (`kraft.version` 0).
    pub(super) fn identity(&mut self, fault: &FaultLine) {
        let (what, why) = match &fault.action {
            Action::Process(ProcessAction::Twin(_)) => {
                ("gets a duplicate", "two voters of one id may each vote in an epoch, so that it gets two leaders")
            }
            Action::Process(ProcessAction::Wipe(_))
                if self.scenario.expect.keep != Keep::Nothing && self.scenario.cluster.first_voters().is_none() =>
            {
                (
                    "loses its disk",
                    "a voter that forgets its vote may vote twice in an epoch, and one that forgets its log may elect a node that lacks it",
                )
            }
            Action::Directory(DirectoryFault::BadStart(_, mistake))
                if mistake.changes_data() && self.hits_metadata_log(fault) =>
            {
                (
                    "gets an old metadata log back",
                    "such a voter may vote twice in an epoch; with `dir` the fault can spare that log",
                )
            }
            _ => return,
        };
        let voters = self.scenario.cluster.controller_hosts();
        let votes = |term: &NodeTerm| match term {
            NodeTerm::Host(host) => voters.contains(host),
            NodeTerm::Rack(rack) => self.scenario.cluster.rack(rack).iter().any(|host| voters.contains(host)),
            NodeTerm::Controller | NodeTerm::Minority | NodeTerm::Majority => true,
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
                .error(code::NOT_TOGETHER, span, format!("`{term}` votes, and {what}"))
                .label("give the controllers hosts of their own: `controllers = 3` in [cluster]")
                .note(why);
        }
    }
}
