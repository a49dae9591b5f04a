//! The share coordinator, which stores the state of share-partitions in `__share_group_state` (KIP-932).

use std::sync::Arc;
use std::time::Duration;

use coordinator::share_state::{Coordinator, Effect as StateEffect, Event as StateEvent, Request, Response};
use coordinator::{LoadError, Oversized};
use metadata::Image;
use protocol::{ErrorCode, Monotonic, Now};
use tokio::sync::oneshot;

use super::hosted::Hostable;
use super::machine::{Effect, Event, Hosted, Machine, View};
use super::settings::share_state_settings;
use crate::shard::context::Context;
use crate::shard::partition::state::HostedPartition;

impl Hostable for Coordinator {
    fn new(ctx: &Context, image: &Arc<Image>, _: &HostedPartition) -> Self {
        Self::new(share_state_settings(image, &ctx.config), Arc::clone(image), ctx.now)
    }

    fn slot(partition: &mut HostedPartition) -> &mut Option<Box<Hosted<Self>>> {
        &mut partition.share_states
    }

    fn execute_own_effect(partition: &mut HostedPartition, ctx: &mut Context, effect: StateEffect) {
        if let StateEffect::Prune { before } = effect {
            partition.prune(ctx, before);
        }
    }

    fn prepare(_: &mut HostedPartition, _: &mut Context, _: &Self::Request) -> Result<(), ErrorCode> {
        Ok(())
    }
}

impl Machine for Coordinator {
    type Request = Box<Request>;
    type Response = Response;
    type ReplyTo = oneshot::Sender<Response>;
    type Event = StateEvent;
    type LoadError = LoadError;
    type Effect = StateEffect;

    const SUBJECT: &'static str = "share-partitions";
    const ACKS: i16 = 1;

    fn configure(&mut self, ctx: &Context, image: &Image) {
        self.set_batch_max(share_state_settings(image, &ctx.config).batch_max);
    }

    fn expiry(ctx: &Context, image: &Image) -> (Duration, Duration) {
        let config = share_state_settings(image, &ctx.config);
        (config.renewal_interval, config.prune_interval)
    }

    fn take_oversized(&mut self) -> Option<Oversized> {
        self.take_oversized()
    }

    fn to_own_event(event: Event<Self::Request>) -> StateEvent {
        match event {
            Event::Load(batches) => StateEvent::Load { batches },
            Event::Elected { epoch, start, high_watermark } => StateEvent::Elected { epoch, start, high_watermark },
            Event::Committed(high_watermark) => StateEvent::Committed { high_watermark },
            Event::AppendFailed(from) => StateEvent::AppendFailed { from },
            Event::Lost => StateEvent::Lost,
            Event::Request(token, request) => StateEvent::Request { token, request },
            Event::Metadata(image, _) => StateEvent::Metadata { image },
            Event::Flush => StateEvent::Flush,
            Event::Tick => StateEvent::Tick,
        }
    }

    fn traced_event(event: &StateEvent) -> &dyn std::fmt::Debug {
        event
    }

    fn step(&mut self, now: Now, event: StateEvent, out: &mut Vec<StateEffect>) -> Result<(), LoadError> {
        self.step(now, event, out)
    }

    fn to_common_effect(effect: StateEffect) -> Effect<Self> {
        match effect {
            StateEffect::Append { base, end, batch } => Effect::Append { base, end, batch },
            StateEffect::Reply { token, response } => Effect::Reply(token, response),
            _ => Effect::Own(effect),
        }
    }

    fn refused(_: &Self::Request, error: ErrorCode) -> Response {
        Err(error)
    }

    fn respond(to: Self::ReplyTo, response: Response) {
        drop(to.send(response));
    }

    fn view(&self) -> View {
        let coordinator::View { epoch, next_offset, high_watermark, .. } = self.view();
        View { epoch, next_offset, high_watermark, is_flushed: self.is_flushed() }
    }

    fn deadline(&self) -> Option<Monotonic> {
        self.deadline()
    }

    fn check_invariants(&self) {
        self.check_invariants();
    }
}
