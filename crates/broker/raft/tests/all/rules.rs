//! Tests of the quorum's rules on a single node, event by event.

use crate::node::*;

use bytes::Bytes;
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use raft::{
    BeginRequest, Config, Effect, Election, EndRequest, ErrorCode, Event, Failure, FetchRequest, Records, Request,
    Response, RoleName, VoteRequest, VoterKey,
};

// Durability.

#[test]
fn vote_is_persisted_before_the_response_is_sent() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(1, 0)], 5));
    let granted = node.request_vote(2, 4, (1, 5), false).granted;
    assert!(granted);
    let written = index_of_effect(
        &node.out,
        |effect| matches!(effect, Effect::Persist(Election { epoch: LeaderEpoch(4), voted: Some(voted), .. }) if voted.id == NodeId(2)),
    );
    assert!(written < index_of_effect(&node.out, |effect| matches!(effect, Effect::Reply { .. })));
}

#[test]
fn candidate_persists_its_own_vote_before_it_requests_votes() {
    let mut node = Node::start(1..=3, None, log(&[], 0));
    node.advance_ms(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
    assert!(!node.out.iter().any(|effect| matches!(effect, Effect::Persist(_))), "a pre-vote is not persisted");

    node.respond_to_all(|request| vote_response(request, true));
    let written =
        index_of_effect(&node.out, |effect| matches!(effect, Effect::Persist(election) if election.epoch == epoch(1)));
    let requested = index_of_effect(&node.out, |effect| {
        matches!(effect, Effect::Send { request: Request::Vote(VoteRequest { pre_vote: false, .. }), .. })
    });
    assert!(written < requested);
}

#[test]
fn leader_counts_only_its_flushed_records_towards_the_high_watermark() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.quorum.view().high_watermark, Some(offset(1)));
    assert_eq!(node.fetch(2, 1, 1), None, "nothing more to read: the fetch waits");

    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    assert!(matches!(node.out[0], Effect::Elected { start: Offset(1), .. }));
    node.step(Event::Propose { epoch: epoch(1), proposal_id: 9, records: vec![Bytes::from_static(b"x"); 2] });
    assert_eq!(node.out[0], Effect::Proposed { proposal_id: 9, last: offset(2) });
    node.advance_ms(25);
    assert!(node.out.iter().any(|effect| matches!(effect, Effect::Append { .. })));

    node.step(Event::Appended { generation: 0, end: offset(3) });
    assert_eq!(node.replies().len(), 1, "the leader serves records that it has not flushed yet");
    assert_eq!(node.fetch(2, 3, 1), None);
    assert_eq!(node.quorum.view().high_watermark, Some(offset(1)), "only one of three voters has flushed the records");

    node.step(Event::Flushed { generation: 0, end: offset(3) });
    assert!(node.out.contains(&Effect::Committed { offset: offset(3) }));
    assert_eq!(node.replies().len(), 1, "the delayed fetch returns the new high watermark");
}

#[test]
fn voter_flushes_before_its_next_fetch_but_an_observer_does_not() {
    let mut voter = Node::follower(20, 20);
    voter.respond_to_fetch(fetch_response(3, 2, Some(20), None, batches(&[(20, 24, 3)])));
    assert!(voter.sent_requests().is_empty());
    voter.step(Event::Appended { generation: 0, end: offset(25) });
    assert!(voter.sent_requests().is_empty(), "the records are written but not flushed");
    voter.step(Event::Flushed { generation: 0, end: offset(25) });
    assert!(matches!(voter.sent_requests()[0].2, Request::Fetch(FetchRequest { offset: Offset(25), .. })));

    let mut observer = Node::start_as(9, 1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    observer.respond_to_fetch(fetch_response(3, 2, Some(20), None, batches(&[(20, 24, 3)])));
    observer.step(Event::Appended { generation: 0, end: offset(25) });
    assert!(matches!(observer.sent_requests()[0].2, Request::Fetch(FetchRequest { offset: Offset(25), .. })));
}

// Restart.

#[test]
fn restarted_node_takes_its_role_from_quorum_state_and_never_resumes_as_leader() {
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
fn stored_leader_that_is_not_a_voter_is_discarded_at_startup() {
    let mut observer = Node::start_as(9, 1..=3, Some(election(3, 7, 0)), log(&[(3, 0)], 20));
    assert_eq!(observer.role(), RoleName::Unattached);
    observer.respond_to_fetch(fetch_response(3, 2, Some(20), None, batches(&[])));
    assert_eq!(observer.quorum.view().leader, Some(NodeId(2)));

    let voter = Node::start(1..=3, Some(election(3, 7, 2)), log(&[(3, 0)], 20)).quorum.view();
    assert_eq!(voter.leader, None);
    assert_eq!((voter.epoch, voter.voted), (epoch(3), Some(NodeId(2))), "the vote stands");
}

#[test]
fn restarted_leader_resigns_and_moves_to_the_next_epoch() {
    let mut node = Node::start(1..=3, Some(election(3, 1, 0)), log(&[(3, 0)], 20));
    let ends = node.sent_requests().iter().filter(|(_, _, request)| matches!(request, Request::End(_))).count();
    assert_eq!(ends, 2, "both other voters are told");
    assert!(!node.request_vote(2, 3, (2, 99), false).granted);
    node.step(Event::Propose { epoch: epoch(3), proposal_id: 1, records: vec![Bytes::new()] });
    assert_eq!(node.out, [Effect::Refused { proposal_id: 1 }]);
    node.advance_ms(2_000);
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Prospective, epoch(4)));
}

