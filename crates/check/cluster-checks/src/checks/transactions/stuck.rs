//! The exemption for a follower that cannot fetch a transaction marker, because an earlier segment on its leader is
//! corrupt.

use std::ops::Range;

use history::hosts::partition_of_file;
use history_checks::Reason;
use protocol::{Offset, TopicPartition};

use crate::disk::parsed::silent_damage;
use crate::host_disk::HostDisk;
use crate::model::Model;

history_checks::reasons! {
    /// Used by `lso-advances`. Covers one open transaction of a follower. The transaction's marker must be committed
    /// beyond the end of the follower's log.
    MARKER_BEHIND_CORRUPT_SEGMENT: Exemption = "marker-behind-corrupt-segment",
        "a corrupt segment on the leader keeps the follower from fetching the transaction marker";
}

/// Returns an exemption for a transaction that is still open in a replica's log. `open` reaches from the transaction's
/// first batch to the end of that log.
pub(crate) fn why_no_marker(
    model: &Model,
    disks: &[HostDisk],
    partition: &TopicPartition,
    producer: i64,
    open: Range<Offset>,
) -> Option<Reason> {
    let mut later_batches = model.committed_log(partition)?.committed_from(open.start.plus(1));
    let ((marker, _), _) = later_batches.find(|(_, batch)| batch.marker_producer() == Some(producer))?;
    if marker < open.end {
        return None;
    }

    // The marker is committed, but the replica lacks it. Find the leader's segment from which the replica fetches next.
    let leader = disks.iter().find(|disk| Some(disk.node) == model.leader(partition))?;
    let segment_base = |path: &str| {
        let name = path.strip_suffix(".log").filter(|it| partition_of_file(it).as_ref() == Some(partition))?;
        name.rsplit('/').next()?.parse().ok().map(Offset)
    };
    let segment = leader.files.keys().filter_map(|path| segment_base(path)).filter(|base| *base <= open.end).max()?;
    let is_damaged = silent_damage(leader).any(|damage| segment_base(&damage.path) == Some(segment));
    is_damaged.then_some(MARKER_BEHIND_CORRUPT_SEGMENT)
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use protocol::{LeaderEpoch, NodeId};
    use runtime::observation::{ProducerBatch, ReplicaRole};
    use runtime::{Damage, Observation};

    use super::*;
    use crate::event::Stamped;

    /// Node 1 leads, appends one batch for each producer id and sequence number, and commits the offsets below
    /// `committed`.
    fn append_and_commit(model: &mut Model, batches: &[(i64, i32)], committed: i64) {
        let mut observe = |what| {
            model.observe(&Stamped { id: 0, at_ns: 0, host: "b1".into(), node: NodeId(1), cause: 0, what }, |_| {})
        };
        let role = ReplicaRole::Leader;
        let leader_epoch = LeaderEpoch(0);
        let start = Offset::ZERO;
        observe(Observation::ReplicaRole {
            partition: orders(),
            role,
            leader_epoch,
            log_end_offset: start,
            high_watermark: start,
            epoch_start: start,
        });
        for (base, &(id, base_sequence)) in (0..).map(Offset).zip(batches) {
            let producer = Some(ProducerBatch { id, epoch: 0, base_sequence });
            observe(Observation::Appended { partition: orders(), base, last: base, leader_epoch, crc: 0, producer });
        }
        observe(Observation::HighWatermark {
            partition: orders(),
            role,
            leader_epoch,
            from: start,
            to: Offset(committed),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        });
    }

    /// Producer 7 has records at the offsets 0 to 4 and a marker at 5, and segments begin at 0, 2 and 4. The follower's
    /// log ends at `end`, and the file `path` on `node` is corrupt.
    fn is_exempted(producer: i64, end: i64, committed: i64, (node, path): (i32, &str)) -> bool {
        let mut model = Model::default();
        append_and_commit(&mut model, &[0, 1, 2, 3, 4, -1].map(|sequence| (7, sequence)), committed);
        let files = [0, 2, 4].map(|base| (format!("orders-0/{base}.log"), Default::default())).into();
        let damage = vec![Damage { path: path.to_owned(), from: 0, to: 1, fault: runtime::DiskFaultKind::BitRot }];
        let disk = HostDisk { host: format!("b{node}").into(), node: NodeId(node), files, damage };
        why_no_marker(&model, &[disk], &orders(), producer, Offset(0)..Offset(end)).is_some()
    }

    #[test]
    fn a_missing_marker_is_exempted_only_if_the_leaders_segment_at_the_fetch_offset_is_corrupt() {
        let damage = (1, "orders-0/2.log");
        assert_eq!([1, 2, 3, 4].map(|end| is_exempted(7, end, 6, damage)), [false, true, true, false]);
        assert_eq!([5, 6].map(|end| is_exempted(7, end, 6, (1, "orders-0/4.log"))), [true, false]);
        assert!(!is_exempted(8, 2, 6, damage), "the marker is another producer's");
        assert!(!is_exempted(7, 2, 5, damage), "the marker is not committed");
        for other in [(2, "orders-0/2.log"), (1, "orders-1/2.log"), (1, "orders-0/2.index")] {
            assert!(!is_exempted(7, 2, 6, other), "{other:?}");
        }
    }
}
