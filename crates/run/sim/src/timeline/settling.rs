//! `until = "settled"`: finds out when a failover is over, so that the rest of its phase would only idle.

use std::time::Duration;

use history::SendOutcome;
use history::hosts::host_of;
use protocol::NodeId;
use protocol::run_time::Time;
use report::measure::OUTAGE_NS;
use scenario::timers;

use crate::timeline::driver::Driver;

const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// A new controller starts the brokers' sessions afresh. A broker that does not find it is fenced one session later.
const QUIET_SESSIONS: u32 = 2;

impl Driver<'_> {
    pub(super) fn is_settled(&mut self) -> bool {
        let now = self.world.now();
        if now < self.settling.next_look {
            return false;
        }
        self.settling.next_look = now + LOOK_INTERVAL;

        if self.has_overdue_send(now) || self.timeline.has_planned_steps() || self.depends_on_stopped_node() {
            self.settling.unsettled_at = now;
        }

        let phase_start = Time(self.timeline.windows.last().map_or(0, |phase| phase.start_ns));
        let session = Duration::from_millis(timers::number(self.scenario, "broker.session.timeout.ms") as u64);
        now >= self.settling.unsettled_at.max(phase_start) + QUIET_SESSIONS * session
    }

    /// Whether a record has waited for so long that it is part of an outage.
    fn has_overdue_send(&mut self, now: Time) -> bool {
        let resolved = &mut self.settling.resolved_sends;
        let mut is_overdue = false;
        self.recorder.sends(|sends| {
            *resolved += sends.iter_from(*resolved).take_while(|it| it.outcome != SendOutcome::Unresolved).count();
            is_overdue = sends.get(*resolved).is_some_and(|oldest| oldest.intended_ns + OUTAGE_NS < now.0);
        });
        is_overdue
    }

    /// Whether a node that is down still leads the quorum or is in an ISR, or a partition has no leader.
    fn depends_on_stopped_node(&self) -> bool {
        let up = self.up();
        let is_down = |node: &NodeId| !up.contains(&host_of(*node));
        self.with_watch(|watch| {
            let mut partitions = watch.cluster.partitions.values();
            watch.cluster.controller.is_none_or(|(_, leader)| is_down(&leader))
                || partitions.any(|state| state.leader.is_none() || state.isr.iter().any(is_down))
        })
    }
}
