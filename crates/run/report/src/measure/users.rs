//! How authentication, ACLs and quotas affected the principals of a simulated run.

use std::fmt;

use cluster_checks::UserAccessStats;
use collections::SortedMap;
use protocol::Str;
use serde::{Deserialize, Serialize};
use wording::counted;

use crate::text::format::duration;

/// A principal that was rejected or throttled at some time of the run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UserRow {
    pub user: String,
    pub failed_logins: u64,
    /// Requests that an ACL denied.
    pub denied: u64,
    /// Requests that a quota throttled.
    pub throttled: u64,
    pub mean_wait_ns: u64,
}

impl UserRow {
    pub fn all(users: SortedMap<Str, UserAccessStats>) -> Vec<Self> {
        let mut rows = Vec::new();
        for (user, UserAccessStats { failed_logins, denied, throttled, throttled_ns, .. }) in users {
            // The program under test chooses the user name, so the name is escaped and shortened.
            let user = format!("{:.80}", user.escape_debug().to_string());
            rows.push(Self { user, failed_logins, denied, throttled, mean_wait_ns: throttled_ns / throttled.max(1) });
        }
        rows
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
