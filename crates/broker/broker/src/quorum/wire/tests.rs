//! Tests that the quorum's messages survive encoding and decoding.

use config::Config;
use protocol::messages::Message;
use protocol::{ApiKey, Timestamp};
use raft::Piece;
use runtime::Address;

use super::*;
use crate::quorum::voters::Voters;

fn identity() -> Identity {
    let properties = [("node.id", "2"), ("controller.quorum.voters", "1@c1:9093")];
    let config = Config::from_properties(properties).expect("a good configuration");
    let voter = |id| Voter { id: NodeId(id), address: Address::new(format!("c{id}"), 9093) };
    Identity {
        cluster_id: Str::from_static("bzk1c2VuZC1tb3JlLXNoZQ"),
        node: NodeId(2),
        voters: SharedVoterSet::new(Voters::Static(vec![voter(1), voter(2)]), &config, Uuid::ZERO),
        request_timeout: Duration::from_secs(2),
        listener: Str::from_static("CONTROLLER"),
    }
}

/// Encodes a message in `version`, and decodes it again.
fn round_trip<M: Message>(message: M, version: i16) -> M {
    let bytes = message.to_bytes(version).expect("the version can say it");
    M::decode_exact(bytes, version).expect("what was written can be read")
}

#[test]
fn requests_are_unchanged_by_encoding_and_decoding() {
    let identity = identity();
    let vote = raft::VoteRequest {
        epoch: LeaderEpoch(7),
        candidate: VoterKey { id: NodeId(1), directory: Uuid::from_halves(1, 2) },
        voter_key: VoterKey::of(NodeId(2)),
        last_epoch: LeaderEpoch(6),
        last_offset: Offset(44),
        pre_vote: true,
    };
    assert_eq!(identity.read_vote_request(&round_trip(identity.vote_request(&vote), 2)), Ok(vote));

    let begin = raft::BeginRequest { epoch: LeaderEpoch(7), leader: NodeId(2), voter_key: VoterKey::of(NodeId(1)) };
    assert_eq!(identity.read_begin_request(&round_trip(identity.begin_request(&begin), 1)), Ok(begin));

    let end =
        raft::EndRequest { epoch: LeaderEpoch(7), leader: NodeId(2), preferred_successors: vec![NodeId(3), NodeId(1)] };
    assert_eq!(identity.read_end_request(&round_trip(identity.end_request(&end), 1)), Ok(end));

    let fetch = raft::FetchRequest {
        replica: VoterKey { id: NodeId(1), directory: Uuid::from_halves(1, 2) },
        epoch: LeaderEpoch(7),
        offset: Offset(44),
        last_epoch: LeaderEpoch(6),
        high_watermark: None,
        max_wait_ms: 500,
        max_bytes: 1 << 20,
    };
    assert_eq!(identity.read_fetch_request(&round_trip(identity.fetch_request(&fetch), 18)), Ok(fetch));

    let piece = raft::FetchSnapshotRequest {
        replica: VoterKey { id: NodeId(1), directory: Uuid::from_halves(1, 2) },
        epoch: LeaderEpoch(7),
        snapshot: SnapshotId { end: Offset(30), epoch: LeaderEpoch(4) },
        position: 100,
        max_bytes: 1 << 20,
    };
    assert_eq!(identity.read_snapshot_request(&round_trip(identity.snapshot_request(&piece), 1)), Ok(piece));

    // Version 17 has no high watermark, and decodes it as the largest offset.
    let old = raft::FetchRequest { high_watermark: Some(Offset(i64::MAX)), ..fetch };
    assert_eq!(identity.read_fetch_request(&round_trip(identity.fetch_request(&old), 17)), Ok(old));
}

