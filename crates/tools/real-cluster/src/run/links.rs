//! What faults do to the messages that pass through the proxy. Nothing here waits.

use std::time::Duration;

use collections::SortedMap;
use protocol::ApiKey;
use protocol::run_time::{Time, nanos};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use scenario::{MessageTerm, NetworkAction, Sides};

/// One direction of a connection.
#[derive(Clone, Debug)]
pub(super) struct Direction {
    pub from: String,
    pub to: String,
    /// Whether it carries responses.
    pub is_response: bool,
    /// Whether the connection is to a controller's listener.
    pub is_controller: bool,
}

/// A fault that acts.
pub(super) struct Rule {
    pub action: NetworkAction,
    pub hosts: Vec<String>,
    pub sides: Option<Sides>,
    pub is_one_way: bool,
    pub since: Time,
    pub rng: ChaCha8Rng,
    /// How many messages its term has matched.
    pub matched: u64,
}

/// The faults of links by their indexes in the timeline.
#[derive(Default)]
pub(super) struct Links {
    pub rules: SortedMap<usize, Rule>,
    pub hits: SortedMap<usize, u64>,
    /// By sender and receiver: until when a link of limited bandwidth is busy.
    busy_until: SortedMap<(String, String), Time>,
}

impl Rule {
    fn is_on(&self, direction: &Direction) -> bool {
        let Some((from, to)) = &self.sides else {
            return self.hosts.contains(&direction.from) || self.hosts.contains(&direction.to);
        };
        from.contains(&direction.from) && to.contains(&direction.to)
            || !self.is_one_way && from.contains(&direction.to) && to.contains(&direction.from)
    }

    /// Counts a message if the term means it, and says whether it is its turn.
    fn picks(&mut self, term: &MessageTerm, nth: Option<u64>, direction: &Direction, api: Option<ApiKey>) -> bool {
        let is_listener = |api: ApiKey| direction.is_controller == (term.controller || !api.on_broker_listener());
        let is_api = match api {
            _ if term.apis.is_empty() => direction.is_controller || !term.controller,
            Some(api) => term.apis.contains(&api) && is_listener(api),
            None => false,
        };
        let is_meant = is_api && term.answers == direction.is_response;
        self.matched += u64::from(is_meant);
        is_meant && nth.is_none_or(|nth| nth == self.matched)
    }

    /// Whether it ends a connection whose requests go in this direction.
    pub fn resets(&self, direction: &Direction) -> bool {
        matches!(self.action, NetworkAction::ResetLink(_) | NetworkAction::ResetHosts(_)) && self.is_on(direction)
    }
}

impl Links {
    /// Whether a rule is true of a direction. Each one that is counts a hit if `counts` is set.
    fn any(&mut self, direction: &Direction, counts: bool, acts: impl Fn(&Rule) -> bool) -> bool {
        let mut does_any_act = false;
        for (index, rule) in &self.rules {
            if acts(rule) && rule.is_on(direction) {
                *self.hits.entry(*index).or_default() += u64::from(counts);
                does_any_act = true;
            }
        }
        does_any_act
    }

    pub fn refuses(&mut self, direction: &Direction) -> bool {
        self.any(direction, true, |rule| {
            matches!(rule.action, NetworkAction::RefuseConnections(_)) && rule.hosts.contains(&direction.to)
        })
    }

    /// Whether nothing passes now. `is_new`: whether the message that waits has not been asked about yet.
    pub fn holds(&mut self, direction: &Direction, now: Time, is_new: bool) -> bool {
        self.any(direction, is_new, |rule| match rule.action {
            NetworkAction::Cut(_) | NetworkAction::Isolate(_) => true,
            NetworkAction::Flap { every, .. } => (nanos(now - rule.since) / every).is_multiple_of(2),
            NetworkAction::Hang(_) => direction.is_response && rule.hosts.contains(&direction.from),
            _ => false,
        })
    }

