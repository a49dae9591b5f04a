//! Shows the files, clocks and links of the cluster to the checkers from time to time.
//!
//! A survey is made at an event, and so adds nothing to the run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_checks::snapshot::{HostSnapshot, StateSnapshot};
use collections::SortedMap;
use history::hosts::original_of;
use protocol::NodeId;
use protocol::run_time::Time;
use scenario::{Scenario, node};
use world::{HostId, World};

use crate::disks::NodeDisks;

/// The least time between two surveys.
const INTERVAL: Duration = Duration::from_millis(250);

/// Surveys are rarer if there are many files, and late in a long run, so that they cost little beside the run.
const INTERVAL_FOR_FILE: Duration = Duration::from_micros(250);
const MAX_SINCE_START: u32 = 200;

#[derive(Default)]
pub struct Surveyor {
    /// Whether the end of the run holds retention and compaction.
    pub are_logs_held: bool,
    /// By the name of each host of the cluster.
    properties: SortedMap<String, Arc<BTreeMap<String, String>>>,
    has_file_limit: bool,
    /// The hosts whose certificates have expired, and those that had such a one at some time since the last survey.
    expired: Vec<String>,
    were_expired: Vec<String>,
    last_at: Time,
    next_at: Time,
}

impl Surveyor {
    pub fn new(scenario: &Scenario) -> Self {
        let mut surveyor =
            Self { has_file_limit: scenario.hardware.costs.kernel.open_files.is_some(), ..Self::default() };
        if scenario.needs_cluster() {
            for host in scenario.cluster.hosts() {
                let properties = Arc::new(node::properties(scenario, &host));
                surveyor.properties.insert(host, properties);
            }
        }
        surveyor
    }

    pub fn set_expired(&mut self, hosts: &[String]) {
        self.expired = hosts.to_vec();
        self.were_expired.extend_from_slice(hosts);
    }

    /// The survey after an event, if one is due. `hosts` has the names by the world's numbers.
    pub fn survey(
        &mut self,
        world: &World,
        disks: &NodeDisks,
        hosts: &BTreeMap<u32, (Arc<str>, NodeId)>,
        event: &world::Event,
    ) -> Option<StateSnapshot> {
        if event.at < self.next_at {
            return None;
        }
        let mut survey = StateSnapshot {
            at: event.at,
            after: event.id,
            are_logs_held: self.are_logs_held,
            ..StateSnapshot::default()
        };
        let mut ids = Vec::new();
        for (number, (name, _)) in hosts {
            let id = HostId(*number);
            if let Some(properties) = self.properties.get(original_of(name).unwrap_or(name))
                && world.is_running(id)
            {
                ids.push(id);
                let mut host = HostSnapshot::new(Arc::clone(name), Arc::clone(properties), world.wall_clock(id));
                host.has_file_limit = self.has_file_limit;
                host.listeners = world.listeners(id);
                host.has_closed_listener = world.has_closed_listener(id);
                disks.survey(world, id, &mut host);
                survey.hosts.push(host);
            }
        }
        for (one, other) in world.disturbed_links(&ids, self.last_at) {
            survey.disturbed.push([one, other].map(|id| Arc::clone(&hosts[&id.0].0)));
        }
        for expired in std::mem::replace(&mut self.were_expired, self.expired.clone()) {
            let expired = Arc::from(expired);
            survey.disturbed.extend(survey.hosts.iter().map(|other| [&expired, &other.host].map(Arc::clone)));
        }
        let files: usize = survey.hosts.iter().map(|host| host.files.len()).sum();
        let for_files = INTERVAL_FOR_FILE * u32::try_from(files).unwrap_or(u32::MAX);
        self.last_at = event.at;
        self.next_at = event.at + INTERVAL.max(for_files).max(event.at.since(Time::ZERO) / MAX_SINCE_START);
        Some(survey)
    }
}
