//! Default values for the state of the model and the checkers: map entries, and an offset that starts at 0.

use collections::SortedMap;
use protocol::Offset;

/// Returns the value of `key`, after inserting the default value if the key is new. The key is always cloned: its text
/// is reference-counted, so a clone costs less than a second search.
pub(crate) fn get_or_default<'m, K: Clone + Ord, V: Default>(map: &'m mut SortedMap<K, V>, key: &K) -> &'m mut V {
    map.entry(key.clone()).or_default()
}

/// An offset whose default value is 0, so that a struct with such a field can derive `Default`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct OffsetOrZero(pub Offset);

impl Default for OffsetOrZero {
    fn default() -> Self {
        Self(Offset::ZERO)
    }
}
