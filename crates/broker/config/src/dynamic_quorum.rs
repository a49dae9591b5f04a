//! The first voters of a quorum whose log names them (KIP-853), and how further controllers join it.

use protocol::{NodeId, Uuid};
use runtime::Address;

use crate::endpoints::Voter;

pub(crate) const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// How a controller formats a new directory. The variants are the three options of `kafka-storage format`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum InitialControllers {
    /// This node is the only voter.
    Standalone,
    /// These are the voters, each with the id of its directory.
    Listed(Vec<(Voter, Uuid)>),
    /// The quorum exists, and this node begins as an observer.
    None,
}

impl InitialControllers {
    /// The name of the property.
    pub const PROPERTY: &'static str = "wavetank.initial.controllers";

    pub(crate) const FORM: &'static str =
        "`standalone`, `none`, or ID@HOST:PORT:DIRECTORY-ID for each voter once, separated by commas";

    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "standalone" => return Some(Self::Standalone),
            "none" => return Some(Self::None),
            _ => {}
        }
        let mut voters: Vec<(Voter, Uuid)> = Vec::new();
        for entry in text.split(',') {
            let (id, rest) = entry.trim().split_once('@')?;
            let (address, directory) = rest.rsplit_once(':')?;
            let id = NodeId(id.parse().ok()?);
            let directory = Uuid::parse(directory)?;
            if id.0 < 0 || directory.is_zero() || voters.iter().any(|(voter, _)| voter.id == id) {
                return None;
            }
            voters.push((Voter { id, address: Address::parse(address)? }, directory));
        }
        Some(Self::Listed(voters))
    }

    /// The id that the list gives to the directory of a node.
    pub fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        let Self::Listed(voters) = self else { return None };
        voters.iter().find(|(voter, _)| voter.id == node).map(|(_, directory)| *directory)
    }
}
