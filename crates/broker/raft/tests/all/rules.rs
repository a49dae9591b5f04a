//! The rules of the quorum, tested on one machine event by event.

use crate::node::*;

use bytes::Bytes;
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use raft::{
    BeginRequest, Config, Effect, Election, EndRequest, ErrorCode, Event, Failure, FetchRequest, Records, Request,
    Response, RoleName, VoteRequest, VoterKey,
};

// Durability.

#[test]
fn a_vote_is_written_before_it_is_sent() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(1, 0)], 5));
    let granted = node.vote(2, 4, (1, 5), false).granted;
    assert!(granted);
    let written = position(
        &node.out,
        |effect| matches!(effect, Effect::Persist(Election { epoch: LeaderEpoch(4), voted: Some(voted), .. }) if voted.id == NodeId(2)),
    );
    assert!(written < position(&node.out, |effect| matches!(effect, Effect::Reply { .. })));
}

#[test]
fn a_candidate_first_persists_its_own_vote() {
    let mut node = Node::start(1..=3, None, log(&[], 0));
    node.wait(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
    assert!(!node.out.iter().any(|effect| matches!(effect, Effect::Persist(_))), "a pre-vote leaves no trace");
    node.respond_to_all(|request| vote(request, true));
    let written =
        position(&node.out, |effect| matches!(effect, Effect::Persist(election) if election.epoch == epoch(1)));
    let requested = position(&node.out, |effect| {
        matches!(effect, Effect::Send { request: Request::Vote(VoteRequest { pre_vote: false, .. }), .. })
    });
    assert!(written < requested);
}

#[test]
fn a_leader_counts_only_its_flushed_records() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.quorum.view().high_watermark, Some(offset(1)));
    assert_eq!(node.fetch(2, 1, 1), None, "nothing more to read: the fetch waits");
    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    assert!(matches!(node.out[0], Effect::Elected { start: Offset(1), .. }));
    node.step(Event::Propose { epoch: epoch(1), ticket: 9, records: vec![Bytes::from_static(b"x"); 2] });
    assert_eq!(node.out[0], Effect::Proposed { ticket: 9, last: offset(2) });
    node.wait(25);
    assert!(node.out.iter().any(|effect| matches!(effect, Effect::Append { .. })));
    node.step(Event::Appended { generation: 0, end: offset(3) });
    assert_eq!(node.replies().len(), 1, "a follower may have what is not flushed yet");
    assert_eq!(node.fetch(2, 3, 1), None);
    assert_eq!(node.quorum.view().high_watermark, Some(offset(1)), "one of three voters has it durably");
    node.step(Event::Flushed { generation: 0, end: offset(3) });
    assert!(node.out.contains(&Effect::Committed { offset: offset(3) }));
    assert_eq!(node.replies().len(), 1, "the high watermark rose: the waiting follower hears of it");
}

