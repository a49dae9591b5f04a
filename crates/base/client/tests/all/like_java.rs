//! What changes when a producer is like Java's.

use std::time::Duration;

use client::{ClientConfig, MAX_BLOCK, Outcome, Producer, ProducerLimits, ProducerRecord, SendError};
use protocol::{ErrorCode, Offset, Str};

use crate::fake::{Act, Log, against, config};

fn record(size: usize) -> ProducerRecord {
    ProducerRecord::new("t", vec![7; size]).to(0)
}

const FULL: Outcome = Outcome::Failed { error: SendError::BufferFull };

#[test]
fn records_wait_for_room_in_the_buffer_and_keep_their_order() {
    against(1, |env, _| async move {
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
fn the_wait_for_room_ends_after_max_block() {
    against(1, |env, fake| async move {
        fake.script([Act::Silence]);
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
fn the_delivery_timeout_does_not_wait_for_a_request_in_flight() {
    for is_like_java in [false, true] {
        against(1, move |env, fake| async move {
            fake.script([Act::RespondLate(800)]);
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
fn a_request_takes_along_the_batches_that_still_linger() {
    for (is_like_java, requests) in [(false, 2), (true, 1)] {
        against(1, move |env, fake| async move {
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
fn repeated_batches_leave_room_for_other_partitions_like_java_or_under_a_quota() {
    for (is_like_java, first, repeated, others) in
        [(false, Act::Accept, 5, 0), (true, Act::Accept, 1, 1), (false, Act::Throttle(1), 1, 1)]
    {
        against(1, move |env, fake| async move {
            fake.with(|state| {
                state.topics.get_mut("t").expect("the topic").1.push(Log { leader: 1, ..Log::default() })
            });
            fake.script([first]);
            fake.script([Act::Refuse(ErrorCode::NotEnoughReplicas); 5]);
            fake.script([Act::RespondLate(600)]);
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
fn one_request_takes_all_that_became_due_during_a_throttle() {
    against(1, |env, fake| async move {
        fake.with(|state| state.topics.get_mut("t").expect("the topic").1.push(Log { leader: 1, ..Log::default() }));
        fake.script([Act::Throttle(500)]);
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
fn a_partition_for_which_a_request_had_no_room_comes_first_in_the_next() {
    against(1, |env, fake| async move {
        let more = [1; 5].map(|leader| Log { leader, ..Log::default() });
        fake.with(|state| state.topics.get_mut("t").expect("the topic").1.extend(more));
        let config = ClientConfig { batch_size: 0, max_request_size: 3_500, ..config(1) };
        let producer = Producer::new(&env, ClientConfig { max_in_flight_requests_per_connection: 1, ..config });
        assert_eq!(producer.send(record(1)).await.offset(), Some(Offset(0)));
        fake.script([Act::Throttle(500); 18]);
        let sends = Vec::from_iter((0..18).map(|number| producer.send(record(1_000).to(number % 6))));
        for send in sends.into_iter().take(6) {
            assert!(send.await.offset().is_some());
        }
        // Two requests of three batches have served all six partitions.
        assert_eq!(producer.counters().requests, 1 + 2);
    });
}

#[test]
fn the_sticky_partition_holds_for_a_batch() {
    against(3, |env, _| async move {
        let producer = Producer::new(&env, ClientConfig { batch_size: 10_000, ..config(3) });
        let topic = Str::from("t");
        let chosen: Vec<i32> = (0..300).map(|_| producer.sticky_partition(&topic, 1_000, 2)).collect();
        assert!(chosen.chunks(10).all(|batch| batch.iter().all(|partition| *partition == batch[0])), "{chosen:?}");
        assert!(chosen.contains(&0) && chosen.contains(&1) && !chosen.contains(&2), "{chosen:?}");
    });
}

#[test]
fn a_batch_that_is_reserved_whole_blocks_the_records_of_other_partitions() {
    for (reserves_whole_batches, requests) in [(false, 1), (true, 2)] {
        against(1, move |env, fake| async move {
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
fn the_older_partitioner_leaves_a_partition_when_its_batch_is_sent() {
    for switches_with_each_batch in [false, true] {
        against(3, move |env, _| async move {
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
