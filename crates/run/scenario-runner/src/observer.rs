//! Observes a cluster whose nodes report nothing: a real one, or traced nodes in the simulation.
//!
//! It asks the brokers for their metadata, and turns the responses and the clients' history into the events that
//! reports know from Wavetank's own nodes. The caller decides when to ask, and where the events go.

use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use history::{GroupAct, History};
use protocol::messages::MetadataRequest;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, PartitionEpoch, Request, TopicPartition, Uuid};
use report::gauges::PartitionState;
use report::measure::Window;
use runtime::Observation;
use scenario::Scenario;

/// How long a broker may take for a response before another one is asked, beside the round trip.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_millis(700);

/// What a timeline shows in place of a host for [`Observation::GroupSeen`].
pub const GROUP_MEMBERS: &str = "its members";

/// The request for the metadata of all topics.
pub fn all_topics_request() -> MetadataRequest {
    MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() }
}

/// Asks the first of these brokers that responds. Staying with one keeps the view from going back.
pub async fn ask<R: Request + Clone>(admin: &Admin, brokers: &[NodeId], request: &R) -> Option<R::Response> {
    for channel in Vec::from_iter(brokers.iter().filter_map(|broker| admin.cluster().channel(*broker))) {
        if let Ok(response) = channel.send(request.clone()).await {
            return Some(response);
        }
    }
    drop(admin.cluster().refresh(&[]).await);
    None
}

/// A partition in a response to Metadata. That has no partition epochs, so the changes are counted.
pub trait SeenState {
    /// Whether it differs from the state before. If so, it gets the next partition epoch.
    fn follows(&mut self, before: Option<&Self>) -> bool;

    /// The event that a controller would report.
    fn committed(&self, partition: &TopicPartition, topic_id: Uuid, offset: Offset) -> Observation;
}

impl SeenState for PartitionState {
    fn follows(&mut self, before: Option<&Self>) -> bool {
        self.partition_epoch = before.map_or(0, |before| before.partition_epoch);
        let differs = before != Some(self);
        self.partition_epoch += i32::from(differs);
        differs
    }

    fn committed(&self, partition: &TopicPartition, topic_id: Uuid, offset: Offset) -> Observation {
        Observation::PartitionCommitted {
            partition: partition.clone(),
            topic_id,
            leader: self.leader,
            leader_epoch: self.leader_epoch,
            partition_epoch: PartitionEpoch(self.partition_epoch),
            isr: self.isr.clone(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: self.replicas.clone(),
            offset,
        }
    }
}

/// The beginning and the end of each rebalance, as the members saw them, ordered by group and generation.
pub fn find_rebalances(history: &History, plan: &Scenario, windows: &[Window]) -> Vec<(Time, Observation)> {
    let mut events = Vec::new();
    for ((group, generation), Generation { began, settled, members }) in find_generations(history, plan, windows) {
        for (at, is_stable) in [(began, false), (settled, true)] {
            events.push((at, Observation::GroupSeen { group: group.into(), shard: 0, is_stable, generation, members }));
        }
    }
    events
}

struct Generation {
    began: Time,
    settled: Time,
    members: u32,
}

/// The generations of each group, by their numbers. A generation begins with the first step of a member after the last
/// one was settled, and is settled with its last assignment. A phase that pauses the member is no part of it.
fn find_generations<'a>(
    history: &'a History,
    plan: &Scenario,
    windows: &[Window],
) -> SortedMap<(&'a str, i32), Generation> {
    let mut began: SortedMap<&str, Time> = SortedMap::new();
    let mut generations: SortedMap<(&str, i32), Generation> = SortedMap::new();
    for step in &history.groups {
        let load = &history.loads[usize::from(step.load)];
        let Some(group) = &load.group else { continue };
        let at = Time(step.at_ns);
        match &step.what {
            GroupAct::Assigned { .. } => {
                let mut from = began.remove(&*group.name).unwrap_or(at);
                for window in windows {
                    if Time(window.end_ns) <= at && plan.pauses(&load.name, &window.name) {
                        from = from.max(Time(window.end_ns));
                    }
                }
                let new = Generation { began: from, settled: at, members: 0 };
                let generation = generations.entry((&group.name, step.epoch)).or_insert(new);
                generation.settled = at;
                generation.members += 1;
            }
            GroupAct::Started | GroupAct::Revoked(_) | GroupAct::Lost(_) => {
                began.entry(&group.name).or_insert(at);
            }
            _ => {}
        }
    }
    generations
}
