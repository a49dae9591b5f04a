//! Runs the state machine `metadata::Controller` on top of the quorum, in one task. The task's inbox receives both the
//! quorum's events and the requests of brokers and clients.
//!
//! The task steps the state machine, proposes the resulting records to the quorum, and delays each response until its
//! records are committed. [`metadata::controller::Replies`] is the only place that applies this rule. The task
//! deliberately keeps no metadata of its own, only the delayed responses. [`rpc`] decodes the requests that arrive on
//! the controller listener.

pub(crate) mod envelope;
mod features;
pub mod principal;
pub mod rpc;
mod task;
pub(crate) mod voters;

pub use task::{ControllerStartup, Handle, start, start_with};
