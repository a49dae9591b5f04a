//! Records the history. The clients of all loads share the recorder; they run on one thread.

mod applications;
mod control;
mod exchanges;
mod groups;
mod lag;
mod queue_state;
mod queues;
mod records;
mod responses;
mod state;
mod topics;
mod transactions;

pub use records::Outcome;
pub use responses::CheckedResponses;
pub use state::Recorder;
