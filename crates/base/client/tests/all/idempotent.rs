//! The guarantees of an idempotent producer (KIP-98), whatever brokers do to its requests.

use std::time::Duration;

use crate::fake::{Action, FakeCluster, config, with_fake_cluster, with_seeded_fake_cluster};
use client::{Acks, ClientConfig, Outcome, Producer, ProducerRecord, SendError};
use proptest::prelude::*;
use protocol::{ErrorCode, Offset};
use runtime::Env;

fn pipelined() -> ClientConfig {
    let timing = (Duration::ZERO, Duration::from_secs(3));
    ClientConfig {
        max_in_flight_requests_per_connection: 5,
        batch_size: 0,
        linger: timing.0,
        delivery_timeout: timing.1,
        ..config(2)
    }
}

/// Sends numbered records with pauses of some milliseconds, and waits for their outcomes.
async fn send(env: &Env, producer: &Producer, pauses: &[u64]) -> Vec<Outcome> {
    let mut sends = Vec::new();
    for (index, pause) in pauses.iter().enumerate() {
        env.sleep(Duration::from_millis(*pause)).await;
        sends.push(producer.send(ProducerRecord::new("t", index.to_string()).to(0)));
    }
    let mut outcomes = Vec::new();
    for send in sends {
        outcomes.push(send.await.outcome);
    }
    outcomes
}

/// The records in the log. Each must be there at most once, and in the order in which they were sent.
fn written(fake: &FakeCluster) -> Vec<usize> {
    let values = fake.log("t", 0, |log| log.values());
    let values: Vec<usize> = values.iter().map(|value| value.parse().expect("a number")).collect();
    assert!(values.is_sorted_by(|a, b| a < b), "a record twice, or out of order: {values:?}");
    values
}

#[test]
fn records_are_written_once_and_in_order_after_a_lost_response() {
    with_fake_cluster(1, |env, fake| async move {
        fake.script([
            Action::Accept,
            Action::AppendAndClose,
            Action::Refuse(ErrorCode::NotEnoughReplicas),
            Action::Accept,
        ]);
        let producer = Producer::new(&env, pipelined());
        let outcomes = send(&env, &producer, &[0; 20]).await;
        assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Ok { .. })), "{outcomes:?}");
        assert_eq!(written(&fake), (0..20).collect::<Vec<_>>());
    });
}

#[test]
fn batches_after_a_rejected_batch_are_written_in_a_new_epoch() {
    with_fake_cluster(1, |env, fake| async move {
        fake.script([Action::Accept, Action::Refuse(ErrorCode::MessageTooLarge)]);
        let producer = Producer::new(&env, pipelined());
        let outcomes = send(&env, &producer, &[0; 9]).await;
        let error = SendError::Code(ErrorCode::MessageTooLarge);
        assert_eq!(outcomes[1], Outcome::Failed { error });
        assert_eq!(written(&fake), [0, 2, 3, 4, 5, 6, 7, 8]);
        let epochs: Vec<i16> =
            fake.log("t", 0, |log| log.batches.iter().map(|batch| batch.header.producer_epoch).collect());
        assert_eq!((epochs[0], epochs[7]), (0, 1), "what follows begins a new epoch");
    });
}

#[test]
fn delayed_batch_of_an_old_producer_epoch_is_not_written() {
    with_fake_cluster(1, |env, fake| async move {
        // The first attempt is delayed beyond `delivery.timeout.ms`, and all of its retries are lost.
        fake.script([Action::CloseAndAppendLate(6_000)]);
        fake.script(std::iter::repeat_n(Action::Close, 20));
        let producer = Producer::new(&env, pipelined());
        let first = send(&env, &producer, &[0]).await;
        assert!(matches!(first[0], Outcome::Unknown { .. }), "{first:?}");
        fake.with(|state| state.script.clear());
        assert!(producer.send(ProducerRecord::new("t", "1").to(0)).await.offset().is_some());
        env.sleep(Duration::from_secs(6)).await;
        assert_eq!(written(&fake), [1]);
    });
}

