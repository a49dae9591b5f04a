//! Decides whether the setting behind an expired timer belongs to the brokers or to a workload.

use history::LoadInfo;
use world::causes::EndedTimer;

use crate::setting::Setting;
use crate::waits::cause_index::CauseIndex;
use crate::waits::conditions::ChainMessage;
use crate::waits::reason::Reason;

/// The client properties that clients send to a broker, which then runs the timer on their behalf.
const SENT_BY_CLIENTS: [&str; 3] = ["session.timeout.ms", "max.poll.interval.ms", "fetch.max.wait.ms"];

/// Builds the reason for the time in which a timer was running. `messages` are the messages that followed from the
/// timer, the last one first. `waiting` is the workload whose interval is being explained.
pub(crate) fn reason_for_timer<'a>(
    run: &CauseIndex<'a>,
    ended: &EndedTimer,
    messages: &[ChainMessage],
    waiting: Option<&'a LoadInfo>,
) -> Reason {
    let EndedTimer { timer, host, .. } = *ended;
    let name = run.host_name(host);
    let Some(key) = timer.property else { return Reason::Timer { host: name, timer, setting: None, owner: "" } };

    // The first message that the timer's host exchanged afterwards shows for which client the timer ran.
    let peer = messages.iter().rev().find_map(|message| message.peer(host));
    let client = peer.and_then(|peer| run.workload_of(peer));
    let load = match run.workload_of(host) {
        // A client runs these timers, but gets their length from the broker.
        Some(_) if key.starts_with("group.consumer.") || key.starts_with("group.share.") => None,
        Some(own) => Some(own),
        None if key == "transaction.timeout.ms" => find_timed_out_workload(run, waiting),
        None if SENT_BY_CLIENTS.contains(&key) => client.or(waiting),
        None if key == "request.timeout.ms" => client,
        None => None,
    };

    let Some(load) = load else {
        return Reason::Timer { host: name, timer, setting: Some(Setting::Node { property: key }), owner: "" };
    };
    let owner = if load.produces { "the producer's" } else { "the consumer's" };
    Reason::Timer { host: name, timer, setting: Some(Setting::Load { load: load.name.clone(), key }), owner }
}

/// Guesses the workload whose transaction timed out. This is the `waiting` workload if it has an uncommitted
/// transaction, and otherwise the first workload that has one.
fn find_timed_out_workload<'a>(run: &CauseIndex<'a>, waiting: Option<&LoadInfo>) -> Option<&'a LoadInfo> {
    let history = &run.recorded.evidence.history;
    let mut found = None;
    for transaction in history.transactions.iter().filter(|it| it.committed_ns.is_none()) {
        let load = &history.loads[usize::from(transaction.load)];
        if found.is_none() || waiting.is_some_and(|it| it.name == load.name) {
            found = Some(load);
        }
    }
    found
}
