//! Tests of voter set changes (KIP-853) on a single node.

use protocol::{NodeId, Offset};
use raft::{ChangeRefusal, Config, Event, Failure, Records, RoleName, VoterChange, VoterKey};

use crate::node::{Node, election, epoch, fetch_response, log, offset, vote_response};

fn add(id: i32) -> VoterChange {
    VoterChange::Add(VoterKey::of(NodeId(id)))
}

fn remove(id: i32) -> VoterChange {
    VoterChange::Remove(VoterKey::of(NodeId(id)))
}

/// Node 1 as the leader of two or three voters, with the offsets below 3 committed.
fn leader_of(voters: i32) -> Node {
    let config = Config { voters_in_log: true, ..Config::new(NodeId(1), (1..=voters).map(NodeId)) };
    let mut node = Node::start_with(config, None, log(&[], 0));
    assert_eq!(node.quorum.check_change(remove(2)), Err(ChangeRefusal::NotLeader));
    node.advance_ms(2_000);
    node.respond_to_all(|request| vote_response(request, true));
    node.respond_to_all(|request| vote_response(request, true));
    node.complete_writes(3);
    assert_eq!(node.quorum.check_change(remove(2)), Err(ChangeRefusal::EpochUncommitted));
    node.fetch(2, 3, 1);
    node.step(Event::Replayed { end: offset(3), bytes: 0 });
    node
}

fn change(node: &mut Node, change: VoterChange) -> Result<Offset, ChangeRefusal> {
    let batch = node.quorum.change_voters(node.now, epoch(1), 0, change, &mut node.out)?;
    node.complete_writes(batch.offset.0 + 1);
    Ok(batch.offset)
}

#[test]
fn caught_up_observer_can_be_added_and_counts_towards_the_majority_immediately() {
    let mut node = leader_of(3);
    assert_eq!(change(&mut node, add(2)), Err(ChangeRefusal::Duplicate));
    assert_eq!(change(&mut node, remove(4)), Err(ChangeRefusal::NotFound));
    node.fetch(4, 0, 0);
    assert_eq!(change(&mut node, add(4)), Err(ChangeRefusal::NotCaughtUp));
    node.fetch(4, 3, 1);
    assert_eq!(change(&mut node, add(4)), Ok(offset(3)));
    node.fetch(2, 4, 1);
    assert_eq!(
        change(&mut node, remove(3)),
        Err(ChangeRefusal::ChangeUncommitted),
        "only two of four voters have the record"
    );
    node.fetch(4, 4, 1);
    assert_eq!(change(&mut node, remove(3)), Ok(offset(4)));
}

#[test]
fn leader_that_removes_itself_resigns_once_the_remaining_voters_commit_the_removal() {
    let mut node = leader_of(3);
    assert_eq!(change(&mut node, remove(1)), Ok(offset(3)));
    node.fetch(2, 4, 1);
    assert_eq!((node.role(), node.quorum.view().high_watermark), (RoleName::Leader, Some(offset(3))));
    node.fetch(3, 4, 1);
    assert_eq!(change(&mut node, remove(2)), Err(ChangeRefusal::NotLeader));
    node.step(Event::Replayed { end: offset(4), bytes: 0 });
    assert_eq!((node.role(), node.quorum.view().high_watermark), (RoleName::Resigned, Some(offset(4))));
    node.advance_ms(10_000);
    assert_eq!(node.role(), RoleName::Unattached, "it does not start an election");
}

#[test]
fn leader_of_two_voters_resigns_instead_of_writing_its_own_removal() {
    let mut node = leader_of(2);
    assert_eq!(change(&mut node, remove(1)), Err(ChangeRefusal::NotLeader));
    assert_eq!((node.role(), node.quorum.view().log_end), (RoleName::Resigned, offset(3)));
}

#[test]
fn reelected_leader_of_two_voters_waits_five_fetch_timeouts_before_it_resigns_for_removal_again() {
    let mut node = leader_of(2);
    assert_eq!(change(&mut node, remove(1)), Err(ChangeRefusal::NotLeader));
    node.advance_ms(2_000);
    node.respond_to_all(|request| vote_response(request, true));
    node.respond_to_all(|request| vote_response(request, true));
    let view = node.quorum.view();
    node.complete_writes(view.log_end.0);
    node.fetch(2, view.log_end.0, view.epoch.0);
    node.step(Event::Replayed { end: view.log_end, bytes: 0 });
    for (ms, refusal, role) in
        [(7_999, ChangeRefusal::ElectedAgain, RoleName::Leader), (1, ChangeRefusal::NotLeader, RoleName::Resigned)]
    {
        node.now.mono = node.now.mono + std::time::Duration::from_millis(ms);
        assert_eq!(node.quorum.change_voters(node.now, view.epoch, 1, remove(1), &mut node.out), Err(refusal));
        assert_eq!(node.role(), role);
    }
}

#[test]
fn only_voter_keeps_leading_without_fetches_and_cannot_be_removed() {
    let mut node = leader_of(2);
    assert_eq!(change(&mut node, remove(2)), Ok(offset(3)));
    node.advance_ms(10_000);
    assert_eq!(change(&mut node, remove(1)), Err(ChangeRefusal::LastVoter));
}

#[test]
fn observer_grants_pre_votes_after_a_fetch_from_its_leader_fails() {
    let mut node = Node::start_as(4, 1..=3, Some(election(3, 2, 0)), log(&[(3, 0)], 20));
    node.respond_to_fetch(fetch_response(3, 2, Some(20), None, Records::None));
    let (_, correlation, _) = node.sent_requests().remove(0);
    assert!(!node.request_vote(1, 3, (3, 21), true).granted);
    node.step(Event::Response { correlation, result: Err(Failure::TimedOut) });
    assert!(node.request_vote(1, 3, (3, 21), true).granted);
}

#[test]
fn leader_serves_the_removal_of_the_other_voter_only_after_flushing_it() {
    let mut node = leader_of(2);
    node.quorum.change_voters(node.now, epoch(1), 0, remove(2), &mut node.out).expect("it is a voter");
    node.step(Event::Appended { generation: 0, end: offset(4) });
    assert_eq!(node.fetch(2, 3, 1), None);
    node.step(Event::Flushed { generation: 0, end: offset(4) });
    assert_eq!(node.replies().len(), 1);
}

#[test]
fn restarted_candidate_does_not_resume_an_election_that_a_since_removed_voter_won() {
    let node = Node::start(1..=2, Some(election(3, 3, 1)), log(&[(3, 0)], 20));
    assert_eq!(node.role(), RoleName::Unattached);
}