    /// When a message arrives that is sent now. `None` if it is lost, with its connection.
    pub fn arrival(&mut self, direction: &Direction, api: Option<ApiKey>, bytes: usize, now: Time) -> Option<Time> {
        let mut arrival = now;
        let mut is_lost = false;
        for (index, rule) in self.rules.iter_mut().filter(|(_, rule)| rule.is_on(direction)) {
            match rule.action.clone() {
                NetworkAction::SlowLink { latency, jitter, mbit_s, .. } => {
                    let busy_until = self.busy_until.entry((direction.from.clone(), direction.to.clone())).or_default();
                    let transfer = Duration::from_nanos(mbit_s.map_or(0, |mbit_s| bytes as u64 * 8_000 / mbit_s));
                    *busy_until = now.max(*busy_until) + transfer;
                    let latency = latency.unwrap_or(0) + rule.rng.random_range(0..=jitter.unwrap_or(0));
                    arrival = arrival + (*busy_until - now) + Duration::from_nanos(latency);
                }
                NetworkAction::DelayMessages { share, by, .. } if rule.rng.random_range(0..1_000_000) < share => {
                    arrival = arrival + Duration::from_nanos(by);
                }
                NetworkAction::LateMessage { of, nth, by } if rule.picks(&of, nth, direction, api) => {
                    arrival = arrival + Duration::from_nanos(by);
                }
                NetworkAction::LostMessage { of, nth } if rule.picks(&of, nth, direction, api) => is_lost = true,
                _ => continue,
            }
            *self.hits.entry(*index).or_default() += 1;
        }
        if is_lost { None } else { Some(arrival) }
    }
}

#[cfg(test)]
mod tests {
    use scenario::Action;

    use super::*;

    fn links(fault: &str) -> Links {
        let plan = scenario::good(&format!(
            r#"schema = 2
name = "one"
about = "One fault."
cluster.brokers = 3
timeline.phases = [{{ name = "work", for = "20s" }}]
timeline.faults = [{{ at = "work", {fault} }}]
expect = {{}}"#
        ));
        let Action::Network(action) = plan.faults[0].action.clone() else { panic!("{fault}") };
        let sides = Some((vec!["b1".to_owned()], vec!["b2".to_owned()]));
        let rule = Rule {
            action,
            hosts: Vec::new(),
            sides,
            is_one_way: fault.contains("->"),
            since: Time::ZERO,
            rng: world::stream(1, ""),
            matched: 0,
        };
        Links { rules: [(0, rule)].into(), ..Links::default() }
    }

    fn direction(from: &str, to: &str) -> Direction {
        Direction { from: from.to_owned(), to: to.to_owned(), is_response: false, is_controller: false }
    }

    #[test]
    fn a_cut_in_one_direction_leaves_the_other() {
        let mut links = links(r#"cut = "b1 -> b2", for = "1s""#);
        let held = [("b1", "b2"), ("b2", "b1"), ("b1", "b3")]
            .map(|(from, to)| links.holds(&direction(from, to), Time::ZERO, true));
        assert_eq!((held, links.hits[&0]), ([true, false, false], 1));
    }

    #[test]
    fn messages_queue_on_a_slow_link() {
        let mut links = links(r#"slow_link = "b1 | b2", latency = "2ms", mbit_s = 8, for = "1s""#);
        let arrivals = [(); 2].map(|()| links.arrival(&direction("b2", "b1"), None, 1_000, Time::ZERO));
        assert_eq!(arrivals, [Some(Time(3_000_000)), Some(Time(4_000_000))]);
    }

    #[test]
    fn only_the_nth_message_of_its_api_is_lost() {
        let mut links = links(r#"lost_message = "Fetch requests b1 -> b2", nth = 2"#);
        let apis = [ApiKey::Fetch, ApiKey::Metadata, ApiKey::Fetch, ApiKey::Fetch];
        assert_eq!(
            apis.map(|api| links.arrival(&direction("b1", "b2"), Some(api), 1, Time::ZERO).is_some()),
            [true, true, false, true]
        );
    }
}
