//! The counters behind [`sometimes!`](crate::sometimes).
//!
//! Each call site has a static [`Counter`]. The first one of a name that is used holds the count for all of that name,
//! and joins a linked list in which the others find it, once. So nothing is allocated.

use std::collections::BTreeMap;
use std::iter::successors;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The head of the list, which has one counter for each name.
static FIRST: OnceLock<&'static Counter> = OnceLock::new();

/// A handle on the process's count for a name.
#[derive(Debug)]
pub struct Counter {
    name: &'static str,
    /// The count of the name: `own`, or that of the counter in the list.
    shared: OnceLock<&'static AtomicU64>,
    own: AtomicU64,
    next: OnceLock<&'static Counter>,
}

impl Counter {
    /// A handle on the count for `name`.
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self { name, shared: OnceLock::new(), own: AtomicU64::new(0), next: OnceLock::new() }
    }

    /// Adds one.
    pub fn count(&'static self) {
        self.shared().fetch_add(1, Relaxed);
    }

    /// How often the name was counted in this process.
    #[must_use]
    pub fn times(&'static self) -> u64 {
        self.shared().load(Relaxed)
    }

    fn shared(&'static self) -> &'static AtomicU64 {
        self.shared.get_or_init(|| {
            let mut listed = *FIRST.get_or_init(|| self);
            while listed.name != self.name {
                listed = listed.next.get_or_init(|| self);
            }
            &listed.own
        })
    }
}

/// Every branch reached in this process, with its count.
#[must_use]
pub fn reached() -> BTreeMap<&'static str, u64> {
    let listed = successors(FIRST.get(), |counter| counter.next.get());
    listed.map(|counter| (counter.name, counter.own.load(Relaxed))).filter(|(_, count)| *count > 0).collect()
}

/// Counts that this branch was reached: `sometimes!("isr_changed")`. The name needs a row in `probe::PROBES`.
#[macro_export]
macro_rules! sometimes {
    ($name:literal) => {{
        static COUNTER: $crate::counters::Counter = $crate::counters::Counter::new($name);
        COUNTER.count()
    }};
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn call_sites_of_one_name_share_a_count() {
        static TWICE: Counter = Counter::new("twice");
        static NEVER: Counter = Counter::new("never");
        sometimes!("twice");
        sometimes!("once");
        sometimes!("twice");
        assert_eq!((TWICE.times(), NEVER.times()), (2, 0));
        assert_eq!(reached(), BTreeMap::from([("once", 1), ("twice", 2)]));
    }
}