#[test]
fn only_voters_flush_before_the_next_fetch() {
    let mut voter = Node::follower(20, 20);
    voter.respond_to_fetch(fetched(3, 2, Some(20), None, batches(&[(20, 24, 3)])));
    assert!(voter.sent().is_empty());
    voter.step(Event::Appended { generation: 0, end: offset(25) });
    assert!(voter.sent().is_empty(), "in the file is not on the disk");
    voter.step(Event::Flushed { generation: 0, end: offset(25) });
    assert!(matches!(voter.sent()[0].2, Request::Fetch(FetchRequest { offset: Offset(25), .. })));

    let mut observer = Node::start_as(9, 1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    observer.respond_to_fetch(fetched(3, 2, Some(20), None, batches(&[(20, 24, 3)])));
    observer.step(Event::Appended { generation: 0, end: offset(25) });
    assert!(matches!(observer.sent()[0].2, Request::Fetch(FetchRequest { offset: Offset(25), .. })));
}

// Restart.

#[test]
fn no_node_restarts_as_leader() {
    let start = |file| Node::start(1..=3, file, log(&[(1, 0), (3, 10)], 20)).quorum.view();
    let role = |file| (start(file).role, start(file).epoch.0);
    assert_eq!(role(Some(election(3, 1, 0))), (RoleName::Resigned, 3), "led (KAFKA-10527)");
    assert_eq!(role(Some(election(5, 0, 1))), (RoleName::Candidate, 5), "stood for election");
    assert_eq!(role(Some(election(5, 2, 0))), (RoleName::Follower, 5), "followed");
    assert_eq!(role(Some(election(5, 0, 3))), (RoleName::Unattached, 5), "voted");
    assert_eq!(start(Some(election(5, 0, 3))).voted, Some(NodeId(3)), "the vote stands");
    assert_eq!(role(Some(election(2, 2, 0))), (RoleName::Unattached, 3), "the file is older than the log");
    assert_eq!(role(None), (RoleName::Unattached, 3), "the file is lost");
}

#[test]
fn a_stored_leader_that_is_no_voter_is_forgotten() {
    let mut observer = Node::start_as(9, 1..=3, Some(election(3, 7, 0)), log(&[(3, 0)], 20));
    assert_eq!(observer.role(), RoleName::Unattached);
    observer.respond_to_fetch(fetched(3, 2, Some(20), None, batches(&[])));
    assert_eq!(observer.quorum.view().leader, Some(NodeId(2)));

    let voter = Node::start(1..=3, Some(election(3, 7, 2)), log(&[(3, 0)], 20)).quorum.view();
    assert_eq!(voter.leader, None);
    assert_eq!((voter.epoch, voter.voted), (epoch(3), Some(NodeId(2))), "the vote stands");
}

#[test]
fn a_restarted_leader_moves_to_the_next_epoch() {
    let mut node = Node::start(1..=3, Some(election(3, 1, 0)), log(&[(3, 0)], 20));
    let ends = node.sent().iter().filter(|(_, _, request)| matches!(request, Request::End(_))).count();
    assert_eq!(ends, 2, "both other voters are told");
    assert!(!node.vote(2, 3, (2, 99), false).granted);
    node.step(Event::Propose { epoch: epoch(3), ticket: 1, records: vec![Bytes::new()] });
    assert_eq!(node.out, [Effect::Refused { ticket: 1 }]);
    node.wait(2_000);
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Prospective, epoch(4)));
}

#[test]
fn a_lone_voter_leads_at_once() {
    let node = Node::start(1..=1, None, log(&[], 0));
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Leader, epoch(1)));
    let again = Node::start(1..=1, Some(election(1, 1, 0)), log(&[(1, 0)], 1));
    assert_eq!((again.role(), again.quorum.view().epoch), (RoleName::Leader, epoch(2)), "never the same epoch");
}

// Votes.

#[test]
fn votes_need_an_up_to_date_log_and_are_unique() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(1, 0), (3, 10)], 20));
    assert!(!node.vote(2, 4, (1, 99), false).granted, "an older last epoch");
    assert!(!node.vote(2, 4, (3, 19), false).granted, "a shorter log");
    assert!(node.vote(2, 4, (3, 20), false).granted);
    assert!(!node.vote(3, 4, (3, 99), false).granted, "the vote is given");
    assert!(node.vote(2, 4, (3, 20), false).granted, "to the same once more");
    assert!(node.vote(3, 5, (3, 99), false).granted, "a new epoch, a new vote");
}

#[test]
fn followers_with_a_leader_refuse_pre_votes() {
    let mut fresh = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    assert!(fresh.vote(3, 3, (3, 20), true).granted, "it has heard nothing yet");
    let mut node = Node::follower(20, 20);
    assert!(!node.vote(3, 3, (3, 99), true).granted, "KIP-996");
    assert_eq!(node.role(), RoleName::Follower);
}

