//! The steps of the machines that decide: the quorum, a partition and a group's coordinator, each on its busiest path.

use std::sync::Arc;

use bytes::Bytes;
use criterion::{Criterion, criterion_group, criterion_main};
use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::{BrokerEpoch, LeaderEpoch, Monotonic, NodeId, Now, Offset, PartitionEpoch, Timestamp};

const NOW: Now = Now { mono: Monotonic(60_000_000_000), wall: Timestamp(1_700_000_000_000) };
const EPOCH: LeaderEpoch = LeaderEpoch(1);

/// The leader of three voters commits one record: proposal, append, sync and the fetches of both followers.
fn quorum(criterion: &mut Criterion) {
    use raft::{
        Config, Effect, Event, FetchRequest, Header, Quorum, Request, Response, Restored, RestoredLog, VoteResponse,
        VoterKey,
    };

    let config = Config::new(NodeId(1), (1..=3).map(NodeId));
    let mut out = Vec::new();
    let restored = Restored {
        election: None,
        log: RestoredLog { end: Some(Offset::ZERO), flushed: Some(Offset::ZERO), ..RestoredLog::default() },
    };
    let mut quorum =
        Quorum::new(config, restored, world::stream(1, "quorum"), Now { mono: Monotonic(0), ..NOW }, &mut out);
    quorum.step(NOW, Event::Tick, &mut out);
    while let Some(effect) = out.pop() {
        if let Effect::Send { correlation, request: Request::Vote(requested), .. } = effect {
            let vote =
                VoteResponse { header: Header { error: None, epoch: requested.epoch, leader: None }, granted: true };
            quorum.step(NOW, Event::Response { correlation, result: Ok(Response::Vote(vote)) }, &mut out);
        }
    }
    let mut end = Offset::ZERO;
    let mut now = NOW;
    criterion.bench_function("quorum/commit of a record", |bench| {
        bench.iter(|| {
            end = end.plus(1);
            let fetch = |node: i32| {
                let replica = VoterKey::of(NodeId(node));
                let high_watermark = None;
                let fetch = FetchRequest {
                    replica,
                    epoch: EPOCH,
                    offset: end,
                    last_epoch: EPOCH,
                    high_watermark,
                    max_wait_ms: 0,
                    max_bytes: 1 << 20,
                };
                Event::Request { from: 2 * end.0.unsigned_abs() + node as u64, request: Request::Fetch(fetch) }
            };
            let next = Event::Propose {
                epoch: EPOCH,
                proposal_id: end.0.unsigned_abs(),
                records: vec![Bytes::from_static(&[0; 64])],
            };
            for event in [
                Event::Appended { generation: 0, end },
                Event::Flushed { generation: 0, end },
                fetch(2),
                fetch(3),
                Event::Replayed { end, bytes: 0 },
                next,
            ] {
                quorum.step(now, event, &mut out);
            }
            // The proposal is appended when it has lingered.
            now.mono = now.mono + std::time::Duration::from_millis(30);
            quorum.step(now, Event::Tick, &mut out);
            out.clear();
        });
        assert_eq!(quorum.view().high_watermark, Some(end));
    });
}

/// The leader of three replicas commits one batch: Produce, append and the fetches of both followers.
fn partition(criterion: &mut Criterion) {
    use replication::{BrokerState, Event, FollowerFetch, LogFacts, Partition, PartitionConfig, PartitionState, Token};

    let nodes = || (1..=3).map(NodeId);
    let broker_epoch = BrokerEpoch(1);
    let mut out = Vec::new();
    let brokers = nodes().map(|node| (node, BrokerState { epoch: broker_epoch, fenced: false, shutting_down: false }));
    let log_start_offset = Offset::ZERO;
    let mut end = Offset::ZERO;
    let log = LogFacts {
        log_start_offset,
        log_end_offset: end,
        high_watermark: end,
        epochs: log::LeaderEpochCache::new(),
        open: log::OpenTransactions::new(),
    };
    let config = PartitionConfig { min_insync_replicas: 2, lag_time_max: std::time::Duration::from_secs(30) };
    let mut partition = Partition::new(NodeId(1), config, Arc::new(brokers.collect()), log);
    let state = PartitionState {
        leader: NodeId(1),
        leader_epoch: EPOCH,
        partition_epoch: PartitionEpoch(1),
        isr: nodes().collect(),
        replicas: nodes().collect(),
    };
    partition.step(NOW, Event::Metadata(state), &mut out);
    partition.step(NOW, Event::EpochAssigned { epoch: EPOCH }, &mut out);
    criterion.bench_function("partition/commit of a batch", |bench| {
        bench.iter(|| {
            end = end.plus(1);
            let fetch = |node| {
                Event::FollowerFetch(FollowerFetch {
                    replica: NodeId(node),
                    broker_epoch,
                    offset: end,
                    log_start_offset,
                })
            };
            for event in [
                Event::Produce { token: Token(end.0.unsigned_abs()), acks: -1, records: 1 },
                Event::Appended { end },
                fetch(2),
                fetch(3),
            ] {
                partition.step(NOW, event, &mut out);
            }
            out.clear();
        });
        assert_eq!(partition.view().high_watermark, end);
    });
}

/// One of a hundred members of a group sends a heartbeat without news (KIP-848).
fn group(criterion: &mut Criterion) {
    use coordinator::{Caller, Config, Coordinator, Effect, Event, GroupResponse, Request, Response, Token};

    let image = Arc::new(metadata::Image::new());
    let mut out = Vec::new();
    let mut machine = Coordinator::new(Config::default(), image, NOW, world::stream(1, "group"));
    let elected = Event::Elected { epoch: EPOCH, start: Offset::ZERO, high_watermark: Offset::ZERO };
    machine.handle(NOW, elected.into(), &mut out).expect("an empty log");
    let mut beat = |request: ConsumerGroupHeartbeatRequest| {
        let request = Box::new(Request::ConsumerHeartbeat(Caller { version: 1, ..Caller::default() }, request));
        for event in [Event::Request { token: Token(1), request }, Event::Flush] {
            machine.handle(NOW, event.into(), &mut out).expect("nothing is read");
        }
        loop {
            match out.pop().expect("a heartbeat gets a response") {
                Effect::Append { end, .. } => {
                    let committed = Event::Committed { high_watermark: end };
                    machine.handle(NOW, committed.into(), &mut out).expect("nothing is read");
                }
                Effect::Reply { response: GroupResponse::Common(Response::ConsumerHeartbeat(it)), .. }
                    if it.error_code == 0 =>
                {
                    return it.member_epoch;
                }
                _ => {}
            }
        }
    };
    let mut member = ConsumerGroupHeartbeatRequest { group_id: "g".into(), ..Default::default() };
    for number in 0..100 {
        member.member_id = format!("m{number}").into();
        let subscribed_topic_names = Some(vec!["t".into()]);
        let topic_partitions = Some(Vec::new());
        member.member_epoch = beat(ConsumerGroupHeartbeatRequest {
            member_epoch: 0,
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names,
            topic_partitions,
            ..member.clone()
        });
    }
    criterion.bench_function("group/heartbeat", |bench| bench.iter(|| beat(member.clone())));
}

criterion_group!(benches, quorum, partition, group);
criterion_main!(benches);