#[test]
fn only_voter_becomes_leader_of_a_new_epoch_at_startup() {
    let node = Node::start(1..=1, None, log(&[], 0));
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Leader, epoch(1)));
    let again = Node::start(1..=1, Some(election(1, 1, 0)), log(&[(1, 0)], 1));
    assert_eq!((again.role(), again.quorum.view().epoch), (RoleName::Leader, epoch(2)), "never the same epoch");
}

// Votes.

#[test]
fn vote_is_granted_only_to_an_up_to_date_candidate_and_once_per_epoch() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(1, 0), (3, 10)], 20));
    assert!(!node.request_vote(2, 4, (1, 99), false).granted, "an older last epoch");
    assert!(!node.request_vote(2, 4, (3, 19), false).granted, "a shorter log");
    assert!(node.request_vote(2, 4, (3, 20), false).granted);
    assert!(!node.request_vote(3, 4, (3, 99), false).granted, "the node has already voted for node 2");
    assert!(node.request_vote(2, 4, (3, 20), false).granted, "the same candidate may ask again");
    assert!(node.request_vote(3, 5, (3, 99), false).granted, "a new epoch, a new vote");
}

#[test]
fn follower_rejects_pre_votes_once_it_has_fetched_from_its_leader() {
    let mut fresh = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    assert!(fresh.request_vote(3, 3, (3, 20), true).granted, "it has not fetched from its leader yet");
    let mut node = Node::follower(20, 20);
    assert!(!node.request_vote(3, 3, (3, 99), true).granted, "KIP-996");
    assert_eq!(node.role(), RoleName::Follower);
}

