//! The producer's Java-compatible mode and limits.

use std::time::Duration;

use client::{ClientConfig, MAX_BLOCK, Outcome, Producer, ProducerLimits, ProducerRecord, SendError};
use protocol::{ErrorCode, Offset, Str};

use crate::fake::{Action, Log, config, with_fake_cluster};

fn record(size: usize) -> ProducerRecord {
    ProducerRecord::new("t", vec![7; size]).to(0)
}

const FULL: Outcome = Outcome::Failed { error: SendError::BufferFull };

#[test]
fn records_wait_for_room_in_the_buffer_and_keep_their_order() {
    with_fake_cluster(1, |env, _| async move {
        let small = ClientConfig { buffer_memory: 1_500, ..config(1) };
        let producer = Producer::new(&env, small.clone());
        let [first, second] = [1_000, 1_000].map(|size| producer.send(record(size)));
        assert_eq!((first.await.offset(), second.await.outcome), (Some(Offset(0)), FULL));

        let producer = Producer::new(&env, small).like_java(true);
        let sends = [1_000, 1_000, 10].map(|size| producer.send(record(size)));
        for (offset, send) in (1..).zip(sends) {
            assert_eq!(send.await.offset(), Some(Offset(offset)));
        }
        assert_eq!(producer.send(record(2_000)).await.outcome, FULL, "it would never fit");
        assert_eq!(producer.pending(), 0);
    });
}

#[test]
fn blocked_record_fails_after_max_block_ms() {
    with_fake_cluster(1, |env, fake| async move {
        fake.script([Action::NeverRespond]);
        let long = 2 * MAX_BLOCK;
        let config = ClientConfig { buffer_memory: 1_500, request_timeout: long, delivery_timeout: long, ..config(1) };
        let producer = Producer::new(&env, config).like_java(true);
        let start = env.mono();
        let [_stuck, blocked] = [1_000, 1_000].map(|size| producer.send(record(size)));
        let delivered = blocked.await;
        assert_eq!((delivered.outcome, delivered.done.since(start)), (FULL, MAX_BLOCK));
        let last = producer.send(record(1_000));
        drop(producer);
        assert_eq!(last.await.outcome, Outcome::Failed { error: SendError::Closed });
    });
}

#[test]
fn delivery_timeout_expires_in_flight_batches_only_in_java_mode() {
    for is_like_java in [false, true] {
        with_fake_cluster(1, move |env, fake| async move {
            fake.script([Action::RespondLate(800)]);
            let config = ClientConfig { delivery_timeout: Duration::from_millis(500), ..config(1) };
            let producer = Producer::new(&env, config).like_java(is_like_java);
            let outcome = producer.send(record(1)).await.outcome;
            assert_eq!(outcome == Outcome::Unknown { error: SendError::TimedOut }, is_like_java, "{outcome:?}");
            producer.flush().await;
            assert_eq!(producer.send(record(1)).await.offset(), Some(Offset(1)));
            let counters = producer.counters();
            assert_eq!((counters.ok + counters.unknown, counters.unknown), (2, u64::from(is_like_java)));
        });
    }
}

#[test]
fn request_includes_lingering_batches_only_in_java_mode() {
    for (is_like_java, requests) in [(false, 2), (true, 1)] {
        with_fake_cluster(1, move |env, fake| async move {
            fake.with(|state| {
                state.topics.get_mut("t").expect("the topic").1.push(Log { leader: 1, ..Log::default() })
            });
            let config = ClientConfig { linger: Duration::from_millis(100), ..config(1) };
            let producer = Producer::new(&env, config).like_java(is_like_java);
            let early = producer.send(record(1));
            env.sleep(Duration::from_millis(50)).await;
            let late = producer.send(record(1).to(1));
            assert!(early.await.offset().is_some() && late.await.offset().is_some());
            assert_eq!(producer.counters().requests, requests);
        });
    }
}

#[test]
fn retries_leave_in_flight_slots_for_other_partitions_in_java_mode_or_when_throttled() {
    for (is_like_java, first, repeated, others) in
        [(false, Action::Accept, 5, 0), (true, Action::Accept, 1, 1), (false, Action::Throttle(1), 1, 1)]
    {
        with_fake_cluster(1, move |env, fake| async move {
            fake.with(|state| {
                state.topics.get_mut("t").expect("the topic").1.push(Log { leader: 1, ..Log::default() })
            });
            fake.script([first]);
            fake.script([Action::Refuse(ErrorCode::NotEnoughReplicas); 5]);
            fake.script([Action::RespondLate(600)]);
            let config = ClientConfig { batch_size: 0, max_in_flight_requests_per_connection: 5, ..config(1) };
            let producer = Producer::new(&env, config).like_java(is_like_java);
            assert_eq!(producer.send(record(1)).await.offset(), Some(Offset(0)));

            let refused = [1; 5].map(|size| producer.send(record(size)));
            env.sleep(Duration::from_millis(200)).await;
            let before = producer.counters().batches;
            let other = producer.send(record(1).to(1));
            env.sleep(Duration::from_millis(100)).await;
            let counters = producer.counters();
            assert_eq!((counters.retries, counters.batches - before), (repeated, others), "{is_like_java} {first:?}");

            for (offset, send) in (1..).zip(refused) {
                assert_eq!(send.await.offset(), Some(Offset(offset)));
            }
            assert_eq!(other.await.offset(), Some(Offset(0)));
        });
    }
}