#[test]
fn votes_with_impossible_epochs_are_invalid() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[], 0));
    assert_eq!(node.vote(2, 4, (4, 1), false).header.error, Some(ErrorCode::InvalidRequest));
    assert_eq!(node.vote(2, 3, (3, 1), true).header.error, None, "a pre-vote names the current epoch");
    assert_eq!(node.vote(2, 2, (1, 1), false).header.error, Some(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn a_lost_pre_vote_returns_to_the_leader() {
    let mut node = Node::follower(20, 20);
    node.wait(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
    node.respond_to_all(|request| vote(request, false));
    let view = node.quorum.view();
    assert_eq!((view.role, view.epoch, view.leader), (RoleName::Follower, epoch(3), Some(NodeId(2))));
}

#[test]
fn refused_pre_votes_are_repeated_within_the_round() {
    let mut node = Node::follower(20, 20);
    node.wait(2_000);
    // Node 2, the leader, has failed. Node 3 has lost it too but does not know this yet.
    let asked = |node: &Node, of: i32| node.sent().into_iter().find(|(to, ..)| *to == NodeId(of)).expect("asked");
    let (_, correlation, request) = asked(&node, 3);
    node.step(Event::Response { correlation, result: Ok(vote(&request, false)) });
    assert_eq!((node.role(), node.sent().len()), (RoleName::Prospective, 0));
    node.wait(250);
    let (_, correlation, request) = asked(&node, 3);
    node.step(Event::Response { correlation, result: Ok(vote(&request, true)) });
    assert_eq!(node.role(), RoleName::Candidate);
}

#[test]
fn a_voter_like_kafkas_asks_once_and_lets_nobody_go_first() {
    let mut node = Node::follower(20, 20);
    node.quorum = node.quorum.like_kafka();
    node.wait(2_000);
    let (_, correlation, request) = node.sent().into_iter().find(|(to, ..)| *to == NodeId(3)).expect("asked");
    node.step(Event::Response { correlation, result: Ok(vote(&request, false)) });
    node.wait(250);
    assert_eq!((node.role(), node.sent().len()), (RoleName::Prospective, 0));

    let mut node = Node::start_as(3, 1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
    node.quorum = node.quorum.like_kafka();
    node.wait(2_000);
    let (_, correlation, request) = node.sent().into_iter().find(|(to, ..)| *to == NodeId(2)).expect("asked");
    assert!(node.vote(2, 3, (3, 20), true).granted);
    node.step(Event::Response { correlation, result: Ok(vote(&request, true)) });
    assert_eq!(node.role(), RoleName::Candidate);
}

#[test]
fn the_lower_id_wins_simultaneous_pre_votes() {
    let stands = |id, other: i32| {
        let mut node = Node::start_as(id, 1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
        node.wait(2_000);
        let sent = node.sent();
        assert!(node.vote(other, 3, (3, 20), true).granted, "both would elect the other");
        for (_, correlation, request) in sent.into_iter().filter(|(to, ..)| *to == NodeId(other)) {
            node.step(Event::Response { correlation, result: Ok(vote(&request, true)) });
        }
        node
    };
    assert_eq!(stands(2, 3).role(), RoleName::Candidate);
    let mut waits = stands(3, 2);
    assert_eq!(waits.role(), RoleName::Prospective);
    waits.wait(250);
    assert_eq!(waits.role(), RoleName::Candidate, "for a moment, not for ever");
}

#[test]
fn old_voters_turn_pre_votes_into_a_candidacy() {
    let mut node = Node::start(1..=3, None, log(&[], 0));
    node.wait(2_000);
    let (_, correlation, _) = node.sent()[0].clone();
    node.step(Event::Response { correlation, result: Err(Failure::UnsupportedVersion) });
    assert_eq!(node.role(), RoleName::Candidate);
}

// Leading.

#[test]
fn nothing_is_committed_before_the_leaders_own_record() {
    // Epoch 3 ended at 20, and a majority may have less of it. This leader of epoch 4 begins at 20.
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
    node.wait(2_000);
    node.respond_to_all(|request| vote(request, true));
    node.respond_to_all(|request| vote(request, true));
    assert_eq!(node.role(), RoleName::Leader);
    node.disk(21);
    node.fetch(2, 20, 3);
    assert_eq!(node.quorum.view().high_watermark, None, "up to its record is not past it (KAFKA-12619)");
    node.fetch(2, 21, 4);
    assert_eq!(node.quorum.view().high_watermark, Some(offset(21)));
}

#[test]
fn the_host_leads_between_elected_and_lost() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert!(!node.out.iter().any(|effect| matches!(effect, Effect::Elected { .. })), "KAFKA-15345");
    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    assert_eq!(node.out, [Effect::Elected { epoch: epoch(1), start: offset(1) }]);
    node.vote(3, 2, (1, 9), false);
    assert!(node.out.contains(&Effect::Lost { epoch: epoch(1) }));
}

#[test]
fn a_leader_without_a_majority_resigns() {
    let mut node = Node::leader();
    assert_eq!(node.fetch(9, 1, 1), None, "an observer waits");
    node.wait(400);
    node.fetch(2, 1, 1);
    node.wait(2_999);
    assert_eq!(node.role(), RoleName::Leader, "one other voter is a majority's worth");
    node.wait(1);
    assert_eq!(node.role(), RoleName::Resigned);
}

#[test]
fn resigning_refuses_the_fetches_that_wait() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.fetch(3, 1, 1), None, "waits for records");
    node.step(Event::Resign { epoch: epoch(1) });
    let refused = |response: &Response| response.header().error == Some(ErrorCode::NotLeaderOrFollower);
    assert!(node.replies().iter().any(|(_, response)| refused(response)), "KAFKA-10677: {:?}", node.out);
}

#[test]
fn a_waiting_fetch_ends_with_its_time() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.fetch(3, 1, 1), None);
    node.wait(500);
    assert!(!node.replies().is_empty());
}

