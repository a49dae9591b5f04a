//! The rules of transactions, judged against the records that coordinators write to `__transaction_state`.

pub mod markers;
pub mod records;
pub mod requests;
pub mod state;
