//! What each fault means to the budget: which nodes it makes unreachable, which it disturbs, and whose data it
//! damages.
//!
//! The definition of each fault declares its [`BudgetEffect`]s, and this file applies them to the resolved hosts. A
//! fault that turns out to have had no effect is forgiven when it ends ([`Budget::end`](super::Budget::end)).

use std::collections::BTreeSet;
use std::time::Duration;

use history::hosts::node_id;
use protocol::NodeId;
pub use scenario::Harm;
use scenario::{Action, BudgetEffect, Cluster, Target, TargetKind};

/// The effect of a fault with resolved hosts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Impact {
    /// Nodes that may be unreachable while the fault lasts: stopped, cut off or paused.
    pub away: BTreeSet<NodeId>,
    /// Those of them whose process ends. The next leader of the quorum begins all broker sessions again.
    pub ended: BTreeSet<NodeId>,
    /// Nodes whose process may end at an unpredictable time while the fault lasts.
    pub later: BTreeSet<NodeId>,
    /// Nodes that may be late, or lose their session or their place in an ISR, while the fault lasts.
    pub disturbed: BTreeSet<NodeId>,
    /// Nodes that still reach the controllers but may not serve their followers. As leaders they may remove the
    /// others from their ISRs.
    pub grey: BTreeSet<NodeId>,
    /// Nodes whose data may be damaged.
    pub harm: BTreeSet<(NodeId, Harm)>,
    /// For a kill or a power failure, the time after which the nodes start again.
    pub downtime: Option<Duration>,
}

impl Impact {
    /// The effect of `action` on these hosts, or on the link between these sides.
    pub fn of_action(
        action: &Action,
        hosts: &[String],
        sides: Option<&(Vec<String>, Vec<String>)>,
        cluster: &Cluster,
    ) -> Self {
        let mut impact = Self::default();
        let nodes: BTreeSet<NodeId> = hosts.iter().map(|host| node_id(host)).collect();
        for effect in action.budget_effects(cluster) {
            match effect {
                BudgetEffect::Disturbs => impact.disturbed.extend(&nodes),
                BudgetEffect::GreyFailure => impact.grey.extend(&nodes),
                BudgetEffect::Unreachable => impact.away.extend(&nodes),
                BudgetEffect::EndsProcess => impact.ended.extend(&nodes),
                BudgetEffect::MayEndLater => impact.later.extend(&nodes),
                BudgetEffect::Damages(harm) => impact.harm.extend(nodes.iter().map(|node| (*node, *harm))),
                BudgetEffect::DegradesLink => impact.worse_link(sides),
                BudgetEffect::CutsLink => {
                    let is_one_way = matches!(action.target(), Target::Link(link) if link.value.one_way);
                    // A fault of some messages never separates the two sides completely.
                    impact.cut(sides, is_one_way || action.traits().target == TargetKind::Messages, cluster);
                }
            }
        }
        impact.disturbed.extend(&impact.grey);
        impact.away.extend(&impact.ended);

        // Clients have no replicas.
        impact.away.remove(&NodeId::NONE);
        impact.ended.remove(&NodeId::NONE);
        impact.disturbed.remove(&NodeId::NONE);
        impact.grey.remove(&NodeId::NONE);
        impact
    }

    /// Nodes whose copies of partitions may lack records from now on.
    pub fn harms_data(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.harm.iter().filter(|(_, harm)| *harm != Harm::Lies).map(|(id, _)| *id)
    }

    /// Whether the process of a node ends, or may end later.
    pub(super) fn may_end(&self, node: NodeId) -> bool {
        self.ended.contains(&node) || self.later.contains(&node)
    }

    /// All hosts on both sides are disturbed.
    fn worse_link(&mut self, sides: Option<&(Vec<String>, Vec<String>)>) {
        let Some((from, to)) = sides else { return };
        self.disturbed.extend(from.iter().chain(to).map(|host| node_id(host)));
    }

    /// The smaller side is away. If the cut divides the whole cluster in both directions, the side with a majority of
    /// the voters goes on undisturbed. Otherwise each host on both sides may lose its session or its place in an ISR.
    fn cut(&mut self, sides: Option<&(Vec<String>, Vec<String>)>, one_way: bool, cluster: &Cluster) {
        let Some((from, to)) = sides else { return };
        let ids = |side: &[String]| side.iter().map(|host| node_id(host)).collect::<BTreeSet<_>>();
        let from = ids(from);
        let to = ids(to);
        let voters: BTreeSet<NodeId> = cluster.controller_hosts().iter().map(|host| node_id(host)).collect();
        let rules = |side: &BTreeSet<NodeId>| 2 * side.intersection(&voters).count() > voters.len();
        // Which side has a majority of changing voters is not known here.
        let divides = !one_way
            && cluster.first_voters().is_none()
            && from.is_disjoint(&to)
            && from.len() + to.len() == cluster.hosts().len();
        if divides && (rules(&from) || rules(&to)) {
            self.away.extend(if rules(&from) { to } else { from });
            return;
        }
        self.disturbed.extend(from.union(&to));
        self.away.extend(if to.len() < from.len() { to } else { from });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sides(from: &[&str], to: &[&str]) -> (Vec<String>, Vec<String>) {
        let names = |side: &[&str]| side.iter().map(|host| (*host).to_owned()).collect();
        (names(from), names(to))
    }

    fn cut(from: &[&str], to: &[&str], one_way: bool, controllers: u32) -> Impact {
        let cluster = Cluster { brokers: 3, controllers, ..Cluster::default() };
        let mut impact = Impact::default();
        impact.cut(Some(&sides(from, to)), one_way, &cluster);
        impact
    }

    #[test]
    fn a_dividing_cut_does_not_disturb_the_majority() {
        let impact = cut(&["b1"], &["b2", "b3"], false, 0);
        assert_eq!(impact.away, BTreeSet::from([NodeId(1)]));
        assert!(impact.disturbed.is_empty());
    }

    #[test]
    fn a_cut_between_two_of_three_disturbs_both() {
        let impact = cut(&["b1"], &["b2"], false, 0);
        assert_eq!(impact.away, BTreeSet::from([NodeId(1)]));
        assert_eq!(impact.disturbed, BTreeSet::from([NodeId(1), NodeId(2)]));
    }

    #[test]
    fn a_one_way_cut_disturbs_all_nodes() {
        let impact = cut(&["b2", "b3"], &["b1"], true, 0);
        assert_eq!(impact.away, BTreeSet::from([NodeId(1)]));
        assert_eq!(impact.disturbed.len(), 3);
    }

    #[test]
    fn a_cut_between_brokers_disturbs_them() {
        let impact = cut(&["b1"], &["b2", "b3"], false, 3);
        assert_eq!(impact.away, BTreeSet::from([NodeId(1)]));
        assert_eq!(impact.disturbed.len(), 3);
    }
}
