//! Decides whether a quota slows a surge down, and whether a larger size could compensate for the quota.

use std::time::Duration;

use report::StoredResult;
use scenario::{Load, Scenario};

use super::pace::{Measurement, Pace};
use super::subject::{Subject, max_partitions};
use super::surge::Surge;

/// A user whom the brokers throttled for more than half of a surge's length, and whose workload fell behind.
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
                    partitions: max_partitions(scenario, &topic),
                    brokers: scenario.cluster.brokers,
                    topic,
                });
            }
        }
        None
    }

    /// The largest factor by which a larger size could raise the user's rate. A quota applies per broker, and all
    /// clients of a user share it. So a larger size helps only if it reduces the share of the partitions that the
    /// busiest broker leads.
    pub(crate) fn max_speedup(&self, subject: &Subject) -> f64 {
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
            ThrottledUser { user: String::new(), load: String::new(), topic, partitions, brokers }.max_speedup(subject)
        };
        let of_jobs = Subject::Partitions { topic: "jobs".to_owned() };
        assert_eq!([1, 2, 3, 4, 6].map(|partitions| gain(&of_jobs, partitions, 3)), [3.0, 1.5, 1.0, 1.5, 1.0]);
        assert_eq!(gain(&Subject::Partitions { topic: "other".to_owned() }, 1, 3), 1.0);
        assert_eq!([1, 2, 4, 8].map(|brokers| gain(&Subject::Brokers, 4, brokers)), [4.0, 2.0, 1.0, 1.0]);
    }
}
