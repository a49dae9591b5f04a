//! Decides which of two processes with one `node.id` is the node.
//!
//! The original is the node until its duplicate broker opens or removes a log or serves, which a broker does only after
//! it has registered. From then on the duplicate broker is the node, with its own disk, until the original is started
//! again and does the same. A process does not take over from one that has registered after it. Observations of the
//! other process go into the trace, and only its end is checked.

use std::sync::Arc;

use cluster_checks::HostDisk;
use collections::SortedMap;
use protocol::messages::BrokerRegistrationResponse;
use protocol::{ApiKey, NodeId};
use runtime::{Fact, Observation};

#[derive(Default)]
pub struct DuplicateBrokers {
    pairs: Vec<Pair>,
    /// The disks of processes without a duplicate broker, as they found them, until they have registered. A process may
    /// get a duplicate broker before that.
    starting: SortedMap<String, HostDisk>,
    /// By host: the broker epoch that a controller has given to its present process.
    epochs: SortedMap<String, i64>,
}

struct Pair {
    /// The hosts of the original and the duplicate broker.
    hosts: [String; 2],
    /// The world's number of the duplicate broker's host.
    duplicate: u32,
    node: NodeId,
    /// The index of the process that is the node.
    is_node: usize,
    /// The disk that each process found, until it has registered. A process that is the node when it starts may have
    /// lost that before it registers.
    found: [Option<HostDisk>; 2],
    has_rival: [bool; 2],
}

/// Which process an observation comes from.
pub enum Origin {
    /// The node itself, or a host without a duplicate broker.
    Node(NodeId),
    /// A process that has the node's id but is not the node.
    Other,
    /// A process that is the node from now on, with the disk that it found.
    TakesOver(NodeId, HostDisk),
}

impl DuplicateBrokers {
    /// A host has a duplicate broker now.
    pub fn add(&mut self, duplicate: u32, original: &str, duplicate_name: String, node: NodeId) {
        if !self.pairs.iter().any(|pair| pair.duplicate == duplicate) {
            let found = [self.starting.remove(original), None];
            self.pairs.push(Pair {
                hosts: [original.to_owned(), duplicate_name],
                duplicate,
                node,
                is_node: 0,
                found,
                has_rival: [false; 2],
            });
        }
    }

    fn pair(&mut self, host: &str) -> Option<(&mut Pair, usize)> {
        self.pairs.iter_mut().find_map(|pair| {
            let which = pair.hosts.iter().position(|name| name == host)?;
            Some((pair, which))
        })
    }

    /// The id that a host shares with another one.
    pub(crate) fn shared_id(&mut self, host: &str) -> Option<NodeId> {
        self.pair(host).map(|(pair, _)| pair.node)
    }

    /// Whether a controller has heard of the other process with its id since the one on this host started.
    pub(crate) fn has_rival(&mut self, host: &str) -> bool {
        self.pair(host).is_some_and(|(pair, which)| pair.has_rival[which])
    }

    /// Takes a fact of any host.
    pub fn observe_fact(&mut self, fact: &Fact) {
        if let Fact::MessageRead(message) = fact
            && !message.frame.is_answer
            && matches!(message.frame.api, ApiKey::BrokerRegistration | ApiKey::BrokerHeartbeat)
            && let Some((pair, which)) = self.pair(&message.route.from)
        {
            pair.has_rival[1 - which] = true;
        }
        if let Fact::MessageWritten(message) = fact
            && message.frame.is_answer
            && message.frame.api == ApiKey::BrokerRegistration
            && let Some(response) = message.decode::<BrokerRegistrationResponse>().filter(|it| it.error_code == 0)
        {
            self.epochs.insert(message.route.to.to_string(), response.broker_epoch);
        }
    }

    /// Whether the other process with its id has registered after the one on this host.
    fn is_superseded(&self, host: &str) -> bool {
        let hosts = self.pairs.iter().map(|pair| &pair.hosts).filter(|hosts| hosts.iter().any(|name| name == host));
        let latest = hosts.flatten().filter_map(|name| self.epochs.get(name)).max();
        self.epochs.get(host).is_some_and(|own| Some(own) < latest)
    }

    /// Tells which process an observation comes from.
    pub(crate) fn voice(&mut self, host: &Arc<str>, node: NodeId, what: &Observation) -> Origin {
        let registered = matches!(
            what,
            Observation::LogOpened { .. } | Observation::LogRemoved { .. } | Observation::BrokerRunning { .. }
        );
        let is_superseded = registered && self.is_superseded(host);
        let Some((pair, which)) = self.pair(host) else {
            if registered {
                self.starting.remove(&**host);
            }
            return Origin::Node(node);
        };
        let found = if registered { pair.found[which].take() } else { None };
        match found {
            _ if which == pair.is_node => Origin::Node(pair.node),
            Some(disk) if !is_superseded => {
                if matches!(what, Observation::LogRemoved { .. }) {
                    instrument::sometimes!("takeover_by_log_removal");
                }
                pair.is_node = which;
                Origin::TakesOver(pair.node, disk)
            }
            _ => Origin::Other,
        }
    }

