//! Names of hosts and of what lies on their disks.
//!
//! A broker's host is `b1`, a controller's `c1`. The host of a client has the name of its load. Node ids follow from
//! these names.

use std::fmt;

use protocol::{NodeId, TopicPartition};

/// Node ids of hosts that are controllers only begin above this number: c1 is 101.
const CONTROLLERS_FROM: i32 = 100;

const DUPLICATE: &str = "-twin";

/// The disk device of every node.
pub const DEVICE: &str = "data";

/// The node id of a host of the cluster: b2 is 2, c1 is 101. Clients have none.
pub fn node_id(host: &str) -> NodeId {
    let number = |digits: &[u8]| {
        if digits.is_empty() {
            return None;
        }
        let add = |sum: i32, digit: &u8| sum.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)? as i32);
        digits.iter().try_fold(0, add)
    };
    match host.as_bytes() {
        [b'b', digits @ ..] => number(digits).map_or(NodeId::NONE, NodeId),
        [b'c', digits @ ..] => number(digits).map_or(NodeId::NONE, |number| NodeId(CONTROLLERS_FROM + number)),
        _ => NodeId::NONE,
    }
}

/// The host of a node id: the reverse of [`node_id`].
pub fn host_of(node: NodeId) -> String {
    HostOf(node.0).to_string()
}

/// Shows a node id as its host. It costs nothing unless it is shown.
#[derive(Clone, Copy, Debug)]
pub struct HostOf(pub i32);

impl fmt::Display for HostOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 > CONTROLLERS_FROM { write!(f, "c{}", self.0 - CONTROLLERS_FROM) } else { write!(f, "b{}", self.0) }
    }
}

/// The host of a node id, or `nobody`.
pub fn node_name(node: NodeId) -> String {
    if node.is_none() { "nobody".to_owned() } else { host_of(node) }
}

/// Whether a host of the cluster is a broker.
pub fn is_broker(host: &str) -> bool {
    host.starts_with('b')
}

/// The host of a second process under a host's id.
pub fn twin_of(host: &str) -> String {
    format!("{host}{DUPLICATE}")
}

/// The host whose id a duplicate broker has. `None` if `twin` is not the host of a duplicate broker.
pub fn original_of(duplicate: &str) -> Option<&str> {
    duplicate.strip_suffix(DUPLICATE)
}

/// The partition whose directory a file lies in.
pub fn partition_of_file(path: &str) -> Option<TopicPartition> {
    partition_of(path.rsplit_once('/')?.0)
}

pub fn partition_of(dir: &str) -> Option<TopicPartition> {
    let name = dir.rsplit('/').next().expect("a split has a first part");
    let (topic, partition) = name.rsplit_once('-')?;
    Some(TopicPartition::new(topic, partition.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_ids_turn_back_into_hosts() {
        for host in ["b1", "b12", "c1", "c3"] {
            assert_eq!(host_of(node_id(host)), host);
        }
        assert!(node_id("writers-1").is_none());
        assert!(node_id("clients").is_none());
        assert!(node_id("c-1").is_none() && node_id("b-2").is_none());
    }
}