#[test]
fn a_diverging_replica_learns_where() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(1, 0), (3, 10)], 20));
    node.wait(2_000);
    node.respond_to_all(|request| vote(request, true));
    node.respond_to_all(|request| vote(request, true));
    node.disk(21);
    let diverging = |response: Option<Response>| match response {
        Some(Response::Fetch(response)) => response.diverging.map(|end| (end.epoch.0, end.end.0)),
        other => panic!("answered at once: {other:?}"),
    };
    assert_eq!(diverging(node.fetch(2, 12, 2)), Some((1, 10)), "epoch 2 is unknown here");
    assert_eq!(diverging(node.fetch(2, 25, 3)), Some((3, 20)), "epoch 3 ended before");
    assert_eq!(diverging(node.fetch(2, 20, 3)), None);
}

#[test]
fn only_the_current_host_can_propose() {
    let propose = |epoch| Event::Propose { epoch: LeaderEpoch(epoch), ticket: 4, records: vec![Bytes::new()] };
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.step(propose(1))[0], Effect::Refused { ticket: 4 }, "not before the host is elected");
    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    assert_eq!(node.step(propose(0))[0], Effect::Refused { ticket: 4 });
    assert_eq!(node.step(propose(1))[0], Effect::Proposed { ticket: 4, last: offset(1) });
    assert_eq!(Node::follower(20, 20).step(propose(3))[0], Effect::Refused { ticket: 4 });
}

#[test]
fn proposals_linger_unless_there_are_many() {
    let propose = || Event::Propose { epoch: epoch(1), ticket: 4, records: vec![Bytes::from_static(b"x")] };
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    for _ in 0..9 {
        assert!(!node.step(propose()).iter().any(|effect| matches!(effect, Effect::Append { .. })), "lingers");
    }
    let appended = node.step(propose()).iter().find_map(|effect| match effect {
        Effect::Append { batches, .. } => Some(batches.len()),
        _ => None,
    });
    assert_eq!(appended, Some(10), "ten batches go at once, each its own");
}

// Following.

#[test]
fn divergence_cuts_the_log_without_a_high_watermark() {
    let mut node = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(1, 0), (3, 10)], 20));
    node.respond_to_fetch(fetched(3, 2, Some(18), Some((3, 16)), Records::None));
    assert!(node.out.contains(&Effect::Truncate { to: offset(16) }));
    assert_eq!(node.quorum.view().high_watermark, None, "KAFKA-14704");
    assert_eq!(node.quorum.view().log_end, offset(16));
}

#[test]
fn a_cut_below_the_high_watermark_stops_the_node() {
    let mut node = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(1, 0), (3, 10)], 20));
    node.respond_to_fetch(fetched(3, 2, Some(18), None, Records::None));
    assert_eq!(node.quorum.view().high_watermark, Some(offset(18)));
    node.respond_to_fetch(fetched(3, 2, None, Some((3, 16)), Records::None));
    assert!(
        matches!(&node.out[0], Effect::Fatal { why } if why.contains("below the high watermark")),
        "{:?}",
        node.out
    );
}

#[test]
fn batches_of_later_epochs_wait_for_the_next_fetch() {
    let mut node = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    node.respond_to_fetch(fetched(3, 2, None, None, batches(&[(20, 21, 3), (22, 22, 4)])));
    assert_eq!(node.quorum.view().log_end, offset(22), "KAFKA-18723");
}

#[test]
fn two_leaders_of_an_epoch_stop_the_node() {
    let mut node = Node::follower(20, 20);
    let begin = BeginRequest { epoch: epoch(3), leader: NodeId(3), addressee: VoterKey::of(NodeId(1)) };
    node.call(Request::Begin(begin));
    assert!(node.out.iter().any(|effect| matches!(effect, Effect::Fatal { .. })));
}

