//! The rules of quotas, and what a wait exempts.

use protocol::ErrorCode;
use runtime::{Fact, Hindrance};

use crate::checks::requests::tests::access::{produce, secure};
use crate::checks::requests::tests::fetch::{Fetch, records, wait};
use crate::checks::requests::tests::lab::{Lab, ORDERS, batch, exempted, pick, rule, timed};
use crate::checks::requests::tests::partitions;
use crate::checks::requests::tests::sessions::{begin, next};

const TOO_SHORT: &str = "quotas-kept/throttled-too-little";
const TOO_LONG: &str = "quotas-kept/throttled-too-much";

/// Each user has this quota, unless the run has one already.
fn limit(lab: &mut Lab, key: &str, value: f64) {
    let entity = vec![m!(client_quota_record::EntityData { entity_type: "user".into(), entity_name: None })];
    secure(lab, [m!(ClientQuotaRecord { entity, key: key.into(), value }).into()]);
}

/// The node takes all requests of a user that it has read.
fn take(lab: &mut Lab, user: &str) {
    lab.fact(Fact::ProduceTaken { principal: format!("User:{user}").into(), client_id: "".into(), bytes: usize::MAX });
}

/// Each user may write 1,000 bytes a second. One writes a little more than so many, and gets this wait.
fn write(lab: &mut Lab, user: &'static str, bytes: usize, wait_ms: i32) {
    limit(lab, "producer_byte_rate", 1e3);
    lab.dispatcher.access.policy.user_on = Some(Box::new(move |_| user.into()));
    let (_, mut response) = partitions::produce(1, 0, ErrorCode::CorruptMessage);
    response.throttle_time_ms = wait_ms;
    lab.serve(&produce(1, vec![0; bytes].into()), |lab| take(lab, user), &response);
    lab.wait(200);
}

fn twice(lab: &mut Lab, first: &'static str, pause_ms: u64, wait_ms: i32) {
    write(lab, first, 7_000, 0);
    lab.wait(pause_ms);
    write(lab, "ann", 7_000, wait_ms);
}

#[test]
fn a_wait_is_what_the_own_bytes_demand() {
    rule(TOO_SHORT, |lab, wrong| twice(lab, "ann", 0, pick(wrong, 2_000, 2_100)));
    rule(TOO_LONG, |lab, wrong| twice(lab, "ann", 0, pick(wrong, 4_100, 4_000)));
    rule(TOO_LONG, |lab, wrong| twice(lab, pick(wrong, "bob", "ann"), 0, 4_000));
    rule(TOO_LONG, |lab, wrong| {
        secure(lab, []);
        lab.call((m!(FetchRequest {}), m!(FetchResponse { throttle_time_ms: wrong.into() })));
    });
    rule(TOO_SHORT, |lab, wrong| {
        limit(lab, "producer_byte_rate", 1e-3);
        write(lab, "ann", 7_000, i32::MAX - i32::from(wrong));
    });
}

#[test]
fn the_window_is_measured_by_the_clock_of_the_node() {
    for (drift_ppm, times) in [(0, 1), (-500_000, 2)] {
        for (claim, outside, inside, wait_ms) in [(TOO_SHORT, 10_800, 11_000, 0), (TOO_LONG, 12_200, 12_000, 4_000)] {
            rule(claim, |lab, wrong| {
                lab.fact(Fact::TimersSet { drift_ppm });
                twice(lab, "ann", pick(wrong, outside, inside) * times - 200, wait_ms);
            });
        }
    }
}

#[test]
fn a_request_without_a_response_counts_for_one_window() {
    rule(TOO_LONG, |lab, wrong| {
        limit(lab, "producer_byte_rate", 1e3);
        lab.read(&produce(0, vec![0; 7_000].into()));
        lab.wait(20_000);
        take(lab, "ann");
        lab.wait(pick(wrong, 12_200, 12_000));
        write(lab, "ann", 7_000, 4_000);
    });
}

#[test]
fn other_requests_wait_only_for_their_time() {
    for outside in [("request_percentage", 1_002), ("producer_byte_rate", 1)] {
        rule(TOO_LONG, |lab, wrong| {
            let (key, throttle_time_ms) = pick(wrong, outside, ("request_percentage", 1_000));
            limit(lab, key, 1.0);
            lab.call((m!(MetadataRequest {}), m!(MetadataResponse { throttle_time_ms })));
        });
    }
}

/// The connection has read a response with a wait of a second, 200 ms ago.
fn mute(lab: &mut Lab) {
    lab.connection = Some(1);
    write(lab, "ann", 11_000, 1_000);
    lab.receive((m!(ListGroupsRequest {}), m!(ListGroupsResponse {})));
}

#[test]
fn a_throttled_connection_is_muted() {
    for (drift_ppm, rest_ms) in [(0, 800), (1_000_000, 300)] {
        rule("quotas-kept/served-early", |lab, wrong| {
            lab.fact(Fact::TimersSet { drift_ppm });
            mute(lab);
            lab.wait(rest_ms - u64::from(wrong));
            lab.call((m!(ListGroupsRequest {}), m!(ListGroupsResponse {})));
        });
    }
}

