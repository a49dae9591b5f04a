//! The rules of Fetch and of its sessions.

use protocol::batch::ControlRecord;
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{Chunks, ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp, Uuid};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Hindrance, Observation};

use crate::rules::judge::Promise;
use crate::rules::tests::lab::{Lab, ORDERS, ORDERS_ID, batch, excused, marker, partition, pick, rule, timed};

/// A Fetch of one partition of `orders`. By default the request is at offset 2 of a log that is committed to there.
pub struct Fetch {
    pub request: FetchRequest,
    pub response: FetchResponse,
}

impl Fetch {
    pub fn new(edit: impl FnOnce(&mut FetchPartition, &mut PartitionData)) -> Self {
        let mut asked = m!(fetch_request::FetchPartition { fetch_offset: 2, partition_max_bytes: 1_000 });
        let mut data =
            m!(fetch_response::PartitionData { high_watermark: 2, last_stable_offset: 2, log_start_offset: 0 });
        edit(&mut asked, &mut data);
        let topics = vec![m!(fetch_request::FetchTopic { topic_id: ORDERS_ID, partitions: vec![asked] })];
        let responses =
            vec![m!(fetch_response::FetchableTopicResponse { topic_id: ORDERS_ID, partitions: vec![data] })];
        Self { request: m!(FetchRequest { topics }), response: m!(FetchResponse { responses }) }
    }

    pub fn play(self, lab: &mut Lab) {
        lab.call((self.request, self.response));
    }
}

/// The batches at these offsets.
pub fn records(offsets: &[i64]) -> Option<Chunks> {
    let batches = offsets.iter().map(|offset| batch(0, 0, false).assign(Offset(*offset), LeaderEpoch(1)));
    Some(batches.flat_map(|batch| batch.bytes).collect())
}

/// A rule of one Fetch from a leader with two committed batches.
#[track_caller]
fn fetch_rule(claim: &str, edit: impl Fn(bool, &mut FetchPartition, &mut PartitionData)) {
    rule(claim, |lab, wrong| {
        lab.orders(2);
        lab.isr(ORDERS, 0, &[1, 2], &[1, 2]);
        Fetch::new(|asked, data| edit(wrong, asked, data)).play(lab);
    });
}

#[test]
fn only_the_right_replica_serves() {
    rule("a broker served a partition without the role for it", |lab, wrong| {
        lab.orders(2);
        lab.role(ORDERS, pick(wrong, ReplicaRole::Offline, ReplicaRole::Follower), 2);
        Fetch::new(|_, _| {}).play(lab);
    });
    fetch_rule("a replica served a request of another leader epoch", |wrong, asked, _| {
        asked.current_leader_epoch = pick(wrong, 0, 1);
    });
    for (image, ms) in [(11, 100), (12, 40)] {
        rule("a leader served in an epoch that its broker knows to be over", |lab, wrong| {
            lab.orders(2);
            lab.drift(-500_000); // no timer is involved
            lab.elect((ORDERS, ORDERS_ID), 2, pick(wrong, 12, image));
            lab.wait(pick(wrong, 60, ms));
            Fetch::new(|_, _| {}).play(lab);
        });
    }
    rule("a replica served a request for another topic id", |lab, wrong| {
        lab.orders(2);
        lab.node = 2;
        let topic_id = pick(wrong, ORDERS_ID, Uuid::from_halves(8, 8));
        lab.event(Observation::ReplicaAssigned { partition: partition("orders~2"), topic_id });
        lab.node = 1;
        Fetch::new(|_, _| {}).play(lab);
    });
    rule("a leader sent a request of its own epoch elsewhere", |lab, wrong| {
        lab.orders(2);
        Fetch::new(|_, data| data.error_code = ErrorCode::NotLeaderOrFollower.code()).play(lab);
        lab.wait(1_001);
        if !wrong {
            lab.lead(ORDERS, 2);
        }
        lab.commit(ORDERS);
    });
}

