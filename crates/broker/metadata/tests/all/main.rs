//! The crate's tests as one program, which builds and links much faster than one for each file.

mod config_values;
mod kafka_logs;
mod snapshots;
mod topic_configs;
