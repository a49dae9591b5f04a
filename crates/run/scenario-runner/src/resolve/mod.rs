//! Resolves host terms when a fault fires, by the leaders observed then and with the fault's own random stream.

use std::collections::BTreeMap;

use history::hosts::host_of;
use protocol::TopicPartition;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use scenario::{Action, Cluster, NodeTerm, Sides, Target};

use crate::target::Roles;

#[cfg(test)]
mod tests;

/// Resolves the terms of one fault.
pub struct Resolver<'a> {
    pub cluster: &'a Cluster,
    pub roles: &'a dyn Roles,
    /// The random stream of the fault.
    pub rng: ChaCha8Rng,
    /// The host of the event that the fault follows.
    pub there: Option<&'a str>,
    /// By host: the racks of the clients that the fault hits with their rack.
    pub clients: BTreeMap<String, String>,
}

/// Whom a fault hits.
pub struct Resolved {
    /// Empty for a fault of a link.
    pub hosts: Vec<String>,
    pub sides: Option<Sides>,
}

impl Resolver<'_> {
    /// The hosts of a fault, or the sides of its link.
    pub fn of(&mut self, action: &Action) -> Resolved {
        match action.target() {
            Target::Hosts(terms) => Resolved { hosts: self.all(terms.iter().map(|term| &term.value)), sides: None },
            Target::Link(link) => {
                let from = self.all(&link.value.from);
                let to = self.all(&link.value.to);
                Resolved { hosts: Vec::new(), sides: Some((from, to)) }
            }
            Target::Nobody => Resolved { hosts: Vec::new(), sides: None },
        }
    }

    /// The hosts of a term; empty if there is no such host now.
    pub fn hosts(&mut self, term: &NodeTerm) -> Vec<String> {
        match term {
            NodeTerm::Host(name) => vec![name.clone()],
            NodeTerm::Leader(topic, partition) => {
                let partition = TopicPartition::new(topic.as_str(), *partition);
                match self.roles.partition(&partition) {
                    Some(state) if !state.leader.is_none() => vec![host_of(state.leader)],
                    _ => Vec::new(),
                }
            }
            NodeTerm::Follower(topic, partition) => {
                let partition = TopicPartition::new(topic.as_str(), *partition);
                let Some(state) = self.roles.partition(&partition) else { return Vec::new() };
                let others = |list: &[protocol::NodeId]| -> Vec<String> {
                    list.iter().filter(|node| **node != state.leader).map(|node| host_of(*node)).collect()
                };
                // In-sync followers are preferred, since the loss of another one has little effect.
                let in_sync = others(state.isr);
                self.draw(if in_sync.is_empty() { others(state.replicas) } else { in_sync }, 1)
            }
            NodeTerm::Coordinator(group) => self.roles.coordinator(group).map(host_of).into_iter().collect(),
            NodeTerm::Controller => self.roles.controller().map(host_of).into_iter().collect(),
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
            NodeTerm::Rack(rack) => {
                let clients = self.clients.iter().filter(|(_, own)| *own == rack).map(|(host, _)| host.clone());
                self.cluster.rack(rack).into_iter().chain(clients).collect()
            }
            NodeTerm::Nodes => self.cluster.hosts(),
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

    /// Draws `count` hosts of the list and keeps their order.
    fn draw(&mut self, mut list: Vec<String>, count: usize) -> Vec<String> {
        while list.len() > count {
            let index = self.rng.random_range(0..list.len());
            list.remove(index);
        }
        list
    }
}
