//! Faults that target messages: only the selected frame is delayed or lost.

use std::io::ErrorKind;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::{MS, Pair, US, read};
use bytes::Bytes;
use protocol::ApiKey;
use runtime::{Address, Chunks, Connection, Fact, Frame, Outgoing, WireMessage};
use world::{Link, MessageKind, Messages, NetworkFault, Refinement, World};

use crate::support;

/// The length of each frame of these tests.
const LEN: usize = 10;

/// Announces frames and writes them all at once. Every byte of a frame is the frame's index.
async fn send(connection: &mut Connection, frames: &[(ApiKey, bool)]) {
    let mut bytes = Chunks::new();
    for (number, (api, is_answer)) in frames.iter().enumerate() {
        connection.writer.0.announce(Frame { api: *api, is_answer: *is_answer, bytes: LEN });
        bytes.push(Bytes::from(vec![number as u8; LEN]));
    }
    connection.writer.write_chunks(bytes).await.expect("the connection lives");
}

/// The time in ns from now at which each of the next `count` frames arrives.
async fn arrivals(world: &World, connection: &mut Connection, count: usize) -> Vec<u64> {
    let start = world.now();
    let mut at = Vec::new();
    for _ in 0..count {
        let frame = read(connection, LEN).await.expect("it arrives");
        assert_eq!(frame, vec![at.len() as u8; LEN], "once and in order");
        at.push(world.now().since(start).as_nanos() as u64);
    }
    at
}

fn requests(link: Link, api: ApiKey, nth: Option<u64>) -> Messages {
    Messages { link, answers: false, kinds: vec![MessageKind { api: Some(api), port: None }], nth }
}

const FETCH: (ApiKey, bool) = (ApiKey::Fetch, false);
const PRODUCE: (ApiKey, bool) = (ApiKey::Produce, false);

#[test]
fn late_message_also_delays_the_frames_behind_it() {
    World::run(1, |world| async move {
        let mut pair = Pair::new(&world).await;
        let of = requests(Link::one_way(pair.a, pair.b), ApiKey::Fetch, Some(2));
        let fault = world.apply(NetworkFault::LateMessage { of, by: Duration::from_millis(500) });
        send(&mut pair.near, &[PRODUCE, FETCH, PRODUCE, FETCH, PRODUCE]).await;
        let soon = 100 * US;
        let late = 500 * MS + 100 * US;
        assert_eq!(arrivals(&world, &mut pair.far, 5).await, [soon, soon, soon, late, late]);
        assert_eq!(world.fault_state(fault).hits, 1);
        send(&mut pair.near, &[FETCH, FETCH]).await;
        assert_eq!(arrivals(&world, &mut pair.far, 2).await, [soon, soon], "only the second is meant");
        world.heal(fault);
    });
}

#[test]
fn late_message_without_nth_delays_every_matching_frame_until_it_is_healed() {
    World::run(1, |world| async move {
        let mut pair = Pair::new(&world).await;
        let of = requests(Link::one_way(pair.a, pair.b), ApiKey::Fetch, None);
        let fault = world.apply(NetworkFault::LateMessage { of, by: Duration::from_millis(20) });
        for _ in 0..3 {
            send(&mut pair.near, &[FETCH]).await;
            assert_eq!(arrivals(&world, &mut pair.far, 1).await, [20 * MS + 100 * US]);
        }
        world.heal(fault);
        send(&mut pair.near, &[FETCH]).await;
        assert_eq!(arrivals(&world, &mut pair.far, 1).await, [100 * US]);
        assert_eq!(world.fault_state(fault).hits, 3);
    });
}

#[test]
fn lost_message_resets_both_ends_of_its_connection() {
    World::run(1, |world| async move {
        let mut pair = Pair::new(&world).await;
        let of = requests(Link::one_way(pair.a, pair.b), ApiKey::Fetch, Some(1));
        let fault = world.apply(NetworkFault::LostMessage(of));
        send(&mut pair.near, &[PRODUCE, FETCH, PRODUCE]).await;
        assert_eq!(read(&mut pair.far, LEN).await.expect("what was sent before arrives"), [0; LEN]);
        assert_eq!(read(&mut pair.far, 1).await.expect_err("and nothing else").kind(), ErrorKind::ConnectionReset);
        assert_eq!(read(&mut pair.near, 1).await.expect_err("a reset").kind(), ErrorKind::ConnectionReset);
        assert_eq!(world.fault_state(fault).hits, 1);
        let mut again = pair.client.connect(Address::new("b", 9092)).await.expect("b listens");
        send(&mut again, &[FETCH]).await;
        assert!(again.writer.write_chunks(support::zeros(1)).await.is_ok(), "the next connection lives");
    });
}