#[test]
fn the_first_successor_stands_at_once() {
    let mut node = Node::follower(20, 20);
    let end = |successors: &[i32]| EndRequest {
        epoch: epoch(3),
        leader: NodeId(2),
        preferred_successors: successors.iter().map(|id| NodeId(*id)).collect(),
    };
    node.call(Request::End(end(&[1, 3])));
    assert_eq!(node.role(), RoleName::Prospective);
    let mut second = Node::follower(20, 20);
    second.call(Request::End(end(&[3, 1])));
    assert_eq!(second.role(), RoleName::Follower, "waits half of the longest");
    second.wait(500);
    assert_eq!(second.role(), RoleName::Prospective);
}

#[test]
fn an_observer_never_stands_for_election() {
    let mut node = Node::start_as(9, 1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    for _ in 0..10 {
        node.wait(10_000);
        assert_eq!(node.role(), RoleName::Follower);
    }
}

// Stopping.

#[test]
fn only_leaders_wait_for_a_successor_to_stop() {
    let mut follower = Node::follower(20, 20);
    assert!(follower.step(Event::Shutdown).contains(&Effect::Stopped));
    let mut leader = Node::leader();
    assert!(!leader.step(Event::Shutdown).contains(&Effect::Stopped));
    assert_eq!(leader.role(), RoleName::Resigned);
    assert_eq!(
        leader.fetch(2, 1, 1).map(|response| response.header().error),
        Some(Some(ErrorCode::BrokerNotAvailable))
    );
    leader.vote(2, 2, (1, 9), false);
    assert!(leader.out.contains(&Effect::Stopped));
}

#[test]
fn a_leader_without_possible_successors_stops_at_once() {
    let mut leader = Node::leader();
    leader.step(Event::Shutdown);
    let sent: Vec<u64> = (leader.out.iter())
        .filter_map(|effect| match effect {
            Effect::Send { correlation, request: Request::End(_), .. } => Some(*correlation),
            _ => None,
        })
        .collect();
    assert_eq!(sent.len(), 2);
    let gone = |correlation| Event::Response { correlation, result: Err(Failure::Disconnected) };
    assert!(!leader.step(gone(sent[0])).contains(&Effect::Stopped), "the other one and this one are a majority");
    assert!(leader.step(gone(sent[1])).contains(&Effect::Stopped));
}

#[test]
fn leaders_wait_five_seconds_for_a_successor() {
    let mut leader = Node::leader();
    leader.step(Event::Shutdown);
    leader.wait(4_999);
    assert!(!leader.out.contains(&Effect::Stopped));
    leader.wait(1);
    assert!(leader.out.contains(&Effect::Stopped));
}

// Voters that the log names (KIP-853).

fn named(ids: std::ops::RangeInclusive<i32>) -> Event {
    let voter = |id: i32| VoterKey { id: NodeId(id), directory: Uuid::from_halves(7, id as u64) };
    Event::Voters { voters: ids.map(voter).collect(), in_log: true }
}

#[test]
fn new_epochs_begin_with_the_voters_in_the_log() {
    let mut node = Node::leader();
    node.step(named(1..=3));
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Candidate, epoch(2)));
    node.respond_to_all(|request| vote(request, true));
    let first = node.out.iter().find_map(|effect| match effect {
        Effect::Append { batches, .. } => Some((batches[0].base, batches[0].last, batches[0].epoch)),
        _ => None,
    });
    assert_eq!(first, Some((offset(1), offset(3), epoch(2))), "the change of leader, the version, the voters");
    node.step(named(1..=3));
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Leader, epoch(2)), "that was no news");
}

