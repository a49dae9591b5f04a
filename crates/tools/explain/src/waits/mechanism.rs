//! Asks the module `mechanisms` to explain an interval, or those of its waits that the chain of causes explains poorly.

use std::ops::Range;
use std::slice;

use instrument::TimerKind;
use protocol::run_time::Time;

use crate::mechanisms::{self, Mechanism, Waiter};
use crate::played::RecordedRun;
use crate::setting::Setting;
use crate::waits::account::{Account, Attribution};
use crate::waits::interval::{Interval, Topic};
use crate::waits::reason::Reason;

/// Finds the mechanisms behind an interval, the most important first.
pub fn mechanisms_of(recorded: &RecordedRun, interval: &Interval) -> Vec<Mechanism> {
    find_mechanisms(recorded, interval, slice::from_ref(&interval.time)).pop().unwrap_or_default()
}

/// Adds a mechanism to each notable share whose reason is a fault, a client's timeout, or unknown. The longest wait of
/// a share is examined on behalf of the whole share.
pub(crate) fn add_to_shares(recorded: &RecordedRun, interval: &Interval, account: &mut Account) {
    let mut longest = Vec::new();
    for share in account.shares().iter().filter(|share| account.is_notable(share.length)) {
        let waits = account.waits.iter().filter(|wait| needs_mechanism(&wait.reason));
        longest.extend(waits.filter(|wait| wait.reason.name() == share.name).max_by_key(|wait| wait.length()));
    }
    if longest.is_empty() {
        return;
    }

    let parts = Vec::from_iter(longest.iter().map(|wait| wait.time.clone()));
    for (wait, found) in longest.into_iter().zip(find_mechanisms(recorded, interval, &parts)) {
        let Some(first) = found.first() else { continue };
        let label = Vec::from_iter(found.iter().take(2).map(Mechanism::label)).join(" and ");
        let attribution = match &wait.reason {
            Reason::Fault { .. } => Attribution::Fault(label),
            Reason::Timer { timer, .. } if timer.property == first.main_setting_key() => {
                Attribution::Timeout(first.name().to_owned())
            }
            Reason::Timer { .. } => Attribution::Timeout(first.label()),
            _ => Attribution::Untraced(label),
        };
        account.mechanisms.insert(wait.reason.name(), attribution);
    }
}

/// Whether a reason leaves open what the cluster was doing meanwhile.
fn needs_mechanism(reason: &Reason) -> bool {
    match reason {
        Reason::Fault { .. } => true,
        Reason::Timer { timer, setting: Some(Setting::Load { .. }), .. } => timer.kind == TimerKind::Timeout,
        _ => !reason.is_named(),
    }
}

/// Finds the mechanisms behind each of the `parts` of an interval. An outage is represented by the first record that
/// waited in it.
fn find_mechanisms(recorded: &RecordedRun, interval: &Interval, parts: &[Range<Time>]) -> Vec<Vec<Mechanism>> {
    let history = &recorded.evidence.history;
    let in_nanos = |time: &Range<Time>| time.start.0..time.end.0;
    let time = in_nanos(&interval.time);
    let waiter = match &interval.topic {
        Topic::Record { send, read } => {
            Waiter::Record { send: send.borrowed(), consumer: read.map(|read| history.reader_of(read.load)) }
        }
        Topic::Outage { partition, .. } => {
            let first = history.sends.iter().find(|send| send.partition == partition && send.done_ns > time.start);
            let Some(send) = first else { return Vec::new() };
            Waiter::Record { send, consumer: None }
        }
        Topic::Rebalance { group } => Waiter::Group(group),
    };
    mechanisms::find_for_wait(recorded, &waiter, &time, &Vec::from_iter(parts.iter().map(in_nanos)))
}
