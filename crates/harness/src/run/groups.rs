//! The end of consumer groups: they get the time that a rebalance may take, their members end, and then the
//! coordinators are asked what they know.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Admin, GroupProtocol};
use world::World;

use crate::checker::{GroupAnswer, GroupEnd};
use crate::run::cluster::READER;
use crate::run::record::Recorder;
use crate::run::{brokers, load, timeline, timers};
use crate::scenario::Scenario;

/// In this time everything that members have written is committed.
const WRITTEN: Duration = Duration::from_secs(1);

/// The answers about each group, and when the members had ended.
pub(super) async fn end(
    world: &World,
    scenario: &Scenario,
    driver: &mut timeline::Driver<'_>,
    recorder: &Recorder,
) -> (Vec<GroupEnd>, u64) {
    let groups: BTreeMap<&str, GroupProtocol> =
        scenario.groups().map(|group| (group.name.as_str(), group.protocol)).collect();
    if groups.is_empty() {
        return (Vec::new(), world.now().0);
    }
    let due = world.now().0 + timers::group_bound(scenario);
    while world.now().0 < due && !recorder.are_groups_whole(world.now().0) {
        driver.wait_until(due.min(world.now().0 + timers::SECOND / 2)).await;
    }
    recorder.end_groups();
    let ended_ns = world.now().0;
    world.sleep(WRITTEN).await;
    let Some(env) = driver.cluster().env(READER).cloned() else { return (Vec::new(), ended_ns) };
    let admin = Admin::new(&env, load::config(scenario, "groups", brokers::bootstrap(scenario)));
    let mut ends = Vec::new();
    for (name, protocol) in groups {
        let asked_ns = world.now().0;
        let offsets = admin.group_offsets(name).await.ok();
        let answer = match protocol {
            GroupProtocol::Classic => admin.describe_classic_group(name).await.map(GroupAnswer::Classic),
            GroupProtocol::Consumer => admin.describe_consumer_group(name).await.map(GroupAnswer::Consumer),
        };
        let answer = answer.unwrap_or(GroupAnswer::None);
        ends.push(GroupEnd { name: name.to_owned(), asked_ns, offsets, answer });
    }
    (ends, ended_ns)
}
