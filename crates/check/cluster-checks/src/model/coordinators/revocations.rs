//! Detects when a coordinator removes a member (KIP-848) that has not revoked its partitions within its rebalance
//! timeout.

use std::time::Duration;

use collections::SortedMap;
use protocol::messages::{ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue};
use protocol::{Monotonic, Str};

use crate::disk::coordinator_log::LogRecord;
use crate::model::coordinators::table::{CoordinatorKey, KeyItem, RecordTable};

/// The coordinator starts the timer up to this long before it writes the assignment record.
const SLACK: Duration = Duration::from_millis(1);

/// The rebalance timers of one coordinator. All times are by that coordinator's monotonic clock.
pub struct Revocations {
    /// When the coordinator began to load. The timers of the members that it finds in the log start later.
    began_at: Monotonic,
    /// When the coordinator last wrote the assignment of each member.
    assignments_written_at: SortedMap<CoordinatorKey, Monotonic>,
}

impl Revocations {
    pub const fn new(began_at: Monotonic) -> Self {
        Self { began_at, assignments_written_at: SortedMap::new() }
    }

    /// Observes a record before `table` applies it. If the record removes a member whose revocation has timed out,
    /// returns the member id.
    pub(crate) fn observe_record(
        &mut self,
        table: &RecordTable,
        key: &CoordinatorKey,
        record: &LogRecord,
        now: Monotonic,
    ) -> Option<Str> {
        let KeyItem::CurrentAssignment(id) = &key.item else { return None };
        if record.value.is_some() {
            self.assignments_written_at.insert(key.clone(), now);
            return None;
        }

        let since = self.assignments_written_at.remove(key).unwrap_or(self.began_at);
        let assignment: ConsumerGroupCurrentMemberAssignmentValue = table.get(key)?;
        let member: ConsumerGroupMemberMetadataValue =
            table.get(&CoordinatorKey::new(&key.name, KeyItem::Member(id.clone())))?;
        let timeout = Duration::from_millis(member.rebalance_timeout_ms.try_into().ok()?);
        let has_timed_out = since + timeout <= now + SLACK;
        (!assignment.partitions_pending_revocation.is_empty() && has_timed_out).then(|| id.clone())
    }
}