#[test]
fn batches_that_became_due_during_a_throttle_share_one_request() {
    with_fake_cluster(1, |env, fake| async move {
        fake.with(|state| state.topics.get_mut("t").expect("the topic").1.push(Log { leader: 1, ..Log::default() }));
        fake.script([Action::Throttle(500)]);
        let producer = Producer::new(&env, ClientConfig { max_in_flight_requests_per_connection: 5, ..config(1) });
        assert_eq!(producer.send(record(1)).await.offset(), Some(Offset(0)));
        let first = producer.send(record(1));
        env.sleep(Duration::from_millis(100)).await;
        let second = producer.send(record(1).to(1));
        assert_eq!((first.await.offset(), second.await.offset()), (Some(Offset(1)), Some(Offset(0))));
        assert_eq!(producer.counters().requests, 2);
    });
}

#[test]
fn partition_that_did_not_fit_into_a_request_is_first_in_the_next() {
    with_fake_cluster(1, |env, fake| async move {
        let more = [1; 5].map(|leader| Log { leader, ..Log::default() });
        fake.with(|state| state.topics.get_mut("t").expect("the topic").1.extend(more));
        let config = ClientConfig { batch_size: 0, max_request_size: 3_500, ..config(1) };
        let producer = Producer::new(&env, ClientConfig { max_in_flight_requests_per_connection: 1, ..config });
        assert_eq!(producer.send(record(1)).await.offset(), Some(Offset(0)));
        fake.script([Action::Throttle(500); 18]);
        let sends = Vec::from_iter((0..18).map(|number| producer.send(record(1_000).to(number % 6))));
        for send in sends.into_iter().take(6) {
            assert!(send.await.offset().is_some());
        }
        // Two requests of three batches have served all six partitions.
        assert_eq!(producer.counters().requests, 1 + 2);
    });
}

#[test]
fn sticky_partitioner_keeps_its_partition_for_batch_size_bytes() {
    with_fake_cluster(3, |env, _| async move {
        let producer = Producer::new(&env, ClientConfig { batch_size: 10_000, ..config(3) });
        let topic = Str::from("t");
        let chosen: Vec<i32> = (0..300).map(|_| producer.sticky_partition(&topic, 1_000, 2)).collect();
        assert!(chosen.chunks(10).all(|batch| batch.iter().all(|partition| *partition == batch[0])), "{chosen:?}");
        assert!(chosen.contains(&0) && chosen.contains(&1) && !chosen.contains(&2), "{chosen:?}");
    });
}

#[test]
fn reserving_whole_batches_in_a_small_buffer_blocks_other_partitions() {
    for (reserves_whole_batches, requests) in [(false, 1), (true, 2)] {
        with_fake_cluster(1, move |env, fake| async move {
            fake.with(|state| {
                state.topics.get_mut("t").expect("the topic").1.push(Log { leader: 1, ..Log::default() });
            });
            let linger = Duration::from_millis(100);
            let config = ClientConfig { batch_size: 10_000, buffer_memory: 15_000, linger, ..config(1) };
            let limits = ProducerLimits { reserves_whole_batches, ..ProducerLimits::default() };
            let producer = Producer::new(&env, config).like_java(true).with_limits(limits);
            producer.send(record(1)).await;

            // The second record fits into the batch of the first one.
            for send in [0, 0, 1].map(|partition| producer.send(record(1).to(partition))) {
                assert!(send.await.offset().is_some());
            }
            assert_eq!(producer.counters().requests - 1, requests);
            assert_eq!(producer.waits().for_buffer.is_zero(), !reserves_whole_batches);
        });
    }
}

#[test]
fn per_batch_sticky_partitioner_switches_partition_after_each_sent_batch() {
    for switches_with_each_batch in [false, true] {
        with_fake_cluster(3, move |env, _| async move {
            let limits = ProducerLimits { switches_with_each_batch, ..ProducerLimits::default() };
            let producer = Producer::new(&env, config(3)).with_limits(limits);
            producer.send(record(1)).await;

            let choose = || producer.sticky_partition(&Str::from("t"), 10, 3);
            for _ in 0..10 {
                let partition = choose();
                let send = producer.send(record(10).to(partition));
                assert_eq!(choose(), partition, "its batch is open");
                send.await;
                assert_eq!(choose() != partition, switches_with_each_batch);
            }
        });
    }
}
