//! The counters behind [`Env::serial`](crate::Env::serial).

use std::collections::BTreeMap;
use std::sync::Mutex;

use crate::sync::lock;

/// The next serial number of each purpose, for one start of a process.
#[derive(Default, Debug)]
pub struct Serials(Mutex<BTreeMap<String, u32>>);

impl Serials {
    /// The number of earlier calls with this purpose.
    pub fn next(&self, purpose: &str) -> u32 {
        let mut counts = lock(&self.0);
        let count = counts.entry(purpose.to_owned()).or_default();
        std::mem::replace(count, count.wrapping_add(1))
    }
}
