//! Why a group or a transaction could not go on in the end of a run.

use history::{Run, StuckClass};
use protocol::TopicPartition;

use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `progress` for one partition and its sends, and wherever `partition-not-recovered` is used. See
    /// [Overload](docs/internals/checks.md#overload).
    pub(crate) OVERLOAD: Exemption = "overload",
        "a required network link or machine was already saturated before any fault";
    /// Used by `all-owned`, `rebalance-ends`, `lso-advances`. Covers an unassigned partition, a consumer outside its
    /// group, and a hanging transaction. The item's partition or its coordinator's partition must be unwritable at the
    /// end of the run, or the coordinator must still be loading a log with a corrupt segment. Tested by
    /// `markers_wait_for_all_brokers`.
    PARTITION_NOT_RECOVERED: Exemption = "partition-not-recovered", "a required partition had not recovered";
    /// Used by `all-owned`, `rebalance-ends`, `lso-advances`. Covers an unassigned partition, a consumer outside its
    /// group, and a hanging transaction. Tested by `markers_wait_for_all_brokers`.
    CONTROLLERS_NOT_RECOVERED: Exemption = "controllers-not-recovered", "the controllers had not recovered";
}

/// The exemption for something that has not ended, and that `needs` some partitions to take records.
pub fn obstacle(run: &Run<'_>, needs: impl Fn(&TopicPartition) -> bool) -> Option<Reason> {
    let stuck = || run.stuck.iter().filter(|stuck| !stuck.in_core);
    if stuck().filter_map(|stuck| stuck.partition.as_ref()).chain(&run.halted).any(&needs) {
        Some(PARTITION_NOT_RECOVERED)
    } else if stuck().any(|stuck| stuck.partition.is_none() || stuck.class == StuckClass::NoQuorum) {
        Some(CONTROLLERS_NOT_RECOVERED)
    } else {
        let is_overloaded = run.may_be_overloaded_anywhere() || run.log_facts.overloaded.iter().any(needs);
        is_overloaded.then_some(OVERLOAD)
    }
}

/// Whether a partition of this internal topic may have the records of a group or a transactional id.
pub(crate) fn may_be_home(run: &Run<'_>, (topic, name): (&str, &str), partition: &TopicPartition) -> bool {
    let home = || run.homes.iter().find(|(of, home)| of == name && home.topic == topic);
    partition.topic == topic && home().is_none_or(|(_, home)| home == partition)
}
