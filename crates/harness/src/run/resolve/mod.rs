//! Resolves host terms when a fault fires, by the leaders observed then and with the fault's own random stream.

use protocol::TopicPartition;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::hosts::host_of;
use crate::run::watch::Watch;
use crate::scenario::{Cluster, LinkTerm, NodeTerm};

#[cfg(test)]
mod tests;

/// Resolves the terms of one fault.
pub struct Resolver<'a> {
    pub cluster: &'a Cluster,
    pub watch: &'a Watch,
    /// The random stream of the fault.
    pub rng: ChaCha8Rng,
    /// The host of the event that the fault follows.
    pub there: Option<&'a str>,
}

impl Resolver<'_> {
    /// The hosts of a term; empty if there is no such host now.
    pub fn hosts(&mut self, term: &NodeTerm) -> Vec<String> {
        match term {
            NodeTerm::Host(name) => vec![name.clone()],
            NodeTerm::Leader(topic, partition) => {
                let partition = TopicPartition::new(topic.as_str(), *partition);
                self.watch.leader(&partition).map(host_of).into_iter().collect()
            }
            NodeTerm::Follower(topic, partition) => {
                let partition = TopicPartition::new(topic.as_str(), *partition);
                let Some(state) = self.watch.partitions.get(&partition) else { return Vec::new() };
                let others = |list: &[protocol::NodeId]| -> Vec<String> {
                    list.iter().filter(|node| **node != state.leader).map(|node| host_of(*node)).collect()
                };
                // In-sync followers are preferred, since the loss of another one has little effect.
                let in_sync = others(&state.isr);
                self.draw(if in_sync.is_empty() { others(&state.replicas) } else { in_sync }, 1)
            }
            NodeTerm::Coordinator(group) => {
                let leader = self.watch.groups.get(group.as_str()).and_then(|partition| self.watch.leader(partition));
                leader.map(host_of).into_iter().collect()
            }
            NodeTerm::Controller => self.watch.controller.map(|(_, node)| host_of(node)).into_iter().collect(),
            NodeTerm::Any => self.draw(self.cluster.broker_hosts(), 1),
            NodeTerm::Minority => {
                let voters = self.cluster.controller_hosts();
                let count = voters.len().saturating_sub(1) / 2;
                self.draw(voters, count)
            }
            NodeTerm::Majority => {
                let voters = self.cluster.controller_hosts();
                let count = voters.len() / 2 + 1;
                self.draw(voters, count)
            }
            NodeTerm::Rack(rack) => self.cluster.rack(rack),
            NodeTerm::There => self.there.map(str::to_owned).into_iter().collect(),
            NodeTerm::Except(inner) => {
                let not = self.hosts(inner);
                let mut hosts = self.cluster.broker_hosts();
                hosts.retain(|host| !not.contains(host));
                hosts
            }
        }
    }

    /// The hosts of several terms in order, without duplicates.
    pub fn all<'t>(&mut self, terms: impl IntoIterator<Item = &'t NodeTerm>) -> Vec<String> {
        let mut hosts: Vec<String> = Vec::new();
        for term in terms {
            for host in self.hosts(term) {
                if !hosts.contains(&host) {
                    hosts.push(host);
                }
            }
        }
        hosts
    }

    /// The hosts on both sides of a link.
    pub fn link(&mut self, link: &LinkTerm) -> (Vec<String>, Vec<String>) {
        (self.all(&link.from), self.all(&link.to))
    }

    /// Draws `count` hosts of the list and keeps their order.
    fn draw(&mut self, mut list: Vec<String>, count: usize) -> Vec<String> {
        while list.len() > count {
            let index = self.rng.random_range(0..list.len());
            list.remove(index);
        }
        list
    }
}

/// The names of the hosts on both sides of a link.
pub type Sides = (Vec<String>, Vec<String>);
