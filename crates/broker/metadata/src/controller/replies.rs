//! [`Replies`]: responses that wait until the records that they depend on are committed.

use std::collections::VecDeque;

use protocol::Offset;

/// Responses in the order of the offsets that they wait for. The host of the controller uses this queue.
///
/// A response is sent when everything up to its offset is committed. When the leadership is lost, the remaining
/// responses are returned: their records may or may not survive, so the responses must not be sent as they are.
#[derive(Debug)]
pub struct Replies<R> {
    /// Invariant: offsets never decrease.
    waiting: VecDeque<(Offset, R)>,
}

impl<R> Default for Replies<R> {
    fn default() -> Self {
        Self { waiting: VecDeque::new() }
    }
}

impl<R> Replies<R> {
    /// Keeps `reply` until everything up to `after` is committed.
    ///
    /// # Panics
    /// If an earlier response waits for a later offset, because the controller numbers its records in order.
    pub fn push(&mut self, after: Offset, reply: R) {
        if let Some((last, _)) = self.waiting.back() {
            assert!(after >= *last, "an answer for offset {after} behind one for {last}");
        }
        self.waiting.push_back((after, reply));
    }

    /// The responses whose records are below `high_watermark`, in order.
    pub fn committed(&mut self, high_watermark: Offset) -> Vec<R> {
        let ready = self.waiting.partition_point(|(after, _)| *after < high_watermark);
        self.waiting.drain(..ready).map(|(_, reply)| reply).collect()
    }

    /// All waiting responses, because the leadership was lost.
    pub fn lost(&mut self) -> Vec<R> {
        self.waiting.drain(..).map(|(_, reply)| reply).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_wait_for_the_high_watermark() {
        let mut replies = Replies::default();
        replies.push(Offset(4), "a");
        replies.push(Offset(4), "b");
        replies.push(Offset(5), "c");
        assert_eq!(replies.committed(Offset(4)), Vec::<&str>::new());
        assert_eq!(replies.committed(Offset(5)), ["a", "b"]);
        assert_eq!(replies.lost(), ["c"]);
        assert!(replies.is_empty());
    }
}