#[test]
fn vote_request_with_an_impossible_or_old_epoch_gets_an_error() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[], 0));
    assert_eq!(node.request_vote(2, 4, (4, 1), false).header.error, Some(ErrorCode::InvalidRequest));
    assert_eq!(node.request_vote(2, 3, (3, 1), true).header.error, None, "a pre-vote names the current epoch");
    assert_eq!(node.request_vote(2, 2, (1, 1), false).header.error, Some(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn prospective_voter_returns_to_its_leader_when_its_pre_vote_is_rejected() {
    let mut node = Node::follower(20, 20);
    node.advance_ms(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
    node.respond_to_all(|request| vote_response(request, false));
    let view = node.quorum.view();
    assert_eq!((view.role, view.epoch, view.leader), (RoleName::Follower, epoch(3), Some(NodeId(2))));
}

#[test]
fn rejected_pre_vote_is_retried_within_the_same_round() {
    let mut node = Node::follower(20, 20);
    node.advance_ms(2_000);
    // Node 2, the leader, has failed. Node 3 has not noticed that yet.
    let asked =
        |node: &Node, of: i32| node.sent_requests().into_iter().find(|(to, ..)| *to == NodeId(of)).expect("asked");
    let (_, correlation, request) = asked(&node, 3);
    node.step(Event::Response { correlation, result: Ok(vote_response(&request, false)) });
    assert_eq!((node.role(), node.sent_requests().len()), (RoleName::Prospective, 0));
    node.advance_ms(250);
    let (_, correlation, request) = asked(&node, 3);
    node.step(Event::Response { correlation, result: Ok(vote_response(&request, true)) });
    assert_eq!(node.role(), RoleName::Candidate);
}

#[test]
fn voter_in_kafka_mode_neither_retries_pre_votes_nor_yields_to_another_voter() {
    let mut node = Node::follower(20, 20);
    node.quorum = node.quorum.like_kafka();
    node.advance_ms(2_000);
    let (_, correlation, request) = node.sent_requests().into_iter().find(|(to, ..)| *to == NodeId(3)).expect("asked");
    node.step(Event::Response { correlation, result: Ok(vote_response(&request, false)) });
    node.advance_ms(250);
    assert_eq!((node.role(), node.sent_requests().len()), (RoleName::Prospective, 0));

    let mut node = Node::start_as(3, 1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
    node.quorum = node.quorum.like_kafka();
    node.advance_ms(2_000);
    let (_, correlation, request) = node.sent_requests().into_iter().find(|(to, ..)| *to == NodeId(2)).expect("asked");
    assert!(node.request_vote(2, 3, (3, 20), true).granted);
    node.step(Event::Response { correlation, result: Ok(vote_response(&request, true)) });
    assert_eq!(node.role(), RoleName::Candidate);
}

#[test]
fn voter_with_the_lower_id_becomes_candidate_first_after_simultaneous_pre_votes() {
    let after_simultaneous_pre_votes = |id, other: i32| {
        let mut node = Node::start_as(id, 1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
        node.advance_ms(2_000);
        let sent = node.sent_requests();
        assert!(node.request_vote(other, 3, (3, 20), true).granted, "both would elect the other");
        for (_, correlation, request) in sent.into_iter().filter(|(to, ..)| *to == NodeId(other)) {
            node.step(Event::Response { correlation, result: Ok(vote_response(&request, true)) });
        }
        node
    };
    assert_eq!(after_simultaneous_pre_votes(2, 3).role(), RoleName::Candidate);
    let mut yielding = after_simultaneous_pre_votes(3, 2);
    assert_eq!(yielding.role(), RoleName::Prospective);
    yielding.advance_ms(250);
    assert_eq!(yielding.role(), RoleName::Candidate, "it yields only for the pre-vote backoff");
}

#[test]
fn prospective_voter_becomes_candidate_if_a_voter_does_not_support_pre_votes() {
    let mut node = Node::start(1..=3, None, log(&[], 0));
    node.advance_ms(2_000);
    let (_, correlation, _) = node.sent_requests()[0].clone();
    node.step(Event::Response { correlation, result: Err(Failure::UnsupportedVersion) });
    assert_eq!(node.role(), RoleName::Candidate);
}

// Leading.

#[test]
fn high_watermark_is_unknown_until_a_majority_has_the_leader_change_record() {
    // The log ends at offset 20 in epoch 3. This node wins epoch 4, and writes its LeaderChange record at offset 20.
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
    node.advance_ms(2_000);
    node.respond_to_all(|request| vote_response(request, true));
    node.respond_to_all(|request| vote_response(request, true));
    assert_eq!(node.role(), RoleName::Leader);
    node.complete_writes(21);
    node.fetch(2, 20, 3);
    assert_eq!(node.quorum.view().high_watermark, None, "node 2 lacks the LeaderChange record (KAFKA-12619)");
    node.fetch(2, 21, 4);
    assert_eq!(node.quorum.view().high_watermark, Some(offset(21)));
}

#[test]
fn controller_is_activated_after_replay_and_deactivated_by_a_higher_epoch() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert!(!node.out.iter().any(|effect| matches!(effect, Effect::Elected { .. })), "KAFKA-15345");
    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    assert_eq!(node.out, [Effect::Elected { epoch: epoch(1), start: offset(1) }]);
    node.request_vote(3, 2, (1, 9), false);
    assert!(node.out.contains(&Effect::Lost { epoch: epoch(1) }));
}

#[test]
fn leader_resigns_when_a_majority_has_not_fetched_for_the_check_quorum_timeout() {
    let mut node = Node::leader();
    assert_eq!(node.fetch(9, 1, 1), None, "an observer waits");
    node.advance_ms(400);
    node.fetch(2, 1, 1);
    node.advance_ms(2_999);
    assert_eq!(node.role(), RoleName::Leader, "the leader and one other voter are a majority");
    node.advance_ms(1);
    assert_eq!(node.role(), RoleName::Resigned);
}

#[test]
fn resigning_leader_fails_its_delayed_fetches_with_not_leader() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.fetch(3, 1, 1), None, "waits for records");
    node.step(Event::Resign { epoch: epoch(1) });
    let refused = |response: &Response| response.header().error == Some(ErrorCode::NotLeaderOrFollower);
    assert!(node.replies().iter().any(|(_, response)| refused(response)), "KAFKA-10677: {:?}", node.out);
}

#[test]
fn delayed_fetch_is_answered_when_its_max_wait_time_expires() {
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.fetch(3, 1, 1), None);
    node.advance_ms(500);
    assert!(!node.replies().is_empty());
}

#[test]
fn leader_returns_the_diverging_epoch_to_a_replica_whose_log_diverges() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(1, 0), (3, 10)], 20));
    node.advance_ms(2_000);
    node.respond_to_all(|request| vote_response(request, true));
    node.respond_to_all(|request| vote_response(request, true));
    node.complete_writes(21);
    let diverging = |response: Option<Response>| match response {
        Some(Response::Fetch(response)) => response.diverging.map(|end| (end.epoch.0, end.end.0)),
        other => panic!("answered at once: {other:?}"),
    };
    assert_eq!(diverging(node.fetch(2, 12, 2)), Some((1, 10)), "epoch 2 is unknown here");
    assert_eq!(diverging(node.fetch(2, 25, 3)), Some((3, 20)), "epoch 3 ends at offset 20");
    assert_eq!(diverging(node.fetch(2, 20, 3)), None);
}

