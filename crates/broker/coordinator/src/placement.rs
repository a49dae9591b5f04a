//! Which coordinator has a group, a transactional id or the state of a share-partition.

use protocol::Uuid;

/// The partition of `__consumer_offsets` that has the records of a group: Java's hash of the name, without its sign.
/// The partitions of `__transaction_state` have transactional ids by the same rule.
pub fn partition_of(group: &str, partitions: i32) -> i32 {
    let hash = group.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // The least number has no positive counterpart, and counts as 0.
    hash.checked_abs().unwrap_or(0) % partitions.max(1)
}

/// The key of a share-partition in FindCoordinator.
pub fn share_key(group: &str, topic: Uuid, partition: i32) -> String {
    format!("{group}:{topic}:{partition}")
}

#[cfg(test)]
mod tests {
    use super::partition_of;

    /// Apache Kafka 4.3.1 looks for these groups in these of 50 partitions.
    #[test]
    fn a_group_is_where_kafka_looks_for_it() {
        let partitions =
            ["billing", "bench", "g", "connect-x", "polygenelubricants"].map(|group| partition_of(group, 50));
        assert_eq!(partitions, [9, 32, 3, 3, 0]);
    }
}
