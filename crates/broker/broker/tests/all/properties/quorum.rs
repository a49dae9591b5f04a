//! Properties of the controller quorum, the metadata log, and the connections to the controllers.

use std::time::Duration;

use protocol::ApiKey;
use runtime::Observation;
use runtime::observation::QuorumRole;
use world::{Event, Link, Messages, NetworkFault, ProcessFault};

use super::rig::{Rig, effects};

effects! {
    fetch_timeout: "controller.quorum.fetch.timeout.ms", ms_until_leader_is_missed,
        ["1000" => 500..1600, "4000" => 3500..6100];
    election_timeout: "controller.quorum.election.timeout.ms", ms_until_first_election,
        ["200" => 200..500, "3000" => 3000..6100];
    succession: "controller.quorum.election.backoff.max.ms", ms_until_second_successor,
        ["200" => 100..200, "2000" => 1000..1100];
    request_timeout: "controller.quorum.request.timeout.ms", pause_after_a_late_fetch,
        ["1000" => 1000..1200, "3000" => 3000..3200];
    retry_backoff: "controller.quorum.retry.backoff.ms", pause_after_a_lost_fetch,
        ["1000" => 1000..1200, "3000" => 3000..3200];
    linger: "controller.quorum.append.linger.ms", ms_of_a_change, ["0" => ..50, "300" => 100..400];
    idle_records: "metadata.max.idle.interval.ms", idle_appends, ["0" => 0, "500" => 9..=11];

    fetch_bytes: "controller.quorum.fetch.max.bytes", largest_fetch, ["500" => ..1000, "100000" => 3000..];
    snapshot_pieces: "controller.quorum.fetch.snapshot.max.bytes", largest_piece,
        ["500" => 500..700, "100000" => 2000..];
    segment_bytes: "metadata.log.segment.bytes", history,
        ["1000" => History { segments: 5.., .. }, "1000000" => History { segments: 1, .. }];
    snapshot_bytes: "metadata.log.max.record.bytes.between.snapshots", history,
        ["2000" => History { snapshots: 2.., .. }, "1000000" => History { snapshots: 0, .. }];
    snapshot_interval: "metadata.log.max.snapshot.interval.ms", history,
        ["0" => History { snapshots: ..20, .. }, "1000" => History { snapshots: 40.., .. }];
    retention_bytes: "metadata.max.retention.bytes", history,
        ["-1" => History { trims: 0, .. }, "1000" => History { trims: 1.., .. }];
    retention_ms: "metadata.max.retention.ms", history,
        ["-1" => History { trims: 0, .. }, "1000" => History { trims: 1.., .. }];

    socket_timeout: "controller.socket.timeout.ms", ms_of_a_late_forward, ["1000" => 1000..1300, "3000" => 3000..3300];
    registration: "initial.broker.registration.timeout.ms", ms_until_broker_gives_up,
        ["2000" => 2000..2400, "5000" => 5000..5400];
}

fn has_role(event: &Event, wanted: QuorumRole) -> bool {
    matches!(&event.what, Observation::QuorumState { role, .. } if *role == wanted)
}

/// Starts three voters, and returns the one that leads.
async fn three_voters(rig: &Rig, settings: &[(&str, &str)]) -> i32 {
    let events = rig.events(rig.start_nodes(3, 3, &[1], settings)).await;
    let elected = events.iter().rfind(|event| has_role(event, QuorumRole::Leader)).expect("a leader");
    (1..=3).find(|id| Some(rig.host(*id)) == elected.host).expect("one of them")
}

/// When each of the other voters begins its first election, from now on and in order.
async fn first_elections(rig: &Rig, leader: i32) -> Vec<u128> {
    let start = rig.world.now();
    let events = rig.events(rig.sleep(7_000)).await;
    let first = |id| events.iter().find(|it| it.host == Some(rig.host(id)) && has_role(it, QuorumRole::Prospective));
    let others = (1..=3).filter(|id| *id != leader);
    let mut times: Vec<u128> = others.filter_map(first).map(|event| event.at.since(start).as_millis()).collect();
    times.sort_unstable();
    times
}

async fn ms_until_leader_is_missed(rig: &Rig) -> u128 {
    let leader = three_voters(rig, &[]).await;
    rig.world.apply(NetworkFault::Isolate(rig.host(leader)));
    first_elections(rig, leader).await[0]
}

/// The time until the first election, when node 1 of a new quorum is isolated.
async fn ms_until_first_election(rig: &Rig) -> u128 {
    rig.launch(3, 3, &[]);
    rig.world.apply(NetworkFault::Isolate(rig.host(1)));
    first_elections(rig, 1).await[0]
}

