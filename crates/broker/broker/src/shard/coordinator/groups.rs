//! The group coordinator, which stores groups and their offsets in `__consumer_offsets`.

use std::sync::Arc;
use std::time::Duration;

use coordinator::{
    Coordinator, Effect as GroupEffect, Event as GroupEvent, GroupResponse, Input, LoadError, Oversized, Request,
    share_groups,
};
use metadata::Image;
use protocol::{ErrorCode, Monotonic, Now};
use runtime::Observation;

use super::hosted::Hostable;
use super::machine::{Effect, Event, Hosted, Machine, View};
use super::settings::{settings, share_group_settings};
use crate::shard::context::Context;
use crate::shard::partition::state::HostedPartition;
use crate::shard::requests::groups::{GroupReplyTo, GroupRequest};

impl Hostable for Coordinator {
    fn new(ctx: &Context, image: &Arc<Image>, partition: &HostedPartition) -> Self {
        let config = settings(image, &ctx.config);
        let random = ctx.env.rng(&format!("groups-{}-{}", partition.name.partition, partition.view.leader_epoch));
        let mut machine = Self::new(config, Arc::clone(image), ctx.now, random);
        machine.configure_share_groups(share_group_settings(image, &ctx.config));
        if ctx.config.conduct().is_kafka() { machine.like_kafka() } else { machine }
    }

    fn slot(partition: &mut HostedPartition) -> &mut Option<Box<Hosted<Self>>> {
        &mut partition.coordinator
    }

    fn execute_own_effect(partition: &mut HostedPartition, ctx: &mut Context, effect: GroupEffect) {
        if let GroupEffect::Report(change) = effect {
            ctx.env.observe(Observation::GroupState {
                partition: partition.name.clone(),
                group: change.group,
                state: change.state,
                generation: change.generation,
                members: change.members as u32,
            });
        }
    }

    fn prepare(partition: &mut HostedPartition, ctx: &mut Context, request: &GroupRequest) -> Result<(), ErrorCode> {
        if let GroupRequest::Common { request, .. } = request
            && let Request::EndTransaction(end) = &**request
        {
            // The marker is checked against the log's producer state, so the log must first get the pending offset
            // commits.
            if partition.coordinator.as_ref().is_some_and(|hosted| !hosted.machine.is_flushed()) {
                partition.apply_own::<Self>(ctx, Self::to_own_event(Event::Flush));
            }
            partition.check_marker(end)?;
            partition.reject_writes_of_ended_transaction(end);
        }
        Ok(())
    }
}

impl Machine for Coordinator {
    type Request = GroupRequest;
    type Response = GroupResponse;
    type ReplyTo = GroupReplyTo;
    type Event = Input;
    type LoadError = LoadError;
    type Effect = GroupEffect;

    const SUBJECT: &'static str = "groups";
    const ACKS: i16 = 1;

    fn configure(&mut self, ctx: &Context, image: &Image) {
        self.configure(settings(image, &ctx.config));
        self.configure_share_groups(share_group_settings(image, &ctx.config));
    }

    fn expiry(ctx: &Context, image: &Image) -> (Duration, Duration) {
        let config = settings(image, &ctx.config);
        (config.offsets_retention, config.offsets_check_interval)
    }

    fn take_oversized(&mut self) -> Option<Oversized> {
        self.take_oversized()
    }

    fn to_own_event(event: Event<GroupRequest>) -> Input {
        let event = match event {
            Event::Load(batches) => GroupEvent::Load { batches },
            Event::Elected { epoch, start, high_watermark } => GroupEvent::Elected { epoch, start, high_watermark },
            Event::Committed(high_watermark) => GroupEvent::Committed { high_watermark },
            Event::AppendFailed(from) => GroupEvent::AppendFailed { from },
            Event::Lost => GroupEvent::Lost,
            Event::Request(token, GroupRequest::Common { request, principal }) => {
                return Input::request(token, request, principal);
            }
            Event::Request(token, GroupRequest::Share(request)) => GroupEvent::ShareRequest { token, request },
            Event::Metadata(image, removed) => GroupEvent::Metadata { image, removed },
            Event::Flush => GroupEvent::Flush,
            Event::Tick => GroupEvent::Tick,
        };
        event.into()
    }

    fn traced_event(input: &Input) -> &dyn std::fmt::Debug {
        &input.event
    }

    fn step(&mut self, now: Now, input: Input, out: &mut Vec<GroupEffect>) -> Result<(), LoadError> {
        self.handle(now, input, out)
    }

    fn to_common_effect(effect: GroupEffect) -> Effect<Self> {
        match effect {
            GroupEffect::Append { base, end, batch } => Effect::Append { base, end, batch },
            GroupEffect::Reply { token, response } => Effect::Reply(token, response),
            GroupEffect::Report(_) => Effect::Own(effect),
        }
    }

    fn refused(request: &GroupRequest, error: ErrorCode) -> GroupResponse {
        match request {
            GroupRequest::Common { request, .. } => GroupResponse::Common(request.refused(error)),
            GroupRequest::Share(_) => GroupResponse::Share(share_groups::Response::refused(error)),
        }
    }

    fn respond(to: GroupReplyTo, response: GroupResponse) {
        match (to, response) {
            (GroupReplyTo::Common(to), GroupResponse::Common(response)) => drop(to.send(response)),
            (GroupReplyTo::Share(to), GroupResponse::Share(response)) => drop(to.send(response)),
            _ => unreachable!("a response is of the same kind as its request"),
        }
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
