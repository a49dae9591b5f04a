//! Tests of snapshots (KIP-630) on a single node, event by event.

use std::time::Duration;

use log::Retention;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Timestamp};
use raft::{
    Effect, ErrorCode, Event, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse, Header, Piece,
    Records, Request, Response, RestoredLog, RoleName, Snapshot, SnapshotId, VoterKey,
};

use crate::node::*;

fn snapshot_id(end: i64, of: i32) -> SnapshotId {
    SnapshotId { end: offset(end), epoch: epoch(of) }
}

/// A snapshot of 100 bytes. The timestamp of its last record equals its end offset.
fn snapshot(end: i64, of: i32) -> Snapshot {
    Snapshot { id: snapshot_id(end, of), size: 100, timestamp: Timestamp(end) }
}

/// A log with snapshots, whose first segment starts at `start`.
fn log_from(start: i64, epochs: &[(i32, i64)], end: i64, snapshots: &[Snapshot]) -> RestoredLog {
    RestoredLog { start: Some(offset(start)), snapshots: snapshots.to_vec(), ..log(epochs, end) }
}

/// A leader in epoch 4. Its log begins at 20, after a record of epoch 2, and has a second snapshot at 30.
fn leader() -> Node {
    let snapshots = [snapshot(20, 2), snapshot(30, 3)];
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log_from(20, &[(2, 20), (3, 25)], 40, &snapshots));
    node.advance_ms(2_000);
    node.respond_to_all(|request| vote_response(request, true));
    node.respond_to_all(|request| vote_response(request, true));
    assert_eq!(node.role(), RoleName::Leader);
    node.complete_writes(41);
    node
}

fn request_chunk(node: &mut Node, snapshot: SnapshotId, position: u64) -> FetchSnapshotResponse {
    let replica = VoterKey::of(NodeId(2));
    let epoch = node.quorum.view().epoch;
    let request = FetchSnapshotRequest { replica, epoch, snapshot, position, max_bytes: 60 };
    match node.call(Request::FetchSnapshot(request)) {
        Some(Response::FetchSnapshot(response)) => response,
        other => panic!("answered at once: {other:?}"),
    }
}

/// A Fetch response that tells the follower to fetch a snapshot.
fn response_with_snapshot(snapshot: SnapshotId) -> Response {
    let Response::Fetch(response) = fetch_response(3, 2, Some(99), None, Records::None) else {
        unreachable!("a fetch's answer")
    };
    Response::Fetch(FetchResponse { snapshot: Some(snapshot), ..response })
}

fn chunk_response(snapshot: SnapshotId, position: u64, bytes: usize, error: Option<ErrorCode>) -> Response {
    Response::FetchSnapshot(FetchSnapshotResponse {
        header: Header { error, epoch: epoch(3), leader: Some(NodeId(2)) },
        snapshot,
        size: 100,
        position,
        piece: Piece::Bytes(Chunks::from(vec![0; bytes])),
    })
}

#[test]
fn replica_that_ends_or_diverges_before_the_leaders_log_start_gets_the_latest_snapshot() {
    let mut leader = leader();
    let mut respond = |at, of| match leader.fetch(2, at, of) {
        Some(Response::Fetch(response)) => (response.snapshot, response.diverging.map(|end| (end.epoch.0, end.end.0))),
        other => panic!("answered at once: {other:?}"),
    };
    let latest = (Some(snapshot_id(30, 3)), None);
    assert_eq!(respond(0, 0), latest, "an empty log");
    assert_eq!(respond(12, 2), latest, "below the start");
    assert_eq!(respond(20, 1), latest, "at the start, but with a different last epoch");
    assert_eq!(respond(33, 1), latest, "longer, but diverging before the start");
    assert_eq!(respond(20, 2), (None, None), "at the start");
    assert_eq!(respond(33, 2), (None, Some((2, 25))), "diverging after the start");
}

#[test]
fn replica_with_an_empty_log_gets_a_snapshot_even_if_the_leaders_log_is_complete() {
    let whole = log_from(0, &[(1, 0)], 40, &[snapshot(30, 1)]);
    let mut node = Node::start(1..=1, Some(election(1, 0, 0)), whole);
    let Some(Response::Fetch(response)) = node.fetch(9, 0, 0) else { panic!("answered at once") };
    assert_eq!(response.snapshot, Some(snapshot_id(30, 1)));
    let Some(Response::Fetch(response)) = node.fetch(9, 10, 1) else { panic!("answered at once") };
    assert_eq!(response.snapshot, None, "a replica that has records continues with the log");
}