#[test]
fn fenced_producer_requests_a_new_producer_id() {
    with_fake_cluster(1, |env, fake| async move {
        let producer = Producer::new(&env, pipelined());
        assert!(producer.send(ProducerRecord::new("t", "0").to(0)).await.offset().is_some());
        fake.log("t", 0, |log| {
            for producer in log.producers.values_mut() {
                producer.0 = 7;
            }
        });
        let error = SendError::Code(ErrorCode::InvalidProducerEpoch);
        assert_eq!(producer.send(ProducerRecord::new("t", "1").to(0)).await.outcome, Outcome::Failed { error });
        assert_eq!(producer.send(ProducerRecord::new("t", "2").to(0)).await.offset(), Some(Offset(1)));
        assert_eq!(fake.log("t", 0, |log| log.producers.len()), 2);
    });
}

#[test]
fn incompatible_settings_turn_idempotence_off() {
    let idempotent = |acks, in_flight| {
        ClientConfig { acks, max_in_flight_requests_per_connection: in_flight, ..config(1) }.is_idempotent()
    };
    assert!(idempotent(Acks::All, 5));
    assert!(!idempotent(Acks::All, 6) && !idempotent(Acks::Leader, 5));
}

fn action() -> impl Strategy<Value = Action> {
    use ErrorCode as E;
    let refused = prop::sample::select(vec![
        E::NotEnoughReplicas,
        E::MessageTooLarge,
        E::NotLeaderOrFollower,
        E::InvalidRecord,
        E::OutOfOrderSequenceNumber,
        E::KafkaStorageError,
    ]);
    let appended =
        prop::sample::select(vec![E::NotEnoughReplicasAfterAppend, E::RequestTimedOut, E::NotLeaderOrFollower]);
    prop_oneof![
        6 => Just(Action::Accept),
        2 => refused.prop_map(Action::Refuse),
        2 => appended.prop_map(Action::AppendAndRefuse),
        2 => Just(Action::Close),
        2 => Just(Action::AppendAndClose),
        1 => Just(Action::NeverRespond),
        2 => (0u64..5_000).prop_map(Action::CloseAndAppendLate),
        1 => (0u64..1_500).prop_map(Action::RespondLate),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    /// Every record has a correct outcome, and is in the log at most once and at its place.
    #[test]
    fn records_are_written_once_and_in_order(
        seed in 1u64..1_000,
        actions in prop::collection::vec(action(), 0..40),
        pauses in prop::collection::vec(prop_oneof![4 => 0u64..3, 1 => 0u64..1_500], 1..60),
        moves in prop::collection::vec(1u64..3_000, 0..4),
        in_flight in 1usize..=5,
        batch_size in prop::sample::select(vec![0usize, 150, 400]),
    ) {
        with_seeded_fake_cluster(seed, 2, move |env, fake| async move {
            fake.script(actions);
            env.spawn_detached("moves", {
let env = env.clone(); let fake = fake.clone();
                async move {
                    for pause in moves {
                        env.sleep(Duration::from_millis(pause)).await;
fake.log("t", 0, |log| {log.leader = 3 - log.leader; log.epoch += 1;});
                    }
                }
            });
            let config = ClientConfig { max_in_flight_requests_per_connection: in_flight, batch_size, ..pipelined() };
            let producer = Producer::new(&env, config);
            let outcomes = send(&env, &producer, &pauses).await;
            // Batches that are still on their way arrive after this further record.
            assert!(producer.send(ProducerRecord::new("t", outcomes.len().to_string()).to(0)).await.attempts > 0);
            env.sleep(Duration::from_secs(6)).await;
            let written = written(&fake);
            for (index, outcome) in outcomes.iter().enumerate() {
                match outcome {
                    Outcome::Ok { offset, .. } => {
                        assert_eq!(written.get(offset.0 as usize), Some(&index), "{written:?}");
                    }
                    Outcome::Failed { .. } => {
                        assert!(!written.contains(&index), "{index} failed for sure: {written:?}");
                    }
                    Outcome::Unknown { .. } => {}
                }
            }
        });
    }
}
