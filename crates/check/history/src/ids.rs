//! Typed numbers of clients and partitions.

/// A client of a load.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ClientId {
    /// Index into `History::loads`.
    pub load: u16,
    /// The client of the load, from 0.
    pub client: u16,
}

impl ClientId {
    pub const fn new(load: u16, client: u16) -> Self {
        Self { load, client }
    }
}

/// An index into `History::partitions`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PartitionIndex(pub u32);