    /// The node that the process on a host is. `node` is the id of the host itself.
    pub(crate) fn node_on(&mut self, host: &str, node: NodeId) -> NodeId {
        match self.pair(host) {
            Some((pair, which)) if which == pair.is_node => pair.node,
            Some(_) => NodeId::NONE,
            None => node,
        }
    }

    /// A process is about to start on this disk. Returns whether it is the node.
    pub fn starts(&mut self, disk: &HostDisk) -> bool {
        self.epochs.remove(&*disk.host);
        let Some((pair, which)) = self.pair(&disk.host) else {
            self.starting.insert(disk.host.to_string(), disk.clone());
            return true;
        };
        pair.has_rival[which] = false;
        pair.found[which] = Some(HostDisk { node: pair.node, ..disk.clone() });
        which == pair.is_node
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use protocol::BrokerEpoch;

    use super::*;

    const SERVES: Observation = Observation::BrokerRunning { epoch: BrokerEpoch(7) };

    fn disk(host: &str) -> HostDisk {
        HostDisk { host: host.into(), node: NodeId(3), files: BTreeMap::new(), damage: Vec::new() }
    }

    fn says(duplicates: &mut DuplicateBrokers, host: &str, what: &Observation) -> &'static str {
        match duplicates.voice(&host.into(), NodeId::NONE, what) {
            Origin::Node(NodeId(3)) => "node",
            Origin::TakesOver(NodeId(3), _) => "takes over",
            Origin::Other => "other",
            Origin::Node(_) | Origin::TakesOver(..) => "another process",
        }
    }

    #[test]
    fn the_process_that_registered_last_is_the_node() {
        let mut duplicates = DuplicateBrokers::default();
        duplicates.add(9, "b3", "b3-twin".to_owned(), NodeId(3));
        assert!(!duplicates.starts(&disk("b3-twin")));
        assert_eq!(says(&mut duplicates, "b3-twin", &Observation::ProcessStarted), "other");
        assert_eq!(says(&mut duplicates, "b3", &SERVES), "node");
        assert_eq!(says(&mut duplicates, "b3-twin", &SERVES), "takes over");
        assert_eq!(
            says(&mut duplicates, "b3", &SERVES),
            "other",
            "it was not started since: it cannot have registered"
        );
        assert!(!duplicates.starts(&disk("b3")), "the twin lives, and the original asks in vain");
        assert_eq!(says(&mut duplicates, "b3", &Observation::ProcessStarted), "other");
        assert_eq!(says(&mut duplicates, "b3-twin", &SERVES), "node");
        assert_eq!(says(&mut duplicates, "b3", &SERVES), "takes over", "now it was let in");
        assert_eq!(says(&mut duplicates, "b3-twin", &Observation::ProcessStarted), "other");
        assert_eq!(says(&mut duplicates, "b1", &SERVES), "another process");
    }

    #[test]
    fn a_process_that_opens_its_logs_late_takes_over_only_with_the_later_epoch() {
        for (epoch, origin) in [(70, "other"), (90, "takes over")] {
            let mut duplicates = DuplicateBrokers::default();
            duplicates.starts(&disk("b3"));
            duplicates.add(9, "b3", "b3-twin".to_owned(), NodeId(3));
            duplicates.starts(&disk("b3-twin"));
            duplicates.epochs.extend([("b3".to_owned(), epoch), ("b3-twin".to_owned(), 80)]);
            duplicates.pairs[0].is_node = 1;
            assert_eq!(says(&mut duplicates, "b3", &SERVES), origin);
        }
    }

    #[test]
    fn a_restarted_original_may_become_the_node_again() {
        let mut duplicates = DuplicateBrokers::default();
        duplicates.add(9, "b3", "b3-twin".to_owned(), NodeId(3));
        duplicates.starts(&disk("b3-twin"));
        assert!(duplicates.starts(&disk("b3")), "no other process has its id yet");
        assert_eq!(says(&mut duplicates, "b3-twin", &SERVES), "takes over");
        assert_eq!(says(&mut duplicates, "b3", &SERVES), "takes over");
        assert_eq!(says(&mut duplicates, "b3", &SERVES), "node");
        assert_eq!(says(&mut duplicates, "b3-twin", &SERVES), "other", "it has not started since");
        // The duplicate broker also takes over if the original had no duplicate broker when it started.
        let mut duplicates = DuplicateBrokers::default();
        assert!(duplicates.starts(&disk("b3")));
        duplicates.add(9, "b3", "b3-twin".to_owned(), NodeId(3));
        duplicates.starts(&disk("b3-twin"));
        assert_eq!(says(&mut duplicates, "b3-twin", &SERVES), "takes over");
        assert_eq!(says(&mut duplicates, "b3", &SERVES), "takes over");
        // A process that had registered before does not take over.
        let mut duplicates = DuplicateBrokers::default();
        duplicates.starts(&disk("b3"));
        duplicates.voice(&"b3".into(), NodeId(3), &SERVES);
        duplicates.add(9, "b3", "b3-twin".to_owned(), NodeId(3));
        duplicates.starts(&disk("b3-twin"));
        assert_eq!(says(&mut duplicates, "b3-twin", &SERVES), "takes over");
        assert_eq!(says(&mut duplicates, "b3", &SERVES), "other");
    }
}
