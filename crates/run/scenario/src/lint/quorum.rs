//! Faults that leave the quorum without a majority.

use collections::StableSort;

use crate::fault::{Action, FaultLine, VoterOrder};
use crate::lint::context::Lint;
use crate::syntax::diagnostic::code;
use crate::syntax::term::NodeTerm;

impl Lint<'_> {
    /// Counts how many voters each fault may take down, together with those that are already down.
    pub(super) fn check_quorum(&mut self) {
        if self.scenario.allows("quorum-loss") {
            return;
        }
        // Who votes after a change is known only in the run.
        let cluster = &self.scenario.cluster;
        let changes =
            |fault: &FaultLine| matches!(&fault.action, Action::Voters(it) if it.order != VoterOrder::Replace);
        let voters = match cluster.first_voters() {
            Some(first) if !self.scenario.faults.iter().any(changes) => first,
            _ => cluster.controller_hosts(),
        };
        let may_fail = voters.len().saturating_sub(1) / 2;
        let end = self.starts.last().copied().unwrap_or_default();
        let window = |fault: &FaultLine| {
            let from = self.begins(fault)?;
            Some((from, fault.restart_after.map_or(end, |after| from.saturating_add(after))))
        };
        let mut found = Vec::new();
        for (index, fault) in self.scenario.faults.iter().enumerate() {
            let (Some((from, _)), false) = (window(fault), fault.action.downs().is_empty()) else { continue };
            // The fault budget prevents this when the time comes. When an event comes, nobody knows.
            if fault.within_budget || fault.on.is_some() {
                continue;
            }
            let mut named: Vec<&str> = Vec::new();
            let mut unnamed = 0;
            for (other_index, other) in self.scenario.faults.iter().enumerate() {
                if other.within_budget || other.on.is_some() {
                    continue;
                }
                let Some((start, stop)) = window(other) else { continue };
                let before = start < from || (start == from && other_index <= index);
                if !before || stop <= from {
                    continue;
                }
                for term in other.action.downs() {
                    match self.voters_of(&term.value, &voters) {
                        Down::Named(list) => named.extend(list),
                        Down::Some(count) => unnamed += count,
                    }
                }
            }
            named.stable_sort();
            named.dedup();
            let down = named.len() + unnamed;
            if down > may_fail {
                found.push((fault.span.clone(), down.min(voters.len())));
            }
        }
        for (span, down) in found {
            self.problems
                .error(
                    code::QUORUM_LOSS,
                    span,
                    format!("this fault leaves {down} of {} controller quorum voters down", voters.len()),
                )
                .label("metadata cannot change until a majority is back")
                .note("if this is intended: allow = [{ what = \"quorum-loss\", why = \"…\" }]");
        }
    }

    fn voters_of<'v>(&self, term: &NodeTerm, voters: &'v [String]) -> Down<'v> {
        let combined = self.scenario.cluster.controllers == 0;
        let named = |hosts: &[String], is_among: bool| {
            Down::Named(voters.iter().filter(|voter| hosts.contains(voter) == is_among).map(String::as_str).collect())
        };
        match term {
            NodeTerm::Host(name) => named(std::slice::from_ref(name), true),
            NodeTerm::Rack(rack) => named(&self.scenario.cluster.rack(rack), true),
            NodeTerm::Controller => Down::Some(1),
            NodeTerm::Leader(..)
            | NodeTerm::Follower(..)
            | NodeTerm::Coordinator(_)
            | NodeTerm::Any
            | NodeTerm::There => Down::Some(usize::from(combined)),
            NodeTerm::Minority => Down::Some(voters.len().saturating_sub(1) / 2),
            NodeTerm::Majority => Down::Some(voters.len() / 2 + 1),
            NodeTerm::Nodes => Down::Some(voters.len()),
            NodeTerm::Except(inner) => match &**inner {
                NodeTerm::Host(name) if combined => named(std::slice::from_ref(name), false),
                NodeTerm::Rack(rack) if combined => named(&self.scenario.cluster.rack(rack), false),
                _ => Down::Some(if combined { voters.len() - 1 } else { 0 }),
            },
        }
    }
}

enum Down<'v> {
    Named(Vec<&'v str>),
    Some(usize),
}
