//! The rules of snapshots (KIP-630), tested on one machine event by event.

use std::time::Duration;

use log::Retention;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Timestamp};
use raft::{
    Effect, ErrorCode, Event, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse, Header, Piece,
    Records, Request, Response, RestoredLog, RoleName, Snapshot, SnapshotId, VoterKey,
};

use crate::node::*;

fn id(end: i64, of: i32) -> SnapshotId {
    SnapshotId { end: offset(end), epoch: epoch(of) }
}

/// A snapshot of 100 bytes. The timestamp of its last record is the same number as its end.
fn snapshot(end: i64, of: i32) -> Snapshot {
    Snapshot { id: id(end, of), size: 100, timestamp: Timestamp(end) }
}

/// A log with snapshots, whose first file begins at `start`.
fn log_from(start: i64, epochs: &[(i32, i64)], end: i64, snapshots: &[Snapshot]) -> RestoredLog {
    RestoredLog { start: Some(offset(start)), snapshots: snapshots.to_vec(), ..log(epochs, end) }
}

/// A leader in epoch 4. Its log begins at 20, after a record of epoch 2, and has a second snapshot at 30.
fn leader() -> Node {
    let snapshots = [snapshot(20, 2), snapshot(30, 3)];
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log_from(20, &[(2, 20), (3, 25)], 40, &snapshots));
    node.wait(2_000);
    node.respond_to_all(|request| vote(request, true));
    node.respond_to_all(|request| vote(request, true));
    assert_eq!(node.role(), RoleName::Leader);
    node.disk(41);
    node
}

fn request_piece(node: &mut Node, snapshot: SnapshotId, position: u64) -> FetchSnapshotResponse {
    let replica = VoterKey::of(NodeId(2));
    let epoch = node.quorum.view().epoch;
    let request = FetchSnapshotRequest { replica, epoch, snapshot, position, max_bytes: 60 };
    match node.call(Request::FetchSnapshot(request)) {
        Some(Response::FetchSnapshot(response)) => response,
        other => panic!("answered at once: {other:?}"),
    }
}

/// The response to a fetch that names a snapshot.
fn sent_to(snapshot: SnapshotId) -> Response {
    let Response::Fetch(response) = fetched(3, 2, Some(99), None, Records::None) else {
        unreachable!("a fetch's answer")
    };
    Response::Fetch(FetchResponse { snapshot: Some(snapshot), ..response })
}

fn piece(snapshot: SnapshotId, position: u64, bytes: usize, error: Option<ErrorCode>) -> Response {
    Response::FetchSnapshot(FetchSnapshotResponse {
        header: Header { error, epoch: epoch(3), leader: Some(NodeId(2)) },
        snapshot,
        size: 100,
        position,
        piece: Piece::Bytes(Chunks::from(vec![0; bytes])),
    })
}

#[test]
fn replicas_below_the_log_get_the_latest_snapshot() {
    let mut leader = leader();
    let mut respond = |at, of| match leader.fetch(2, at, of) {
        Some(Response::Fetch(response)) => (response.snapshot, response.diverging.map(|end| (end.epoch.0, end.end.0))),
        other => panic!("answered at once: {other:?}"),
    };
    let latest = (Some(id(30, 3)), None);
    assert_eq!(respond(0, 0), latest, "an empty log");
    assert_eq!(respond(12, 2), latest, "below the start");
    assert_eq!(respond(20, 1), latest, "at the start, with another record before it");
    assert_eq!(respond(33, 1), latest, "longer, but parted before the start");
    assert_eq!(respond(20, 2), (None, None), "at the start");
    assert_eq!(respond(33, 2), (None, Some((2, 25))), "parted behind the start");
}

#[test]
fn replicas_with_an_empty_log_get_a_snapshot() {
    let whole = log_from(0, &[(1, 0)], 40, &[snapshot(30, 1)]);
    let mut node = Node::start(1..=1, Some(election(1, 0, 0)), whole);
    let Some(Response::Fetch(response)) = node.fetch(9, 0, 0) else { panic!("answered at once") };
    assert_eq!(response.snapshot, Some(id(30, 1)));
    let Some(Response::Fetch(response)) = node.fetch(9, 10, 1) else { panic!("answered at once") };
    assert_eq!(response.snapshot, None, "who has a beginning gets the rest");
}

