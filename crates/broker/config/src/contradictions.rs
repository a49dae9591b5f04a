//! Values of properties that are valid one by one, and with which a node does not start.

use metadata::MetadataVersion;

use super::numbers::Numbers;

/// A value that does not go with that of another property.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Contradiction {
    pub name: &'static str,
    pub value: i64,
    /// The other property.
    pub other: &'static str,
    pub problem: String,
}

/// All contradictions. `is_given` says whether a property was set.
pub(crate) fn find(numbers: &Numbers, is_given: impl Fn(&str) -> bool) -> Vec<Contradiction> {
    let mut found = Vec::new();
    let name = "wavetank.eligible.leader.replicas.version";
    let other = "wavetank.metadata.version";
    let version = i16::try_from(numbers.metadata_version).ok().and_then(MetadataVersion::from_level);
    if version.is_some_and(|version| !version.has_elr()) && numbers.elr_version > 0 && is_given(name) {
        let problem = format!("they need `{other}` 23 (4.0-IV1)");
        found.push(Contradiction { name, value: numbers.elr_version, other, problem });
    }
    let other = "replica.fetch.wait.max.ms";
    for (name, value) in [
        ("replica.socket.timeout.ms", numbers.replica_socket_timeout_ms),
        ("replica.lag.time.max.ms", numbers.replica_lag_time_max_ms),
    ] {
        if value < numbers.replica_fetch_wait_max_ms {
            found.push(Contradiction { name, value, other, problem: format!("must be at least `{other}`") });
        }
    }
    found
}
