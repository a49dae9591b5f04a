//! What logins, ACLs and quotas have done to the users of a simulated run.

use std::fmt;
use std::ops::Range;

use audit::{Checker, Hindered};
use history::counted;
use scenario::{Load, Scenario};
use serde::{Deserialize, Serialize};

use crate::format::duration;

/// A user that was held up at some time of the run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UserRow {
    pub user: String,
    pub failed_logins: u64,
    /// Requests with a denial.
    pub denied: u64,
    /// Requests with a wait.
    pub throttled: u64,
    pub mean_wait_ns: u64,
    /// Those that its loads write.
    #[serde(skip)]
    pub(crate) topics: Vec<String>,
    #[serde(skip)]
    pub(crate) waits: Vec<Range<u64>>,
}

impl UserRow {
    pub fn all(scenario: &Scenario, checkers: &[Box<dyn Checker>]) -> Vec<Self> {
        let users = checkers.iter().flat_map(|checker| checker.users());
        let rows = users.map(|(user, Hindered { failed_logins, denied, throttled, throttled_ns, waits, .. })| {
            let is_own =
                |load: &&Load| scenario.security.as_ref().is_some_and(|it| user == it.user_of(&load.name.value));
            let topics =
                scenario.loads.iter().filter(is_own).filter_map(Load::written).map(|it| it.value.clone()).collect();
            // A program chooses the name with which it tries to log in.
            let user = format!("{:.80}", user.escape_debug().to_string());
            Self {
                user,
                topics,
                waits,
                failed_logins,
                denied,
                throttled,
                mean_wait_ns: throttled_ns / throttled.max(1),
            }
        });
        rows.collect()
    }

    /// For how much of a time a quota held it back.
    pub(crate) fn waited_ns(&self, from_ns: u64, to_ns: u64) -> u64 {
        let later = self.waits[self.waits.partition_point(|it| it.end <= from_ns)..].iter();
        later.take_while(|it| it.start < to_ns).map(|it| it.end.min(to_ns) - it.start.max(from_ns)).sum()
    }
}

impl fmt::Display for UserRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let waits = format!("throttled by a quota, for {} on average", duration(self.mean_wait_ns));
        let parts = [
            (self.failed_logins, "login", "failed"),
            (self.denied, "request", "denied"),
            (self.throttled, "request", &waits),
        ];
        let parts =
            parts.iter().filter(|it| it.0 > 0).map(|(count, what, how)| format!("{} {how}", counted(*count, what)));
        write!(f, "user {}: {}", self.user, Vec::from_iter(parts).join("; "))
    }
}
