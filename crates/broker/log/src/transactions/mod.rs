//! What transactions mean for the readers of a log (KIP-98): which are open, which were aborted, and up to where all
//! are decided.
//!
//! - [`Marker`](crate::Marker): how a transaction ended, read from its control batch.
//! - [`AbortedTransactions`]: the transactions that consumers with `read_committed` skip, and the `.txnindex` files.
//! - [`Undecided`]: the first offset below the high watermark whose transaction is not decided.
//!
//! [`ProducerStates`](crate::ProducerStates) knows which producer began a transaction, and returns the
//! [`AbortedTransaction`]s when it reads their markers. Deliberately absent: the decision about a transaction, which is
//! the transaction coordinator's, and what compaction may remove of a transaction.

mod aborted;
#[cfg(test)]
mod tests;
mod undecided;

pub use aborted::{AbortedTransaction, AbortedTransactions};
pub use undecided::{OpenTransactions, Undecided};
