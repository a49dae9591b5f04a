//! The nodes, logs and clients that the faults of a focused seed hit.

use crate::generate::dice::Dice;
use crate::model::focus::Focus;
use crate::syntax::term::{LinkTerm, NodeTerm};

/// The share of the faults that fall on the afflicted node, in parts per million.
const AFFLICTED_SHARE: u32 = 750_000;

#[derive(Clone)]
pub(crate) struct DrawnPartition {
    pub topic: String,
    pub index: i32,
    pub has_followers: bool,
}

/// A focus in the cluster of one seed.
pub(crate) struct Aim {
    pub focus: Focus,
    /// The node that gets most faults.
    pub afflicted: String,
    /// The other nodes that store the thing.
    pub peers: Vec<String>,
    /// The partitions that store the thing. Empty for the metadata log.
    pub logs: Vec<DrawnPartition>,
    /// The partition that the thing's clients write or read.
    pub data: Option<DrawnPartition>,
    /// The hosts of the members of the group, or of the transactional producers.
    pub clients: Vec<String>,
}

impl Aim {
    /// Usually the afflicted node, and otherwise a peer.
    pub fn node(&self, dice: &mut Dice) -> &str {
        if self.peers.is_empty() || dice.share(AFFLICTED_SHARE) {
            &self.afflicted
        } else {
            dice.pick::<String>(&self.peers)
        }
    }

    /// Like [`Self::node`], or whichever node leads at the time of the fault.
    pub fn node_or_leader(&self, dice: &mut Dice) -> NodeTerm {
        if !dice.one_in(6) {
            return NodeTerm::Host(self.node(dice).to_owned());
        }
        match self.log(dice) {
            Some(log) => NodeTerm::Leader(log.topic, log.index),
            None => NodeTerm::Controller,
        }
    }

    /// Nodes that fail together: usually one, sometimes all peers, or all nodes that store the thing.
    pub fn nodes(&self, dice: &mut Dice) -> Vec<NodeTerm> {
        let mut nodes = named(&self.peers);
        match dice.below(12) {
            0 if !nodes.is_empty() => {}
            1 => nodes.push(NodeTerm::Host(self.afflicted.clone())),
            _ => nodes = vec![self.node_or_leader(dice)],
        }
        nodes
    }

    /// The links between a node and a peer, all peers, the voters or the whole cluster. `None` if there are none.
    pub fn link(&self, hosts: &[String], voters: &[String], dice: &mut Dice) -> Option<LinkTerm> {
        let node = self.node(dice).to_owned();
        let mut others = match dice.below(6) {
            0 | 1 => [&self.peers[..], std::slice::from_ref(&self.afflicted)].concat(),
            2 => voters.to_vec(),
            _ => hosts.to_vec(),
        };
        others.retain(|other| *other != node);
        if others.is_empty() {
            return None;
        }
        if dice.one_in(4) {
            others = dice.some(others, 1);
        }

        let mut sides = [vec![NodeTerm::Host(node)], named(&others)];
        sides.rotate_left(dice.one_in(2).into());
        let [from, to] = sides;
        Some(LinkTerm { from, to, one_way: dice.one_in(4) })
    }

    /// One of the partitions that store the thing.
    pub fn log(&self, dice: &mut Dice) -> Option<DrawnPartition> {
        (!self.logs.is_empty()).then(|| dice.pick(&self.logs).clone())
    }
}

fn named(hosts: &[String]) -> Vec<NodeTerm> {
    hosts.iter().cloned().map(NodeTerm::Host).collect()
}
