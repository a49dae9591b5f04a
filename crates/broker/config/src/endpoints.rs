//! The addresses of listeners and voters.

use protocol::NodeId;
use runtime::Address;

/// A voter of the metadata quorum: `id@host:port`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Voter {
    pub id: NodeId,
    /// The address of its controller listener.
    pub address: Address,
}

/// A listener of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenerConfig {
    /// `PLAINTEXT`, `CONTROLLER`, …
    pub name: String,
    pub address: Address,
}