#[test]
fn only_current_voters_stand_for_election() {
    let mut node = Node::follower(20, 20);
    node.step(named(2..=3));
    assert_eq!(node.role(), RoleName::Follower);
    node.wait(60_000);
    assert_eq!(node.role(), RoleName::Follower);
    node.step(named(1..=3));
    node.wait(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
}

#[test]
fn bootstrap_servers_lead_to_the_leader() {
    let config = Config { bootstrap: vec![NodeId(-2), NodeId(-3)], ..Config::new(NodeId(4), []) };
    let mut node = Node::start_with(config, None, log(&[], 0));
    let asked = |node: &Node| node.sent().iter().map(|(to, ..)| to.0).collect::<Vec<_>>();
    assert!(matches!(asked(&node)[..], [-2 | -3]), "{:?}", node.out);
    node.respond_to_fetch(fetched(5, 2, None, None, Records::None));
    assert_eq!((node.role(), asked(&node)), (RoleName::Follower, vec![2]));
}

// Contradictions, as a damaged disk brings them.

#[test]
fn what_contradicts_the_node_stops_it() {
    let begin = BeginRequest { epoch: epoch(4), leader: NodeId(1), addressee: VoterKey::of(NodeId(1)) };
    let Response::Fetch(mut invalid) = fetched(3, 2, None, None, Records::None) else { unreachable!("it is one") };
    invalid.header.error = Some(ErrorCode::InvalidRequest);
    for (response, why) in [
        (Response::Fetch(invalid), "invalid"),
        (fetched(3, 2, Some(20), None, batches(&[(21, 22, 3)])), "a batch at 21 where the log ends at 20"),
        (fetched(3, 2, Some(20), None, batches(&[(20, 20, 3), (21, 21, 2)])), "epoch 2 after one of epoch 3"),
        (fetched(3, 2, Some(10), None, Records::None), "below this node's 20"),
    ] {
        let mut node = Node::follower(20, 20);
        node.respond_to_fetch(response);
        node.has_stopped(why);
    }
    for (event, why) in [
        (Event::Request { from: 1, request: Request::Begin(begin) }, "believes that this node leads"),
        (Event::Truncated { end: offset(5) }, "below the high watermark"),
    ] {
        let mut node = Node::follower(20, 20);
        node.step(event);
        node.has_stopped(why);
    }
    let mut leader = Node::leader();
    leader.step(named(1..=2));
    leader.has_stopped("the voters changed");
}

#[test]
fn requests_that_cannot_be_meant_for_the_node_are_refused() {
    let Some(Response::Fetch(fetch)) = Node::leader().fetch(2, 1, 9) else { panic!("answered at once") };
    assert_eq!(fetch.header.error, Some(ErrorCode::InvalidRequest), "a record of a later epoch than its own");
    let request = VoteRequest {
        epoch: epoch(4),
        candidate: VoterKey::of(NodeId(2)),
        addressee: VoterKey::of(NodeId(3)),
        last_epoch: epoch(3),
        last_offset: offset(99),
        pre_vote: false,
    };
    let Some(Response::Vote(vote)) = Node::follower(20, 20).call(Request::Vote(request)) else { panic!("no vote") };
    assert_eq!((vote.header.error, vote.granted), (Some(ErrorCode::InvalidVoterKey), false));
}

#[test]
fn no_vote_is_given_in_an_epoch_that_has_had_a_leader() {
    let mut node = Node::start(1..=3, Some(election(4, 2, 0)), log(&[(3, 0)], 20));
    node.wait(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
    assert!(!node.vote(3, 4, (3, 99), false).granted);
}

#[test]
fn a_response_with_only_a_later_epoch_appends_nothing() {
    let mut node = Node::follower(20, 20);
    node.respond_to_fetch(fetched(3, 2, Some(20), None, batches(&[(20, 22, 4)])));
    assert_eq!((node.role(), node.quorum.view().log_end), (RoleName::Follower, offset(20)));
}

#[test]
fn only_the_leaders_records_are_taken() {
    let mut node = Node::follower(20, 20);
    let (_, correlation, _) = node.sent().remove(0);
    node.step(Event::Response { correlation, result: Err(Failure::Disconnected) });
    assert_eq!(node.sent()[0].0, NodeId(3), "the leader rests a while");
    node.respond_to_fetch(fetched(3, 2, Some(20), None, batches(&[(20, 22, 3)])));
    assert_eq!(node.quorum.view().log_end, offset(20));
}

#[test]
fn a_flush_of_records_that_were_cut_does_not_count() {
    let mut node = Node::follower(20, 10);
    node.respond_to_fetch(fetched(3, 2, None, Some((3, 16)), Records::None));
    node.step(Event::Flushed { generation: 0, end: offset(20) });
    assert_eq!(node.quorum.view().flushed_end, offset(16));
}

#[test]
fn a_node_without_a_leader_gives_up_its_election_with_its_vote() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
    node.wait(2_000);
    node.step(named(2..=3));
    node.wait(60_000);
    assert_eq!(node.role(), RoleName::Unattached);
}
