//! Properties of replication and of leadership.

use protocol::batch::{BatchBuilder, Codec};
use protocol::{ApiKey, ErrorCode};
use world::{Link, NetworkFault, ProcessFault, ResetOf};

use super::rig::{Rig, effects};

effects! {
    min_isr: "min.insync.replicas", write_without_follower,
        ["1" => ErrorCode::None, "2" => ErrorCode::NotEnoughReplicas];
    lag_time: "replica.lag.time.max.ms", ms_until_out_of_sync, ["2000" => 1500..3100, "6000" => 5500..9100];
    fetch_wait: "replica.fetch.wait.max.ms", idle_fetches, ["100" => 18..=21, "500" => 3..=5];
    shards: "wavetank.shards", idle_fetches, ["1" => 3..=5, "4" => 8..=20];
    min_bytes: "replica.fetch.min.bytes", ms_of_a_write, ["1" => ..50, "100000" => 400..];
    partition_bytes: "replica.fetch.max.bytes", largest_response, ["2500" => 2000..3000, "100000" => 9000..];
    response_bytes: "replica.fetch.response.max.bytes", largest_response, ["2500" => 2000..3000, "100000" => 9000..];
    bytes_of_any_fetch: "fetch.max.bytes", largest_response, ["2500" => 2000..3000, "100000" => 9000..];
    backoff: "replica.fetch.backoff.ms", ms_of_a_write_after_a_reset, ["1000" => 1000..1200, "3000" => 3000..3200];
    socket_timeout: "replica.socket.timeout.ms", ms_until_reconnection, ["2000" => 2000..2700, "5000" => 5000..5700];
    request_timeout: "request.timeout.ms", ms_until_reconnection, ["2000" => 2000..2700, "5000" => 5000..5700];
    selector: "replica.selector.class", preferred_replica,
        ["" => -1, "org.apache.kafka.common.replica.RackAwareReplicaSelector" => 3];

    unclean_election: "unclean.leader.election.enable", leader_without_in_sync_replica, ["true" => 3, "false" => -1];
    rebalance: "auto.leader.rebalance.enable", leader_after_a_restart, ["true" => 2, "false" => 3];
    rebalance_checks: "leader.imbalance.check.interval.seconds", leader_after_a_restart, ["1" => 2, "300" => 3];
    heartbeats: "broker.heartbeat.interval.ms", heartbeats_in_three_seconds, ["100" => 28..=31, "500" => 5..=7];
    session: "broker.session.timeout.ms", ms_until_fenced, ["2000" => 1700..2100, "5000" => 4700..5100];
}

async fn kill_until_fenced(rig: &Rig, id: i32) {
    rig.world.apply(ProcessFault::Kill(rig.host(id)));
    rig.until(async || rig.metadata(1).await.brokers.iter().all(|broker| broker.node_id != id)).await;
}

async fn write_without_follower(rig: &Rig) -> ErrorCode {
    rig.three(&[]).await;
    kill_until_fenced(rig, 3).await;
    rig.sleep(100).await;
    rig.put(0, 10).await
}

async fn ms_until_out_of_sync(rig: &Rig) -> u128 {
    rig.three(&[]).await;
    rig.world.apply(NetworkFault::Cut(Link::between(rig.host(2), rig.host(3))));
    rig.send(BatchBuilder::new(Codec::None), 1, 0, 10).await;
    rig.time(rig.until(async || rig.partition().await.isr_nodes == [2])).await
}

/// The number of follower fetches in two idle seconds. Each shard has its own fetcher.
async fn idle_fetches(rig: &Rig) -> usize {
    rig.three(&[]).await;
    rig.create_more(1, "wide", 12, 3).await;
    rig.sleep(2_000).await;
    rig.traffic(ApiKey::Fetch, 3, 2, rig.sleep(2_000)).await.0.len()
}

async fn ms_of_a_write(rig: &Rig) -> u128 {
    rig.three(&[]).await;
    rig.put(0, 10).await;
    rig.time(rig.put(0, 10)).await
}

/// The bytes of the largest response to a follower that is ten batches of 1 kB behind.
async fn largest_response(rig: &Rig) -> usize {
    rig.three(&[]).await;
    rig.put(0, 10).await;
    rig.world.pause(rig.host(3));
    for _ in 0..10 {
        rig.send(BatchBuilder::new(Codec::None), 1, 0, 1_000).await;
    }
    rig.world.resume(rig.host(3));
    let (_, responses) = rig.traffic(ApiKey::Fetch, 3, 2, rig.put(0, 10)).await;
    responses.iter().map(|it| it.frame.bytes).max().expect("a response")
}

async fn ms_of_a_write_after_a_reset(rig: &Rig) -> u128 {
    rig.three(&[]).await;
    rig.put(0, 10).await;
    rig.world.apply(NetworkFault::ResetConnections(ResetOf::Link(Link::between(rig.host(2), rig.host(3)))));
    rig.time(rig.put(0, 10)).await
}

/// The time until a follower gives up a leader that does not respond, and connects again.
async fn ms_until_reconnection(rig: &Rig) -> u128 {
    rig.three(&[("replica.fetch.backoff.ms", "10")]).await;
    rig.put(0, 10).await;
    rig.world.apply(NetworkFault::Hang(rig.host(2)));
    let start = rig.uptime();
    let (requests, _) = rig.traffic(ApiKey::ApiVersions, 3, 2, rig.sleep(6_000)).await;
    u128::from(requests[0].at_ns / 1_000_000) - start
}

async fn preferred_replica(rig: &Rig) -> i32 {
    rig.three(&[("broker.rack", "rack-{id}")]).await;
    rig.put(0, 10).await;
    rig.fetch(2, rig.topic_id(), 0, "rack-3").await.preferred_read_replica
}

async fn leader_without_in_sync_replica(rig: &Rig) -> i32 {
    rig.three(&[]).await;
    kill_until_fenced(rig, 3).await;
    kill_until_fenced(rig, 2).await;
    rig.start(3);
    rig.sleep(3_000).await;
    rig.partition().await.leader_id
}

async fn leader_after_a_restart(rig: &Rig) -> i32 {
    rig.three(&[("leader.imbalance.check.interval.seconds", "1")]).await;
    kill_until_fenced(rig, 2).await;
    rig.start(2);
    rig.sleep(5_000).await;
    rig.partition().await.leader_id
}

async fn heartbeats_in_three_seconds(rig: &Rig) -> usize {
    rig.three(&[]).await;
    rig.traffic(ApiKey::BrokerHeartbeat, 2, 1, rig.sleep(3_000)).await.0.len()
}

async fn ms_until_fenced(rig: &Rig) -> u128 {
    rig.three(&[]).await;
    rig.time(kill_until_fenced(rig, 3)).await
}
