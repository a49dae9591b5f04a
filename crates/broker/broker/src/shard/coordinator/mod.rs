//! Hosts the group, transaction and share coordinators. The leader of each partition of an internal topic runs one
//! coordinator in the partition's shard, and the coordinator appends its records to that partition.
//!
//! | file | purpose |
//! |---|---|
//! | `hosted` | loads, runs and unloads the coordinator of one partition |
//! | `machine` | the interface that all kinds of coordinators share |
//! | `groups`, `transactions`, `share_state` | implement that interface |
//! | `moving` | migrates groups that are stored in the wrong partition |
//! | `requests` | routes requests to coordinators, and sends transaction markers and verification requests |
//! | `settings` | builds the coordinators' configuration |

mod groups;
mod hosted;
pub mod machine;
mod moving;
mod requests;
pub mod settings;
mod share_state;
mod transactions;
