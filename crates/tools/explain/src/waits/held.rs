//! Finds the times in which a leader delayed its Produce response for a replica outside the ISR.
//!
//! A leader does not advance the high watermark past an unfenced replica that was caught up within
//! `replica.lag.time.max.ms`, even if that replica has left the ISR. No timer marks the end of this wait, so the chain
//! of causes only shows the producer's timeout.

use std::ops::Range;

use cluster_checks::event::Stamped;
use instrument::{Timer, TimerKind};
use protocol::run_time::Time;
use protocol::{NodeId, TopicPartition};
use report::measure::OUTAGE_NS;
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::focus::is_event_of;
use crate::setting::Setting;
use crate::waits::account::{Account, Wait};
use crate::waits::cause_index::CauseIndex;
use crate::waits::reason::Reason;

const REPLICA_LAG_TIMER: Timer =
    Timer::of(TimerKind::Silence, "replica.lag.time.max.ms", "a replica that left the ISR but was recently in sync");

/// If the producer's request timed out while the leader was waiting for a replica outside the ISR, replaces that part
/// of the timeout with the leader's wait in the breakdown.
pub(crate) fn reattribute_request_timeouts(run: &CauseIndex<'_>, partition: &TopicPartition, account: &mut Account) {
    if !account.waits.iter().any(is_request_timeout) {
        return;
    }
    let Some(hold) = find_stalled_high_watermark(run, partition, &account.time) else { return };

    for wait in std::mem::take(&mut account.waits) {
        let held = wait.time.start.max(hold.time.start)..wait.time.end.min(hold.time.end);
        if held.is_empty() || !is_request_timeout(&wait) {
            account.waits.push(wait);
            continue;
        }
        account.waits.push(Wait { time: wait.time.start..held.start, reason: wait.reason.clone() });
        account.waits.push(Wait { time: held.clone(), reason: hold.reason.clone() });
        account.waits.push(Wait { time: held.end..wait.time.end, reason: wait.reason });
    }
    account.waits.retain(|wait| !wait.time.is_empty());
}

fn is_request_timeout(wait: &Wait) -> bool {
    matches!(wait.reason, Reason::Timer { timer, .. } if timer.property == Some("request.timeout.ms"))
}

/// Finds the first period, longer than [`OUTAGE_NS`], in which the whole ISR had a record and the high watermark stayed
/// below that record.
fn find_stalled_high_watermark(run: &CauseIndex<'_>, partition: &TopicPartition, time: &Range<Time>) -> Option<Wait> {
    let traffic = run.recorded.evidence.traffic.iter().take_while(|event| event.at() <= time.end);
    let events: Vec<&Stamped> = traffic.filter(|event| is_event_of(event, partition)).collect();
    for (index, advance) in events.iter().enumerate() {
        if let Observation::HighWatermark { role: ReplicaRole::Leader, from, maximal_isr, .. } = &advance.what
            && advance.at_ns > time.start.0 + OUTAGE_NS
            && let Some(last_copy) = events[..index].iter().rfind(
                |event| matches!(event.what, Observation::Appended { base, last, .. } if (base..=last).contains(from)),
            )
            && advance.at_ns - last_copy.at_ns > OUTAGE_NS
        {
            // If the replica left the ISR after the append, the wait until then had another cause.
            let copied = last_copy.at()..advance.at();
            let last_change =
                run.milestones(copied.start, copied.end).iter().rfind(|event| is_event_of(event, partition));
            let time = last_change.unwrap_or(last_copy).at()..advance.at();
            if time.end.0 - time.start.0 > OUTAGE_NS
                && was_undisturbed(run, partition, maximal_isr, &copied)
                && has_unfenced_replica_outside_isr(run, partition, &time)
            {
                let setting = REPLICA_LAG_TIMER.property.map(|property| Setting::Node { property });
                let reason = Reason::Timer { host: advance.host.clone(), timer: REPLICA_LAG_TIMER, setting, owner: "" };
                return Some(Wait { time, reason });
            }
        }
    }
    None
}

/// Whether the ISR members kept their roles, and no fault affected them or the links between them.
fn was_undisturbed(run: &CauseIndex<'_>, partition: &TopicPartition, isr: &[NodeId], time: &Range<Time>) -> bool {
    let has_changed = run.milestones(time.start, time.end).iter().any(|event| match event.what {
        Observation::ReplicaRole { .. } => isr.contains(&event.node) && is_event_of(event, partition),
        Observation::ProcessEnded { .. } => isr.contains(&event.node),
        _ => false,
    });
    let mut effects = run.fault_effects(time.start, time.end).iter();
    !has_changed
        && !effects.any(|effect| isr.contains(&run.node_id(effect.from)) && isr.contains(&run.node_id(effect.to)))
}

/// Whether a replica outside the ISR was on a broker that was still unfenced at the end of this time.
fn has_unfenced_replica_outside_isr(run: &CauseIndex<'_>, partition: &TopicPartition, time: &Range<Time>) -> bool {
    let is_unfenced = |node: &NodeId| {
        let fencings = run.recorded.waits.fencings.iter().filter(|event| event.at() <= time.end);
        let states = fencings.filter_map(|event| match event.what {
            Observation::BrokerCommitted { broker, fenced, offset, .. } if broker == *node => Some((offset, fenced)),
            _ => None,
        });
        states.max().is_some_and(|(_, fenced)| !fenced)
    };

    for event in run.milestones(Time::ZERO, time.start).iter().rev().filter(|event| is_event_of(event, partition)) {
        if let Observation::PartitionCommitted { replicas, isr, .. } = &event.what {
            return replicas.iter().any(|node| !isr.contains(node) && is_unfenced(node));
        }
    }
    false
}
