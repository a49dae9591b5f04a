//! The rules of the quorum and of the controller.

use protocol::messages::{VoteRequest, VoteResponse};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, PartitionEpoch, Uuid};
use runtime::observation::QuorumRole;
use runtime::{Fact, Observation};

use crate::checks::requests::tests::fetch::Fetch;
use crate::checks::requests::tests::lab::{
    Lab, ORDERS, ORDERS_ID, TIMEOUT, exempted, ids, partition, pick, rule, timed,
};

/// The node is in epoch 3, and has voted for node 2 or for nobody.
fn enter(lab: &mut Lab, role: QuorumRole, voted: i32) {
    lab.event(Observation::QuorumState { role, epoch: LeaderEpoch(3), leader: NodeId::NONE, voted: NodeId(voted) });
}

fn append(lab: &mut Lab, last: i64) {
    lab.event(Observation::QuorumAppended { base: Offset(last), last: Offset(last), epoch: LeaderEpoch(2), crc: 0 });
}

fn commit(lab: &mut Lab, last: i64) {
    append(lab, last);
    lab.event(Observation::QuorumHighWatermark { offset: Offset(last + 1) });
}

/// Node 2 asks for a vote with a log of epoch 2 that ends at 5. A response without an error grants it.
fn vote(replica_epoch: i32, pre_vote: bool, error: ErrorCode) -> (VoteRequest, VoteResponse) {
    let asked = m!(vote_request::PartitionData {
        replica_epoch,
        replica_id: 2,
        last_offset_epoch: 2,
        last_offset: 5,
        pre_vote
    });
    let result = m!(vote_response::PartitionData { error_code: error.code(), vote_granted: error.is_ok() });
    (
        m!(VoteRequest { topics: vec![m!(vote_request::TopicData { partitions: vec![asked] })] }),
        m!(VoteResponse { topics: vec![m!(vote_response::TopicData { partitions: vec![result] })] }),
    )
}

/// A Fetch of node 2 at offset 2, whose response has the high watermark 2.
fn fetch(epoch: i32) -> Fetch {
    let mut fetch = Fetch::new(|asked, _| asked.current_leader_epoch = epoch);
    fetch.request.topics[0].topic_id = Uuid::METADATA_TOPIC;
    fetch.request.replica_state.replica_id = 2;
    fetch
}

#[test]
fn a_voter_guarantees_only_what_is_durable() {
    rule("stale-refused/quorum-epoch", |lab, wrong| {
        enter(lab, QuorumRole::Unattached, -1);
        lab.call(vote(pick(wrong, 2, 3), true, ErrorCode::None));
    });
    rule("valid-accepted/quorum-epoch", |lab, wrong| {
        enter(lab, QuorumRole::Unattached, -1);
        lab.call(vote(pick(wrong, 3, 2), true, ErrorCode::FencedLeaderEpoch));
    });
    rule("stale-refused/vote-for-older-log", |lab, wrong| {
        append(lab, pick(wrong, 5, 4));
        lab.call(vote(3, true, ErrorCode::None));
    });
    rule("committed-first/vote", |lab, wrong| {
        enter(lab, QuorumRole::Unattached, pick(wrong, -1, 2));
        lab.call(vote(3, false, ErrorCode::None));
    });
    rule("committed-first/quorum-epoch", |lab, wrong| {
        enter(lab, QuorumRole::Candidate, 1);
        lab.send(&vote(pick(wrong, 4, 3), false, ErrorCode::None).0);
    });
    rule("committed-first/voter-fetch", |lab, wrong| {
        enter(lab, QuorumRole::Follower, -1);
        lab.event(Observation::QuorumFlushed { end: Offset(pick(wrong, 1, 2)) });
        lab.send(&fetch(3).request);
    });
}

#[test]
fn the_leader_serves_its_log_while_a_majority_fetches() {
    rule("stale-refused/metadata-fetch", |lab, wrong| {
        enter(lab, pick(wrong, QuorumRole::Resigned, QuorumRole::Leader), -1);
        commit(lab, 1);
        fetch(3).play(lab);
    });
    rule("committed-first/quorum-high-watermark", |lab, wrong| {
        enter(lab, QuorumRole::Leader, -1);
        commit(lab, pick(wrong, 0, 1));
        fetch(3).play(lab);
    });
    rule("answered-in-time/metadata-fetch", |lab, wrong| {
        enter(lab, QuorumRole::Leader, -1);
        commit(lab, 2);
        let Fetch { request, response } = fetch(3);
        lab.serve(&request, |lab| lab.wait(pick(wrong, 51, 49)), &response);
    });
    rule("answered-in-time/check-quorum", |lab, wrong| {
        enter(lab, QuorumRole::Leader, -1);
        lab.wait(TIMEOUT);
        lab.read(&fetch(3).request);
        lab.wait(pick(wrong, 1_551, 1_549));
    });
}

