//! Follows which hosts and topics an event has met, for an injected bug that acts only on those.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedSet;
use history::hosts::original_of;
use injected_bugs::Occasion;
use protocol::NodeId;
use protocol::topics::TRANSACTIONS_TOPIC;
use runtime::Observation;
use runtime::observation::QuorumRole;
use world::HostId;

/// The name and the node of each host, by its number.
type Hosts = BTreeMap<u32, (Arc<str>, NodeId)>;

thread_local! {
    /// `None` unless the bug of the present run waits for an event.
    static MET: RefCell<Option<Met>> = const { RefCell::new(None) };
}

/// What the events of one kind have met.
struct Met {
    occasion: Occasion,
    hosts: SortedSet<HostId>,
    topics: SortedSet<String>,
    /// The host that has last become the quorum's leader.
    leader: Option<HostId>,
}

impl Met {
    fn new(occasion: Occasion) -> Self {
        Self { occasion, hosts: SortedSet::new(), topics: SortedSet::new(), leader: None }
    }

    fn observe(&mut self, host: Option<HostId>, what: &Observation, hosts: &Hosts) {
        let original = || original_of(&hosts.get(&host?.0)?.0);
        match (self.occasion, what) {
            (Occasion::Damage, Observation::DiskFault { error: false, .. }) => self.hosts.extend(host),
            // The disk of a duplicate broker is replaced too, by a copy.
            (Occasion::Wipe, Observation::DiskReplaced) if original().is_none() => self.hosts.extend(host),
            (Occasion::Twin, Observation::ProcessStarted) if original().is_some() => {
                self.hosts.extend(host);
                let found = hosts.iter().find(|(_, (name, _))| Some(&**name) == original());
                self.hosts.extend(found.map(|(number, _)| HostId(*number)));
            }
            (Occasion::Deletion, Observation::TopicDeleted { topic, .. }) => {
                self.topics.insert(topic.to_string());
            }
            (Occasion::Cut, Observation::Truncated { partition, from, to, .. })
                if partition.topic == TRANSACTIONS_TOPIC && to < from =>
            {
                self.hosts.extend(host);
            }
            (Occasion::Naming, Observation::QuorumState { role: QuorumRole::Leader, .. }) => self.leader = host,
            (Occasion::Naming, what) if cluster_checks::event::is_kraft_upgrade(what) => self.hosts.extend(self.leader),
            _ => {}
        }
    }

    fn includes(&self, host: Option<HostId>, item: Option<&str>) -> bool {
        host.is_some_and(|host| self.hosts.contains(&host)) || item.is_some_and(|topic| self.topics.contains(topic))
    }
}

/// Takes an event of the world.
pub fn observe(event: &world::Event, hosts: &Hosts) {
    MET.with_borrow_mut(|met| {
        if let Some(met) = met {
            met.observe(event.host, &event.what, hosts);
        }
    });
}

/// Returns what `run` returns. At its beginning no event has met anything.
pub fn during<T>(run: impl FnOnce() -> T) -> T {
    MET.set(injected_bugs::confine(acts).map(Met::new));
    let result = run();
    MET.set(None);
    result
}

fn acts(item: Option<&str>) -> bool {
    MET.with_borrow(|met| met.as_ref().is_some_and(|met| met.includes(world::running_host(), item)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hosts on which a bug acts after these events: b1 has damage, b2 a wipe and b3 a duplicate broker.
    fn hosts_met(occasion: Occasion) -> Vec<&'static str> {
        let names = ["b1", "b2", "b3", "b3-twin", "b4"];
        let hosts: Hosts = (0..).zip(names.map(|name| (Arc::from(name), NodeId::NONE))).collect();
        let disk_fault =
            |error| Observation::DiskFault { fault: runtime::DiskFaultKind::WriteError, path: String::new(), error };
        let mut met = Met::new(occasion);
        for (host, what) in [
            (0, disk_fault(false)),
            (1, Observation::DiskReplaced),
            (3, Observation::DiskReplaced),
            (3, Observation::ProcessStarted),
            (4, disk_fault(true)),
            (4, Observation::ProcessStarted),
        ] {
            met.observe(Some(HostId(host)), &what, &hosts);
        }
        (0..).zip(names).filter(|(host, _)| met.includes(Some(HostId(*host)), None)).map(|(_, name)| name).collect()
    }

    #[test]
    fn a_bug_acts_only_on_the_hosts_that_its_event_has_met() {
        assert_eq!(hosts_met(Occasion::Damage), ["b1"]);
        assert_eq!(hosts_met(Occasion::Wipe), ["b2"]);
        assert_eq!(hosts_met(Occasion::Twin), ["b3", "b3-twin"]);
    }
}
