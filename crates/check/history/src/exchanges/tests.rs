//! The counts of responses, and their sum over shards.

use super::*;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn at(millis: u64) -> Time {
    Time::ZERO + ms(millis)
}

#[test]
fn waits_that_overlap_count_once_in_any_order() {
    let mut periods = Periods::default();
    for (from, length) in [(50, 10), (10, 10), (15, 10), (80, 5), (45, 37)] {
        periods.add(at(from), ms(length));
    }
    assert_eq!(periods.within(Time::ZERO, Time::NEVER), ms(15 + 40));
    assert_eq!(periods.within(at(20), at(50)), ms(5 + 5));
    assert_eq!(periods.within(at(25), at(45)), Duration::ZERO);
}

#[test]
fn shards_that_were_written_and_read_add_up_to_one_meter() {
    let mut whole = LoadExchanges::default();
    let mut shards = [LoadExchanges::default(), LoadExchanges::default()];
    for number in 0..200 {
        let errors = if number % 7 == 0 { vec![6, 999, 6] } else { Vec::new() };
        let remarks = Remarks { errors, throttle: ms(number % 3 * 8) };
        let broker = ["b1", "b2", "b3"][number as usize % 3];
        let shard = number % 2;
        whole.record_response(broker, ApiKey::Produce, at(10 * number), ms(number), &remarks);
        // The clock of the second shard is a second ahead.
        shards[shard as usize].record_response(
            broker,
            ApiKey::Produce,
            at(10 * number + 1_000 * shard),
            ms(number),
            &remarks,
        );
    }
    let [mut sum, second] = shards;
    let second = serde_json::from_str(&serde_json::to_string(&second).unwrap()).unwrap();
    sum.add(&second, &|time| time - ms(1_000));
    assert_eq!(sum, whole);
    let counted: Vec<String> = sum.errors.iter().map(|it| format!("{} {}", it.trouble, it.times)).collect();
    assert_eq!(counted, ["NOT_LEADER_OR_FOLLOWER 58", "error 999 29"]);
}

#[test]
fn a_long_poll_is_not_timed_and_a_slow_broker_has_not_refused() {
    let mut load = LoadExchanges::default();
    load.record_response("b1", ApiKey::Fetch, at(0), ms(500), &Remarks { errors: vec![6], ..Remarks::default() });
    assert!(load.brokers.is_empty() && load.errors.len() == 1);
    let errors = [ErrorCode::RequestTimedOut, ErrorCode::MessageTooLarge, ErrorCode::NotEnoughReplicas];
    load.record_remarks(
        ApiKey::Produce,
        at(0),
        &Remarks { errors: errors.map(i16::from).to_vec(), ..Remarks::default() },
    );
    assert_eq!(Vec::from_iter(load.retrying.into_keys()), [ErrorCode::NotEnoughReplicas.code()]);
}