#[test]
fn snapshots_are_sent_in_pieces_which_prove_life() {
    let mut leader = leader();
    assert_eq!(request_piece(&mut leader, id(30, 3), 0).piece, Piece::Read(60));
    let rest = request_piece(&mut leader, id(30, 3), 60);
    assert_eq!((rest.size, rest.piece), (100, Piece::Read(40)));
    let error = |response: FetchSnapshotResponse| response.header.error;
    assert_eq!(error(request_piece(&mut leader, id(30, 3), 100)), Some(ErrorCode::PositionOutOfRange));
    assert_eq!(error(request_piece(&mut leader, id(30, 2), 0)), Some(ErrorCode::SnapshotNotFound));
    leader.wait(2_000);
    request_piece(&mut leader, id(30, 3), 0);
    leader.wait(2_000);
    assert_eq!(leader.role(), RoleName::Leader, "one other voter is a majority's worth");
}

#[test]
fn a_fetched_snapshot_replaces_the_followers_log() {
    let mut node = Node::follower(15, 10);
    node.respond_to_fetch(sent_to(id(30, 3)));
    let asked = |node: &Node| match &node.sent()[..] {
        [(NodeId(2), _, Request::FetchSnapshot(request))] => (request.snapshot, request.position),
        other => panic!("one piece is asked for: {other:?}"),
    };
    assert_eq!(asked(&node), (id(30, 3), 0));
    node.respond_to_fetch(piece(id(30, 3), 0, 60, None));
    assert!(matches!(node.out[..], [Effect::StorePiece { position: 0, last: false, .. }]), "{:?}", node.out);
    node.step(Event::PieceStored { whole: None });
    assert_eq!(asked(&node), (id(30, 3), 60), "the next piece once the first is stored");
    node.respond_to_fetch(piece(id(30, 3), 60, 40, None));
    assert!(matches!(node.out[..], [Effect::StorePiece { position: 60, last: true, .. }]), "{:?}", node.out);
    node.step(Event::PieceStored { whole: Some(snapshot(30, 3)) });
    assert_eq!(node.out[..2], [Effect::Reset { start: id(30, 3) }, Effect::Committed { offset: offset(30) }]);
    let (_, _, next) = &node.sent()[0];
    assert!(
        matches!(next, Request::Fetch(FetchRequest { offset: Offset(30), last_epoch: LeaderEpoch(3), .. })),
        "{next:?}"
    );
}

#[test]
fn a_lost_snapshot_returns_the_follower_to_fetching() {
    let mut node = Node::follower(15, 10);
    node.respond_to_fetch(sent_to(id(30, 3)));
    node.respond_to_fetch(piece(id(30, 3), 0, 0, Some(ErrorCode::SnapshotNotFound)));
    let requested = node.sent();
    assert!(matches!(requested[..], [(NodeId(3), _, Request::Fetch(_))]), "the leader rests a while: {requested:?}");
}

#[test]
fn a_snapshot_below_committed_records_stops_the_node() {
    let mut node = Node::follower(20, 20);
    node.respond_to_fetch(sent_to(id(20, 3)));
    assert!(matches!(&node.out[..], [Effect::Fatal { .. }]), "{:?}", node.out);
}

#[test]
fn a_restart_finishes_the_reset_to_a_snapshot() {
    let start = |log| Node::start(1..=3, Some(election(4, 2, 0)), log);
    let reset =
        |node: &Node| node.out.iter().any(|effect| matches!(effect, Effect::Reset { start } if start.end.0 == 30));
    let behind = start(log_from(0, &[(1, 0)], 12, &[snapshot(30, 3)]));
    assert!(reset(&behind), "the log ends before");
    assert_eq!(behind.quorum.view().log_end, offset(30));
    assert!(reset(&start(log_from(0, &[(1, 0), (4, 8)], 40, &[snapshot(30, 3)]))), "the log has something else there");
    assert!(!reset(&start(log_from(0, &[(1, 0), (3, 8)], 40, &[snapshot(30, 3)]))), "the log has it");
    assert!(!reset(&start(log_from(30, &[], 30, &[snapshot(30, 3)]))), "the log begins there");
}

