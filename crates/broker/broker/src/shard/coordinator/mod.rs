//! The coordinators of groups and of transactions. The leader of a partition of `__consumer_offsets` or
//! `__transaction_state` has one, in the same shard, and appends its records to that partition.
//!
//! | file | has |
//! |---|---|
//! | `hosted` | the coordinator of one partition, from the load of its log to the loss of its leadership |
//! | `machine` | what both kinds of coordinators have in common |
//! | `groups`, `transactions` | the two kinds of coordinators |
//! | `moving` | groups that are in the wrong partition |
//! | `requests` | requests on the way to their coordinator, and what coordinators and partitions send each other |
//! | `settings` | their configuration |

mod groups;
mod hosted;
pub mod machine;
mod moving;
mod requests;
pub mod settings;
mod transactions;
