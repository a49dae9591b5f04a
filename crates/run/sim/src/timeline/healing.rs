//! The end of the timeline: nothing more is begun, and everything is healed.

use report::played::MissedFault;
use scenario_runner::{SkipReason, Target, faults};

use crate::timeline::driver::Driver;

impl Driver<'_> {
    /// Ends every fault and starts every host that is down. Returns when no host is stopping any more.
    pub(crate) async fn heal_all(&mut self) {
        self.timeline.cancel();
        self.stop_waiting();
        self.thaw_all();
        let names: Vec<String> = self.cluster.names().cloned().collect();
        // A clean stop needs the other nodes, so these are healed first. Then the hosts that were stopping are
        // started again.
        for _ in 0..2 {
            faults::end_all(self);
            self.finish_stops(&names).await;
        }
        self.release_all();
        self.timeline.cancel();
        for host in names {
            self.set_clock_right(&host);
            self.start_healed(&host);
        }
        // A node that still runs may exit for an earlier disk error while the topics are awaited.
        self.with_watch(|watch| watch.processes.note_final_start());
        // A request that changed a password or a right may have arrived after the one that undid it.
        for index in 0..self.timeline.faults.len() {
            self.enforce(index);
        }
        self.topics.are_faults_over = true;
        self.await_topics(1_200).await;
        self.note("everything is healed".to_owned());
    }

    /// Waits up to a minute for the hosts that are stopping. The checkers evaluate a stop that takes longer.
    async fn finish_stops(&mut self, hosts: &[String]) {
        for _ in 0..6 {
            if self.stopping.is_empty() {
                return;
            }
            // A stop may need a controller that has given up, or that has just finished its own stop.
            for host in hosts {
                if self.cluster.start(host) {
                    instrument::sometimes!("node_started_for_pending_stop");
                }
            }
            self.await_stops(200).await;
        }
        // No check sees into a traced node, so it is killed as its supervisor would do.
        for (host, _) in std::mem::take(&mut self.stopping) {
            if let Some(id) = self.cluster.id(&host)
                && self.cluster.traced.is_some()
            {
                self.world.stop(id, world::Stop::Kill);
            }
        }
    }

    /// The timeline is over. Records which faults have waited in vain.
    pub(super) fn stop_waiting(&mut self) {
        for line in self.with_watch(|watch| watch.triggers.forget(|_| true)) {
            let fault = &self.timeline.current_plan.faults[line].clone();
            let event = fault.on.as_ref().map_or_else(String::new, |trigger| trigger.event.value.to_string());
            if fault.within_budget {
                let refusal = SkipReason { reason: "event", why: format!("`{event}` did not happen") };
                let left_out = faults::leave_out(self, fault, fault.action.word().to_owned(), refusal);
                faults::record(&mut self.timeline, left_out);
            } else {
                let why = format!("waited for `{event}`, which did not happen");
                self.timeline.missed_faults.push(MissedFault { label: fault.label.clone(), why });
            }
        }
    }
}
