//! Share groups. The tests end the jobs that a broker would carry out.

use std::time::Duration;

use collections::SortedMap;
use coordinator::share_groups::{Answer, Failures, Job, Operation, Partitions, Request, Response, Work, assign};
use coordinator::{Caller, Config, Effect, Event, GroupResponse, Token};
use proptest::prelude::*;
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use protocol::{ErrorCode, TopicIdPartition};

use super::host::{Host, image, topic_id};

fn partition(partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic_id: topic_id(0), partition }
}

fn ask(host: &mut Host, operation: Operation) -> Response {
    let request = Box::new(Request { group: "g".into(), operation });
    let mut effects = Vec::new();
    host.machine.handle(host.now, Event::ShareRequest { token: Token(0), request }.into(), &mut effects).unwrap();
    host.apply(Event::Flush);
    let committed = Event::Committed { high_watermark: host.end };
    host.machine.handle(host.now, committed.into(), &mut effects).unwrap();
    match &effects[..] {
        [Effect::Reply { response: GroupResponse::Share(response), .. }] => Response::clone(response),
        other => panic!("{other:?}"),
    }
}

fn error(response: Response) -> ErrorCode {
    response.answer.err().map_or(ErrorCode::None, |refusal| refusal.error)
}

fn heartbeat(member: &str, member_epoch: i32, topics: &[&str]) -> Operation {
    let mut request = ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: member.into(),
        member_epoch,
        ..Default::default()
    };
    if !topics.is_empty() {
        request.subscribed_topic_names = Some(topics.iter().map(|topic| (*topic).into()).collect());
    }
    Operation::Heartbeat(Caller::default(), request)
}

fn end(host: &mut Host, job: &Job) -> ErrorCode {
    error(ask(host, Operation::EndJob { id: job.id, failures: Failures::new() }))
}

/// A heartbeat after the interval of assignments, whose job succeeds.
fn beat(host: &mut Host, member: &str, epoch: i32, topics: &[&str]) -> ShareGroupHeartbeatResponse {
    host.pass(Duration::from_secs(1));
    let response = ask(host, heartbeat(member, epoch, topics));
    if let Some(job) = &response.job {
        assert_eq!(end(host, job), ErrorCode::None);
    }
    let Ok(Answer::Heartbeat(response)) = response.answer else { panic!("{response:?}") };
    response
}

/// The number of partitions of each topic.
fn counts(response: ShareGroupHeartbeatResponse) -> Vec<usize> {
    response.assignment.unwrap().topic_partitions.iter().map(|topic| topic.partitions.len()).collect()
}

fn describe(host: &mut Host) -> DescribedGroup {
    let Ok(Answer::Described(group)) = ask(host, Operation::Describe).answer else { panic!("no group") };
    group
}

#[test]
fn a_partition_is_assigned_once_it_has_a_state() {
    let host = &mut Host::new(Config::default());
    let job = ask(host, heartbeat("a", 0, &["t0"])).job.unwrap();
    assert_eq!(Vec::from_iter(job.parts.into_values()), [Work::Initialize { state_epoch: 2, start_offset: -1 }; 4]);
    assert!(counts(beat(host, "a", 2, &["t0"])).is_empty());
    ask(host, Operation::EndJob { id: job.id, failures: [(partition(1), ErrorCode::NotCoordinator)].into() });
    assert_eq!(counts(beat(host, "a", 2, &[])), [3]);
    assert_eq!(counts(beat(host, "a", 3, &[])), [4]);
    assert_eq!(counts(beat(host, "a", 3, &[])), [4], "the member has missed a response");
    assert_eq!(beat(host, "a", 4, &[]).assignment, None);
    assert_eq!(error(ask(host, heartbeat("a", 2, &[]))), ErrorCode::FencedMemberEpoch);

    host.apply(Event::Metadata { image: image(&[6]), removed: Vec::new() });
    beat(host, "a", 4, &[]);
    assert_eq!(counts(beat(host, "a", 5, &[])), [6]);
    host.apply(Event::Metadata { image: image(&[]), removed: Vec::new() });
    assert!(counts(beat(host, "a", 6, &[])).is_empty());
    assert_eq!(ask(host, Operation::ListPartitions).answer, Ok(Answer::Partitions(Partitions::new())));
}