#[test]
fn a_response_fits_its_request() {
    fetch_rule("a response has an error that clients of its API cannot handle", |wrong, _, data| {
        data.error_code = pick(wrong, ErrorCode::NotCoordinator, ErrorCode::KafkaStorageError).code();
    });
    fetch_rule("a response does not name each partition of its request once", |wrong, _, data| {
        data.partition_index = wrong.into();
    });
    fetch_rule("a replica served an offset outside its log", |wrong, asked, _| asked.fetch_offset = pick(wrong, 3, 2));
    fetch_rule("an offset inside the log was out of range", |wrong, asked, data| {
        asked.fetch_offset = pick(wrong, 2, 3);
        data.error_code = ErrorCode::OffsetOutOfRange.code();
    });
    fetch_rule("a Fetch got no batch although there were records to read", |wrong, asked, _| {
        asked.fetch_offset = pick(wrong, 1, 2);
    });
    fetch_rule("a Fetch response does not begin with a whole batch at its offset", |wrong, asked, data| {
        asked.fetch_offset = 1;
        data.records = records(&[pick(wrong, 0, 1)]);
    });
    fetch_rule("a Fetch response has more records than its request allows", |wrong, asked, data| {
        asked.fetch_offset = 0;
        asked.partition_max_bytes = 1;
        data.records = records(pick(wrong, &[0, 1], &[0]));
    });
}

#[test]
fn a_response_has_the_offsets_of_its_replica() {
    fetch_rule("a Fetch response has a high watermark that the replica did not have", |wrong, _, data| {
        data.high_watermark = pick(wrong, 3, 2);
    });
    fetch_rule("a Fetch response has a log start that the replica did not have", |wrong, _, data| {
        data.log_start_offset = wrong.into();
    });
    fetch_rule("the last stable offset stays behind although no transaction is open there", |wrong, _, data| {
        data.last_stable_offset = pick(wrong, 1, 2);
    });
    fetch_rule("a consumer was sent to a replica outside the ISR", |wrong, _, data| {
        data.preferred_read_replica = pick(wrong, 3, 2);
    });
}

#[test]
fn an_open_transaction_holds_readers_back() {
    let open = |lab: &mut Lab| {
        lab.orders(1);
        lab.confirm(ORDERS, 0);
        lab.append(ORDERS, batch(0, 1, true));
        lab.commit(ORDERS);
    };
    rule("the last stable offset passed an open transaction or the high watermark", |lab, wrong| {
        open(lab);
        if !wrong {
            lab.append(ORDERS, marker(0, 0));
        }
        Fetch::new(|_, _| {}).play(lab);
    });
    rule("a consumer with read_committed got records beyond the last stable offset", |lab, wrong| {
        open(lab);
        let mut fetch = Fetch::new(|asked, data| {
            asked.fetch_offset = 0;
            data.last_stable_offset = 1;
            data.records = records(pick(wrong, &[0, 1], &[0]));
        });
        fetch.request.isolation_level = 1;
        fetch.play(lab);
    });
}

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
    let claim = "a Fetch response does not list an aborted transaction";
    // The marker is not in the response.
    rule(claim, |lab, wrong| read_committed(lab, &[false], 1, pick(wrong, &[], &[0])));
    // An entry ends at its marker.
    rule(claim, |lab, wrong| read_committed(lab, &[false, false], 3, pick(wrong, &[0], &[0, 2])));
    let claim = "a Fetch response lists a committed transaction as aborted";
    rule(claim, |lab, wrong| read_committed(lab, &[true, false], 4, pick(wrong, &[0], &[2])));
    rule(claim, |lab, wrong| read_committed(lab, &[false, true], 4, pick(wrong, &[0, 2], &[0])));
}

const UNLISTED: &str = "a Fetch response does not list an aborted transaction";

#[test]
fn each_transaction_of_a_response_is_counted() {
    let counts = |count: usize, change: fn(&mut Lab, &mut Fetch)| {
        let mut lab = Lab::new();
        let mut fetch = transactions(&mut lab, &[true; 3], count, &[]);
        change(&mut lab, &mut fetch);
        fetch.play(&mut lab);
        let tally = &lab.dispatcher.tallies.get_mut()[Promise::State as usize];
        (tally.judged, tally.excused.values().sum::<u64>())
    };
    let (with_one, _) = counts(2, |_, _| {});
    assert_eq!(counts(6, |_, _| {}), (with_one + 2, 0));
    let unknown_epoch = |_: &mut Lab, fetch: &mut Fetch| {
        let batch = batch(0, 0, true).assign(Offset(0), LeaderEpoch(0));
        fetch.response.responses[0].partitions[0].records = Some(batch.bytes);
    };
    assert_eq!(counts(2, unknown_epoch), (with_one - 1, 1));
    let garbage = |_: &mut Lab, fetch: &mut Fetch| {
        let records = fetch.response.responses[0].partitions[0].records.as_mut().unwrap();
        *records = protocol::Bytes::from([records.to_vec(), vec![0xff; 70]].concat()).into();
    };
    assert_eq!(counts(2, garbage), (with_one, 1));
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
    excused(UNLISTED, "the replica had copied the marker's offset", |lab, wrong| {
        let fetch = transactions(lab, &[false], 1, &[]);
        lab.compact(ORDERS, pick(wrong, 1, 2));
        lab.copy(ORDERS, 1, 1, 1);
        fetch.play(lab);
    });
}

