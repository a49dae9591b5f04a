//! A bounded history of recent items, for reports. It does not affect the trace hash.

use std::collections::VecDeque;

use runtime::Frame;

use crate::ids::HostId;

/// The most recent items up to a cut-off time. The default keeps none.
#[derive(Clone, Debug)]
pub struct Tape<T> {
    /// Invariant: there are at most `most`.
    items: VecDeque<T>,
    most: usize,
    until_ns: u64,
}

impl<T> Default for Tape<T> {
    fn default() -> Self {
        Self::new(0, 0)
    }
}

impl<T> Tape<T> {
    /// A tape for the last `most` items that happen no later than `until_ns`.
    pub const fn new(most: usize, until_ns: u64) -> Self {
        Self { items: VecDeque::new(), most, until_ns }
    }

    /// Adds an item, which replaces the oldest one if the tape is full.
    pub fn push(&mut self, at_ns: u64, item: T) {
        if self.most == 0 || at_ns > self.until_ns {
            return;
        }
        if self.items.len() == self.most {
            self.items.pop_front();
        }
        self.items.push_back(item);
    }

    /// Takes the items out, in order of time.
    pub fn take(&mut self) -> Vec<T> {
        std::mem::take(&mut self.items).into()
    }
}

/// A request or a response that a process wrote to a connection. It need not have arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SentFrame {
    /// The true time.
    pub at_ns: u64,
    pub from: HostId,
    pub to: HostId,
    pub frame: Frame,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tape_keeps_only_the_most_recent_items_up_to_its_cutoff_time() {
        let mut tape = Tape::new(3, 6);
        for at in 1..10 {
            tape.push(at, at);
        }
        assert_eq!(tape.take(), [4, 5, 6]);
    }
}
