//! Focused seeds, in which all faults meet one thing.
//!
//! Most bugs need three faults on the same log, which independent faults in a whole cluster seldom give. A focused seed
//! uses the ordinary generators of faults and chains, and changes only what they aim at:
//!
//! 1. `placement` chooses the afflicted node, and gives it a replica of each log that holds the thing.
//! 2. The generators ask `Targets` for hosts, links and partitions, and get those of the [`aim::Aim`].
//! 3. `narrow` restricts each generated fault to the files of those logs.

pub(super) mod aim;
pub(super) mod narrow;
pub(super) mod placement;

#[cfg(test)]
mod tests;