#[test]
fn a_fetch_of_the_metadata_log_waits_for_the_disk() {
    timed("answered-in-time/metadata-fetch", |lab, wrong| {
        enter(lab, QuorumRole::Leader, -1);
        commit(lab, 2);
        let Fetch { request, response } = fetch(3);
        let meanwhile = |lab: &mut Lab| {
            for _ in 0..12 {
                lab.work(9);
            }
            lab.wait(pick(wrong, 51, 49));
        };
        lab.serve(&request, meanwhile, &response);
    });
}

#[test]
fn a_vote_may_stay_unanswered_for_as_long_as_the_disk_works() {
    timed("answered-in-time/no-response", |lab, wrong| {
        let request = lab.read(&VoteRequest::default());
        lab.wait(540);
        lab.work(40);
        lab.wait(pick(wrong, 11, 9));
        lab.fact(Fact::RequestAbandoned(request));
    });
}

fn broker(lab: &mut Lab, id: i32, epoch: i64, fenced: bool, offset: i64) {
    commit(lab, offset);
    lab.event(Observation::BrokerCommitted {
        broker: NodeId(id),
        epoch: BrokerEpoch(epoch),
        fenced,
        offset: Offset(offset),
    });
}

/// The node is the controller. Broker 2 has had the epoch 1, and has the epoch 2 now.
fn control(lab: &mut Lab) {
    enter(lab, QuorumRole::Leader, -1);
    broker(lab, 2, 1, true, 1);
    broker(lab, 2, 2, false, 2);
}

fn beat(lab: &mut Lab, (broker_id, broker_epoch): (i32, i64), offset: i64, shut_down: Option<bool>) {
    lab.read(&fetch(3).request);
    lab.call((
        m!(BrokerHeartbeatRequest {
            broker_id,
            broker_epoch,
            current_metadata_offset: offset,
            want_shut_down: shut_down.is_some()
        }),
        m!(BrokerHeartbeatResponse { should_shut_down: shut_down == Some(true), is_fenced: false }),
    ));
}

#[test]
fn a_broker_that_has_caught_up_is_unfenced() {
    rule("answered-in-time/unfencing", |lab, wrong| {
        enter(lab, QuorumRole::Leader, -1);
        broker(lab, 2, 2, true, 2);
        commit(lab, 3);
        let current_metadata_offset = pick(wrong, 2, 1);
        lab.call((
            m!(BrokerHeartbeatRequest { broker_id: 2, broker_epoch: 2, current_metadata_offset }),
            m!(BrokerHeartbeatResponse { is_fenced: true }),
        ));
    });
}

#[test]
fn only_a_heartbeat_that_has_waited_for_a_commit_may_rest_on_unknown_records() {
    exempted("answered-in-time/unfencing", "changed-during-request", |lab, wrong| {
        enter(lab, QuorumRole::Leader, -1);
        broker(lab, 2, 2, true, 2);
        commit(lab, pick(wrong, 4, 3));
        let request = m!(BrokerHeartbeatRequest { broker_id: 2, broker_epoch: 2, current_metadata_offset: 2 });
        let meanwhile = |lab: &mut Lab| if wrong { lab.wait(1) } else { commit(lab, 4) };
        lab.serve(&request, meanwhile, &m!(BrokerHeartbeatResponse { is_fenced: true }));
    });
}

#[test]
fn a_voter_stays_with_a_leader_that_answers() {
    let claim = "valid-accepted/leader-given-up";
    let give_up = |lab: &mut Lab, meanwhile: &dyn Fn(&mut Lab)| {
        enter(lab, QuorumRole::Follower, -1);
        lab.event(Observation::QuorumFlushed { end: Offset(2) });
        lab.wait(500);
        let Fetch { request, response } = fetch(3);
        lab.receive((request.clone(), response));
        lab.send(&request);
        meanwhile(lab);
        enter(lab, QuorumRole::Prospective, -1);
    };
    rule(claim, |lab, wrong| give_up(lab, &|lab| lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT))));
    rule(claim, |lab, wrong| {
        give_up(lab, &|lab| {
            let partitions = vec![m!(end_quorum_epoch_request::PartitionData { leader_epoch: pick(wrong, 2, 3) })];
            lab.read(&m!(EndQuorumEpochRequest {
                topics: vec![m!(end_quorum_epoch_request::TopicData { partitions })]
            }));
        });
    });
}