#[test]
fn proposal_is_accepted_only_from_the_active_controller_of_the_current_epoch() {
    let propose = |epoch| Event::Propose { epoch: LeaderEpoch(epoch), proposal_id: 4, records: vec![Bytes::new()] };
    let mut node = Node::leader();
    node.fetch(2, 1, 1);
    assert_eq!(node.step(propose(1))[0], Effect::Refused { proposal_id: 4 }, "the controller is not active yet");
    node.step(Event::Replayed { end: offset(1), bytes: 1 });
    assert_eq!(node.step(propose(0))[0], Effect::Refused { proposal_id: 4 });
    assert_eq!(node.step(propose(1))[0], Effect::Proposed { proposal_id: 4, last: offset(1) });
    assert_eq!(Node::follower(20, 20).step(propose(3))[0], Effect::Refused { proposal_id: 4 });
}

#[test]
fn proposals_linger_until_ten_batches_have_accumulated() {
    let propose = || Event::Propose { epoch: epoch(1), proposal_id: 4, records: vec![Bytes::from_static(b"x")] };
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
    assert_eq!(appended, Some(10), "all ten are appended together, as separate batches");
}

// Following.

#[test]
fn diverging_epoch_response_truncates_the_log_without_applying_its_high_watermark() {
    let mut node = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(1, 0), (3, 10)], 20));
    node.respond_to_fetch(fetch_response(3, 2, Some(18), Some((3, 16)), Records::None));
    assert!(node.out.contains(&Effect::Truncate { to: offset(16) }));
    assert_eq!(node.quorum.view().high_watermark, None, "KAFKA-14704");
    assert_eq!(node.quorum.view().log_end, offset(16));
}

#[test]
fn truncation_below_the_high_watermark_is_a_fatal_error() {
    let mut node = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(1, 0), (3, 10)], 20));
    node.respond_to_fetch(fetch_response(3, 2, Some(18), None, Records::None));
    assert_eq!(node.quorum.view().high_watermark, Some(offset(18)));
    node.respond_to_fetch(fetch_response(3, 2, None, Some((3, 16)), Records::None));
    assert!(
        matches!(&node.out[0], Effect::Fatal { why, .. } if why.contains("below the high watermark")),
        "{:?}",
        node.out
    );
}

