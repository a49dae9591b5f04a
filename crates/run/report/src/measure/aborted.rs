//! The records of transactions that their loads aborted on purpose. They are neither acknowledged nor errors.

use collections::SortedSet;
use history::{History, SendOutcome, SendRef};

/// By [`Send::id`].
#[derive(Default)]
pub struct AbortedSends(SortedSet<u64>);

impl AbortedSends {
    /// `responses` has the outcomes that the partitions gave. A record that failed by itself stays an error.
    pub(crate) fn of(responses: &History, transactions: &[usize]) -> Self {
        let sends = transactions.iter().flat_map(|index| &responses.transactions[*index].sends).copied();
        Self(sends.filter(|id| matches!(responses.sends.at(*id as usize).outcome, SendOutcome::Ok(_))).collect())
    }

    pub(crate) fn has(&self, send: SendRef<'_>) -> bool {
        self.0.contains(&send.id)
    }
}