#[test]
fn a_response_with_an_error_serves_no_partition() {
    rule("valid-accepted/refused-and-served", |lab, wrong| {
        enter(lab, QuorumRole::Follower, -1);
        lab.event(Observation::QuorumFlushed { end: Offset(2) });
        let Fetch { request, mut response } = fetch(3);
        response.error_code = protocol::ErrorCode::InconsistentClusterId.code();
        response.responses.truncate(pick(wrong, 1, 0));
        lab.receive((request, response));
    });
}

#[test]
fn a_response_with_an_error_serves_no_snapshot() {
    use protocol::messages::fetch_snapshot_response::{PartitionSnapshot, TopicSnapshot};
    use protocol::messages::{FetchSnapshotRequest, FetchSnapshotResponse};
    rule("valid-accepted/refused-and-served", |lab, wrong| {
        enter(lab, QuorumRole::Follower, -1);
        let partition = PartitionSnapshot { unaligned_records: Some(Default::default()), ..Default::default() };
        let served = TopicSnapshot { partitions: vec![partition], ..Default::default() };
        let response = FetchSnapshotResponse {
            error_code: protocol::ErrorCode::InconsistentClusterId.code(),
            topics: pick(wrong, vec![served], Vec::new()),
            ..Default::default()
        };
        lab.receive((FetchSnapshotRequest::default(), response));
    });
}

#[test]
fn a_response_that_may_tell_a_voter_nothing_is_counted() {
    let claim = "valid-accepted/leader-given-up";
    let give_up = |lab: &mut Lab, fetch: Fetch, takes_ms: u64| {
        enter(lab, QuorumRole::Follower, -1);
        lab.event(Observation::QuorumFlushed { end: Offset(2) });
        lab.receive_after(&fetch.request, |lab| lab.wait(takes_ms), &fetch.response);
        lab.send(&fetch.request);
        enter(lab, QuorumRole::Prospective, -1);
    };
    let given_up = "voter-request-abandoned";
    exempted(claim, given_up, |lab, wrong| give_up(lab, fetch(3), pick(wrong, TIMEOUT - 1, TIMEOUT)));
    exempted(claim, "topic-unknown", |lab, wrong| {
        let mut fetch = fetch(3);
        fetch.response.responses.truncate(pick(wrong, 1, 0));
        give_up(lab, fetch, 0);
    });
    exempted(claim, given_up, |lab, wrong| {
        lab.drift(-500_000);
        give_up(lab, fetch(3), pick(wrong, 2 * TIMEOUT - 10, 2 * TIMEOUT));
    });
}

#[test]
fn the_controller_refuses_old_epochs() {
    rule("stale-refused/not-controller", |lab, wrong| {
        control(lab);
        enter(lab, pick(wrong, QuorumRole::Resigned, QuorumRole::Leader), -1);
        beat(lab, (2, 2), 2, None);
    });
    rule("stale-refused/broker-epoch", |lab, wrong| {
        control(lab);
        beat(lab, (2, pick(wrong, 1, 2)), 2, None);
    });
    rule("stale-refused/isr-change", |lab, wrong| {
        control(lab);
        lab.event(Observation::PartitionCommitted {
            partition: partition(ORDERS),
            topic_id: ORDERS_ID,
            leader: NodeId(2),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(5),
            isr: ids(&[2]),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: ids(&[2]),
            offset: Offset(0),
        });
        let partitions = vec![m!(alter_partition_request::PartitionData { partition_epoch: pick(wrong, 4, 5) })];
        let topics = vec![m!(alter_partition_request::TopicData { topic_id: ORDERS_ID, partitions })];
        let request = m!(AlterPartitionRequest { broker_id: 2, broker_epoch: 2, topics });
        let partitions = vec![m!(alter_partition_response::PartitionData { partition_epoch: 5 })];
        let topics = vec![m!(alter_partition_response::TopicData { topic_id: ORDERS_ID, partitions })];
        lab.call((request, m!(AlterPartitionResponse { topics })));
    });
}

#[test]
fn a_block_of_producer_ids_is_new_and_committed() {
    let allocate = |lab: &mut Lab, producer_id_start: i64, meanwhile: &dyn Fn(&mut Lab)| {
        let request = m!(AllocateProducerIdsRequest { broker_id: 2, broker_epoch: 2 });
        lab.serve(&request, meanwhile, &m!(AllocateProducerIdsResponse { producer_id_start, producer_id_len: 10 }));
    };
    rule("committed-first/controller-response", |lab, wrong| {
        control(lab);
        allocate(lab, 0, &|lab| if wrong { append(lab, 3) } else { commit(lab, 3) });
    });
    rule("epoch-steps/producer-id-block", |lab, wrong| {
        control(lab);
        allocate(lab, 0, &|lab| commit(lab, 3));
        allocate(lab, pick(wrong, 9, 10), &|lab| commit(lab, 4));
    });
}

