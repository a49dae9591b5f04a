//! Waits for recovery after the faults: damaged disks are replaced, the cluster gets the time that it may take to
//! recover, and every send gets an outcome.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use history::Setup;
use history::hosts::host_of;
use load::record::Recorder;
use protocol::run_time::Time;
use protocol::{ApiKey, NodeId};
use report::gauges::PartitionState;
use runtime::lock;
use scenario::Scenario;
use scenario::timers::{self, Bound, Written};
use scenario_runner::ending::{CATCH_UP_STEP, Healed, RECOVERY_MAX};
use world::World;

use crate::standstill::Standstill;
use crate::timeline;
use crate::watch::Watch;

/// The time between two looks at whether a disk may be replaced.
const DISK_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time between two looks at whether the cluster is whole.
pub(super) const RECOVERY_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Replaces every disk with damaged data, one after the other, each as soon as the other nodes can do without it.
/// Otherwise the damage could stay unnoticed, since replicas do not read old data again.
pub(super) async fn replace_disks(
    world: &World,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut timeline::Driver<'_>,
    setup: &Setup,
    bound: &Bound,
) {
    let watched = || lock(watch);
    let corrupt = watched().budget.corrupt_nodes();
    let due = world.now() + Duration::from_nanos((1 + corrupt.len() as u64) * bound.total_ns);
    let mut left = corrupt;
    let several = setup.voters() > 1;
    let mut since = world.now();
    while !left.is_empty() && world.now() < due {
        let now = world.now();
        let next = left.iter().position(|node| watched().budget.may_replace(now.0, *node));
        // The other nodes must not believe that a node leads which has lost its log.
        let leads = |node: NodeId| watched().cluster.controller.is_some_and(|(_, leader)| leader == node);
        match next {
            Some(index) if several && leads(left[index]) => {
                driver.take_down(&host_of(left[index]));
                driver.wait_until((now + DISK_POLL_INTERVAL).0).await;
            }
            Some(index) => {
                driver.replace_disk(&host_of(left.remove(index)));
                since = now;
            }
            None => {
                // If the quorum's leader cannot read a part of its own log, no voter can copy that part, so a voter
                // that needs it never recovers. But its disk may not be replaced before that voter has recovered.
                // Therefore the leader is stopped, and the others elect a node that can read the log.
                let is_overdue = since + Duration::from_nanos(bound.total_ns) <= now;
                let unread = left.iter().find(|node| several && leads(**node) && is_overdue);
                if let Some(node) = unread {
                    driver.take_down(&host_of(*node));
                }
                driver.wait_until((now + DISK_POLL_INTERVAL).0).await;
            }
        }
    }
}

/// Whether the present process of every broker serves, and all replicas are in sync.
pub(super) fn is_whole(watch: &Watch) -> bool {
    watch.cluster.partitions.values().all(PartitionState::is_whole) && watch.budget.do_all_serve()
}

/// Waits until `due` at most, until the present process of every broker serves.
pub(super) async fn await_serving(world: &World, watch: &Mutex<Watch>, driver: &mut timeline::Driver<'_>, due: Time) {
    while world.now() < due && !lock(watch).budget.do_all_serve() {
        driver.wait_until(due.min(world.now() + RECOVERY_POLL_INTERVAL).0).await;
    }
}

/// Waits until `due`, or until the cluster is whole. Returns whether it is.
pub(super) async fn await_whole(
    world: &World,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut timeline::Driver<'_>,
    due: Time,
) -> bool {
    let is_whole = || is_whole(&lock(watch));
    let is_all_copied = |watch: &Watch| watch.ends.is_all_copied(&watch.cluster);
    let mut was_whole = false;
    while world.now() < due {
        // The second look leaves the brokers time to hear of the last change.
        match (was_whole, is_whole() && is_all_copied(&lock(watch))) {
            (true, true) => return true,
            (_, is_whole) => was_whole = is_whole,
        }
        driver.wait_until(due.min(world.now() + RECOVERY_POLL_INTERVAL).0).await;
    }
    is_whole()
}

