//! The transaction coordinator, which stores transactional ids and their transactions in `__transaction_state`.

use std::sync::Arc;
use std::time::Duration;

use coordinator::Oversized;
use coordinator::transactions::{
    Coordinator, Effect as TransactionEffect, Event as TransactionEvent, LoadError, Request, Response,
};
use metadata::Image;
use protocol::{ErrorCode, Monotonic, Now};
use tokio::sync::oneshot;

use super::hosted::Hostable;
use super::machine::{Effect, Event, Hosted, Machine, View};
use super::settings::transaction_settings;
use crate::shard::context::Context;
use crate::shard::partition::state::HostedPartition;
use crate::shard::requests::markers::Markers;

impl Hostable for Coordinator {
    fn new(ctx: &Context, image: &Arc<Image>, _: &HostedPartition) -> Self {
        let machine = Self::new(transaction_settings(image, &ctx.config), Arc::clone(image), ctx.now);
        if ctx.config.conduct().is_kafka() { machine.like_kafka() } else { machine }
    }

    fn slot(partition: &mut HostedPartition) -> &mut Option<Box<Hosted<Self>>> {
        &mut partition.transactions
    }

    fn execute_own_effect(partition: &mut HostedPartition, ctx: &mut Context, effect: TransactionEffect) {
        if let TransactionEffect::SendMarkers { flight, broker, request } = effect {
            ctx.markers.push(Markers { partition: partition.id, flight, broker, request });
        }
    }

    fn prepare(partition: &mut HostedPartition, ctx: &mut Context, _: &Self::Request) -> Result<(), ErrorCode> {
        let wants_id = partition.transactions.as_ref().is_some_and(|hosted| hosted.machine.view().wants_producer_id);
        if wants_id && let Some(id) = ctx.lifecycle.take_producer_id() {
            partition.apply_own::<Self>(ctx, TransactionEvent::ProducerId(id));
        }
        Ok(())
    }
}

impl Machine for Coordinator {
    type Request = Box<Request>;
    type Response = Response;
    type ReplyTo = oneshot::Sender<Response>;
    type Event = TransactionEvent;
    type LoadError = LoadError;
    type Effect = TransactionEffect;

    const SUBJECT: &'static str = "transactions";
    const ACKS: i16 = -1;

    fn configure(&mut self, ctx: &Context, image: &Image) {
        self.configure(transaction_settings(image, &ctx.config));
    }

    fn expiry(ctx: &Context, image: &Image) -> (Duration, Duration) {
        let config = transaction_settings(image, &ctx.config);
        (config.id_expiration, config.expiration_check)
    }

    fn take_oversized(&mut self) -> Option<Oversized> {
        self.take_oversized()
    }

    fn to_own_event(event: Event<Box<Request>>) -> TransactionEvent {
        match event {
            Event::Load(batches) => TransactionEvent::Load { batches },
            Event::Elected { epoch, start, high_watermark } => {
                TransactionEvent::Elected { epoch, start, high_watermark }
            }
            Event::Committed(high_watermark) => TransactionEvent::Committed { high_watermark },
            Event::AppendFailed(from) => TransactionEvent::AppendFailed { from },
            Event::Lost => TransactionEvent::Lost,
            Event::Request(token, request) => TransactionEvent::Request { token, request },
            Event::Metadata(image, _) => TransactionEvent::Metadata { image },
            Event::Flush => TransactionEvent::Flush,
            Event::Tick => TransactionEvent::Tick,
        }
    }

    fn traced_event(event: &TransactionEvent) -> &dyn std::fmt::Debug {
        event
    }

    fn step(&mut self, now: Now, event: TransactionEvent, out: &mut Vec<TransactionEffect>) -> Result<(), LoadError> {
        self.step(now, event, out)
    }

    fn to_common_effect(effect: TransactionEffect) -> Effect<Self> {
        match effect {
            TransactionEffect::Append { base, end, batch } => Effect::Append { base, end, batch },
            TransactionEffect::Reply { token, response } => Effect::Reply(token, response),
            TransactionEffect::SendMarkers { .. } => Effect::Own(effect),
        }
    }

    fn refused(request: &Self::Request, error: ErrorCode) -> Response {
        request.refused(error)
    }

    fn respond(to: Self::ReplyTo, response: Response) {
        drop(to.send(response));
    }

    fn view(&self) -> View {
        let view = self.view();
        View {
            epoch: view.epoch,
            next_offset: view.next_offset,
            high_watermark: view.high_watermark,
            is_flushed: self.is_flushed(),
        }
    }

    fn deadline(&self) -> Option<Monotonic> {
        self.deadline()
    }

    fn check_invariants(&self) {
        self.check_invariants();
    }
}
