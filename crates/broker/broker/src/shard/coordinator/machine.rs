//! What all coordinators have in common, and what a partition keeps of one.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use coordinator::{Oversized, Token};
use metadata::Image;
use protocol::batch::{AnyBatch, Batch};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now, Offset, Str, Uuid};

use crate::shard::context::Context;

/// A coordinator of groups, of transactions or of share-partitions.
pub trait Machine: Sized + Send + 'static {
    type Request: Send;
    type Response: Send;
    /// Where a response goes.
    type ReplyTo: Send;
    type Event;
    /// Why its log cannot be loaded.
    type LoadError: std::error::Error;
    type Effect;

    /// What it coordinates, for messages.
    const WHAT: &'static str;
    /// How its records are acknowledged. In any case it waits for the high watermark.
    const ACKS: i16;

    /// Gives it the configuration of this image.
    fn configure(&mut self, ctx: &Context, image: &Image);

    /// After what time its offsets, ids or snapshots expire, and how often it looks for them.
    fn expiry(ctx: &Context, image: &Image) -> (Duration, Duration);

    /// The last operation that was refused for its size, once.
    fn take_oversized(&mut self) -> Option<Oversized>;

    fn event(event: Event<Self::Request>) -> Self::Event;

    /// The enum whose variant names the event in traces.
    fn traced(event: &Self::Event) -> &dyn std::fmt::Debug;

    /// Handles one event. An error says why the log cannot be loaded.
    fn step(&mut self, now: Now, event: Self::Event, out: &mut Vec<Self::Effect>) -> Result<(), Self::LoadError>;

    fn effect(effect: Self::Effect) -> Effect<Self>;

    fn refused(request: &Self::Request, error: ErrorCode) -> Self::Response;

    /// Sends a response, unless the client has disconnected.
    fn respond(to: Self::ReplyTo, response: Self::Response);

    fn view(&self) -> View;

    /// When it has something to do.
    fn deadline(&self) -> Option<Monotonic>;

    fn check_invariants(&self);
}

/// The events that every coordinator takes.
pub enum Event<R> {
    Load(Vec<AnyBatch>),
    Elected {
        epoch: LeaderEpoch,
        start: Offset,
        high_watermark: Offset,
    },
    Committed(Offset),
    AppendFailed(Offset),
    Lost,
    Request(Token, R),
    /// The cluster's metadata, and the topics that are gone.
    Metadata(Arc<Image>, Vec<(Uuid, Str)>),
    Flush,
    Tick,
}

/// The effects that every coordinator has, and those that one kind has.
pub enum Effect<M: Machine> {
    Append { base: Offset, end: Offset, batch: Batch },
    Reply(Token, M::Response),
    Own(M::Effect),
}

/// A summary of a coordinator.
#[derive(Clone, Copy)]
pub struct View {
    /// The epoch in which it serves, if it does.
    pub epoch: Option<LeaderEpoch>,
    /// The offset of its next record.
    pub next_offset: Offset,
    pub high_watermark: Offset,
    /// Whether everything that it has written was handed to the log.
    pub is_flushed: bool,
}

/// The coordinator of a partition, and what waits for it.
pub struct Hosted<M: Machine> {
    pub machine: M,
    pub(super) effects: Vec<M::Effect>,
    /// Its appends that wait until the leader has begun a new epoch.
    pub(super) held: Vec<Effect<M>>,
    /// Where the responses go.
    pub(super) replies: SortedMap<Token, M::ReplyTo>,
    pub(super) next_token: u64,
    /// The offset from which the log is still to be read; `None` once the coordinator serves or has failed.
    pub(super) load_from: Option<Offset>,
    /// Whether a read is under way.
    pub(super) reading: bool,
    /// When the log is read again after the disk could not.
    pub(super) retry_at: Option<Monotonic>,
}

impl<M: Machine> Hosted<M> {
    pub(super) fn deadline(&self) -> Option<Monotonic> {
        self.machine.deadline().into_iter().chain(self.retry_at).min()
    }
}

/// What a partition has records of, apart from those of clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Coordinated {
    Groups,
    Transactions,
    ShareStates,
}
