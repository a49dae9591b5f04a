//! The share coordinator (KIP-932), which keeps the durable state of share-partitions.
//!
//! There is one [`Coordinator`] for each partition of `__share_group_state`, at the broker that leads it. The state of
//! a share-partition is its last snapshot with the updates behind it. The topic is not compacted: the coordinator moves
//! its start to the oldest snapshot that is still needed, and renews old snapshots so that the start can move on.
//!
//! Imports run downwards:
//!
//! 1. `machine`: events, timers and the journal
//! 2. `decide`: the record that a request needs, or its refusal
//! 3. `event`: requests, responses, effects and the configuration
//! 4. `record`: the records, and the state that they add up to
//! 5. `ranges`: ranges of offsets that overlap

mod decide;
mod event;
mod machine;
mod ranges;
mod record;

pub use event::{Config, Effect, Event, Operation, Request, Response};
pub use machine::Coordinator;
pub use record::Key;
