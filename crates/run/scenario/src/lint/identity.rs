//! Faults that give a node's identity to two processes, or make a node forget its data.

use history::Keep;

use crate::diagnostic::code;
use crate::fault::{Action, FaultLine, ProcessAction};
use crate::lint::context::{self, Lint};
use crate::term::NodeTerm;

impl Lint<'_> {
    /// Reports faults that a voter must not have in a quorum without directory ids (`kraft.version` 0).
    pub(super) fn identity(&mut self, fault: &FaultLine) {
        let (what, why) = match &fault.action {
            Action::Process(ProcessAction::Twin(_)) => {
                ("gets a duplicate", "two voters of one id may each vote in an epoch, so that it gets two leaders")
            }
            Action::Process(ProcessAction::Wipe(_)) if self.scenario.expect.keep != Keep::Nothing => (
                "loses its disk",
                "a voter that forgets its vote may vote twice in an epoch, and one that forgets its log may elect a node that lacks it",
            ),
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
