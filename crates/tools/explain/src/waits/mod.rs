//! Breaks an outage, a record's latency or a rebalance (an "interval") down into what it waited for.
//!
//! The simulator records for each event which earlier event caused it. This module follows those causes backwards.
//!
//! | module | contents |
//! |---|---|
//! | `interval` | selects the interval to explain |
//! | `ending` | finds the event that ended the interval |
//! | `walk` | follows the causes back from that event, and gives each part of the time a `reason` |
//! | `conditions` | finds what had to happen before a retry could succeed |
//! | `silence` | finds since when a host was unresponsive, if its failure detection started late |
//! | `timer_reason` | decides whether a timer's setting belongs to the brokers or to a workload |
//! | `held` | finds where a leader waited for a replica outside the ISR |
//! | `mechanism` | asks the module `mechanisms` about waits that the causes explain poorly |
//! | `account` | the resulting breakdown, and its one-line summary |
//! | `report` | adds the summary of each outage to a run's result |
//! | `cause_index` | an index of the run's causes and events |

mod account;
mod cause_index;
mod conditions;
mod ending;
mod held;
mod interval;
mod mechanism;
mod reason;
mod report;
mod silence;
mod timer_reason;
mod walk;

use sim::Detail;

use crate::played::{RecordedRun, RecordingOptions};
pub use account::{Account, Share, Wait};
use cause_index::CauseIndex;
pub use interval::{Choice, Interval, Slowest, Topic};
pub use mechanism::mechanisms_of;
pub use reason::Reason;
pub use report::name_in_result;

/// The maximum number of causes that a run keeps to explain one interval. They take about 400 MB.
const MAX_CAUSES: usize = 1 << 23;
/// The maximum number of frequent events and of messages that are kept with those causes.
const MAX_TRAFFIC_EVENTS: usize = 1 << 20;

/// Breaks an interval down into waits. If the run has not kept the causes of that time, the run is repeated.
pub fn account(recorded: &mut RecordedRun, interval: &Interval) -> Account {
    if !cause_index::are_causes_kept(&recorded.waits.causes, &interval.time) {
        let detail = Detail { most: MAX_TRAFFIC_EVENTS, until_ns: interval.time.end.0 + 1 };
        recorded.collect_evidence(RecordingOptions { causes: MAX_CAUSES, ..detail.into() });
    }
    walk::account(&CauseIndex::of(recorded), interval)
}
