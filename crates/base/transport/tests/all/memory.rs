//! Peers cannot take more memory than the budget has, nor keep it from others. Simulated time makes the waits free.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use protocol::ApiKey;
use protocol::messages::MetadataRequest;
use protocol::messages::metadata_request::MetadataRequestTopic;
use runtime::Env;
use transport::server::{Budget, Quota, Reply, RequestContext, RequestFrame, Server, ServiceResponse};

use crate::both_arms;
use crate::common::*;

const MIB: usize = 1 << 20;
/// Long enough for every byte to arrive, and shorter than the server's patience.
const MOMENT: Duration = Duration::from_millis(500);

async fn limited(
    env: &Env,
    (requests, responses): (usize, usize),
    service: impl Fn(RequestContext, RequestFrame) -> ServiceResponse + Send + Sync + 'static,
) -> Server {
    let quota = Quota::new(usize::MAX, usize::MAX).with_budget(Arc::new(Budget::new(requests, responses)));
    start(env, |config| config.quota = Arc::new(quota), service).await
}

/// A Metadata request with `bytes` unused bytes behind it.
fn padded(correlation: i32, topic: &str, bytes: usize) -> Bytes {
    request(ApiKey::Metadata, 1, correlation, &[encoded(&ask(topic), 1), vec![0; bytes]].concat()).into()
}

/// Peers that send `bytes`, count themselves in the result once these are taken, and then do nothing.
fn senders(env: &Env, server: &Server, count: usize, bytes: &Bytes) -> Arc<AtomicUsize> {
    let taken = Arc::new(AtomicUsize::new(0));
    for _ in 0..count {
        let own = env.clone();
        let to = server.local().clone();
        let bytes = bytes.clone();
        let taken = Arc::clone(&taken);
        env.spawn_detached("sender", async move {
            let mut peer = Raw::connect(&own, &to).await;
            if peer.stream.writer.write(&mut VecDeque::from([bytes])).await.is_ok() {
                taken.fetch_add(1, Ordering::SeqCst);
            }
            std::future::pending::<()>().await;
        });
    }
    taken
}

#[test]
fn unfinished_requests_are_read_within_the_budget_and_give_way() {
    in_the_world(async |env| {
        let server = limited(&env, (20 * MIB, 200 * MIB), echo).await;
        let whole = padded(1, "a", 4 * MIB);
        let taken = senders(&env, &server, 8, &whole.slice(..whole.len() - 1));
        env.sleep(MOMENT).await;
        assert_eq!(taken.load(Ordering::SeqCst), 2, "large requests have half of the budget");
        let mut good = Raw::connect(&env, server.local()).await;
        for bytes in [0, MIB] {
            good.write(padded(2, "a", bytes)).await;
            assert_eq!(good.correlation().await, Some(2));
        }
        assert_eq!(server.counters().connections_refused(), 0, "ordinary requests did not wait for any to give way");
        good.write(whole).await;
        assert_eq!(good.correlation().await, Some(1));
        assert_eq!(server.counters().connections_refused(), 2, "it did not wait for all that came before it");
    });
}

#[test]
fn a_slow_sender_keeps_memory_that_nobody_needs() {
    in_the_world(async |env| {
        let server = limited(&env, (MIB, MIB), echo).await;
        let mut slow = Raw::connect(&env, server.local()).await;
        let whole = padded(1, "a", 4 * MIB);
        slow.write(whole.slice(..MIB)).await;
        env.sleep(Duration::from_secs(100)).await;
        slow.write(whole.slice(MIB..)).await;
        assert_eq!(slow.correlation().await, Some(1));
    });
}

#[test]
fn others_wait_for_a_steady_sender_but_not_for_a_trickle() {
    // Ten chunks a second: 20 kB/s and 10 kB/s.
    for (chunk, response, refused) in [(2000, Some(1), 0), (1000, None, 1)] {
        in_the_world(|env| async move {
            let server = limited(&env, (3 * MIB, 200 * MIB), echo).await;
            let mut rest = padded(1, "a", 600_000);
            let mut slow = Raw::connect(&env, server.local()).await;
            slow.write(rest.split_to(2000)).await;
            env.sleep(MOMENT / 5).await;
            let mut behind = Raw::connect(&env, server.local()).await;
            behind.write(padded(2, "a", 600_000)).await;
            while !rest.is_empty() {
                let piece = rest.split_to(rest.len().min(chunk));
                if slow.stream.writer.write_chunks(piece.into()).await.is_err() {
                    break;
                }
                env.sleep(MOMENT / 5).await;
            }
            assert_eq!((slow.correlation().await, behind.correlation().await), (response, Some(2)));
            assert_eq!(server.counters().connections_refused(), refused);
        });
    }
}