#[test]
fn leader_serves_snapshot_chunks_and_counts_those_requests_for_check_quorum() {
    let mut leader = leader();
    assert_eq!(request_chunk(&mut leader, snapshot_id(30, 3), 0).piece, Piece::Read(60));
    let rest = request_chunk(&mut leader, snapshot_id(30, 3), 60);
    assert_eq!((rest.size, rest.piece), (100, Piece::Read(40)));

    let error = |response: FetchSnapshotResponse| response.header.error;
    assert_eq!(error(request_chunk(&mut leader, snapshot_id(30, 3), 100)), Some(ErrorCode::PositionOutOfRange));
    assert_eq!(error(request_chunk(&mut leader, snapshot_id(30, 2), 0)), Some(ErrorCode::SnapshotNotFound));

    leader.advance_ms(2_000);
    request_chunk(&mut leader, snapshot_id(30, 3), 0);
    leader.advance_ms(2_000);
    assert_eq!(leader.role(), RoleName::Leader, "the leader and one other voter are a majority");
}

#[test]
fn follower_fetches_a_snapshot_in_chunks_and_replaces_its_log_with_it() {
    let mut node = Node::follower(15, 10);
    node.respond_to_fetch(response_with_snapshot(snapshot_id(30, 3)));
    let asked = |node: &Node| match &node.sent_requests()[..] {
        [(NodeId(2), _, Request::FetchSnapshot(request))] => (request.snapshot, request.position),
        other => panic!("one piece is asked for: {other:?}"),
    };
    assert_eq!(asked(&node), (snapshot_id(30, 3), 0));

    node.respond_to_fetch(chunk_response(snapshot_id(30, 3), 0, 60, None));
    assert!(matches!(node.out[..], [Effect::StorePiece { position: 0, last: false, .. }]), "{:?}", node.out);
    node.step(Event::PieceStored { whole: None });
    assert_eq!(asked(&node), (snapshot_id(30, 3), 60), "the next piece once the first is stored");

    node.respond_to_fetch(chunk_response(snapshot_id(30, 3), 60, 40, None));
    assert!(matches!(node.out[..], [Effect::StorePiece { position: 60, last: true, .. }]), "{:?}", node.out);
    node.step(Event::PieceStored { whole: Some(snapshot(30, 3)) });
    assert_eq!(node.out[..2], [Effect::Reset { start: snapshot_id(30, 3) }, Effect::Committed { offset: offset(30) }]);
    let (_, _, next) = &node.sent_requests()[0];
    assert!(
        matches!(next, Request::Fetch(FetchRequest { offset: Offset(30), last_epoch: LeaderEpoch(3), .. })),
        "{next:?}"
    );
}

#[test]
fn follower_returns_to_fetching_records_after_snapshot_not_found() {
    let mut node = Node::follower(15, 10);
    node.respond_to_fetch(response_with_snapshot(snapshot_id(30, 3)));
    node.respond_to_fetch(chunk_response(snapshot_id(30, 3), 0, 0, Some(ErrorCode::SnapshotNotFound)));
    let requested = node.sent_requests();
    assert!(
        matches!(requested[..], [(NodeId(3), _, Request::Fetch(_))]),
        "requests to the leader are backing off: {requested:?}"
    );
}

#[test]
fn being_sent_to_a_snapshot_of_already_committed_records_is_a_fatal_error() {
    let mut node = Node::follower(20, 20);
    node.respond_to_fetch(response_with_snapshot(snapshot_id(20, 3)));
    assert!(matches!(&node.out[..], [Effect::Fatal { .. }]), "{:?}", node.out);
}

#[test]
fn log_that_does_not_match_the_latest_snapshot_is_reset_at_startup() {
    let start = |log| Node::start(1..=3, Some(election(4, 2, 0)), log);
    let reset =
        |node: &Node| node.out.iter().any(|effect| matches!(effect, Effect::Reset { start } if start.end.0 == 30));
    let behind = start(log_from(0, &[(1, 0)], 12, &[snapshot(30, 3)]));
    assert!(reset(&behind), "the log ends before the snapshot");
    assert_eq!(behind.quorum.view().log_end, offset(30));
    assert!(reset(&start(log_from(0, &[(1, 0), (4, 8)], 40, &[snapshot(30, 3)]))), "the log has another epoch there");
    assert!(!reset(&start(log_from(0, &[(1, 0), (3, 8)], 40, &[snapshot(30, 3)]))), "the log has it");
    assert!(!reset(&start(log_from(30, &[], 30, &[snapshot(30, 3)]))), "the log begins there");
}