/// The time between the first two candidacies after the leader resigns, when Vote requests are delayed.
async fn ms_until_second_successor(rig: &Rig) -> u128 {
    let leader = three_voters(rig, &[("controller.quorum.fetch.timeout.ms", "3000")]).await;
    let link = Link { from: rig.hosts.clone(), to: rig.hosts.clone(), both: true };
    let of = Messages { link, nth: None, ..rig.next_request(ApiKey::Vote, 1, 2) };
    rig.world.apply(NetworkFault::LateMessage { of, by: Duration::from_secs(10) });
    rig.stop(leader);
    let times = first_elections(rig, leader).await;
    times[1] - times[0]
}

/// The longest pause between two fetches of a broker that is no voter, after a fault has hit one of them.
async fn pause_after(rig: &Rig, fault: fn(Messages) -> NetworkFault) -> u64 {
    rig.start_nodes(2, 1, &[1], &[("2:controller.quorum.fetch.timeout.ms", "20000")]).await;
    let disturbed = async {
        rig.sleep(1_000).await;
        rig.world.apply(fault(rig.next_request(ApiKey::Fetch, 2, 1)));
        rig.sleep(5_000).await;
    };
    let (requests, _) = rig.traffic(ApiKey::Fetch, 2, 1, disturbed).await;
    requests.windows(2).map(|pair| (pair[1].at_ns - pair[0].at_ns) / 1_000_000).max().expect("fetches")
}

fn late(of: Messages) -> NetworkFault {
    NetworkFault::LateMessage { of, by: Duration::from_secs(20) }
}

async fn pause_after_a_late_fetch(rig: &Rig) -> u64 {
    pause_after(rig, late).await
}

async fn pause_after_a_lost_fetch(rig: &Rig) -> u64 {
    pause_after(rig, NetworkFault::LostMessage).await
}

async fn ms_of_a_change(rig: &Rig) -> u128 {
    rig.one(&[("metadata.max.idle.interval.ms", "0")]).await;
    rig.time(rig.create_more(1, "more", 1, 1)).await
}

fn count(events: &[Event], wanted: fn(&Observation) -> bool) -> usize {
    events.iter().filter(|event| wanted(&event.what)).count()
}

/// The number of appends to an idle metadata log in five seconds.
async fn idle_appends(rig: &Rig) -> usize {
    rig.one(&[]).await;
    count(&rig.events(rig.sleep(5_000)).await, |it| matches!(it, Observation::QuorumAppended { .. }))
}

const SMALL_LOG: [(&str, &str); 4] = [
    ("metadata.log.segment.bytes", "1000"),
    ("metadata.log.max.record.bytes.between.snapshots", "2000"),
    ("metadata.max.retention.bytes", "-1"),
    ("metadata.max.retention.ms", "-1"),
];

/// Creates twenty topics and waits for the retention, which is applied once a minute.
async fn grow(rig: &Rig) {
    for topic in 0..20 {
        rig.create_more(1, &format!("topic-{topic}"), 1, 1).await;
    }
    rig.sleep(61_000).await;
}

#[derive(Debug)]
struct History {
    segments: usize,
    snapshots: usize,
    trims: usize,
}

async fn history(rig: &Rig) -> History {
    rig.one(&SMALL_LOG).await;
    let events = rig.events(grow(rig)).await;
    History {
        segments: rig.files("__cluster_metadata", ".log"),
        snapshots: count(&events, |it| matches!(it, Observation::QuorumSnapshot { .. })),
        trims: count(&events, |it| matches!(it, Observation::QuorumTrimmed { .. })),
    }
}

/// The bytes of the largest response to a broker that returns after the log has grown.
async fn catch_up(rig: &Rig, api: ApiKey, settings: &[(&str, &str)]) -> usize {
    rig.start_nodes(2, 1, &[1], settings).await;
    rig.world.apply(ProcessFault::Kill(rig.host(2)));
    grow(rig).await;
    rig.start(2);
    let (_, responses) = rig.traffic(api, 2, 1, rig.sleep(1_000)).await;
    responses.iter().map(|it| it.frame.bytes).max().expect("a response")
}

async fn largest_fetch(rig: &Rig) -> usize {
    catch_up(rig, ApiKey::Fetch, &[]).await
}

async fn largest_piece(rig: &Rig) -> usize {
    catch_up(rig, ApiKey::FetchSnapshot, &[&SMALL_LOG[..], &[("metadata.max.retention.bytes", "0")]].concat()).await
}

async fn ms_of_a_late_forward(rig: &Rig) -> u128 {
    rig.three(&[]).await;
    rig.world.apply(late(rig.next_request(ApiKey::Envelope, 2, 1)));
    rig.time(rig.create_more(2, "more", 1, 1)).await
}

async fn ms_until_broker_gives_up(rig: &Rig) -> u128 {
    rig.launch(2, 1, &[]);
    rig.world.apply(NetworkFault::Isolate(rig.host(2)));
    let start = rig.world.now();
    let events = rig.events(rig.sleep(6_000)).await;
    let end = events.iter().find(|event| matches!(event.what, Observation::Fatal { .. })).expect("it gives up");
    end.at.since(start).as_millis()
}