#[test]
fn follower_skips_batches_with_a_higher_epoch_than_its_fetch() {
    let mut node = Node::start(1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    node.respond_to_fetch(fetch_response(3, 2, None, None, batches(&[(20, 21, 3), (22, 22, 4)])));
    assert_eq!(node.quorum.view().log_end, offset(22), "KAFKA-18723");
}

#[test]
fn second_leader_in_the_same_epoch_is_a_fatal_error() {
    let mut node = Node::follower(20, 20);
    let begin = BeginRequest { epoch: epoch(3), leader: NodeId(3), voter_key: VoterKey::of(NodeId(1)) };
    node.call(Request::Begin(begin));
    assert!(node.out.iter().any(|effect| matches!(effect, Effect::Fatal { .. })));
}

#[test]
fn first_preferred_successor_starts_an_election_immediately_and_the_second_backs_off() {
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
    assert_eq!(second.role(), RoleName::Follower, "it waits for half of the maximum backoff");
    second.advance_ms(500);
    assert_eq!(second.role(), RoleName::Prospective);
}

#[test]
fn observer_never_starts_an_election() {
    let mut node = Node::start_as(9, 1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    for _ in 0..10 {
        node.advance_ms(10_000);
        assert_eq!(node.role(), RoleName::Follower);
    }
}

// Stopping.

#[test]
fn shutdown_stops_a_follower_immediately_and_a_leader_once_a_new_epoch_starts() {
    let mut follower = Node::follower(20, 20);
    assert!(follower.step(Event::Shutdown).contains(&Effect::Stopped));

    let mut leader = Node::leader();
    assert!(!leader.step(Event::Shutdown).contains(&Effect::Stopped));
    assert_eq!(leader.role(), RoleName::Resigned);
    assert_eq!(
        leader.fetch(2, 1, 1).map(|response| response.header().error),
        Some(Some(ErrorCode::BrokerNotAvailable))
    );
    leader.request_vote(2, 2, (1, 9), false);
    assert!(leader.out.contains(&Effect::Stopped));
}

#[test]
fn leader_that_is_shutting_down_stops_as_soon_as_no_majority_is_reachable() {
    let mut leader = Node::leader();
    leader.step(Event::Shutdown);
    let sent: Vec<u64> = (leader.out.iter())
        .filter_map(|effect| match effect {
            Effect::Send { correlation, request: Request::End(_), .. } => Some(*correlation),
            _ => None,
        })
        .collect();
    assert_eq!(sent.len(), 2);

    let disconnected = |correlation| Event::Response { correlation, result: Err(Failure::Disconnected) };
    assert!(
        !leader.step(disconnected(sent[0])).contains(&Effect::Stopped),
        "the other one and this one are a majority"
    );
    assert!(leader.step(disconnected(sent[1])).contains(&Effect::Stopped));
}

#[test]
fn leader_that_is_shutting_down_waits_at_most_five_seconds_for_a_successor() {
    let mut leader = Node::leader();
    leader.step(Event::Shutdown);
    leader.advance_ms(4_999);
    assert!(!leader.out.contains(&Effect::Stopped));
    leader.advance_ms(1);
    assert!(leader.out.contains(&Effect::Stopped));
}

// Voter sets that are stored in the log (KIP-853).

fn voter_set_event(ids: std::ops::RangeInclusive<i32>) -> Event {
    let voter = |id: i32| VoterKey { id: NodeId(id), directory: Uuid::from_halves(7, id as u64) };
    Event::Voters { voters: ids.map(voter).collect(), in_log: true }
}

#[test]
fn leader_starts_a_new_epoch_to_write_the_voter_set_when_it_moves_into_the_log() {
    let mut node = Node::leader();
    node.step(voter_set_event(1..=3));
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Candidate, epoch(2)));
    node.respond_to_all(|request| vote_response(request, true));
    let first = node.out.iter().find_map(|effect| match effect {
        Effect::Append { batches, .. } => Some((batches[0].base, batches[0].last, batches[0].epoch)),
        _ => None,
    });
    assert_eq!(first, Some((offset(1), offset(3), epoch(2))), "LeaderChange, KRaftVersionRecord and VotersRecord");
    node.step(voter_set_event(1..=3));
    assert_eq!((node.role(), node.quorum.view().epoch), (RoleName::Leader, epoch(2)), "the voter set has not changed");
}

