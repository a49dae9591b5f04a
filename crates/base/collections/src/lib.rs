//! Ordered maps, sets and sorting that compile quickly.
//!
//! A simulation must iterate over its maps in a fixed order, and the project has hundreds of map types. The compiler
//! generates a whole B-tree for each `BTreeMap` type, and a whole merge sort for each call of `sort_by_key`.
//! [`SortedMap`], [`SortedSet`] and [`StableSort`] give the same results with a fraction of that code. `BTreeMap`
//! remains where the API of the crate `wavetank` names it.
//!
//! The sorted vectors of crates such as `litemap` and `sorted_vector_map` are small too, but insert and remove in
//! linear time. Many of our maps grow with records or partitions, so these collections split the vector into blocks.
//!
//! Start reading at `blocks`, which holds that data structure.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod blocks;
mod entry;
mod iter;
mod map;
mod serialization;
mod set;
mod sort;
#[cfg(test)]
mod tests;

pub use entry::{Entry, OccupiedEntry, VacantEntry};
pub use map::SortedMap;
pub use set::SortedSet;
pub use sort::StableSort;
