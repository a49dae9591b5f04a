//! Clusters whose nodes are traced programs, such as Apache Kafka.
//!
//! Such nodes report nothing. `wire` turns their messages into the events that Wavetank's nodes would report, so
//! faults, triggers, the fault budget and the reports work unchanged. `judge` then runs only the black-box checks.

mod cluster;
mod judge;
mod metadata_log;
mod pacing;
mod partition_id;
mod polling;
mod program_logs;
mod replicas;
mod wire;

pub(crate) use cluster::{TracedCluster, fit_plan};
pub(crate) use judge::{BlackBoxResults, BlackBoxRun};
pub(crate) use pacing::{FORMATION_TIME, pace_with_programs};