#[test]
fn an_incomplete_log_needs_a_snapshot() {
    assert!(log_from(20, &[(2, 20)], 40, &[]).lacks_snapshot(), "KAFKA-14240");
    assert!(log_from(20, &[(2, 20)], 40, &[snapshot(10, 1)]).lacks_snapshot());
    assert!(!log_from(20, &[(2, 20)], 40, &[snapshot(30, 2)]).lacks_snapshot());
    assert!(!log(&[(2, 0)], 40).lacks_snapshot());
}

#[test]
fn snapshots_follow_bytes_or_time_one_by_one() {
    let mut node = Node::follower(20, 20);
    let writes =
        |node: &mut Node, bytes| node.step(Event::Replayed { end: offset(20), bytes }).contains(&Effect::WriteSnapshot);
    assert!(!writes(&mut node, (20 << 20) - 1));
    assert!(writes(&mut node, 1));
    assert!(!writes(&mut node, 20 << 20), "one is being written");
    node.step(Event::SnapshotWritten { snapshot: None });
    assert!(writes(&mut node, 1), "there was no room: again");
    node.step(Event::SnapshotWritten { snapshot: Some(snapshot(20, 3)) });
    assert!(!writes(&mut node, 1));
    node.wait(Duration::from_secs(3600).as_millis() as u64);
    assert!(!writes(&mut node, 0), "nothing new");
    assert!(writes(&mut node, 1));
}

#[test]
fn retention_removes_the_oldest_snapshots() {
    // Three segments of 50 bytes, which end at 10, 25 and 40.
    let segments = || vec![(offset(10), 50), (offset(25), 50), (offset(40), 50)];
    let all = [snapshot(10, 1), snapshot(20, 1), snapshot(30, 1)];
    let begins = |bytes, ms| {
        let keep = Retention { delete: true, ms, bytes };
        let mut node = Node::start_keeping(keep, log_from(0, &[(1, 0)], 40, &all));
        let trimmed = |effect: &Effect| match effect {
            Effect::Trim { start } => Some(start.end.0),
            _ => None,
        };
        node.step(Event::Clean { segments: segments() }).iter().find_map(trimmed)
    };
    assert_eq!(begins(450, -1), None, "450 bytes in all");
    assert_eq!(begins(449, -1), Some(20), "without the first snapshot and the first segment 300 are left");
    assert_eq!(begins(299, -1), Some(30));
    assert_eq!(begins(0, -1), Some(30), "the newest stays");
    // The current time is 1,000 ms.
    assert_eq!(begins(-1, 990), None);
    assert_eq!(begins(-1, 989), Some(20));
    assert_eq!(begins(-1, 0), Some(30));
}

#[test]
fn a_piece_that_was_not_asked_for_is_not_stored() {
    let mut node = Node::follower(15, 10);
    node.respond_to_fetch(sent_to(id(30, 3)));
    node.respond_to_fetch(piece(id(30, 3), 60, 40, None));
    assert!(matches!(node.out[..], [Effect::Send { request: Request::Fetch(_), .. }]), "{:?}", node.out);
}

#[test]
fn a_snapshot_below_the_log_is_removed_and_one_beside_it_stops_a_leader() {
    let mut leader = leader();
    leader.step(Event::SnapshotWritten { snapshot: Some(snapshot(10, 1)) });
    assert!(leader.out.contains(&Effect::Trim { start: id(20, 2) }), "{:?}", leader.out);
    leader.step(Event::SnapshotWritten { snapshot: Some(snapshot(35, 2)) });
    leader.has_stopped("contradicts the log");
}