#[test]
fn the_next_coordinator_has_the_members_and_repeats_an_open_initialization() {
    let host = &mut Host::new(Config::default());
    beat(host, "a", 0, &["t0"]);
    beat(host, "a", 2, &[]);
    let job = ask(host, heartbeat("b", 0, &["t0", "t1"])).job.unwrap();
    let before = describe(host);
    host.fail_over();
    assert_eq!(describe(host), before);
    assert_eq!(end(host, &job), ErrorCode::NotCoordinator);
    beat(host, "b", 3, &[]);
    assert_eq!(counts(beat(host, "b", 4, &[])), [2, 4]);
    host.pass(Duration::from_secs(43));
    assert_eq!(error(ask(host, heartbeat("a", 3, &[]))), ErrorCode::UnknownMemberId);
    assert_eq!(counts(beat(host, "b", 5, &[])), [4, 4]);
}

#[test]
fn offsets_change_in_an_empty_group_one_job_at_a_time() {
    let host = &mut Host::new(Config::default());
    let alter = || Operation::AlterOffsets([(partition(0), 7), (partition(9), 7)].into());
    for state_epoch in [2, 3] {
        let job = ask(host, alter()).job.unwrap();
        assert_eq!(job.parts, SortedMap::from([(partition(0), Work::Initialize { state_epoch, start_offset: 7 })]));
        assert_eq!(error(ask(host, Operation::Delete)), ErrorCode::CoordinatorLoadInProgress);
        end(host, &job);
    }
    let deletion = ask(host, Operation::Delete).job.unwrap();
    assert!(ask(host, heartbeat("a", 0, &["t0"])).job.is_none());
    assert_eq!(end(host, &deletion), ErrorCode::NonEmptyGroup);
    beat(host, "a", 4, &[]);
    assert_eq!(counts(beat(host, "a", 4, &[])), [4]);
    assert_eq!(error(ask(host, alter())), ErrorCode::NonEmptyGroup);

    beat(host, "a", -1, &[]);
    let id = ask(host, Operation::Delete).job.unwrap().id;
    ask(host, Operation::EndJob { id, failures: [(partition(1), ErrorCode::NotCoordinator)].into() });
    host.fail_over();
    let again = ask(host, Operation::Delete).job.unwrap();
    assert_eq!((again.parts.len(), end(host, &again)), (4, ErrorCode::None));
    assert_eq!(error(ask(host, Operation::Describe)), ErrorCode::GroupIdNotFound);
}

#[test]
fn a_join_that_is_too_large_leaves_no_group() {
    let host = &mut Host::new(Config { batch_max: 1_000, ..Config::default() });
    let response = ask(host, heartbeat("a", 0, &["t0", &"x".repeat(1_000)]));
    end(host, response.job.as_ref().unwrap());
    assert_eq!(error(response), ErrorCode::UnknownServerError);
    assert!(host.log.is_empty());
    beat(host, "a", 0, &["t0"]);
    assert_eq!(counts(beat(host, "a", 2, &[])), [4]);
}

proptest! {
    #[test]
    fn partitions_are_shared_evenly_and_stay_where_they_are(
        count in 1..12_i32,
        previous in prop::collection::vec(prop::collection::btree_set((0..12).prop_map(partition), 0..6), 1..16),
    ) {
        let partitions: Partitions = (0..count).map(partition).collect();
        let previous = Vec::from_iter(previous.into_iter().map(Partitions::from_iter));
        let assigned = assign(&partitions, &Vec::from_iter(&previous));
        let sharing = previous.len().div_ceil(partitions.len());
        for id in &partitions {
            prop_assert_eq!(assigned.iter().filter(|own| own.contains(id)).count(), sharing);
        }
        let least = sharing * partitions.len() / previous.len();
        prop_assert!(assigned.iter().all(|own| own.is_subset(&partitions) && (least..=least + 1).contains(&own.len())));
        prop_assert_eq!(&assign(&partitions, &Vec::from_iter(&assigned)), &assigned);
    }
}
