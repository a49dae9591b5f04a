//! Tells when a coordinator removes a member (KIP-848) that has not given up partitions for its rebalance timeout.

use std::time::Duration;

use collections::SortedMap;
use protocol::messages::{ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue};
use protocol::{Monotonic, Str};

use crate::disk::coordinator_log::LogRecord;
use crate::model::coordinators::table::{Item, Key, Table};

/// A timer begins a moment before its record is written.
const SLACK: Duration = Duration::from_millis(1);

/// The times are those of one coordinator's clock.
pub struct Revocations {
    /// When it began to read its log. The timers of the members that it finds there begin later.
    began: Monotonic,
    /// When it last wrote the assignment of each member.
    written: SortedMap<Key, Monotonic>,
}

impl Revocations {
    pub const fn new(began: Monotonic) -> Self {
        Self { began, written: SortedMap::new() }
    }

    /// Takes a record that `table` does not have yet. Returns the id of such a member, if the record removes one.
    pub fn wrote(&mut self, table: &Table, key: &Key, record: &LogRecord, now: Monotonic) -> Option<Str> {
        let Item::Assignment(id) = &key.item else { return None };
        if record.value.is_some() {
            self.written.insert(key.clone(), now);
            return None;
        }
        let since = self.written.remove(key).unwrap_or(self.began);
        let assignment: ConsumerGroupCurrentMemberAssignmentValue = table.get(key)?;
        let member: ConsumerGroupMemberMetadataValue = table.get(&Key::new(&key.name, Item::Member(id.clone())))?;
        let timeout = Duration::from_millis(member.rebalance_timeout_ms.try_into().ok()?);
        (!assignment.partitions_pending_revocation.is_empty() && since + timeout <= now + SLACK).then(|| id.clone())
    }
}