#[test]
fn responses_are_unchanged_by_encoding_and_decoding() {
    let identity = identity();
    let header = |error| Header { error, epoch: LeaderEpoch(7), leader: Some(NodeId(1)) };

    let vote = raft::VoteResponse { header: header(None), granted: true };
    let read = Identity::read_vote_response(&round_trip(identity.vote_response(&vote, 2), 2));
    assert_eq!(read, Ok(raft::Response::Vote(vote)));

    for (error, _) in ERRORS {
        let refused = header(Some(error));
        let begin = Identity::read_begin_response(&round_trip(identity.begin_response(refused, 1), 1));
        assert_eq!(begin, Ok(raft::Response::Begin(refused)));
        let end = Identity::read_end_response(&round_trip(identity.end_response(refused, 1), 1));
        assert_eq!(end, Ok(raft::Response::End(refused)));
    }

    let fetch = raft::FetchResponse {
        header: header(None),
        high_watermark: Some(Offset(40)),
        diverging: Some(EpochEnd { epoch: LeaderEpoch(5), end: Offset(41) }),
        snapshot: Some(SnapshotId { end: Offset(30), epoch: LeaderEpoch(4) }),
        log_start: Offset(20),
        records: Records::None,
    };
    let read = Identity::read_fetch_response(round_trip(identity.fetch_response(&fetch, Chunks::new(), 18), 18));
    assert_eq!(read, Ok(raft::Response::Fetch(fetch)));

    let piece = |piece| raft::FetchSnapshotResponse {
        header: header(None),
        snapshot: SnapshotId { end: Offset(30), epoch: LeaderEpoch(4) },
        size: 1000,
        position: 100,
        piece,
    };
    let bytes = Chunks::from(vec![7; 50]);
    let sent = identity.snapshot_response(&piece(Piece::Read(50)), bytes.clone(), 1);
    let read = Identity::read_snapshot_response(round_trip(sent, 1));
    assert_eq!(read, Ok(raft::Response::FetchSnapshot(piece(Piece::Bytes(bytes)))));
}

#[test]
fn a_request_from_another_cluster_is_refused() {
    let ours = identity();
    let theirs = Identity { cluster_id: Str::from_static("another"), ..identity() };
    let end = raft::EndRequest { epoch: LeaderEpoch(1), leader: NodeId(1), preferred_successors: Vec::new() };
    assert_eq!(ours.read_end_request(&theirs.end_request(&end)), Err(ErrorCode::InconsistentClusterId));
}

/// A response must leave out the fields that its version does not have.
#[test]
fn responses_can_be_encoded_in_every_supported_version() {
    let identity = identity();
    let header = Header { error: None, epoch: LeaderEpoch(7), leader: Some(NodeId(1)) };
    let replica = raft::ReplicaDescription {
        key: VoterKey { id: NodeId(1), directory: Uuid::from_halves(1, 2) },
        log_end: Some(Offset(40)),
        last_fetch: Timestamp(5),
        last_caught_up: Timestamp(5),
    };
    let description = raft::Description {
        epoch: LeaderEpoch(7),
        high_watermark: Some(Offset(40)),
        voters: vec![replica],
        observers: vec![replica],
    };

    for version in ApiKey::DescribeQuorum.versions() {
        let described = round_trip(identity.describe_response(Some(&description), version), version);
        assert_eq!(described.topics[0].partitions[0].current_voters.len(), 1);
        assert_eq!(described.nodes.len(), if version >= 2 { 2 } else { 0 });
    }

    let vote = raft::VoteResponse { header, granted: true };
    for version in ApiKey::Vote.versions() {
        round_trip(identity.vote_response(&vote, version), version);
    }
    for version in 0..=1 {
        round_trip(identity.begin_response(header, version), version);
        round_trip(identity.end_response(header, version), version);
    }

    let fetch = raft::FetchResponse {
        header,
        high_watermark: Some(Offset(40)),
        diverging: None,
        snapshot: None,
        log_start: Offset(20),
        records: Records::None,
    };
    // Before version 12 a Fetch has no epochs, which the quorum needs.
    for version in 12..=ApiKey::Fetch.max_version() {
        round_trip(identity.fetch_response(&fetch, Chunks::new(), version), version);
    }
}