#[test]
fn message_fault_ignores_frames_of_another_direction_listener_or_api() {
    World::run(1, |world| async move {
        let mut pair = Pair::new(&world).await;
        let a = pair.a;
        let b = pair.b;
        let kind = |api, port| vec![MessageKind { api, port }];
        let fetch = |link, answers, port| Messages { link, answers, kinds: kind(Some(ApiKey::Fetch), port), nth: None };
        let faults = [
            ("answers", fetch(Link::one_way(a, b), true, None)),
            ("the other direction", fetch(Link::one_way(b, a), false, None)),
            ("another listener", fetch(Link::between(a, b), false, Some(9093))),
            ("another API", requests(Link::between(a, b), ApiKey::Vote, None)),
        ];
        let ids = faults.map(|(what, of)| (what, world.apply(NetworkFault::LostMessage(of))));
        send(&mut pair.near, &[FETCH, PRODUCE]).await;
        assert_eq!(arrivals(&world, &mut pair.far, 2).await, [100 * US, 100 * US]);
        send(&mut pair.far, &[(ApiKey::Fetch, true)]).await;
        assert_eq!(arrivals(&world, &mut pair.near, 1).await, [100 * US]);
        for (what, id) in ids.iter() {
            assert_eq!(world.fault_state(*id).hits, 0, "{what}");
        }
        let all = Messages { link: Link::between(a, b), answers: false, kinds: kind(None, Some(9092)), nth: None };
        let fault = world.apply(NetworkFault::LostMessage(all));
        send(&mut pair.near, &[PRODUCE]).await;
        assert!(read(&mut pair.far, 1).await.is_err());
        assert_eq!(world.fault_state(fault).hits, 1);
    });
}

/// Like [`send`], but announces each request with its body, so that a fault can choose it by content.
async fn send_requests(connection: &mut Connection, count: u8) {
    for number in 0..count {
        let body = Chunks::from(vec![number; LEN]);
        let frame = Frame { api: ApiKey::Fetch, is_answer: false, bytes: LEN };
        connection.writer.0.announce_message(&Outgoing::new(frame, 0, number.into(), &body));
        connection.writer.write_chunks(body).await.expect("the connection lives");
    }
}

/// Holds the second request back for at most one second. The returned list receives the held message.
fn hold_second(pair: &Pair) -> Arc<Mutex<Vec<Arc<WireMessage>>>> {
    let held = Arc::new(Mutex::new(Vec::new()));
    let list = Arc::clone(&held);
    pair.world.on_fact(Box::new(move |fact| {
        if let Fact::MessageHeld { message, .. } = fact.what {
            runtime::lock(&list).push(message);
        }
    }));
    let refinement = Refinement {
        holds: true,
        chooses: Some(Box::new(|message| message.body.to_vec()[0] == 1)),
        ..Refinement::default()
    };
    let of = requests(Link::one_way(pair.a, pair.b), ApiKey::Fetch, Some(1));
    let fault = NetworkFault::LateMessage { of, by: Duration::from_secs(1) };
    pair.world.apply_refined("hold".to_owned(), fault.into(), refinement);
    held
}

#[test]
fn held_message_arrives_when_it_is_released_or_its_maximum_delay_expires() {
    for (after, arrives) in [(30 * MS, 30 * MS), (2_000 * MS, 1_000 * MS + 100 * US)] {
        World::run(1, |world| async move {
            let mut pair = Pair::new(&world).await;
            let held = hold_second(&pair);
            send_requests(&mut pair.near, 3).await;
            let message = runtime::lock(&held).pop().expect("one is held");
            assert_eq!(world.release_message(&message, Duration::from_nanos(after)), after == arrives);
            assert_eq!(arrivals(&world, &mut pair.far, 3).await, [100 * US, arrives, arrives]);
        });
    }
}

#[test]
fn a_held_request_arrives_although_its_sender_has_reset_the_connection() {
    // A response that is unread at the close, or arrives after it, causes an RST.
    for response_takes in [Duration::from_millis(1), Duration::ZERO] {
        World::run(1, |world| async move {
            let mut pair = Pair::new(&world).await;
            let held = hold_second(&pair);
            send_requests(&mut pair.near, 2).await;
            support::write(&mut pair.far, b"response").await.expect("the connection lives");
            world.sleep(response_takes).await;
            drop(pair.near);
            world.sleep(Duration::from_millis(100)).await;
            let message = runtime::lock(&held).pop().expect("one is held");
            assert!(world.release_message(&message, Duration::ZERO));
            assert_eq!(arrivals(&world, &mut pair.far, 2).await, [0, 0]);
        });
    }
}
