//! The end of consumer groups: they get the time that a rebalance may take, their members end, and then the
//! coordinators are asked what they know.

use std::sync::Mutex;

use history::GroupEnd;
use load::groups::{WRITTEN, describe};
use load::record::Recorder;
use load::start::READER;
use protocol::ApiKey;
use runtime::lock;
use scenario::{Scenario, timers};
use world::World;

use crate::ending::RECOVERY_MAX_NS;
use crate::watch::Watch;
use crate::{brokers, timeline};

/// The responses about each group, and when the members had ended.
pub(super) async fn end(
    world: &World,
    scenario: &Scenario,
    watch: &Mutex<Watch>,
    driver: &mut timeline::Driver<'_>,
    recorder: &Recorder,
) -> (Vec<GroupEnd>, u64) {
    if scenario.groups().next().is_none() {
        return (Vec::new(), world.now().0);
    }
    if scenario.loads.iter().any(|load| load.habits.shape.handling.works()) {
        // Members need a moment to notice.
        recorder.stop_work(world.now().0);
        driver.wait_until(world.now().0 + timers::SECOND / 2).await;
    }
    // The search for a coordinator may wait behind a Fetch that is throttled.
    let began = world.now().0;
    let bound = timers::group_bound(scenario);
    let unmuted = || lock(watch).muted_until.get(&ApiKey::Fetch).copied().unwrap_or(0);
    let due = || unmuted().clamp(began, began + RECOVERY_MAX_NS) + bound;
    while world.now().0 < due() && !recorder.are_groups_whole(world.now().0) {
        driver.wait_until(due().min(world.now().0 + timers::SECOND / 2)).await;
    }
    recorder.end_groups();
    let ended_ns = world.now().0;
    world.sleep(WRITTEN).await;
    let Some(env) = driver.cluster().env(READER).cloned() else { return (Vec::new(), ended_ns) };
    (describe(scenario, &env, brokers::bootstrap(scenario), &|| world.now().0).await, ended_ns)
}
