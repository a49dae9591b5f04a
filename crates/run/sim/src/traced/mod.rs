//! Clusters whose nodes are traced programs, such as Apache Kafka.
//!
//! Such nodes report nothing. `wire` finds the changes of the cluster in their messages, so faults, triggers, the fault
//! budget and the reports work unchanged. If their logs are Kafka's, `derived` also follows each replica for the checks
//! and the failure timelines. `judge` joins those checks with the ones of the clients' history.

mod cluster;
mod derived;
mod judge;
mod metadata_log;
mod pacing;
mod partition_id;
mod polling;
mod replicas;
mod wire;

pub(crate) use cluster::{TracedCluster, fit_plan};
pub(crate) use derived::Report;
pub(crate) use judge::{BlackBoxResults, BlackBoxRun};
pub(crate) use pacing::{FORMATION_TIME, pace_with_programs};
