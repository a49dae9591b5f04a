//! Asks the coordinators about the groups at the end of a run.

use std::time::Duration;

use client::{Admin, GroupProtocol};
use collections::SortedMap;
use history::{GroupAnswer, GroupEnd};
use runtime::{Address, Env};
use scenario::Scenario;

use crate::config::config;

/// In this time after their end, everything that members have written is committed.
pub const WRITTEN: Duration = Duration::from_secs(1);

/// The committed offsets and the description of each group. `now` is the time of the history.
pub async fn describe(scenario: &Scenario, env: &Env, bootstrap: Vec<Address>, now: &dyn Fn() -> u64) -> Vec<GroupEnd> {
    let groups: SortedMap<&str, GroupProtocol> =
        scenario.groups().map(|group| (group.name.as_str(), group.protocol)).collect();
    let admin = Admin::new(env, config(scenario, "groups", bootstrap));
    let mut ends = Vec::new();
    for (name, protocol) in groups {
        let asked_ns = now();
        let offsets = admin.group_offsets(name).await.ok();
        let answer = match protocol {
            GroupProtocol::Classic => admin.describe_classic_group(name).await.map(GroupAnswer::Classic),
            GroupProtocol::Consumer => admin.describe_consumer_group(name).await.map(GroupAnswer::Consumer),
        };
        let answer = answer.unwrap_or(GroupAnswer::None);
        ends.push(GroupEnd { name: name.to_owned(), asked_ns, offsets, answer });
    }
    ends
}
