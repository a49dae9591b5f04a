//! The ids of hosts and faults in a world.

/// A host.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct HostId(pub u32);

impl HostId {
    pub(crate) const fn index(self) -> usize {
        self.0 as usize
    }
}

/// A fault that was applied.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FaultId(pub u32);

slotmap::new_key_type! {
    /// A task that runs on cores. The id finds no lane once the task has ended.
    pub(crate) struct LaneId;
}
