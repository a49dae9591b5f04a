//! What faults do to the messages that pass through the proxy. Nothing here waits.

use std::collections::BTreeMap;

use protocol::ApiKey;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use scenario::{MessageTerm, NetworkAction, Sides};

/// One direction of a connection.
#[derive(Clone, Debug)]
pub(super) struct Way {
    pub from: String,
    pub to: String,
    /// Whether it carries responses.
    pub answers: bool,
    /// Whether the connection is to a controller's listener.
    pub is_controller: bool,
}

/// A fault that acts.
pub(super) struct Rule {
    pub action: NetworkAction,
    pub hosts: Vec<String>,
    pub sides: Option<Sides>,
    pub is_one_way: bool,
    pub since_ns: u64,
    pub rng: ChaCha8Rng,
    /// How many messages it has meant.
    pub meant: u64,
}

/// The faults of links by their indexes in the timeline.
#[derive(Default)]
pub(super) struct Links {
    pub rules: BTreeMap<usize, Rule>,
    pub hits: BTreeMap<usize, u64>,
    /// By sender and receiver: until when a link of limited bandwidth is busy.
    busy_ns: BTreeMap<(String, String), u64>,
}

impl Rule {
    fn is_on(&self, way: &Way) -> bool {
        let Some((from, to)) = &self.sides else {
            return self.hosts.contains(&way.from) || self.hosts.contains(&way.to);
        };
        from.contains(&way.from) && to.contains(&way.to)
            || !self.is_one_way && from.contains(&way.to) && to.contains(&way.from)
    }

    /// Counts a message if the term means it, and says whether it is its turn.
    fn picks(&mut self, term: &MessageTerm, nth: Option<u64>, way: &Way, api: Option<ApiKey>) -> bool {
        let is_listener = |api: ApiKey| way.is_controller == (term.controller || !api.on_broker_listener());
        let is_api = match api {
            _ if term.apis.is_empty() => way.is_controller || !term.controller,
            Some(api) => term.apis.contains(&api) && is_listener(api),
            None => false,
        };
        let is_meant = is_api && term.answers == way.answers;
        self.meant += u64::from(is_meant);
        is_meant && nth.is_none_or(|nth| nth == self.meant)
    }

    /// Whether it ends a connection whose requests go this way.
    pub fn resets(&self, way: &Way) -> bool {
        matches!(self.action, NetworkAction::ResetLink(_) | NetworkAction::ResetHosts(_)) && self.is_on(way)
    }
}

impl Links {
    /// Whether a rule is true of a way. Each one that is counts a hit if `counts` is set.
    fn any(&mut self, way: &Way, counts: bool, acts: impl Fn(&Rule) -> bool) -> bool {
        let acting = self.rules.iter().filter(|(_, rule)| acts(rule) && rule.is_on(way));
        acting.map(|(index, _)| *self.hits.entry(*index).or_default() += u64::from(counts)).count() > 0
    }

    pub fn refuses(&mut self, way: &Way) -> bool {
        self.any(way, true, |rule| {
            matches!(rule.action, NetworkAction::RefuseConnections(_)) && rule.hosts.contains(&way.to)
        })
    }

    /// Whether nothing passes now. `is_new`: whether the message that waits has not been asked about yet.
    pub fn holds(&mut self, way: &Way, now_ns: u64, is_new: bool) -> bool {
        self.any(way, is_new, |rule| match rule.action {
            NetworkAction::Cut(_) | NetworkAction::Isolate(_) => true,
            NetworkAction::Flap { every, .. } => (now_ns.saturating_sub(rule.since_ns) / every).is_multiple_of(2),
            NetworkAction::Hang(_) => way.answers && rule.hosts.contains(&way.from),
            _ => false,
        })
    }

    /// When a message arrives that is sent now. `None` if it is lost, with its connection.
    pub fn arrival(&mut self, way: &Way, api: Option<ApiKey>, bytes: usize, now_ns: u64) -> Option<u64> {
        let mut at_ns = Some(now_ns);
        for (index, rule) in self.rules.iter_mut().filter(|(_, rule)| rule.is_on(way)) {
            let delay = match rule.action.clone() {
                NetworkAction::SlowLink { latency, jitter, mbit_s, .. } => {
                    let busy_ns = self.busy_ns.entry((way.from.clone(), way.to.clone())).or_default();
                    *busy_ns = now_ns.max(*busy_ns) + mbit_s.map_or(0, |mbit_s| bytes as u64 * 8_000 / mbit_s);
                    Some(*busy_ns - now_ns + latency.unwrap_or(0) + rule.rng.random_range(0..=jitter.unwrap_or(0)))
                }
                NetworkAction::DelayMessages { share, by, .. } if rule.rng.random_range(0..1_000_000) < share => {
                    Some(by)
                }
                NetworkAction::LateMessage { of, nth, by } if rule.picks(&of, nth, way, api) => Some(by),
                NetworkAction::LostMessage { of, nth } if rule.picks(&of, nth, way, api) => None,
                _ => continue,
            };
            *self.hits.entry(*index).or_default() += 1;
            at_ns = at_ns.zip(delay).map(|(at_ns, delay)| at_ns.saturating_add(delay));
        }
        at_ns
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
            since_ns: 0,
            rng: world::stream(1, ""),
            meant: 0,
        };
        Links { rules: [(0, rule)].into(), ..Links::default() }
    }

    fn way(from: &str, to: &str) -> Way {
        Way { from: from.to_owned(), to: to.to_owned(), answers: false, is_controller: false }
    }

    #[test]
    fn a_cut_in_one_direction_leaves_the_other() {
        let mut links = links(r#"cut = "b1 -> b2", for = "1s""#);
        let held = [("b1", "b2"), ("b2", "b1"), ("b1", "b3")].map(|(from, to)| links.holds(&way(from, to), 0, true));
        assert_eq!((held, links.hits[&0]), ([true, false, false], 1));
    }

    #[test]
    fn messages_queue_on_a_slow_link() {
        let mut links = links(r#"slow_link = "b1 | b2", latency = "2ms", mbit_s = 8, for = "1s""#);
        let arrivals = [(); 2].map(|()| links.arrival(&way("b2", "b1"), None, 1_000, 0));
        assert_eq!(arrivals, [Some(3_000_000), Some(4_000_000)]);
    }

    #[test]
    fn only_the_nth_message_of_its_api_is_lost() {
        let mut links = links(r#"lost_message = "Fetch requests b1 -> b2", nth = 2"#);
        let apis = [ApiKey::Fetch, ApiKey::Metadata, ApiKey::Fetch, ApiKey::Fetch];
        assert_eq!(
            apis.map(|api| links.arrival(&way("b1", "b2"), Some(api), 1, 0).is_some()),
            [true, true, false, true]
        );
    }
}