/// Goes on waiting for a recovery that is due, by as long as disk operations have outlasted their `slow_disk` fault.
/// Returns `healed` with the time that the recovery was given.
pub(super) async fn await_slowed_disks(
    world: &World,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut timeline::Driver<'_>,
    mut healed: Healed,
) -> Healed {
    let slowed_until = world.disks_slowed_until();
    if slowed_until <= healed.at || is_whole(&lock(watch)) {
        return healed;
    }

    instrument::sometimes!("slow_disk_outlasted_recovery_limit");
    healed.bound += slowed_until - healed.at;
    await_whole(world, watch, driver, healed.due()).await;
    healed
}

/// How long a recovery may take without any data.
fn timeout_bound(scenario: &Scenario) -> Duration {
    Duration::from_nanos(timers::progress_bound(scenario, Written::default()).total_ns)
}

/// Goes on waiting for a recovery that is due, while replicas are catching up: the bound knows neither throttles nor
/// slow links. Returns `healed` with the time that the recovery was given.
pub(super) async fn await_catch_up(
    world: &World,
    scenario: &Scenario,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut timeline::Driver<'_>,
    mut healed: Healed,
) -> Healed {
    let is_done = |watch: &Watch| is_whole(watch) && watch.ends.is_all_copied(&watch.cluster);
    if is_done(&lock(watch)) {
        return healed;
    }

    let mut longest_pause = (healed.due() - healed.at) / 4;
    if timers::throttles_replication(scenario) {
        longest_pause = longest_pause.max(CATCH_UP_STEP);
    }
    let is_catching_up = world.now() < lock(watch).ends.advanced_at + longest_pause;
    if is_catching_up {
        let step = longest_pause.max(CATCH_UP_STEP);
        let backlog = |watch: &Watch| watch.ends.backlog(&watch.cluster);
        let mut standstill = Standstill::new(world.now(), step);
        while !is_done(&lock(watch)) && !standstill.detect(world.now(), backlog(&lock(watch))) {
            await_whole(world, watch, driver, world.now() + step).await;
        }
        healed.bound = healed.bound.max(world.now() - healed.at);
    }

    // A cluster that stands still is stuck, even if its data would allow it hours.
    if !is_done(&lock(watch)) && timeout_bound(scenario) < longest_pause {
        healed.bound = healed.bound.min(world.now() - healed.at);
    }
    healed
}

/// Waits until `due` at most, while the consumers reduce their lag.
pub(super) async fn await_consumers(
    world: &World,
    scenario: &Scenario,
    recorder: &Recorder,
    driver: &mut timeline::Driver<'_>,
    due: Time,
) {
    let mut standstill = Standstill::new(world.now(), timeout_bound(scenario));
    while let lag @ 1.. = recorder.lag()
        && world.now() < due
        && !standstill.detect(world.now(), lag)
    {
        driver.wait_until(due.min(world.now() + Duration::from_secs(1)).0).await;
    }
}

/// Waits until every send has an outcome, or had the time for one.
pub(super) async fn settle(world: &World, scenario: &Scenario, recorder: &Recorder, healed_at: Time) {
    let due = healed_at + Duration::from_nanos(timers::outcome_bound(scenario));
    while recorder.pending() > 0 && world.now() < due {
        world.sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until quotas hold no Produce request back. One that its producer has given up may still be carried out.
pub(super) async fn await_unmuted(world: &World, watch: &Mutex<Watch>, driver: &mut timeline::Driver<'_>) {
    let latest = world.now() + RECOVERY_MAX;
    let due = || match lock(watch).muted_until.get(&ApiKey::Produce) {
        Some(until) => latest.min(*until + Duration::from_secs(2)),
        None => Time::ZERO,
    };
    while world.now() < due() {
        driver.wait_until(due().0).await;
    }
}

/// Waits until `due` at most, until every running broker has applied the deletions of topics.
pub(super) async fn await_deletions(world: &World, watch: &Mutex<Watch>, driver: &mut timeline::Driver<'_>, due: Time) {
    while world.now() < due && lock(watch).changes.is_deletion_pending() {
        instrument::sometimes!("final_read_before_deletion_applied");
        driver.wait_until(due.min(world.now() + RECOVERY_POLL_INTERVAL).0).await;
    }
}
