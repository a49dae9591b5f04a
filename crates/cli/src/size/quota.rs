//! Whether a quota holds a surge back, and whether a larger size could make up for it.

use std::time::Duration;

use report::StoredResult;
use scenario::{Load, Scenario};

use super::pace::{Measurement, Pace};
use super::subject::{Subject, most_partitions};
use super::surge::Surge;

/// A user that brokers have throttled for much of a surge, and whose load has not kept up.
#[derive(Clone, PartialEq, Debug)]
pub struct ThrottledUser {
    pub user: String,
    pub load: String,
    topic: String,
    partitions: u32,
    brokers: u32,
}

impl ThrottledUser {
    pub fn of(surge: &Surge, measurement: &Measurement, result: &StoredResult) -> Option<Self> {
        let scenario: &Scenario = &surge.steady;
        let security = scenario.security.as_ref()?;
        let users = &result.usage.as_ref()?.users;
        let topic_of = |load: &Load| match measurement.pace() {
            Pace::WritersBehind => load.written().map(|topic| topic.value.clone()),
            Pace::ReadersBehind if surge.is_checked(load) => load.consumed().map(|topic| topic.value.clone()),
            _ => None,
        };
        for load in &scenario.loads {
            let user = security.user_of(&load.name.value);
            if let Some(topic) = topic_of(load)
                && let Some(row) = users.iter().find(|row| row.user == user)
                && Duration::from_nanos(row.throttled * row.mean_wait_ns) > measurement.length / 2
            {
                return Some(Self {
                    user: user.to_owned(),
                    load: load.name.value.clone(),
                    partitions: most_partitions(scenario, &topic),
                    brokers: scenario.cluster.brokers,
                    topic,
                });
            }
        }
        None
    }

    /// By what factor a larger size could raise the rate at most. A quota holds for each broker, and all clients of a
    /// user share it, so only a smaller share of the busiest broker helps.
    pub fn most_gain(&self, subject: &Subject) -> f64 {
        let share = f64::from(self.partitions.div_ceil(self.brokers)) / f64::from(self.partitions);
        match subject {
            Subject::Brokers => share * f64::from(self.partitions),
            Subject::Consumers { topic, .. } | Subject::Partitions { topic } if *topic == self.topic => {
                share * f64::from(self.brokers)
            }
            _ => 1.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_smaller_share_of_the_busiest_broker_makes_up_for_a_quota() {
        let gain = |subject: &Subject, partitions, brokers| {
            let topic = "jobs".to_owned();
            ThrottledUser { user: String::new(), load: String::new(), topic, partitions, brokers }.most_gain(subject)
        };
        let of_jobs = Subject::Partitions { topic: "jobs".to_owned() };
        assert_eq!([1, 2, 3, 4, 6].map(|partitions| gain(&of_jobs, partitions, 3)), [3.0, 1.5, 1.0, 1.5, 1.0]);
        assert_eq!(gain(&Subject::Partitions { topic: "other".to_owned() }, 1, 3), 1.0);
        assert_eq!([1, 2, 4, 8].map(|brokers| gain(&Subject::Brokers, 4, brokers)), [4.0, 2.0, 1.0, 1.0]);
    }
}
