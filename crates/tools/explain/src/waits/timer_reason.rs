//! Finds whose setting a timer has: that of the nodes, or that of a load.

use history::LoadInfo;
use world::causes::EndedTimer;

use crate::setting::Setting;
use crate::waits::conditions::Contact;
use crate::waits::past::Past;
use crate::waits::reason::Reason;

/// The properties of clients by which a broker sets a timer for them.
const SENT_BY_CLIENTS: [&str; 3] = ["session.timeout.ms", "max.poll.interval.ms", "fetch.max.wait.ms"];

/// `contacts` are the messages that followed from the timer, the last one first. `waiting` is the load whose interval
/// it is.
pub fn of<'a>(past: &Past<'a>, ended: &EndedTimer, contacts: &[Contact], waiting: Option<&'a LoadInfo>) -> Reason {
    let EndedTimer { timer, host, .. } = *ended;
    let name = past.name(host);
    let Some(key) = timer.property else { return Reason::Timer { host: name, timer, setting: None, owner: "" } };
    let peer = contacts.iter().rev().find_map(|contact| contact.peer(host));
    let client = peer.and_then(|peer| past.load(peer));
    let load = match past.load(host) {
        Some(_) if key.starts_with("group.consumer.") || key.starts_with("group.share.") => None,
        Some(own) => Some(own),
        None if key == "transaction.timeout.ms" => transactional(past, waiting),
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

/// The load whose transaction has timed out: the one that waits if it writes any, and else one that has left one open.
fn transactional<'a>(past: &Past<'a>, waiting: Option<&LoadInfo>) -> Option<&'a LoadInfo> {
    let history = &past.played.evidence.history;
    let mut found = None;
    for transaction in history.transactions.iter().filter(|it| it.committed_ns.is_none()) {
        let load = &history.loads[usize::from(transaction.load)];
        if found.is_none() || waiting.is_some_and(|it| it.name == load.name) {
            found = Some(load);
        }
    }
    found
}