#[test]
fn the_time_for_a_response_begins_when_the_wait_of_its_connection_is_over() {
    let judge = |claim, has_timer: bool, play: fn(&mut Lab, u64)| {
        // A clock of half the speed doubles the quota's wait, and the request's own.
        let slow_ms = if has_timer { 2_350 } else { 1_850 };
        let slow = (-500_000, slow_ms - 1, (1, slow_ms + 1));
        for (drift_ppm, ms, outside) in [(0, 849, (1, 851)), (0, 849, (2, 849)), slow] {
            timed(claim, |lab, wrong| {
                let (connection, ms) = pick(wrong, outside, (1, ms));
                lab.drift(drift_ppm);
                mute(lab);
                lab.connection = Some(connection);
                play(lab, ms);
            });
        }
    };
    judge("answered-in-time/fetch-wait", true, |lab, ms| wait(lab, Fetch::new(|_, _| {}), |lab| lab.wait(ms + 500)));
    judge("answered-in-time/waiting-fetch", false, |lab, ms| {
        let fetch = Fetch::new(|asked, data| {
            asked.fetch_offset = 0;
            data.records = records(&[0]);
        });
        wait(lab, fetch, |lab| lab.wait(ms));
    });
    judge("answered-in-time/waiting-produce", false, |lab, ms| {
        lab.orders(1);
        let (request, response) = partitions::produce(-1, 0, ErrorCode::None);
        lab.serve(&request, |lab| lab.wait(ms), &response);
    });
    judge("answered-in-time/no-response", true, |lab, ms| {
        let request = lab.read(&partitions::produce(-1, 0, ErrorCode::None).0);
        lab.wait(ms + 500);
        lab.fact(Fact::RequestAbandoned(request));
    });
}

#[test]
fn a_wait_that_runs_out_in_a_pause_is_over_when_the_host_resumes() {
    use Hindrance::{DiskStall, Standstill};
    // The wait runs out at 800 ms. A case has a hindrance with its start and end, and when the client gives up.
    let cases = [
        ((Standstill, 100, 2_000, 2_551), (Standstill, 100, 2_000, 2_549)),
        ((DiskStall, 100, 2_000, 2_551), (DiskStall, 100, 2_000, 2_549)),
        ((Standstill, 803, 2_000, 2_549), (Standstill, 801, 2_000, 2_548)),
        ((Standstill, 100, 799, 1_351), (Standstill, 100, 802, 1_351)),
    ];
    for (outside, inside) in cases {
        timed("answered-in-time/no-response", |lab, wrong| {
            let (by, paused_ms, resumed_ms, abandoned_ms) = pick(wrong, outside, inside);
            mute(lab);
            let request = lab.read(&partitions::produce(-1, 0, ErrorCode::None).0);
            lab.wait(paused_ms);
            lab.fact(Fact::Hindered { by, begins: true });
            lab.wait(resumed_ms - paused_ms);
            lab.fact(Fact::Hindered { by, begins: false });
            lab.wait(abandoned_ms - resumed_ms);
            lab.fact(Fact::RequestAbandoned(request));
        });
    }
}

/// With this wait, and with no partitions or only with partition 1.
fn throttled(lab: &mut Lab, mut fetch: Fetch, (wait_ms, is_empty): (i32, bool)) -> Fetch {
    limit(lab, "request_percentage", 1.0);
    fetch.response.throttle_time_ms = wait_ms;
    fetch.response.responses.clear();
    if !is_empty {
        let other = Fetch::new(|asked, data| {
            asked.partition = 1;
            data.partition_index = 1;
            data.error_code = 3;
        });
        fetch.request.topics.extend(other.request.topics);
        fetch.response.responses = other.response.responses;
    }
    fetch
}

#[test]
fn a_fetch_may_lack_its_partitions_only_if_it_has_a_wait_and_nothing_else() {
    let why = "fetch-throttled-by-quota";
    let inside = (1, true);
    for outside in [(0, true), (1, false)] {
        exempted("valid-accepted/partitions-of-response", why, |lab, wrong| {
            throttled(lab, Fetch::new(|_, _| {}), pick(wrong, outside, inside)).play(lab);
        });
        exempted("fetch-sessions/news-left-out", why, |lab, wrong| {
            begin(lab);
            lab.append(ORDERS, batch(0, 2, false));
            lab.commit(ORDERS);
            throttled(lab, next(5, 1), pick(wrong, outside, inside)).play(lab);
            throttled(lab, next(5, 2), inside).play(lab);
        });
    }
    exempted("answered-in-time/early-empty-fetch", why, |lab, wrong| {
        begin(lab);
        let mut fetch = throttled(lab, next(5, 1), pick(wrong, (0, true), inside));
        fetch.request.max_wait_ms = 500;
        fetch.request.min_bytes = 1;
        fetch.play(lab);
    });
    exempted("answered-in-time/fetch-wait", why, |lab, wrong| {
        let fetch = throttled(lab, Fetch::new(|_, _| {}), inside);
        wait(lab, fetch, |lab| lab.wait(pick(wrong, 551, 549)));
    });
}
