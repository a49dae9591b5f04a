//! The model of a topic's configuration and size.
//!
//! A broker may lag behind the controller for any time. So each change also sets [`STAMP`] to its own number, and a
//! broker that shows a stamp must show exactly what the topic had with that change.

use std::collections::BTreeMap;

use protocol::run_time::Time;
use runtime::surprise::Excuse;

use crate::verdict::{Unless, Verdict, demand, same};

history_checks::rules! {
    TOPIC_CONFIG = "api-conduct/topic-config", "a topic's configuration does not match the acknowledged changes",
        tags: [ClientHarm];
    PARTITION_COUNT = "api-conduct/partition-count",
        "a topic's partition count does not match the acknowledged changes", tags: [ClientHarm];
}

/// The property that has the number of the last change, above a size that no log reaches.
pub const STAMP: &str = "retention.bytes";
const FIRST_STAMP: usize = 1 << 30;

/// What may let a controller do or say something else than the order of the requests demands.
pub(crate) const DECIDED: &[Excuse] = &[Excuse::RepeatedForward, Excuse::LateRequest, Excuse::FormerLeader];

/// The operations of IncrementalAlterConfigs.
pub const SET: i8 = 0;
pub const DELETE: i8 = 1;
pub const APPEND: i8 = 2;
pub const SUBTRACT: i8 = 3;

/// The properties that a topic sets itself, without empty lists.
pub type Configs = BTreeMap<String, String>;

/// An operation on a property.
pub struct Change {
    pub name: &'static str,
    pub operation: i8,
    pub value: String,
}

pub struct Model {
    pub partitions: i32,
    /// The configuration after each change, and the number of partitions then.
    history: Vec<(Configs, i32)>,
    /// When the topic was asked for.
    pub since: Time,
}

impl Model {
    pub const fn new(partitions: i32, since: Time) -> Self {
        Self { partitions, history: Vec::new(), since }
    }

    /// The change that stamps the next one.
    pub fn stamp(&self) -> Change {
        Change { name: STAMP, operation: SET, value: (FIRST_STAMP + self.history.len()).to_string() }
    }

    /// Changes were acknowledged. If they `replace`, all other properties are gone.
    pub fn alter(&mut self, changes: &[Change], replace: bool) {
        let mut configs = match self.history.last() {
            Some((last, _)) if !replace => last.clone(),
            _ => Configs::default(),
        };
        for Change { name, operation, value } in changes {
            let before = configs.remove(*name).unwrap_or_default();
            let mut items: Vec<&str> = before.split(',').filter(|item| !item.is_empty()).collect();
            match *operation {
                SET => items = vec![value],
                APPEND if !items.contains(&&**value) => items.push(value),
                APPEND => {}
                SUBTRACT => items.retain(|item| item != value),
                _ => items.clear(),
            }
            configs.extend((!items.is_empty()).then(|| ((*name).to_owned(), items.join(","))));
        }
        self.history.push((configs, self.partitions));
    }

    fn stamped(&self, shown: &Configs) -> Option<&(Configs, i32)> {
        self.history.get(shown.get(STAMP)?.parse::<usize>().ok()?.checked_sub(FIRST_STAMP)?)
    }

    /// Checks the configuration that a broker shows.
    pub fn shows(&self, shown: &Configs) -> Verdict {
        let expected = self.stamped(shown).or(self.history.last()).map(|(configs, _)| configs);
        same(&Some(shown), &expected, TOPIC_CONFIG).unless(DECIDED, self.since)
    }

    /// Checks the number of partitions at a broker that has shown this configuration before.
    pub fn counts(&self, shown: &Configs, count: i32) -> Verdict {
        let range = self.stamped(shown).map_or(0, |(_, least)| *least)..=self.partitions;
        demand(range.contains(&count), PARTITION_COUNT, format_args!("from {} to {}", range.start(), range.end()))
            .unless(DECIDED, self.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_may_lag_but_shows_what_belongs_to_its_stamp() {
        let mut model = Model::new(1, Time::ZERO);
        let change = |operation, value: &str| Change { name: "list", operation, value: value.to_owned() };
        model.alter(&[model.stamp(), change(APPEND, "a")], false);
        model.partitions = 3;
        model.alter(&[model.stamp(), change(APPEND, "b")], false);
        model.alter(&[model.stamp(), change(SUBTRACT, "a")], false);
        let shown = |stamp: usize, list: &str| {
            Configs::from([(STAMP.into(), (FIRST_STAMP + stamp).to_string()), ("list".into(), list.into())])
        };
        let all = [shown(0, "a"), shown(1, "a,b"), shown(2, "b"), shown(1, "a"), shown(3, "b")];
        assert_eq!(all.map(|shown| model.shows(&shown).is_ok()), [true, true, true, false, false]);
        assert_eq!([1, 3, 4].map(|count| model.counts(&shown(1, ""), count).is_ok()), [false, true, false]);
    }
}