#[test]
fn a_broker_is_fenced_when_its_session_ends() {
    let fall_silent = |lab: &mut Lab, ms: u64| {
        control(lab);
        lab.wait(500);
        beat(lab, (2, 2), 2, None);
        lab.wait(ms);
        lab.read(&fetch(3).request);
    };
    for (drift_ppm, too_early, in_time) in [(0, TIMEOUT - 1, TIMEOUT), (1_000_000, TIMEOUT / 2 - 1, TIMEOUT / 2)] {
        rule("valid-accepted/broker-fenced", |lab, wrong| {
            lab.drift(drift_ppm);
            fall_silent(lab, pick(wrong, too_early, in_time));
            broker(lab, 2, 2, true, 3);
        });
    }
    rule("answered-in-time/broker-session", |lab, wrong| {
        fall_silent(lab, pick(wrong, 1_176, 1_174));
        commit(lab, 3);
        lab.wait(501);
    });
    // A record that is written before the session has ended by the controller's clock does not show that it can write.
    timed("answered-in-time/broker-session", |lab, wrong| {
        lab.drift(-500_000);
        fall_silent(lab, pick(wrong, 2_301, 2_299));
        commit(lab, 3);
        lab.wait(600);
    });
}

#[test]
fn the_only_voter_may_fence_its_former_process_at_once() {
    let inside = (1, 1, true, 2);
    let others = [(3, 1, true, 2), (1, 2, true, 2), (1, 1, false, 2), (1, 1, true, 3)];
    for (outside, is_heard) in others.map(|it| (it, false)).into_iter().chain([(inside, true)]) {
        exempted("valid-accepted/broker-fenced", "only-voter-restarted", |lab, wrong| {
            let (voters, id, restarts, epoch) = pick(wrong, outside, inside);
            lab.dispatcher.model.voters.configured.retain(|node, _| node.0 <= voters);
            broker(lab, id, 2, false, 2);
            if restarts {
                lab.restart(0);
                lab.event(Observation::QuorumOpened { start: Offset(0), end: Offset(3) });
            }
            enter(lab, QuorumRole::Leader, -1);
            broker(lab, id, epoch, false, 3);
            if wrong && is_heard {
                beat(lab, (id, epoch), 3, None);
            }
            lab.wait(60);
            broker(lab, id, epoch, true, 4);
        });
    }
}

/// Broker 2 asks to shut down while broker 3 is unfenced.
fn begin_shutdown(lab: &mut Lab) {
    control(lab);
    broker(lab, 3, 3, false, 3);
    let request = m!(BrokerHeartbeatRequest { broker_id: 2, broker_epoch: 2, want_shut_down: true });
    lab.serve(&request, |lab| commit(lab, 4), &m!(BrokerHeartbeatResponse {}));
}

#[test]
fn a_broker_shuts_down_when_the_others_know_the_new_leaders() {
    // The partitions of broker 2 move with the record at offset 4, and broker 3 has read up to `known`.
    let shut_down = |lab: &mut Lab, known: i64, ms: u64, may: bool| {
        begin_shutdown(lab);
        beat(lab, (3, 3), known, None);
        lab.wait(ms);
        beat(lab, (2, 2), 4, Some(may));
    };
    let claim = "committed-first/shutdown";
    rule(claim, |lab, wrong| shut_down(lab, pick(wrong, 3, 4), 0, true));
    rule(claim, |lab, wrong| {
        lab.drift(1_000_000);
        shut_down(lab, 3, pick(wrong, TIMEOUT / 2 - 10, TIMEOUT / 2), true);
    });
    rule("answered-in-time/shutdown", |lab, wrong| shut_down(lab, pick(wrong, 4, 3), 0, false));
}

#[test]
fn a_heartbeat_without_a_response_may_not_have_reached_the_controller() {
    let shut_down = |lab: &mut Lab, (first, second): (i64, i64), is_answered: bool| {
        begin_shutdown(lab);
        beat(lab, (3, 3), first, None);
        if is_answered {
            beat(lab, (3, 3), second, None);
        } else {
            lab.read(&m!(BrokerHeartbeatRequest { broker_id: 3, broker_epoch: 3, current_metadata_offset: second }));
        }
        beat(lab, (2, 2), 4, Some(first == 4));
    };
    exempted("committed-first/shutdown", "request-unanswered", |lab, wrong| shut_down(lab, (4, 3), wrong));
    exempted("answered-in-time/shutdown", "request-unanswered", |lab, wrong| shut_down(lab, (3, 4), wrong));
}

#[test]
fn a_fenced_broker_shuts_down_at_once() {
    rule("committed-first/shutdown", |lab, wrong| {
        begin_shutdown(lab);
        beat(lab, (3, 3), 3, None);
        broker(lab, 2, 2, !wrong, 5);
        beat(lab, (2, 2), 4, Some(true));
    });
}
