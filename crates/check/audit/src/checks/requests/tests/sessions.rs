//! The rules of fetch sessions, and what a throttle of replication allows.

use protocol::{ErrorCode, NodeId, Offset, Uuid};
use runtime::Fact;

use crate::checks::requests::tests::fetch::{Fetch, records};
use crate::checks::requests::tests::lab::{Lab, ORDERS, ORDERS_ID, batch, exempted, partition, pick, rule};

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

// uses: new-epoch-in-evicted-session
#[test]
fn a_new_leader_epoch_ends_the_wait_of_an_evicted_session_before_the_replica_has_its_role() {
    let own = (ORDERS, ORDERS_ID);
    let other = ("audit", Uuid::from_halves(9, 9));
    for outside in [(other, 2, 12, 1), (own, 1, 12, 1), (own, 2, 11, 1), (own, 2, 12, 2)] {
        exempted("answered-in-time/early-empty-fetch", "new-epoch-in-evicted-session", |lab, wrong| {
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
    rule("stale-refused/unknown-session", |lab, wrong| {
        begin(lab);
        next(pick(wrong, 6, 5), 1).play(lab);
    });
    rule("stale-refused/session-epoch", |lab, wrong| {
        begin(lab);
        next(5, pick(wrong, 2, 1)).play(lab);
    });
    rule("fetch-sessions/next-epoch", |lab, wrong| {
        begin(lab);
        let mut fetch = next(5, pick(wrong, 1, 2));
        fetch.response.error_code = ErrorCode::InvalidFetchSessionEpoch.code();
        fetch.play(lab);
    });
}

#[test]
fn a_session_reports_the_changes_of_its_partitions() {
    rule("fetch-sessions/foreign-partition", |lab, wrong| {
        begin(lab);
        let mut request = next(5, 1).request;
        let partitions = vec![pick(wrong, 0, 1)];
        request.forgotten_topics_data.push(m!(fetch_request::ForgottenTopic { topic_id: ORDERS_ID, partitions }));
        Fetch { request, ..Fetch::new(|_, _| {}) }.play(lab);
    });
    rule("fetch-sessions/news-left-out", |lab, wrong| {
        begin(lab);
        lab.append(ORDERS, batch(0, 2, false));
        if wrong {
            lab.commit(ORDERS);
        }
        next(5, 1).play(lab);
        next(5, 2).play(lab);
    });
    rule("fetch-sessions/news-left-out", |lab, wrong| {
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
    rule("fetch-sessions/starvation", |lab, wrong| {
        begin(lab);
        for epoch in 1..=pick(wrong, 7, 6) {
            crowded_out(epoch).play(lab);
        }
    });
}

/// A follower with a full disk forgets each partition as soon as it has got records for it.
#[test]
fn forgotten_partitions_still_count_for_the_wait_of_another_one() {
    rule("fetch-sessions/starvation", |lab, wrong| {
        begin(lab);
        let mut first = crowded_out(1);
        let other = &mut first.request.topics[1];
        let topic_id = other.topic_id;
        other.partitions.extend([1, 2].map(|partition| m!(fetch_request::FetchPartition { partition })));
        first.play(lab);

        let mut second = crowded_out(2);
        let partitions = vec![1, 2];
        second.request.forgotten_topics_data.push(m!(fetch_request::ForgottenTopic { topic_id, partitions }));
        second.play(lab);

        for epoch in 3..=pick(wrong, 11, 10) {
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
fn a_throttle_exempts_only_its_own_fetch_of_a_follower_outside_the_isr() {
    for outside in [(&[1, 2][..], 2, 0), (&[1], 3, 0), (&[1], 2, 1)] {
        exempted("responses-match-state/empty-fetch", "follower-fetch-throttled", |lab, wrong| {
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
pub fn follow(lab: &mut Lab, mut fetch: Fetch, is_throttled: bool, ms: u64) {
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
fn a_throttle_exempts_late_records_until_the_wait_is_over() {
    for outside in [(true, 551), (false, 549)] {
        exempted("answered-in-time/waiting-fetch", "follower-fetch-throttled", |lab, wrong| {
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
    exempted("fetch-sessions/starvation", "follower-fetch-throttled", |lab, wrong| {
        begin(lab);
        for epoch in 1..=pick(wrong, 9, 8) {
            let fetch = if epoch == 5 { next(5, epoch) } else { crowded_out(epoch) };
            follow(lab, fetch, matches!(epoch, 4 | 5), 0);
        }
    });
}

#[test]
fn a_throttle_exempts_a_session_for_records_and_for_no_other_news() {
    for outside in [(false, false), (true, true)] {
        exempted("fetch-sessions/news-left-out", "follower-fetch-throttled", |lab, wrong| {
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

// uses: batch-removed
#[test]
fn a_log_that_was_cut_among_compacted_offsets_may_end_without_a_batch() {
    for claim in ["fetch-sessions/news-left-out", "responses-match-state/empty-fetch"] {
        for outside in [(2, false), (3, true)] {
            exempted(claim, "batch-removed", |lab, wrong| {
                let (compacted, appends) = pick(wrong, outside, (3, false));
                lab.orders(2);
                lab.append(ORDERS, batch(0, 2, false));
                lab.compact_and_lose(ORDERS, compacted, 2);
                let mut full = Fetch::new(|asked, _| asked.fetch_offset = 1);
                full.request.session_epoch = 0;
                full.response.session_id = 5;
                if appends {
                    lab.append(ORDERS, batch(0, 2, false));
                }
                follow(lab, full, false, 0);
                for epoch in 1..=2 {
                    follow(lab, next(5, epoch), false, 0);
                }
            });
        }
    }
}

#[test]
fn a_session_whose_requests_overlapped_is_unchecked() {
    exempted("fetch-sessions/news-left-out", "fetch-session-unknown", |lab, wrong| {
        begin(lab);
        lab.append(ORDERS, batch(0, 2, false));
        lab.commit(ORDERS);
        if !wrong {
            lab.read(&next(5, 1).request);
        }
        next(5, 1).play(lab);
        next(5, 2).play(lab);
    });
}
