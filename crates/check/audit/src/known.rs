//! Small helpers for what checkers remember: maps with default values, and an offset that is 0 by default.

use collections::SortedMap;
use protocol::Offset;

/// The value of `key`, which begins with its default. Copying the key costs less than a second search, since its text
/// is shared.
pub fn of<'m, K: Clone + Ord, V: Default>(map: &'m mut SortedMap<K, V>, key: &K) -> &'m mut V {
    map.entry(key.clone()).or_default()
}

/// An offset that is 0 by default.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Offset0(pub Offset);

impl Default for Offset0 {
    fn default() -> Self {
        Self(Offset::ZERO)
    }
}