#[test]
fn a_steady_reader_keeps_scarce_memory() {
    in_the_world(async |env| {
        let body = Bytes::from(vec![7; 2 * MIB]);
        let server = limited(&env, (MIB, 2 * MIB), move |_, _| Reply::Response(body.clone().into()).into()).await;
        let mut slow = Raw::connect(&env, server.local()).await;
        slow.write(metadata(1, "a")).await;
        let mut received = 0;
        while received < 2 * MIB {
            let bytes = slow.stream.reader.read(&mut VecDeque::new(), 2000).await.unwrap();
            assert!(bytes > 0, "disconnected after {received} bytes");
            received += bytes;
            env.sleep(MOMENT / 5).await;
        }
        assert_eq!(server.counters().connections_refused(), 0);
    });
}

#[test]
fn requests_wait_for_room_to_be_handled_even_if_their_senders_leave() {
    in_the_world(async |env| {
        let gates = Gates::default();
        let server = limited(&env, (200 * MIB, 20 * MIB), gates.service()).await;
        let topics = vec![MetadataRequestTopic { name: Some("topic".into()), ..Default::default() }; 4000];
        let body = encoded(&MetadataRequest { topics: Some(topics), ..Default::default() }, 1);
        for _ in 0..3 {
            Raw::connect(&env, server.local()).await.write(request(ApiKey::Metadata, 1, 1, &body)).await;
        }
        for handled in 1..=3 {
            env.sleep(Duration::from_secs(10)).await;
            assert_eq!(gates.seen().len(), handled, "each takes 4 of 5 MiB");
            gates.open("topic");
        }
    });
}

#[test]
fn unread_responses_stay_within_the_budget() {
    in_the_world(async |env| {
        let body = Bytes::from(vec![7; 2 * MIB]);
        let server = limited(&env, (MIB, 16 * MIB), move |context, request| match context.correlation_id {
            0 => Reply::Response(body.clone().into()).into(),
            _ => echo(context, request),
        })
        .await;
        senders(&env, &server, 20, &metadata(0, "a").repeat(50).into());
        env.sleep(MOMENT).await;
        assert_eq!(server.counters().requests(ApiKey::Metadata), 20, "none is read behind an unread response");
        assert_eq!(server.counters().connections(), 5, "four fill 8 MiB but for their allowances");
        let mut good = Raw::connect(&env, server.local()).await;
        good.write(metadata(1, "a")).await;
        assert_eq!(good.correlation().await, Some(1));
        env.sleep(Duration::from_secs(3)).await;
        good.write(metadata(0, "a")).await;
        assert_eq!(good.correlation().await, Some(0), "the others have given way");
    });
}

both_arms! {
    async fn large_requests_pass_a_small_budget_whole_and_in_turn(env) {
        let sent: Vec<u8> = (0..3_000_001_u32).map(|at| (at % 251) as u8).collect();
        let frame = Bytes::from(request(ApiKey::Metadata, 1, 1, &[encoded(&ask("a"), 1), sent].concat()));
        let expected = frame.slice(4..);
        let server = limited(&env, (MIB, MIB), move |context, request| {
            assert!(request.whole().to_vec() == expected);
            echo(context, request)
        })
        .await;
        let peer = async || {
            let mut peer = Raw::connect(&env, server.local()).await;
            peer.write([&frame[..], &frame[..]].concat()).await;
            (peer.correlation().await, peer.correlation().await)
        };
        let twice = (Some(1), Some(1));
        assert_eq!(tokio::join!(peer(), peer(), peer()), (twice, twice, twice));
    }

    async fn requests_with_too_many_entries_or_too_much_text_are_refused(env) {
        let server = start(&env, |_| (), echo).await;
        for (count, response) in [(100_000, Some(1)), (100_001, None)] {
            let topics = vec![MetadataRequestTopic { name: Some("topic".into()), ..Default::default() }; count];
            let body = encoded(&MetadataRequest { topics: Some(topics), ..Default::default() }, 1);
            let mut peer = Raw::connect(&env, server.local()).await;
            peer.write(request(ApiKey::Metadata, 1, 1, &body)).await;
            assert_eq!(peer.correlation().await, response);
        }
        let mut peer = Raw::connect(&env, server.local()).await;
        peer.write(padded(1, "a", 16 * MIB).slice(..2000)).await;
        assert_eq!(peer.correlation().await, None, "refused before the rest is sent");
        assert_eq!(server.counters().requests(ApiKey::Metadata), 1);
    }
}
