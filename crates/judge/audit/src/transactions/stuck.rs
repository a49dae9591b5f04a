//! A replica that cannot get a marker: an election took it, or the leader cannot read the records before it.

use std::ops::Range;

use history::hosts::partition_of_file;
use protocol::{Offset, TopicPartition};

use crate::disk::parsed::unreported;
use crate::groups::lost::Lost;
use crate::run_end::HostDisk;

/// The excuse for a transaction that is `open` from its first batch to the end of a replica's log.
pub fn why_no_marker(
    lost: &Lost,
    disks: &[HostDisk],
    partition: &TopicPartition,
    producer: i64,
    open: Range<Offset>,
) -> Option<&'static str> {
    if lost.has_lost_marker(partition, open.start) {
        return Some("an election took the committed marker of the batch");
    }
    lost.next_marker(partition, producer, open.start).filter(|marker| *marker >= open.end)?;
    let leader = disks.iter().find(|disk| Some(disk.node) == lost.leader(partition))?;
    let base = |path: &str| {
        let name = path.strip_suffix(".log").filter(|it| partition_of_file(it).as_ref() == Some(partition))?;
        name.rsplit('/').next()?.parse().ok().map(Offset)
    };
    let segment = leader.files.keys().filter_map(|path| base(path)).filter(|base| *base <= open.end).max()?;
    let is_damaged = unreported(leader).any(|damage| base(&damage.path) == Some(segment));
    is_damaged.then_some("the follower's log ends in a damaged segment of its leader, which has the marker")
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use protocol::{LeaderEpoch, NodeId};
    use runtime::observation::{ProducerBatch, ReplicaRole};
    use runtime::{Damage, Observation};

    use super::*;
    use crate::event::Stamped;

    /// Node 1 cuts its log, leads, appends a batch for each producer and sequence number, and commits.
    fn lead(lost: &mut Lost, epoch: u8, cut: i64, batches: &[(i64, i32)], committed: i64) {
        let at_ns = epoch.into();
        let mut observe =
            |what| lost.observe(&Stamped { id: 0, at_ns, host: "b1".into(), node: NodeId(1), cause: 0, what });
        let role = ReplicaRole::Leader;
        let leader_epoch = LeaderEpoch(epoch.into());
        let start = Offset(cut);
        observe(Observation::Truncated { partition: orders(), from: start, to: start, leader_epoch });
        observe(Observation::ReplicaRole {
            partition: orders(),
            role,
            leader_epoch,
            log_end_offset: start,
            high_watermark: start,
            epoch_start: start,
        });
        for (base, &(id, base_sequence)) in (cut..).map(Offset).zip(batches) {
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

    /// Producer 7 has records at the offsets 0 to 4 and a marker at 5. Segments begin at 0, 2 and 4.
    fn is_excused(producer: i64, end: i64, committed: i64, (node, path): (i32, &str)) -> bool {
        let mut lost = Lost::default();
        lead(&mut lost, 0, 0, &[0, 1, 2, 3, 4, -1].map(|sequence| (7, sequence)), committed);
        let files = [0, 2, 4].map(|base| (format!("orders-0/{base}.log"), Default::default())).into();
        let damage = vec![Damage { path: path.to_owned(), from: 0, to: 1, word: "bit_rot" }];
        let disk = HostDisk { host: format!("b{node}").into(), node: NodeId(node), files, damage };
        why_no_marker(&lost, &[disk], &orders(), producer, Offset(0)..Offset(end)).is_some()
    }

    #[test]
    fn a_lost_marker_excuses_only_the_batches_that_it_had_ended() {
        let hangs = |producer, committed, kept, then: &[i32]| {
            let mut lost = Lost::default();
            lead(&mut lost, 0, 0, &[(7, 0), (7, 1), (producer, -1)], committed);
            let then = Vec::from_iter(then.iter().map(|sequence| (7, *sequence)));
            lead(&mut lost, 1, kept, &then, 9);
            why_no_marker(&lost, &[], &orders(), 7, Offset(0)..Offset(9)).is_none()
        };
        assert!(!hangs(7, 3, 2, &[]));
        assert!(hangs(7, 2, 2, &[]), "the marker was not committed");
        assert!(hangs(8, 3, 2, &[]), "it was another producer's");
        assert!(hangs(7, 3, 0, &[0]), "the batch came after the election");
        assert!(hangs(7, 3, 2, &[-1]), "the marker was written again");
    }

    #[test]
    fn only_damage_where_the_follower_fetches_keeps_a_committed_marker_from_it() {
        let damage = (1, "orders-0/2.log");
        assert_eq!([1, 2, 3, 4].map(|end| is_excused(7, end, 6, damage)), [false, true, true, false]);
        assert_eq!([5, 6].map(|end| is_excused(7, end, 6, (1, "orders-0/4.log"))), [true, false]);
        assert!(!is_excused(8, 2, 6, damage), "the marker is another producer's");
        assert!(!is_excused(7, 2, 5, damage), "the marker is not committed");
        for other in [(2, "orders-0/2.log"), (1, "orders-1/2.log"), (1, "orders-0/2.index")] {
            assert!(!is_excused(7, 2, 6, other), "{other:?}");
        }
    }
}
