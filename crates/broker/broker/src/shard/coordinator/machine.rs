//! The interface that all kinds of coordinators share, and the state that a partition keeps for its coordinator.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use coordinator::{Oversized, Token};
use metadata::Image;
use protocol::batch::{AnyBatch, Batch};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now, Offset, Str, Uuid};

use crate::shard::context::Context;

/// The state machine of a group, transaction or share coordinator.
pub trait Machine: Sized + Send + 'static {
    type Request: Send;
    type Response: Send;
    /// Where a response goes.
    type ReplyTo: Send;
    type Event;
    /// Why its log cannot be loaded.
    type LoadError: std::error::Error;
    type Effect;

    /// The name of what it coordinates, such as "groups", for log messages.
    const SUBJECT: &'static str;
    /// The `acks` of its appends. Its responses wait for the high watermark regardless.
    const ACKS: i16;

    /// Applies the dynamic configuration in this metadata image.
    fn configure(&mut self, ctx: &Context, image: &Image);

    /// How long its offsets, transactional ids or snapshots live, and how often it checks for expired ones.
    fn expiry(ctx: &Context, image: &Image) -> (Duration, Duration);

    /// Takes the last operation that was rejected because its records were too large.
    fn take_oversized(&mut self) -> Option<Oversized>;

    fn to_own_event(event: Event<Self::Request>) -> Self::Event;

    /// The enum whose variant names the event in traces.
    fn traced_event(event: &Self::Event) -> &dyn std::fmt::Debug;

    /// Handles one event. An error says why the log cannot be loaded.
    fn step(&mut self, now: Now, event: Self::Event, out: &mut Vec<Self::Effect>) -> Result<(), Self::LoadError>;

    fn to_common_effect(effect: Self::Effect) -> Effect<Self>;

    /// The error response to a request.
    fn refused(request: &Self::Request, error: ErrorCode) -> Self::Response;

    /// Sends a response, unless the client has disconnected.
    fn respond(to: Self::ReplyTo, response: Self::Response);

    fn view(&self) -> View;

    /// When it next needs a tick.
    fn deadline(&self) -> Option<Monotonic>;

    fn check_invariants(&self);
}

/// The events that every coordinator handles.
pub enum Event<R> {
    /// The next batches of the log to replay.
    Load(Vec<AnyBatch>),
    Elected {
        epoch: LeaderEpoch,
        start: Offset,
        high_watermark: Offset,
    },
    /// The high watermark has advanced to this offset.
    Committed(Offset),
    /// The records from this offset on were not appended.
    AppendFailed(Offset),
    /// The replica has lost its leadership.
    Lost,
    Request(Token, R),
    /// A new metadata image, and the topics that it has deleted.
    Metadata(Arc<Image>, Vec<(Uuid, Str)>),
    /// Asks the coordinator to append its pending records.
    Flush,
    Tick,
}

/// An effect of a coordinator. `Own` wraps those that are specific to its kind.
pub enum Effect<M: Machine> {
    Append { base: Offset, end: Offset, batch: Batch },
    Reply(Token, M::Response),
    Own(M::Effect),
}

/// A summary of a coordinator.
#[derive(Clone, Copy)]
pub struct View {
    /// The leader epoch in which it serves; `None` if it is not serving.
    pub epoch: Option<LeaderEpoch>,
    /// The offset of its next record.
    pub next_offset: Offset,
    pub high_watermark: Offset,
    /// Whether it has handed all its records to the log. This says nothing about fsync.
    pub is_flushed: bool,
}

/// A partition's coordinator, with its pending requests and the progress of its load.
pub struct Hosted<M: Machine> {
    pub machine: M,
    pub(super) effects: Vec<M::Effect>,
    /// Appends that wait until a re-elected leader's new epoch is durable.
    pub(super) held_appends: Vec<Effect<M>>,
    /// The destination of the response to each pending request.
    pub(super) replies: SortedMap<Token, M::ReplyTo>,
    pub(super) next_token: u64,
    /// The next offset to load; `None` once the coordinator is serving or the load has failed.
    pub(super) load_from: Option<Offset>,
    /// Whether a read is waiting for the disk.
    pub(super) is_reading: bool,
    /// When to retry a failed read.
    pub(super) retry_at: Option<Monotonic>,
}

impl<M: Machine> Hosted<M> {
    pub(super) fn deadline(&self) -> Option<Monotonic> {
        self.machine.deadline().into_iter().chain(self.retry_at).min()
    }
}

/// The kind of coordinator that stores its records in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CoordinatorKind {
    Groups,
    Transactions,
    ShareStates,
}
