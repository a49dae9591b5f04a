//! Why a group or a transaction could not go on in the end of a run.

use history::{Run, StuckClass};
use protocol::TopicPartition;

use crate::reason::Reason;

pub(crate) const OVERLOAD: Reason = Reason::excuse("it depends on a link or machine that was full before any fault");

/// The excuse for something that has not ended, and that `needs` some partitions to take records.
pub fn obstacle(run: &Run<'_>, needs: impl Fn(&TopicPartition) -> bool) -> Option<&'static str> {
    let stuck = || run.stuck.iter().filter(|stuck| !stuck.in_core);
    if stuck().filter_map(|stuck| stuck.partition.as_ref()).chain(&run.halted).any(&needs) {
        Some("a partition that it needs had not recovered")
    } else if stuck().any(|stuck| stuck.partition.is_none() || stuck.class == StuckClass::NoQuorum) {
        Some("the controllers had not recovered")
    } else {
        let is_overloaded = run.may_be_overloaded_anywhere() || run.log_facts.overloaded.iter().any(needs);
        is_overloaded.then_some(OVERLOAD.why)
    }
}

/// Whether a partition of this internal topic may have the records of a group or a transactional id.
pub(crate) fn may_be_home(run: &Run<'_>, (topic, name): (&str, &str), partition: &TopicPartition) -> bool {
    let home = || run.homes.iter().find(|(of, home)| of == name && home.topic == topic);
    partition.topic == topic && home().is_none_or(|(_, home)| home == partition)
}
