//! The rules of one Fetch: what its response says, and when it leaves.

use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{Chunks, ErrorCode, LeaderEpoch, Offset, Uuid};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Hindrance, Observation};

use crate::checks::requests::tests::lab::{
    Lab, ORDERS, ORDERS_ID, batch, exempted, marker, partition, pick, rule, timed,
};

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
    rule("stale-refused/role", |lab, wrong| {
        lab.orders(2);
        lab.role(ORDERS, pick(wrong, ReplicaRole::Offline, ReplicaRole::Follower), 2);
        Fetch::new(|_, _| {}).play(lab);
    });
    fetch_rule("stale-refused/leader-epoch", |wrong, asked, _| {
        asked.current_leader_epoch = pick(wrong, 0, 1);
    });
    for (image, ms) in [(11, 100), (12, 40)] {
        rule("stale-refused/ended-epoch", |lab, wrong| {
            lab.orders(2);
            lab.drift(-500_000); // no timer is involved
            lab.elect((ORDERS, ORDERS_ID), 2, pick(wrong, 12, image));
            lab.wait(pick(wrong, 60, ms));
            Fetch::new(|_, _| {}).play(lab);
        });
    }
    rule("stale-refused/topic-id", |lab, wrong| {
        lab.orders(2);
        lab.node = 2;
        let topic_id = pick(wrong, ORDERS_ID, Uuid::from_halves(8, 8));
        lab.event(Observation::ReplicaAssigned { partition: partition("orders~2"), topic_id });
        lab.node = 1;
        Fetch::new(|_, _| {}).play(lab);
    });
    rule("valid-accepted/own-epoch", |lab, wrong| {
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
    fetch_rule("valid-accepted/unknown-error", |wrong, _, data| {
        data.error_code = pick(wrong, ErrorCode::NotCoordinator, ErrorCode::KafkaStorageError).code();
    });
    fetch_rule("valid-accepted/partitions-of-response", |wrong, _, data| {
        data.partition_index = wrong.into();
    });
    fetch_rule("responses-match-state/offset-outside-log", |wrong, asked, _| asked.fetch_offset = pick(wrong, 3, 2));
    fetch_rule("valid-accepted/offset-in-range", |wrong, asked, data| {
        asked.fetch_offset = pick(wrong, 2, 3);
        data.error_code = ErrorCode::OffsetOutOfRange.code();
    });
    fetch_rule("responses-match-state/empty-fetch", |wrong, asked, _| {
        asked.fetch_offset = pick(wrong, 1, 2);
    });
    fetch_rule("responses-match-state/first-batch", |wrong, asked, data| {
        asked.fetch_offset = 1;
        data.records = records(&[pick(wrong, 0, 1)]);
    });
    fetch_rule("responses-match-state/fetch-size", |wrong, asked, data| {
        asked.fetch_offset = 0;
        asked.partition_max_bytes = 1;
        data.records = records(pick(wrong, &[0, 1], &[0]));
    });
}

#[test]
fn a_response_has_the_offsets_of_its_replica() {
    fetch_rule("responses-match-state/fetch-high-watermark", |wrong, _, data| {
        data.high_watermark = pick(wrong, 3, 2);
    });
    fetch_rule("responses-match-state/fetch-log-start", |wrong, _, data| {
        data.log_start_offset = wrong.into();
    });
    fetch_rule("responses-match-state/last-stable-behind", |wrong, _, data| {
        data.last_stable_offset = pick(wrong, 1, 2);
    });
    fetch_rule("responses-match-state/read-replica", |wrong, _, data| {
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
    rule("responses-match-state/last-stable-ahead", |lab, wrong| {
        open(lab);
        if !wrong {
            lab.append(ORDERS, marker(0, 0));
        }
        Fetch::new(|_, _| {}).play(lab);
    });
    rule("responses-match-state/beyond-last-stable", |lab, wrong| {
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

// reaches: stable_offset_in_compacted_gap
#[test]
fn a_fetch_may_be_empty_if_the_last_stable_offset_moves_back_among_compacted_offsets() {
    exempted("responses-match-state/empty-fetch", "batch-removed", |lab, wrong| {
        lab.orders(1);
        lab.confirm(ORDERS, 0);
        lab.append(ORDERS, batch(0, 1, true));
        lab.append(ORDERS, marker(0, 0));
        lab.commit(ORDERS);

        // The truncation removes the marker at offset 2, so the transaction at offset 1 is open again.
        let compacted_below = pick(wrong, 1, 2);
        lab.compact_and_lose(ORDERS, compacted_below, 2);

        let mut fetch = Fetch::new(|asked, data| {
            asked.fetch_offset = 0;
            data.last_stable_offset = 1;
        });
        fetch.request.isolation_level = 1;
        fetch.play(lab);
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
    rule("responses-match-state/divergence-missed", |lab, wrong| fetch(lab, pick(wrong, 2, 1), (-1, -1)));
    rule("responses-match-state/false-divergence", |lab, wrong| fetch(lab, pick(wrong, 1, 2), (1, 2)));
    rule("responses-match-state/epoch-end", |lab, wrong| fetch(lab, 2, (1, pick(wrong, 3, 2))));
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
    rule("answered-in-time/early-empty-fetch", |lab, wrong| {
        wait(lab, Fetch::new(|_, _| {}), |lab| lab.wait(pick(wrong, 98, 100)));
    });
    rule("answered-in-time/fetch-wait", |lab, wrong| {
        wait(lab, Fetch::new(|_, _| {}), |lab| lab.wait(pick(wrong, 551, 549)));
    });
    rule("answered-in-time/waiting-fetch", |lab, wrong| {
        let fetch = Fetch::new(|_, data| data.records = records(&[2]));
        wait(lab, fetch, |lab| {
            lab.append(ORDERS, batch(0, 2, false));
            lab.commit(ORDERS);
            lab.wait(pick(wrong, 51, 49));
        });
    });
}

#[test]
fn a_late_response_on_a_full_disk_is_not_checked() {
    for (ms, is_checked) in [(500, true), (2_000, false)] {
        let mut lab = Lab::new();
        wait(&mut lab, Fetch::new(|_, _| {}), |lab| {
            lab.fact(Fact::Hindered { by: Hindrance::FullDisk, begins: true });
            lab.wait(ms);
        });
        assert_eq!(lab.reasons().iter().any(|reason| reason.id == "disk-full"), !is_checked);
    }
}

#[test]
fn the_clock_stands_while_a_host_is_hindered() {
    use Hindrance::{DiskStall, FullDisk, Standstill};
    for (by, after_ms) in [(Standstill, 550), (DiskStall, 550), (FullDisk, 1_550)] {
        timed("answered-in-time/fetch-wait", |lab, wrong| {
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
        timed("answered-in-time/fetch-wait", |lab, wrong| {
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
    timed("answered-in-time/waiting-fetch", |lab, wrong| answer(lab, pick(wrong, 50, 48)));
    let mut lab = Lab::new();
    answer(&mut lab, 49);
    let violation = lab.dispatcher.tallies.take().iter().find_map(|tally| tally.first()).unwrap();
    let stood = "timer was suspended for 0.011s because of disk I/O, and expired at 10.061s";
    assert!(violation.evidence.iter().any(|(_, text)| text.ends_with(stood)), "{:?}", violation.evidence);
}

#[test]
fn a_fetch_waits_for_a_replica_only_until_it_is_ready() {
    let claim = "answered-in-time/fetch-wait";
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
