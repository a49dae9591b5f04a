//! Finds out whether a cluster was offered more than it could handle before any fault.
//!
//! There may be many reasons why fewer operations were acknowledged than intended. A resource that was busy nearly all
//! the time is a certain one, and then the time that requests wait has no bound.

use std::collections::BTreeMap;

use history::{History, Seconds, SendOutcome};
use report::OverloadRow;
use report::meters::Meters;
use scenario::Scenario;
use scenario::timers::SECOND;
use world::{HostId, World};

/// How long each link and each part of a machine has been busy up to a time.
#[derive(Clone, Debug)]
pub(super) struct Busy {
    at_ns: u64,
    links: BTreeMap<(HostId, HostId), u64>,
    meters: Meters,
}

impl Busy {
    /// Up to now.
    pub(super) fn now(world: &World, scenario: &Scenario) -> Self {
        Self { at_ns: world.now().0, links: world.busy_links(), meters: Meters::read(world, scenario) }
    }
}

/// Fewer operations than this are not enough to tell.
const ENOUGH: u64 = 50;

/// Examines the time between `from` and `to`. `struck` tells whether a fault began at `to`. The first quarter does
/// not count, since clients still look for their leaders.
pub(super) fn find(
    world: &World,
    scenario: &Scenario,
    history: &History,
    (from, to): (&Busy, &Busy),
    struck: bool,
) -> Option<OverloadRow> {
    let whole = to.at_ns.saturating_sub(from.at_ns);
    let from_ns = from.at_ns + whole / 4;
    let to_ns = to.at_ns;
    let within = |at: u64| (from_ns..to_ns).contains(&at);
    let offered = history.sends.iter().filter(|send| within(send.intended_ns)).count() as u64;
    let is_acknowledged = |outcome: SendOutcome| matches!(outcome, SendOutcome::Ok(_));
    let acked =
        history.sends.iter().filter(|send| is_acknowledged(send.outcome) && within(send.done_ns)).count() as u64;
    if to_ns - from_ns < SECOND || offered < ENOUGH || acked * 100 >= offered * 95 {
        return None;
    }
    let busy = |link: &(HostId, HostId)| to.links[link].saturating_sub(from.links.get(link).copied().unwrap_or(0));
    let busiest = to.links.keys().map(|link| (busy(link), *link)).max();
    let seconds = Seconds(to_ns - from_ns).as_f64();
    let row = OverloadRow {
        from_ns,
        to_ns,
        offered_per_s: offered as f64 / seconds,
        acked_per_s: acked as f64 / seconds,
        link: busiest.map(|(_, (from, to))| format!("{} -> {}", world.name(from), world.name(to))),
        link_busy_bp: busiest.map_or(0, |(busy, _)| (u128::from(busy) * 10_000 / u128::from(whole)) as u64),
        link_mbit_s: scenario.hardware.link.mbit_s,
        resource: to.meters.busiest(&from.meters),
    };
    // Requests that a fault left without a response are no overload.
    (row.is_certain() || !struck).then_some(row)
}
