//! Ends faults and heals the cluster.

use runtime::Observation;

use crate::run::resolve::Sides;
use crate::run::timeline::driver::Driver;
use crate::run::timeline::state::{TICK, Todo};
use crate::scenario::Heal;

impl Driver<'_> {
    /// Ends a fault and starts its hosts again.
    pub(super) fn end(&mut self, index: usize) {
        if self.active[index].ended {
            return;
        }
        // A host that is still stopping cannot be started yet.
        if self.stopping.iter().any(|(_, of)| *of == index) {
            let later = self.now() + TICK.as_nanos() as u64;
            self.plan(later, Todo::End(index));
            return;
        }
        self.active[index].ended = true;
        self.tell_clients();
        self.processes_end(index);
        self.topics_end(index);
        self.faults[index].end_ns = self.now();
        for id in self.active[index].ids.clone() {
            self.world.heal(id);
        }
        let mattered = self.mattered(&self.active[index]);
        let now = self.now();
        self.with_watch(|watch| watch.budget.end(now, index, mattered));
        self.start_again(&self.active[index].down.clone());
        if self.faults[index].kind == "disk_full" && self.scenario.cluster.conduct().is_kafka() {
            self.restart(index);
        }
    }

    /// Starts the hosts that have stopped because of a fault.
    pub(super) fn restart(&mut self, index: usize) {
        self.bury();
        self.start_again(&self.faults[index].hosts.clone());
    }

    /// Starts hosts unless another fault keeps them down.
    pub(super) fn start_again(&mut self, hosts: &[String]) {
        for host in hosts {
            if !self.active.iter().any(|active| !active.ended && active.down.contains(host)) {
                self.cluster.start(host);
            }
        }
    }

    pub(super) fn heal(&mut self, heal: &Heal, links: Option<&Sides>) {
        self.heal_waiting(heal);
        for index in 0..self.active.len() {
            let span = &self.faults[index];
            let wanted = match heal {
                Heal::All => true,
                Heal::Label(label) => span.label == label.value,
                Heal::Link(_) => {
                    OF_LINKS.contains(&span.kind.as_str())
                        && links.is_some_and(|(from, to)| {
                            span.hosts.iter().all(|host| from.contains(host) || to.contains(host))
                        })
                }
            };
            if wanted {
                self.end(index);
            }
        }
    }

    /// Ends every fault and starts every host that is down. Returns when no host is stopping any more.
    pub async fn heal_all(&mut self) {
        self.todo.clear();
        self.stop_waiting();
        self.thaw_all();
        // A clean stop needs the other nodes, so these are healed first. Then the hosts that were stopping are
        // started again.
        for _ in 0..2 {
            for index in 0..self.active.len() {
                self.end(index);
            }
            // The checkers judge a stop that takes longer than a minute.
            self.await_stops(1_200).await;
            self.stopping.clear();
        }
        self.todo.clear();
        let names: Vec<String> = self.cluster.names().cloned().collect();
        for host in names {
            self.set_clock_right(&host);
            self.cluster.start(&host);
        }
        self.await_topics(1_200).await;
        self.world.observe(None, Observation::Note { what: "everything is healed".to_owned() });
    }
}

/// The faults that `heal` ends on a link.
const OF_LINKS: &[&str] = &["cut", "slow_link", "loss", "flap", "delay_messages", "late_message", "lost_message"];
