//! The coordinators of groups, of transactions and of share-partitions. The leader of a partition of an internal topic
//! has one, in the same shard, and appends its records to that partition.
//!
//! | file | has |
//! |---|---|
//! | `hosted` | the coordinator of one partition, from the load of its log to the loss of its leadership |
//! | `machine` | what all kinds of coordinators have in common |
//! | `groups`, `transactions`, `share_state` | the three kinds of coordinators |
//! | `moving` | groups that are in the wrong partition |
//! | `requests` | requests on the way to their coordinator, and what coordinators and partitions send each other |
//! | `settings` | their configuration |

mod groups;
mod hosted;
pub mod machine;
mod moving;
mod requests;
pub mod settings;
mod share_state;
mod transactions;
