//! The list of aborted transactions in a Fetch response.

use protocol::batch::ControlRecord;
use protocol::{LeaderEpoch, NodeId, Offset, Timestamp};

use crate::checks::requests::judge::Guarantee;
use crate::checks::requests::tests::damage::damage;
use crate::checks::requests::tests::fetch::Fetch;
use crate::checks::requests::tests::lab::{Lab, ORDERS, batch, exempted, marker, partition, pick, rule};
use crate::disk::damage::LogFile;

/// Producer 7 has written transactions of one batch with these outcomes. A consumer gets the first `count` batches and
/// markers, with a list of aborted transactions that begin at these offsets.
fn read_committed(lab: &mut Lab, commits: &[bool], count: usize, listed: &[i64]) {
    transactions(lab, commits, count, listed).play(lab);
}

/// Writes the transactions of [`read_committed`], and returns its Fetch.
fn transactions(lab: &mut Lab, commits: &[bool], count: usize, listed: &[i64]) -> Fetch {
    lab.orders(0);
    let mut batches = Vec::new();
    for (sequence, commits) in (0..).zip(commits) {
        let abort = ControlRecord::Abort(Default::default()).marker_batch(7, 0, Timestamp(0)).unwrap();
        lab.confirm(ORDERS, 0);
        for batch in [batch(0, sequence, true), if *commits { marker(0, 0) } else { abort }] {
            batches.push(batch.clone().assign(lab.log(ORDERS).end, LeaderEpoch(1)));
            lab.append(ORDERS, batch);
        }
    }
    lab.commit(ORDERS);
    let entry = |first: &i64| m!(fetch_response::AbortedTransaction { producer_id: 7, first_offset: *first });
    let mut fetch = Fetch::new(|asked, data| {
        asked.fetch_offset = 0;
        data.high_watermark = lab.log(ORDERS).end.0;
        data.last_stable_offset = data.high_watermark;
        data.records = Some(batches.into_iter().take(count).flat_map(|batch| batch.bytes).collect());
        data.aborted_transactions = Some(listed.iter().map(entry).collect());
    });
    fetch.request.isolation_level = 1;
    fetch
}

#[test]
fn a_reader_is_told_to_drop_exactly_the_aborted_batches() {
    let claim = "responses-match-state/aborted-not-listed";
    // The marker is not in the response.
    rule(claim, |lab, wrong| read_committed(lab, &[false], 1, pick(wrong, &[], &[0])));
    // An entry ends at its marker.
    rule(claim, |lab, wrong| read_committed(lab, &[false, false], 3, pick(wrong, &[0], &[0, 2])));
    let claim = "responses-match-state/committed-listed-aborted";
    rule(claim, |lab, wrong| read_committed(lab, &[true, false], 4, pick(wrong, &[0], &[2])));
    rule(claim, |lab, wrong| read_committed(lab, &[false, true], 4, pick(wrong, &[0, 2], &[0])));
}

const UNLISTED: &str = "responses-match-state/aborted-not-listed";

#[test]
fn each_transaction_of_a_response_is_counted() {
    let counts = |count: usize, change: fn(&mut Lab, &mut Fetch)| {
        let mut lab = Lab::new();
        let mut fetch = transactions(&mut lab, &[true; 3], count, &[]);
        change(&mut lab, &mut fetch);
        fetch.play(&mut lab);
        let tally = &lab.dispatcher.tallies.get_mut()[Guarantee::State as usize];
        (tally.judged, tally.excused.values().sum::<u64>())
    };
    let (with_one, _) = counts(2, |_, _| {});
    assert_eq!(counts(6, |_, _| {}), (with_one + 2, 0));
    let unknown_epoch = |_: &mut Lab, fetch: &mut Fetch| {
        let batch = batch(0, 0, true).assign(Offset(0), LeaderEpoch(0));
        fetch.response.responses[0].partitions[0].records = Some(batch.bytes);
    };
    assert_eq!(counts(2, unknown_epoch), (with_one - 1, 1));
}

#[test]
fn an_aborted_transaction_is_listed_however_old_it_is_and_after_the_replica_has_compacted() {
    rule(UNLISTED, |lab, wrong| {
        let mut commits = [true; 100];
        commits[0] = false;
        let fetch = transactions(lab, &commits, 1, pick(wrong, &[], &[0]));
        lab.compact(ORDERS, 200);
        fetch.play(lab);
    });
}

#[test]
fn only_a_copy_from_a_compacted_log_may_lack_a_marker() {
    exempted(UNLISTED, "batch-removed", |lab, wrong| {
        let fetch = transactions(lab, &[false], 1, &[]);
        lab.compact(ORDERS, pick(wrong, 1, 2));
        lab.copy(ORDERS, 1, 1, 1);
        fetch.play(lab);
    });
}

#[test]
fn only_a_cut_of_the_marker_during_a_fetch_exempts_its_entry() {
    exempted(UNLISTED, "truncated-during-fetch", |lab, wrong| {
        let fetch = transactions(lab, &[false], 1, &[]);
        if wrong {
            lab.copy(ORDERS, 1, 1, 1);
        }
        let meanwhile = |lab: &mut Lab| {
            if !wrong {
                lab.copy(ORDERS, 1, 1, 1);
            }
        };
        lab.serve(&fetch.request, meanwhile, &fetch.response);
    });
    exempted(UNLISTED, "truncated-during-fetch", |lab, wrong| {
        let fetch = transactions(lab, &[false], 1, &[]);
        let offset = pick(wrong, 2, 1);
        lab.serve(&fetch.request, |lab| lab.copy(ORDERS, 1, offset, offset), &fetch.response);
    });
}

#[test]
fn a_corrupt_index_exempts_a_missing_aborted_transaction_but_a_corrupt_batch_does_not() {
    exempted(UNLISTED, "corrupt-file-read", |lab, wrong| {
        let fetch = transactions(lab, &[false, true], 1, &[]);
        let replica = lab.dispatcher.model.partitions.ensure(&partition(ORDERS)).ensure_replica(NodeId(1));
        replica.damage.add(pick(wrong, LogFile::Segment(Offset(0)), LogFile::Index(Offset(0))), None);
        fetch.play(lab);
    });
}

#[test]
fn a_fetch_returns_no_unreadable_batch_even_from_a_corrupt_segment() {
    rule("responses-match-state/unreadable-batch", |lab, wrong| {
        let mut fetch = transactions(lab, &[true; 2], 2, &[]);
        damage(lab, "orders-0", [0, 4]);
        let records = fetch.response.responses[0].partitions[0].records.as_mut().unwrap();
        *records = protocol::Bytes::from([records.to_vec(), vec![0xff; pick(wrong, 70, 0)]].concat()).into();
        fetch.play(lab);
    });
}

#[test]
fn a_transaction_without_a_marker_is_unchecked() {
    exempted(UNLISTED, "marker-unknown", |lab, wrong| {
        let fetch = transactions(lab, &[false], 1, &[]);
        let cut = |lab: &mut Lab| {
            let to = Offset(pick(wrong, 2, 1));
            lab.event(runtime::Observation::Truncating { partition: partition(ORDERS), to });
        };
        lab.serve(&fetch.request, cut, &fetch.response);
    });
}
