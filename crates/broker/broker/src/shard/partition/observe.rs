//! Reports the changes that a step of the state machine has made to observers, such as the simulator's checks.

use protocol::NodeId;
use replication::{Role, View};
use runtime::{Fact, Observation, observation};

use super::state::HostedPartition;
use crate::shard::context::Context;

impl HostedPartition {
    /// Reports the number of producer ids if it has changed.
    pub(crate) fn report_producer_count(&mut self, ctx: &Context) {
        let count = self.log.producers().len();
        if count != self.reported_producers && ctx.env.observed() {
            self.reported_producers = count;
            ctx.env.report(Fact::ProducerIdCount { partition: self.name.clone(), count });
        }
    }

    /// Reports each difference between the view `before` the step and the present one.
    pub fn observe(&self, ctx: &Context, before: &View) {
        if !ctx.env.observed() {
            return;
        }

        let now = &self.view;
        let has_new_role = match now.role {
            Role::Leader => now.serving && (!before.serving || before.leader_epoch != now.leader_epoch),
            _ => before.role != now.role || before.leader_epoch != now.leader_epoch,
        };
        if has_new_role {
            ctx.env.observe(Observation::ReplicaRole {
                partition: self.name.clone(),
                role: role(now.role),
                leader_epoch: now.leader_epoch,
                log_end_offset: now.log_end_offset,
                high_watermark: before.high_watermark,
                epoch_start: now.epoch_start,
            });
        }

        let leads = now.role == Role::Leader;
        if leads && (before.isr != now.isr || before.maximal_isr != now.maximal_isr || !before.serving && now.serving) {
            ctx.env.observe(Observation::Isr {
                partition: self.name.clone(),
                leader_epoch: now.leader_epoch,
                partition_epoch: now.partition_epoch,
                committed: now.isr.to_vec(),
                maximal: now.maximal_isr.to_vec(),
            });
        }

        if before.high_watermark != now.high_watermark {
            let members = |isr: &[NodeId]| if leads { isr.to_vec() } else { Vec::new() };
            ctx.env.observe(Observation::HighWatermark {
                partition: self.name.clone(),
                role: role(now.role),
                leader_epoch: now.leader_epoch,
                from: before.high_watermark,
                to: now.high_watermark,
                maximal_isr: members(&now.maximal_isr),
                committed_isr: members(&now.isr),
                min_isr: now.min_isr as u32,
            });
        }

        // The log start is reported after the high watermark, because emptying a log changes both.
        if before.log_start_offset != now.log_start_offset {
            ctx.env.observe(Observation::LogStart {
                partition: self.name.clone(),
                from: before.log_start_offset,
                to: now.log_start_offset,
            });
        }
    }
}

fn role(role: Role) -> observation::ReplicaRole {
    match role {
        Role::Leader => observation::ReplicaRole::Leader,
        Role::Follower => observation::ReplicaRole::Follower,
        Role::Offline => observation::ReplicaRole::Offline,
    }
}