#[test]
fn only_a_cut_during_a_fetch_excuses_its_list() {
    excused(UNLISTED, "the replica cut its log", |lab, wrong| {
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
}

#[test]
fn a_leader_tells_where_logs_diverge() {
    // Epoch 1 ends at 2, and epoch 3 at 3.
    let fetch = |lab: &mut Lab, last_epoch: i32, diverging: (i32, i64)| {
        lab.orders(2);
        lab.lead(ORDERS, 3);
        lab.append(ORDERS, batch(0, 2, false));
        let edit = |asked: &mut FetchPartition, data: &mut PartitionData| {
            asked.last_fetched_epoch = last_epoch;
            (data.diverging_epoch.epoch, data.diverging_epoch.end_offset) = diverging;
        };
        Fetch::new(edit).play(lab);
    };
    rule("a leader served a fetcher whose log diverges", |lab, wrong| fetch(lab, pick(wrong, 2, 1), (-1, -1)));
    rule("a leader said that a matching log diverges", |lab, wrong| fetch(lab, pick(wrong, 1, 2), (1, 2)));
    rule("a leader named a wrong end of an epoch", |lab, wrong| fetch(lab, 2, (1, pick(wrong, 3, 2))));
}

/// A Fetch that may wait for 500 ms.
pub fn wait(lab: &mut Lab, mut fetch: Fetch, meanwhile: impl FnOnce(&mut Lab)) {
    lab.orders(2);
    fetch.request.max_wait_ms = 500;
    fetch.request.min_bytes = 1;
    lab.serve(&fetch.request, meanwhile, &fetch.response);
}

#[test]
fn a_fetch_waits_for_its_records_or_its_time() {
    rule("a Fetch was answered with nothing before its wait was over", |lab, wrong| {
        wait(lab, Fetch::new(|_, _| {}), |lab| lab.wait(pick(wrong, 98, 100)));
    });
    rule("a Fetch waited longer than it allows", |lab, wrong| {
        wait(lab, Fetch::new(|_, _| {}), |lab| lab.wait(pick(wrong, 551, 549)));
    });
    rule("a waiting Fetch was not answered when its records came", |lab, wrong| {
        let fetch = Fetch::new(|_, data| data.records = records(&[2]));
        wait(lab, fetch, |lab| {
            lab.append(ORDERS, batch(0, 2, false));
            lab.commit(ORDERS);
            lab.wait(pick(wrong, 51, 49));
        });
    });
}

#[test]
fn the_stopwatch_stands_while_a_host_is_hindered() {
    use Hindrance::{DiskStall, FullDisk, Standstill};
    for (by, after_ms) in [(Standstill, 550), (DiskStall, 550), (FullDisk, 1_550)] {
        timed("a Fetch waited longer than it allows", |lab, wrong| {
            wait(lab, Fetch::new(|_, _| {}), |lab| {
                lab.fact(Fact::Hindered { by, begins: true });
                lab.wait(2_000);
                lab.fact(Fact::Hindered { by, begins: false });
                lab.wait(pick(wrong, after_ms + 1, after_ms - 1));
            });
        });
    }
}

#[test]
fn a_fetch_waits_by_the_clock_of_its_host() {
    for outside in [(-500_000, 1_051), (-1_000, 552), (500_000, 551)] {
        timed("a Fetch waited longer than it allows", |lab, wrong| {
            let (drift_ppm, ms) = pick(wrong, outside, (-500_000, 1_049));
            wait(lab, Fetch::new(|_, _| {}), |lab| {
                lab.drift(drift_ppm);
                lab.wait(ms);
            });
        });
    }
}

#[test]
fn work_of_the_disk_explains_only_its_own_length() {
    let answer = |lab: &mut Lab, before_ms: u64| {
        wait(lab, Fetch::new(|_, data| data.records = records(&[2])), |lab| {
            lab.append(ORDERS, batch(0, 2, false));
            lab.commit(ORDERS);
            lab.wait(before_ms);
            lab.work(11);
            lab.wait(1);
        });
    };
    timed("a waiting Fetch was not answered when its records came", |lab, wrong| answer(lab, pick(wrong, 50, 48)));
    let mut lab = Lab::new();
    answer(&mut lab, 49);
    let breach = lab.dispatcher.tallies.into_inner().iter().find_map(|tally| tally.first()).unwrap();
    let stood = "the host's stopwatch stood for 0.011s because of work of the disk, and ran out at 10.061s";
    assert!(breach.evidence.iter().any(|(_, text)| text.ends_with(stood)), "{:?}", breach.evidence);
}

/// Begins session 5 at offset 2.
pub fn begin(lab: &mut Lab) {
    lab.orders(2);
    let mut full = Fetch::new(|_, _| {});
    full.request.session_epoch = 0;
    full.response.session_id = 5;
    full.play(lab);
}

/// An incremental Fetch that lists nothing, with an empty response.
pub fn next(session_id: i32, session_epoch: i32) -> Fetch {
    Fetch { request: m!(FetchRequest { session_id, session_epoch }), response: m!(FetchResponse { session_id }) }
}

#[test]
fn a_new_leader_epoch_ends_the_wait_of_an_evicted_session_before_the_replica_has_its_role() {
    let own = (ORDERS, ORDERS_ID);
    let other = ("audit", Uuid::from_halves(9, 9));
    for outside in [(other, 2, 12, 1), (own, 1, 12, 1), (own, 2, 11, 1), (own, 2, 12, 2)] {
        excused("a Fetch was answered with nothing before its wait was over", "the broker had learnt", |lab, wrong| {
            let (topic, epoch, image, correlation_id) = pick(wrong, outside, (own, 2, 12, 1));
            begin(lab);
            // Of an earlier request.
            lab.fact(Fact::FetchLostSession { client_id: "".into(), correlation_id: 1, image: Offset::ZERO });
            let mut fetch = next(5, 1);
            fetch.request.max_wait_ms = 500;
            fetch.request.min_bytes = 1;
            let meanwhile = |lab: &mut Lab| {
                lab.elect(topic, epoch, 11);
                lab.fact(Fact::FetchLostSession { client_id: "".into(), correlation_id, image: Offset(image) });
            };
            lab.serve(&fetch.request, meanwhile, &fetch.response);
        });
    }
}

#[test]
fn a_session_takes_its_next_epoch_only() {
    rule("a broker served a fetch session that it never began", |lab, wrong| {
        begin(lab);
        next(pick(wrong, 6, 5), 1).play(lab);
    });
    rule("a broker served a wrong epoch of a fetch session", |lab, wrong| {
        begin(lab);
        next(5, pick(wrong, 2, 1)).play(lab);
    });
    rule("a broker refused the next epoch of a fetch session", |lab, wrong| {
        begin(lab);
        let mut fetch = next(5, pick(wrong, 1, 2));
        fetch.response.error_code = ErrorCode::InvalidFetchSessionEpoch.code();
        fetch.play(lab);
    });
}

#[test]
fn a_session_reports_the_changes_of_its_partitions() {
    rule("a response has a partition that is not in its fetch session", |lab, wrong| {
        begin(lab);
        let mut request = next(5, 1).request;
        let partitions = vec![pick(wrong, 0, 1)];
        request.forgotten_topics_data.push(m!(fetch_request::ForgottenTopic { topic_id: ORDERS_ID, partitions }));
        Fetch { request, ..Fetch::new(|_, _| {}) }.play(lab);
    });
    rule("a fetch session left out a partition that had news", |lab, wrong| {
        begin(lab);
        lab.append(ORDERS, batch(0, 2, false));
        if wrong {
            lab.commit(ORDERS);
        }
        next(5, 1).play(lab);
        next(5, 2).play(lab);
    });
    rule("a fetch session left out a partition that had news", |lab, wrong| {
        lab.orders(2);
        lab.lead(ORDERS, 3);
        let fetch = |session_id, session_epoch, last_epoch| {
            let mut fetch = Fetch::new(|asked, _| {
                asked.current_leader_epoch = 3;
                asked.last_fetched_epoch = last_epoch;
            });
            fetch.request.session_id = session_id;
            fetch.request.session_epoch = session_epoch;
            fetch.response.session_id = 5;
            fetch
        };
        fetch(0, 0, 1).play(lab);
        Fetch { request: fetch(5, 1, pick(wrong, 2, 1)).request, ..next(5, 1) }.play(lab);
        next(5, 2).play(lab);
    });
    rule("a partition of a fetch session starves while others get records", |lab, wrong| {
        begin(lab);
        for epoch in 1..=pick(wrong, 7, 6) {
            crowded_out(epoch).play(lab);
        }
    });
}

/// A Fetch of session 5 at offset 0, in which only another topic gets records.
fn crowded_out(epoch: i32) -> Fetch {
    let mut fetch = Fetch::new(|asked, _| asked.fetch_offset = 0);
    fetch.request.session_id = 5;
    fetch.request.session_epoch = epoch;
    let topic_id = Uuid::from_halves(9, 9);
    let partitions = vec![Default::default()];
    fetch.request.topics.push(m!(fetch_request::FetchTopic { topic_id, partitions }));
    let partitions = vec![m!(fetch_response::PartitionData { records: records(&[0]) })];
    fetch.response.responses.push(m!(fetch_response::FetchableTopicResponse { topic_id, partitions }));
    fetch
}

#[test]
fn a_fetch_waits_for_a_replica_only_until_it_is_ready() {
    let claim = "a Fetch waited longer than it allows";
    let play = |lab: &mut Lab, role: ReplicaRole, ms: u64| {
        lab.orders(2);
        let Fetch { request, response } = Fetch::new(|_, _| {});
        let begin = |lab: &mut Lab| {
            lab.wait(200);
            lab.role(ORDERS, role, 2);
            lab.wait(ms);
        };
        lab.serve(&request, begin, &response);
    };
    timed(claim, |lab, wrong| play(lab, ReplicaRole::Leader, pick(wrong, 51, 49)));
    timed(claim, |lab, wrong| play(lab, pick(wrong, ReplicaRole::Follower, ReplicaRole::Leader), 0));
}

#[test]
fn a_throttle_excuses_only_its_own_fetch_of_a_follower_outside_the_isr() {
    for outside in [(&[1, 2][..], 2, 0), (&[1], 3, 0), (&[1], 2, 1)] {
        excused("a Fetch got no batch although there were records to read", "the leader throttled", |lab, wrong| {
            let (isr, follower, earlier_ms) = pick(wrong, outside, (&[1], 2, 0));
            lab.orders(2);
            lab.isr(ORDERS, 0, isr, isr);
            let throttled = Fact::FollowerThrottled { partition: partition(ORDERS), follower: NodeId(follower) };
            let mut fetch = Fetch::new(|asked, _| asked.fetch_offset = 0);
            fetch.request.replica_state.replica_id = 2;
            if earlier_ms == 0 {
                return lab.serve(&fetch.request, |lab| lab.fact(throttled), &fetch.response);
            }
            lab.fact(throttled);
            lab.wait(earlier_ms);
            fetch.play(lab);
        });
    }
}

/// Follower 2, which is outside the ISR, gets its response after so many ms.
fn follow(lab: &mut Lab, mut fetch: Fetch, is_throttled: bool, ms: u64) {
    lab.isr(ORDERS, 0, &[1], &[1]);
    fetch.request.replica_state.replica_id = 2;
    let meanwhile = |lab: &mut Lab| {
        if is_throttled {
            lab.fact(Fact::FollowerThrottled { partition: partition(ORDERS), follower: NodeId(2) });
        }
        lab.wait(ms);
    };
    lab.serve(&fetch.request, meanwhile, &fetch.response);
}

#[test]
fn a_throttle_excuses_late_records_until_the_wait_is_over() {
    for outside in [(true, 551), (false, 549)] {
        excused("a waiting Fetch was not answered when its records came", "the leader throttled", |lab, wrong| {
            let (is_throttled, ms) = pick(wrong, outside, (true, 549));
            lab.orders(2);
            let mut fetch = Fetch::new(|asked, data| {
                asked.fetch_offset = 0;
                data.records = records(&[0]);
            });
            fetch.request.max_wait_ms = 500;
            follow(lab, fetch, is_throttled, ms);
        });
    }
}

#[test]
fn a_throttled_response_forgives_no_other_one_of_its_session() {
    excused("a partition of a fetch session starves while others get records", "the leader throttled", |lab, wrong| {
        begin(lab);
        for epoch in 1..=pick(wrong, 9, 8) {
            let fetch = if epoch == 5 { next(5, epoch) } else { crowded_out(epoch) };
            follow(lab, fetch, matches!(epoch, 4 | 5), 0);
        }
    });
}

#[test]
fn a_throttle_excuses_a_session_for_records_and_for_no_other_news() {
    for outside in [(false, false), (true, true)] {
        excused("a fetch session left out a partition that had news", "the leader throttled", |lab, wrong| {
            let (is_throttled, commits) = pick(wrong, outside, (true, false));
            begin(lab);
            lab.append(ORDERS, batch(0, 2, false));
            if commits {
                lab.commit(ORDERS);
            }
            follow(lab, next(5, 1), is_throttled, 0);
            follow(lab, next(5, 2), true, 0);
        });
    }
}

/// A fault damages the segment with these offsets.
fn damage(lab: &mut Lab, log: &str, [base, next]: [i64; 2]) {
    lab.fact(Fact::FileDamaged { path: format!("{log}/{base}.log"), next: Some(format!("{log}/{next}.log")) });
}

#[test]
fn damage_excuses_a_session_for_the_records_of_that_segment_and_for_no_other_news() {
    let own = "orders-0";
    for outside in [("orders-1", [2, 3], false), (own, [2, 3], true), (own, [0, 2], false), (own, [3, 4], false)] {
        excused("a fetch session left out a partition that had news", "a fault had damaged", |lab, wrong| {
            let (log, segment, commits) = pick(wrong, outside, (own, [2, 3], false));
            begin(lab);
            lab.append(ORDERS, batch(0, 2, false));
            damage(lab, log, segment);
            if commits {
                lab.commit(ORDERS);
            }
            for epoch in 1..=2 {
                follow(lab, next(5, epoch), false, 0);
            }
        });
    }
}

#[test]
fn damage_excuses_the_batches_of_that_segment_only() {
    for (claim, offsets) in [
        ("a Fetch got no batch although there were records to read", &[][..]),
        ("a Fetch response does not begin with a whole batch at its offset", &[0]),
        ("a Fetch response has more records than its request allows", &[1; 20]),
        ("a consumer with read_committed got records beyond the last stable offset", &[1, 2]),
    ] {
        excused(claim, "a fault had damaged", |lab, wrong| {
            lab.orders(2);
            damage(lab, "orders-0", [0, pick(wrong, 1, 2)]);
            let mut fetch = Fetch::new(|asked, data| {
                asked.fetch_offset = 1;
                data.records = records(offsets);
            });
            fetch.request.isolation_level = 1;
            fetch.play(lab);
        });
    }
}

#[test]
fn a_damaged_segment_gets_other_offsets_by_compaction_and_truncation() {
    let claim = "a Fetch got no batch although there were records to read";
    let why = "a fault had damaged";
    excused(claim, why, |lab, wrong| {
        lab.orders(2);
        damage(lab, "orders-0", [2, 3]);
        lab.event(Observation::LogCleaned { partition: partition(ORDERS), end: Offset(pick(wrong, 1, 2)) });
        Fetch::new(|asked, _| asked.fetch_offset = 0).play(lab);
    });
    excused(claim, why, |lab, wrong| {
        lab.lead(ORDERS, 1);
        damage(lab, "orders-0", [0, 1]);
        if !wrong {
            let partition = partition(ORDERS);
            let leader_epoch = LeaderEpoch(0);
            lab.event(Observation::Truncated { partition, from: Offset(2), to: Offset(0), leader_epoch });
        }
        for sequence in 0..2 {
            lab.append(ORDERS, batch(0, sequence, false));
        }
        lab.commit(ORDERS);
        Fetch::new(|asked, _| asked.fetch_offset = 1).play(lab);
    });
}
