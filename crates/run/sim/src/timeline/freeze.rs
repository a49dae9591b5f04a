//! Freezes and thaws hosts: a core is healed while all other hosts stay as they are, or are frozen.

use std::collections::BTreeSet;

use collections::SortedSet;
use history::hosts::node_id;
use rand::{Rng, RngExt};
use runtime::{Observation, lock};
use scenario::FaultKind;
use scenario_runner::faults::{self, TICK};
use world::{ClockSetting, Fault, NetworkFault, ProcessFault, Stop};

use crate::timeline::driver::Driver;
use scenario_runner::budget::{Harm, Impact};

/// The first budget key of frozen hosts. Faults have lower keys.
const FROM: usize = 1_000_000;

/// How many ticks a clean stop may take before the process is killed: 10 s.
const MAX_TICKS: u32 = 200;

impl Driver<'_> {
    /// Cancels all planned faults and undoes changes to topics. Returns when no host is stopping. A process that
    /// cannot stop cleanly, for example without a controller, is killed after a while, as an operator would do.
    pub async fn quiet(&mut self) {
        self.timeline.cancel();
        self.stop_waiting();
        for index in 0..self.timeline.faults.len() {
            self.topics_end(index);
        }
        self.topics.are_faults_over = true;
        self.await_topics(MAX_TICKS).await;
        self.await_stops(MAX_TICKS).await;
        for (host, _) in std::mem::take(&mut self.stopping) {
            if let Some(id) = self.cluster.id(&host) {
                self.world.stop(id, Stop::Kill);
            }
        }
    }

    /// Waits until no host is stopping, for at most this number of ticks.
    pub(super) async fn await_stops(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.reap_stopped();
            if self.stopping.is_empty() {
                break;
            }
            self.world.sleep(TICK).await;
        }
    }

    /// Freezes the running hosts outside the core, then heals the core. Returns the state of the other hosts.
    pub(crate) fn heal_core(&mut self, core: &SortedSet<String>, rng: &mut impl Rng) -> Vec<(String, &'static str)> {
        let rest: Vec<String> = self.cluster.names().filter(|host| !core.contains(*host)).cloned().collect();
        // A duplicate broker would take the id of a frozen node, which would exit after everything is healed. The end
        // of a bad start would restart one.
        for index in 0..self.timeline.faults.len() {
            if let Some(FaultKind::Twin | FaultKind::BadStart) =
                FaultKind::named(&self.timeline.faults[index].span.kind)
            {
                faults::end(self, index);
            }
        }
        let mut became = Vec::new();
        for host in rest {
            // A pause does not count, because it ends with its process.
            let is_isolated = self.timeline.faults.iter().any(|scenario_runner::BegunFault { span, ended, .. }| {
                let of_the_rest = span.hosts.iter().all(|host| !core.contains(host));
                !ended && of_the_rest && span.is(FaultKind::Isolate) && span.hosts.contains(&host)
            });
            let how = match (self.cluster.is_up(&host), is_isolated) {
                (false, _) => "down",
                (true, true) => "isolate",
                (true, false) => self.freeze(&host, rng),
            };
            became.push((host, how));
        }
        for index in 0..self.timeline.faults.len() {
            if self.timeline.faults[index].span.hosts.iter().any(|host| core.contains(host)) {
                // Hosts outside the core stay down.
                self.timeline.faults[index].down.retain(|host| core.contains(host));
                faults::end(self, index);
            }
        }
        self.release_all();
        for host in core {
            self.set_clock_right(host);
            self.start_healed(host);
        }
        let list = core.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        self.world.observe(None, Observation::Note { what: format!("the core is healed: {list}") });
        became
    }

    /// Adds a host to the core.
    pub(crate) fn thaw(&mut self, host: &str) {
        let now = self.now();
        for (number, (of, id)) in self.frozen.iter_mut().enumerate() {
            if of == host
                && let Some(id) = id.take()
            {
                self.world.heal(id);
                let mut watch = lock(&self.watch);
                watch.budget.end(now, FROM + number, true);
            }
        }
        for index in 0..self.timeline.faults.len() {
            if self.timeline.faults[index].span.hosts.iter().any(|of| of == host) {
                self.timeline.faults[index].down.retain(|of| of == host);
                faults::end(self, index);
            }
        }
        self.set_clock_right(host);
        self.start_healed(host);
        self.world.observe(None, Observation::Note { what: format!("{host} is looked after") });
    }

    fn freeze(&mut self, host: &str, rng: &mut impl Rng) -> &'static str {
        let Some(id) = self.cluster.id(host) else { return "down" };
        let corrupt = self.with_watch(|watch| watch.budget.is_corrupt(node_id(host)));
        // A process would cut a damaged log when it opens it. That is left for the end.
        let (how, fault) = match rng.random_range(0..if corrupt { 2 } else { 3 }) {
            0 => ("isolate", Fault::from(NetworkFault::Isolate(id))),
            1 => ("pause", Fault::from(ProcessFault::Pause(id))),
            _ => ("kill", Fault::from(ProcessFault::Kill(id))),
        };
        self.hold(host, "frozen", fault, None);
        how
    }

    /// Stops a node before its disk is replaced.
    pub fn take_down(&mut self, host: &str) {
        if let Some(id) = self.cluster.id(host)
            && self.cluster.is_up(host)
        {
            self.hold(host, "replaced", Fault::from(ProcessFault::Kill(id)), None);
        }
    }

    /// Keeps a host away until it is thawed, with further harm to its data if there is any.
    fn hold(&mut self, host: &str, label: &str, fault: Fault, harm: Option<Harm>) {
        let node = node_id(host);
        let harm = harm.map(|harm| (node, harm)).into_iter().collect();
        let impact = Impact { away: BTreeSet::from([node]), harm, ..Impact::default() };
        let now = self.now();
        let key = FROM + self.frozen.len();
        self.with_watch(|watch| watch.budget.begin(now, key, &impact));
        let id = self.world.apply_as(label.to_owned(), fault);
        self.frozen.push((host.to_owned(), Some(id)));
    }

    /// Corrects a wall clock.
    pub(super) fn set_clock_right(&self, host: &str) {
        if let Some(id) = self.cluster.id(host) {
            self.world.set_clock(id, ClockSetting::default());
        }
    }

    /// Replaces a damaged disk by an empty one.
    pub fn replace_disk(&mut self, host: &str) {
        let Some(id) = self.cluster.id(host) else { return };
        self.hold(host, "replaced", Fault::from(ProcessFault::Wipe(id)), Some(Harm::Wiped));
        self.thaw(host);
    }

    /// Thaws all hosts.
    pub(super) fn thaw_all(&mut self) {
        for host in self.frozen.iter().map(|(host, _)| host.clone()).collect::<Vec<_>>() {
            self.thaw(&host);
        }
    }
}