#[test]
fn node_starts_an_election_only_while_it_is_in_the_voter_set() {
    let mut node = Node::follower(20, 20);
    node.step(voter_set_event(2..=3));
    assert_eq!(node.role(), RoleName::Follower);
    node.advance_ms(60_000);
    assert_eq!(node.role(), RoleName::Follower);
    node.step(voter_set_event(1..=3));
    node.advance_ms(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
}

#[test]
fn node_without_known_voters_discovers_the_leader_through_bootstrap_servers() {
    let config = Config { bootstrap: vec![NodeId(-2), NodeId(-3)], ..Config::new(NodeId(4), []) };
    let mut node = Node::start_with(config, None, log(&[], 0));
    let asked = |node: &Node| node.sent_requests().iter().map(|(to, ..)| to.0).collect::<Vec<_>>();
    assert!(matches!(asked(&node)[..], [-2 | -3]), "{:?}", node.out);
    node.respond_to_fetch(fetch_response(5, 2, None, None, Records::None));
    assert_eq!((node.role(), asked(&node)), (RoleName::Follower, vec![2]));
}

// Inconsistent input, such as a corrupt disk can cause.

#[test]
fn input_that_contradicts_the_nodes_state_is_a_fatal_error() {
    let begin = BeginRequest { epoch: epoch(4), leader: NodeId(1), voter_key: VoterKey::of(NodeId(1)) };
    let Response::Fetch(mut invalid) = fetch_response(3, 2, None, None, Records::None) else {
        unreachable!("it is one")
    };
    invalid.header.error = Some(ErrorCode::InvalidRequest);
    for (response, why) in [
        (Response::Fetch(invalid), "invalid"),
        (fetch_response(3, 2, Some(20), None, batches(&[(21, 22, 3)])), "a batch at 21 where the log ends at 20"),
        (fetch_response(3, 2, Some(20), None, batches(&[(20, 20, 3), (21, 21, 2)])), "epoch 2 after one of epoch 3"),
        (fetch_response(3, 2, Some(10), None, Records::None), "below this node's 20"),
    ] {
        let mut node = Node::follower(20, 20);
        node.respond_to_fetch(response);
        node.assert_fatal_error(why);
    }

    for (event, why) in [
        (Event::Request { from: 1, request: Request::Begin(begin) }, "believes that this node leads"),
        (Event::Truncated { end: offset(5) }, "below the high watermark"),
    ] {
        let mut node = Node::follower(20, 20);
        node.step(event);
        node.assert_fatal_error(why);
    }

    let mut leader = Node::leader();
    leader.step(voter_set_event(1..=2));
    leader.assert_fatal_error("the voters changed");
}

#[test]
fn fetch_with_an_impossible_epoch_and_vote_for_another_voter_key_are_rejected() {
    let Some(Response::Fetch(fetch)) = Node::leader().fetch(2, 1, 9) else { panic!("answered at once") };
    assert_eq!(
        fetch.header.error,
        Some(ErrorCode::InvalidRequest),
        "the last fetched epoch is above the current epoch"
    );

    let request = VoteRequest {
        epoch: epoch(4),
        candidate: VoterKey::of(NodeId(2)),
        voter_key: VoterKey::of(NodeId(3)),
        last_epoch: epoch(3),
        last_offset: offset(99),
        pre_vote: false,
    };
    let Some(Response::Vote(vote)) = Node::follower(20, 20).call(Request::Vote(request)) else { panic!("no vote") };
    assert_eq!((vote.header.error, vote.granted), (Some(ErrorCode::InvalidVoterKey), false));
}

#[test]
fn vote_is_rejected_in_an_epoch_that_already_has_a_leader() {
    let mut node = Node::start(1..=3, Some(election(4, 2, 0)), log(&[(3, 0)], 20));
    node.advance_ms(2_000);
    assert_eq!(node.role(), RoleName::Prospective);
    assert!(!node.request_vote(3, 4, (3, 99), false).granted);
}

#[test]
fn follower_appends_nothing_if_all_fetched_batches_have_a_higher_epoch() {
    let mut node = Node::follower(20, 20);
    node.respond_to_fetch(fetch_response(3, 2, Some(20), None, batches(&[(20, 22, 4)])));
    assert_eq!((node.role(), node.quorum.view().log_end), (RoleName::Follower, offset(20)));
}

#[test]
fn follower_ignores_records_from_a_node_that_is_not_its_leader() {
    let mut node = Node::follower(20, 20);
    let (_, correlation, _) = node.sent_requests().remove(0);
    node.step(Event::Response { correlation, result: Err(Failure::Disconnected) });
    assert_eq!(node.sent_requests()[0].0, NodeId(3), "requests to the leader are backing off");
    node.respond_to_fetch(fetch_response(3, 2, Some(20), None, batches(&[(20, 22, 3)])));
    assert_eq!(node.quorum.view().log_end, offset(20));
}

#[test]
fn flush_completion_from_before_a_truncation_is_ignored() {
    let mut node = Node::follower(20, 10);
    node.respond_to_fetch(fetch_response(3, 2, None, Some((3, 16)), Records::None));
    node.step(Event::Flushed { generation: 0, end: offset(20) });
    assert_eq!(node.quorum.view().flushed_end, offset(16));
}

#[test]
fn prospective_voter_that_is_removed_from_the_voter_set_becomes_unattached() {
    let mut node = Node::start(1..=3, Some(election(3, 0, 0)), log(&[(3, 0)], 20));
    node.advance_ms(2_000);
    node.step(voter_set_event(2..=3));
    node.advance_ms(60_000);
    assert_eq!(node.role(), RoleName::Unattached);
}
