//! What each fault means to the budget: which nodes it makes unreachable, which it disturbs, and whose data it
//! damages.
//!
//! One match covers every action without a wildcard, so a new word does not compile until it is decided here. In
//! doubt the worse effect is assumed. A fault that turns out to have had no effect is forgiven when it ends
//! ([`Budget::end`](super::Budget::end)).

use std::collections::BTreeSet;

use history::hosts::node_id;
use protocol::NodeId;
use scenario::{Action, ClockAction, Cluster, DirectoryFault, DiskAction, NetworkAction, ProcessAction};
use world::Lose;

/// What happens to the data of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Harm {
    /// Unsynced data is lost. If the disk has lied, this includes data that it reported as fsynced.
    Unsynced,
    /// Unsynced pages may be lost at any time while the fault lasts: an fsync or a write fails.
    DropsPages,
    /// Fsyncs do nothing while the fault lasts. Nothing is lost yet, but the next power failure takes more.
    Lies,
    /// Bytes on the disk change, old ones included. Only a wiped disk is clean again.
    Rot,
    /// Everything is lost, including the vote in the quorum.
    Wiped,
    /// Another process with other data has the node's id while the fault lasts.
    Twin,
}

/// The effect of a fault with resolved hosts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Impact {
    /// Nodes that may be unreachable while the fault lasts: stopped, cut off or paused.
    pub away: BTreeSet<NodeId>,
    /// Those of them whose process ends. The next leader of the quorum begins all broker sessions anew.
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
        let on = |impact: &mut Self, harm| impact.harm.extend(nodes.iter().map(|node| (*node, harm)));
        let away = |impact: &mut Self| impact.away.extend(&nodes);
        let ended = |impact: &mut Self| {
            impact.away.extend(&nodes);
            impact.ended.extend(&nodes);
        };
        let later = |impact: &mut Self| impact.later.extend(&nodes);
        let disturbed = |impact: &mut Self| impact.disturbed.extend(&nodes);
        let grey = |impact: &mut Self| {
            impact.disturbed.extend(&nodes);
            impact.grey.extend(&nodes);
        };
        match action {
            Action::Network(action) => match action {
                NetworkAction::Cut(link) => impact.cut(sides, link.value.one_way, cluster),
                // Half of the time the link is cut, and the other half it is not.
                NetworkAction::Flap { link, .. } => {
                    impact.cut(sides, link.value.one_way, cluster);
                    impact.worse_link(sides);
                }
                NetworkAction::SlowLink { .. }
                | NetworkAction::Loss { .. }
                | NetworkAction::DelayMessages { .. }
                | NetworkAction::ResetLink(_) => impact.worse_link(sides),
                NetworkAction::ResetHosts(_) => disturbed(&mut impact),
                NetworkAction::LateMessage { nth: Some(_), .. } | NetworkAction::LostMessage { nth: Some(_), .. } => {
                    impact.worse_link(sides);
                }
                // Without these messages the hosts may be as far from each other as with a cut link.
                NetworkAction::LateMessage { nth: None, .. } | NetworkAction::LostMessage { nth: None, .. } => {
                    impact.cut(sides, true, cluster);
                }
                // Connections that the node opens itself still work.
                NetworkAction::RefuseConnections(_) => grey(&mut impact),
                NetworkAction::Hang(_) => {
                    grey(&mut impact);
                    away(&mut impact);
                }
                NetworkAction::Isolate(_) | NetworkAction::Swizzle(_) => away(&mut impact),
            },
            Action::Process(action) => match action {
                ProcessAction::Kill(_) | ProcessAction::Stop(_) => ended(&mut impact),
                // One host at a time, but when its turn comes is unpredictable.
                ProcessAction::Roll { .. } | ProcessAction::CrashAt { .. } => {
                    ended(&mut impact);
                    later(&mut impact);
                }
                ProcessAction::Pause(_) => away(&mut impact),
                ProcessAction::Wipe(_) => {
                    ended(&mut impact);
                    on(&mut impact, Harm::Wiped);
                }
                ProcessAction::Twin(_) => {
                    away(&mut impact);
                    on(&mut impact, Harm::Twin);
                }
                ProcessAction::PowerOff { lose, .. } => {
                    ended(&mut impact);
                    match lose {
                        Lose::Unsynced | Lose::Mix => on(&mut impact, Harm::Unsynced),
                        Lose::Nothing => {}
                    }
                }
            },
            Action::Disk(action) => match action {
                DiskAction::Slow { .. } | DiskAction::ShortWrite(..) => disturbed(&mut impact),
                // With Kafka's conduct the process stops when the room is used up.
                DiskAction::Full(..) if cluster.conduct().is_kafka() => {
                    grey(&mut impact);
                    ended(&mut impact);
                    later(&mut impact);
                }
                // The process still answers the controllers, but requests that need the disk wait or fail.
                DiskAction::Stall(_) | DiskAction::Full(..) => {
                    grey(&mut impact);
                    away(&mut impact);
                }
                // The process stops after an error while it reads the metadata log, as after a failed write or fsync.
                DiskAction::ReadError(..) => {
                    grey(&mut impact);
                    away(&mut impact);
                    later(&mut impact);
                }
                DiskAction::WriteError(..) | DiskAction::SyncError(..) => {
                    away(&mut impact);
                    later(&mut impact);
                    on(&mut impact, Harm::DropsPages);
                }
                DiskAction::SyncLie(_) => on(&mut impact, Harm::Lies),
                // These lose unsynced data at the next power failure, even at one that would lose nothing itself.
                DiskAction::LostRename(_) | DiskAction::ZeroTail(_) => on(&mut impact, Harm::DropsPages),
                DiskAction::BitRot { .. } | DiskAction::MisdirectedWrite(..) => {
                    grey(&mut impact);
                    away(&mut impact);
                    on(&mut impact, Harm::Rot);
                }
            },
            // The budget counts by nodes, so it takes all replicas of the broker for those of the dead disk.
            // That loses nothing which was written.
            Action::Directory(fault) if fault.is_failure() => {
                grey(&mut impact);
                away(&mut impact);
                later(&mut impact);
            }
            // The process is killed again when the fault ends. No voter loses its metadata log to this fault.
            Action::Directory(DirectoryFault::BadStart(_, mistake)) => {
                ended(&mut impact);
                later(&mut impact);
                if mistake.changes_data() {
                    on(&mut impact, Harm::DropsPages);
                }
            }
            Action::Directory(_) => {}
            Action::Clock(action) => match action {
                // Sessions and timeouts use the monotonic clock. Of these faults only a drift changes it, and only a
                // little.
                ClockAction::Offset { .. } | ClockAction::Jump { .. } | ClockAction::Freeze(_) => {}
                ClockAction::Drift { .. } => disturbed(&mut impact),
            },
            // Replicas of a new topic are placed on sound disks, and clients have none.
            Action::Topic(_) | Action::Upgrade(_) | Action::BrokerConfig(_) | Action::Client(_) | Action::Heal(_) => {}
            Action::ForceError(forced) if forced.times.is_some() => impact.worse_link(sides),
            // A node whose every request is refused is as far away as one whose requests are lost.
            Action::ForceError(_) => impact.cut(sides, true, cluster),
            // Passwords and rights are those of clients. For a certificate see `Action::at_worst`.
            Action::Security(_) => {}
            // For a lost disk see `Action::at_worst`. A leader that is removed hands over.
            Action::Voters(_) => {}
        }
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
