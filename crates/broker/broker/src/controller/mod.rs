//! Hosts `metadata::Controller` on the quorum: one task with one inbox, which receives the events of the quorum and the
//! requests of brokers and clients.
//!
//! The task steps the machine, proposes its records, and holds back every response until its records are committed
//! ([`metadata::controller::Replies`] is the only place that applies this rule). [`rpc`] decodes the requests from the
//! controller listener. Deliberately absent: any state except the responses that wait.

pub(crate) mod envelope;
mod features;
pub mod principal;
pub mod rpc;
mod task;
pub(crate) mod voters;

pub use task::{Found, Handle, machine_config, start, start_with};