#[test]
fn log_that_starts_above_zero_needs_a_snapshot_that_covers_the_gap() {
    assert!(log_from(20, &[(2, 20)], 40, &[]).lacks_snapshot(), "KAFKA-14240");
    assert!(log_from(20, &[(2, 20)], 40, &[snapshot(10, 1)]).lacks_snapshot());
    assert!(!log_from(20, &[(2, 20)], 40, &[snapshot(30, 2)]).lacks_snapshot());
    assert!(!log(&[(2, 0)], 40).lacks_snapshot());
}

#[test]
fn snapshot_is_written_after_enough_bytes_or_time_and_only_one_at_a_time() {
    let mut node = Node::follower(20, 20);
    let writes =
        |node: &mut Node, bytes| node.step(Event::Replayed { end: offset(20), bytes }).contains(&Effect::WriteSnapshot);
    assert!(!writes(&mut node, (20 << 20) - 1));
    assert!(writes(&mut node, 1));
    assert!(!writes(&mut node, 20 << 20), "one is being written");
    node.step(Event::SnapshotWritten { snapshot: None });
    assert!(writes(&mut node, 1), "the last attempt wrote nothing, and enough bytes have accumulated again");
    node.step(Event::SnapshotWritten { snapshot: Some(snapshot(20, 3)) });
    assert!(!writes(&mut node, 1));
    node.advance_ms(Duration::from_secs(3600).as_millis() as u64);
    assert!(!writes(&mut node, 0), "nothing new");
    assert!(writes(&mut node, 1));
}

#[test]
fn retention_by_size_or_age_removes_the_oldest_snapshots_but_keeps_the_newest() {
    // Three segments of 50 bytes, which end at 10, 25 and 40.
    let segments = || vec![(offset(10), 50), (offset(25), 50), (offset(40), 50)];
    let all = [snapshot(10, 1), snapshot(20, 1), snapshot(30, 1)];
    let new_log_start = |bytes, ms| {
        let retention = Retention { delete: true, ms, bytes };
        let mut node = Node::start_with_retention(retention, log_from(0, &[(1, 0)], 40, &all));
        let trimmed = |effect: &Effect| match effect {
            Effect::Trim { start } => Some(start.end.0),
            _ => None,
        };
        node.step(Event::Clean { segments: segments() }).iter().find_map(trimmed)
    };
    assert_eq!(new_log_start(450, -1), None, "450 bytes in all");
    assert_eq!(new_log_start(449, -1), Some(20), "without the first snapshot and the first segment 300 are left");
    assert_eq!(new_log_start(299, -1), Some(30));
    assert_eq!(new_log_start(0, -1), Some(30), "the newest stays");
    // The current time is 1,000 ms.
    assert_eq!(new_log_start(-1, 990), None);
    assert_eq!(new_log_start(-1, 989), Some(20));
    assert_eq!(new_log_start(-1, 0), Some(30));
}

#[test]
fn snapshot_chunk_at_an_unexpected_position_is_not_stored() {
    let mut node = Node::follower(15, 10);
    node.respond_to_fetch(response_with_snapshot(snapshot_id(30, 3)));
    node.respond_to_fetch(chunk_response(snapshot_id(30, 3), 60, 40, None));
    assert!(matches!(node.out[..], [Effect::Send { request: Request::Fetch(_), .. }]), "{:?}", node.out);
}

#[test]
fn leader_deletes_a_snapshot_below_its_log_start_and_stops_on_one_that_contradicts_its_log() {
    let mut leader = leader();
    leader.step(Event::SnapshotWritten { snapshot: Some(snapshot(10, 1)) });
    assert!(leader.out.contains(&Effect::Trim { start: snapshot_id(20, 2) }), "{:?}", leader.out);
    leader.step(Event::SnapshotWritten { snapshot: Some(snapshot(35, 2)) });
    leader.assert_fatal_error("contradicts the log");
}
