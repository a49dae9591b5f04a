//! The properties that a scenario gives to its share groups, and the times that follow from them.

use std::time::Duration;

use collections::SortedMap;

use crate::derived::timers;
use crate::model::{Load, Scenario};

/// A number of a share group, with the properties of brokers that limit it.
pub(crate) struct GroupNumber {
    pub name: &'static str,
    pub least: &'static str,
    pub most: &'static str,
}

const LOCK: &str = "share.record.lock.duration.ms";
const RESET: &str = "share.auto.offset.reset";
const ISOLATION: &str = "share.isolation.level";

/// Those that the `config` of a load can have.
pub(crate) const NUMBERS: [GroupNumber; 5] = [
    GroupNumber {
        name: LOCK,
        least: "group.share.min.record.lock.duration.ms",
        most: "group.share.max.record.lock.duration.ms",
    },
    GroupNumber {
        name: "share.delivery.count.limit",
        least: "group.share.min.delivery.count.limit",
        most: "group.share.max.delivery.count.limit",
    },
    GroupNumber {
        name: "share.partition.max.record.locks",
        least: "group.share.min.partition.max.record.locks",
        most: "group.share.max.partition.max.record.locks",
    },
    GroupNumber {
        name: "share.session.timeout.ms",
        least: "group.share.min.session.timeout.ms",
        most: "group.share.max.session.timeout.ms",
    },
    GroupNumber {
        name: "share.heartbeat.interval.ms",
        least: "group.share.min.heartbeat.interval.ms",
        most: "group.share.max.heartbeat.interval.ms",
    },
];

/// Every property that a run may set for a group.
pub fn property_names() -> impl Iterator<Item = &'static str> {
    NUMBERS.iter().map(|number| number.name).chain([RESET, ISOLATION])
}

/// The properties of a load's share group.
pub fn properties(load: &Load) -> SortedMap<&'static str, String> {
    let mut properties = SortedMap::from([(RESET, "earliest".to_owned())]);
    if load.options.reads_committed {
        properties.insert(ISOLATION, "read_committed".to_owned());
    }
    for GroupNumber { name, .. } in NUMBERS {
        if let Some(value) = load.options.shape.config.get(name) {
            properties.insert(name, value.clone());
        }
    }
    properties
}

/// How long a queue may stand still in a whole cluster: a former member keeps its partitions for a session and its
/// records for a lock, and the others may wait for the responses of brokers that were gone.
pub fn standstill_bound(scenario: &Scenario) -> Duration {
    let longest = |name: &str| {
        let own = scenario.loads.iter().filter_map(|load| load.options.shape.number(name)).map(Duration::from_millis);
        own.fold(Duration::from_nanos(timers::ms(scenario, &format!("group.{name}"))), Duration::max)
    };
    let fetch_wait = scenario.loads.iter().map(|load| load.options.fetch_wait).max().unwrap_or(0);
    let requests = 2 * timers::request_timeout(scenario) + u64::from(scenario.cluster.brokers) * fetch_wait;
    INITIALIZATION_RETRY + longest(LOCK) + longest("share.session.timeout.ms") + Duration::from_nanos(requests)
}

/// After this time a group coordinator repeats an initialization of partitions that has no outcome.
const INITIALIZATION_RETRY: Duration = Duration::from_secs(30);
