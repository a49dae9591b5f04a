//! The administrator of a group: it describes and deletes it, uses its offsets without being a member, lets a topic
//! grow, and sends invalid requests.

use std::time::Duration;

use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    ConsumerGroupDescribeRequest, CreatePartitionsRequest, DescribeGroupsRequest, ListGroupsRequest, MetadataRequest,
};
use protocol::{ErrorCode, Str};
use rand::RngExt;
use runtime::surprise::Excuse;

use super::group::Group;
use super::invalid;
use crate::caller::{Caller, To};
use crate::offsets::Offsets;
use crate::topics::TIMEOUT_MS;
use crate::verdict::{Unless, among, default, demand, same};

history_checks::rules! {
    GROUP_OFFSETS_ERROR = "api-conduct/group-offsets-error",
        "a request for a group's offsets returned an unexpected error code", tags: [Group, Offsets];
    OFFSET_WITHOUT_TRANSACTION = "api-conduct/offset-without-transaction",
        "OffsetFetch returned UNSTABLE_OFFSET_COMMIT for a group that never used transactions",
        tags: [Offsets, Transaction];
    GROUP_DESCRIPTION = "api-conduct/group-description",
        "describing a group returned an unexpected error code", tags: [Group];
    GROUP_LIST = "api-conduct/group-list", "ListGroups failed";
    GROUP_FILTER = "api-conduct/group-filter", "ListGroups returned a group that its filter excludes", tags: [Group];
    GROUP_NOT_LISTED = "api-conduct/group-not-listed", "ListGroups omitted a group that has a member", tags: [Group];
}

/// The most partitions of the topic that grows.
const GROWN: i32 = 3;

#[derive(Clone, Copy)]
pub enum Operation {
    Fetch,
    Commit,
    DeleteOffset,
    DeleteGroup,
    Describe,
    List,
    Grow,
    Invalid,
}

pub(crate) const ACTS: &[Operation] = &[
    Operation::Commit,
    Operation::Commit,
    Operation::DeleteOffset,
    Operation::DeleteGroup,
    Operation::List,
    Operation::Grow,
    Operation::Invalid,
];

pub async fn act(caller: &mut Caller, group: &std::sync::Arc<Group>, act: Operation) -> Option<()> {
    match act {
        Operation::Describe => describe(caller, group).await,
        Operation::List => list(caller, group).await,
        Operation::Grow => grow(caller, group).await,
        Operation::Invalid => invalid::send(caller, group).await,
        Operation::Fetch | Operation::Commit | Operation::DeleteOffset | Operation::DeleteGroup => {
            let mut offsets = group.take_offsets()?;
            let done = use_offsets(caller, group, &mut offsets, act).await;
            group.put_offsets(offsets);
            done
        }
    }
}

async fn use_offsets(caller: &mut Caller, group: &Group, offsets: &mut Offsets, act: Operation) -> Option<()> {
    use ErrorCode as E;
    let is_empty = match act {
        Operation::Commit => {
            let code = offsets.commit(caller, 0, default()).await?;
            caller.judge(among(code, &[E::None, E::UnknownMemberId], GROUP_OFFSETS_ERROR))?;
            code.is_ok()
        }
        Operation::DeleteGroup => {
            let code = offsets.delete_group(caller).await?;
            caller.judge(among(code, &[E::None, E::GroupIdNotFound, E::NonEmptyGroup], GROUP_OFFSETS_ERROR))?;
            code != E::NonEmptyGroup
        }
        Operation::DeleteOffset => {
            let (topic, count) = caller.pick(&offsets.topics);
            let partition = topic.partition(caller.rng.random_range(0..count));
            let code = offsets.delete(caller, &partition).await?;
            caller.judge(among(
                code,
                &[E::None, E::GroupIdNotFound, E::GroupSubscribedToTopic],
                GROUP_OFFSETS_ERROR,
            ))?;
            let verdict = group.model(|model| model.found_unsubscribed(&topic.name, caller.span));
            return caller.judge(if code == E::GroupSubscribedToTopic { Ok(()) } else { verdict });
        }
        _ => {
            let require_stable = caller.one_in(2);
            let (_, unstable) = offsets.fetch(caller, require_stable).await?;
            return caller.judge(same(&unstable[..], &[], OFFSET_WITHOUT_TRANSACTION));
        }
    };
    caller.judge(group.model(|model| model.found_empty(is_empty, caller.span)))
}

/// Describes the group by the API of one protocol.
async fn describe(caller: &mut Caller, group: &Group) -> Option<()> {
    let names = vec![group.name.clone(), caller.name("nobody")];
    let is_classic = caller.one_in(2);
    let include_authorized_operations = caller.one_in(2);
    let (code, members): (i16, Vec<Str>) = if is_classic {
        let request = DescribeGroupsRequest { groups: names, include_authorized_operations, ..default() };
        let groups = caller.ask(To::Group(&group.name), request).await?.groups;
        let own = caller.only(groups.into_iter().filter(|it| it.group_id == group.name))?;
        (own.error_code, own.members.into_iter().map(|member| member.member_id).collect())
    } else {
        let request = ConsumerGroupDescribeRequest { group_ids: names, include_authorized_operations, ..default() };
        let groups = caller.ask(To::Group(&group.name), request).await?.groups;
        let own = caller.only(groups.into_iter().filter(|it| it.group_id == group.name))?;
        (own.error_code, own.members.into_iter().map(|member| member.member_id).collect())
    };
    let permitted = [ErrorCode::None, ErrorCode::GroupIdNotFound, ErrorCode::UnsupportedVersion];
    caller.expect(code, &permitted, GROUP_DESCRIPTION)?;
    caller.judge(group.model(|model| model.described(is_classic, &members, caller.span)))
}

async fn list(caller: &mut Caller, group: &Group) -> Option<()> {
    let states_filter: Vec<Str> =
        caller.pick(&[None, None, Some("stable"), Some("Empty")]).map(Str::from).into_iter().collect();
    let types_filter: Vec<Str> =
        caller.pick(&[None, None, Some("Classic"), Some("consumer")]).map(Str::from).into_iter().collect();
    let request = ListGroupsRequest { states_filter, types_filter, ..default() };
    let listed = caller.ask(To::Group(&group.name), request.clone()).await?;
    caller.expect(listed.error_code, &[ErrorCode::None], GROUP_LIST)?;
    let passes = |filter: &[Str], value: &str| filter.iter().all(|wanted| wanted.eq_ignore_ascii_case(value));
    let stray = listed
        .groups
        .iter()
        .find(|it| !passes(&request.states_filter, &it.group_state) || !passes(&request.types_filter, &it.group_type));
    caller.judge(same(&stray, &None, GROUP_FILTER))?;
    let has_it = listed.groups.iter().any(|it| it.group_id == group.name);
    let is_filtered = !request.states_filter.is_empty() || !request.types_filter.is_empty();
    let witness = group.model(|model| {
        model
            .certain_members(caller.span)
            .find(|(_, membership)| membership.is_durable)
            .map(|(_, membership)| membership.clone())
    })?;
    let verdict = demand(has_it || is_filtered, GROUP_NOT_LISTED, format_args!("{}", group.name));
    let verdict = witness.unless_moved(caller.span.heard, verdict);
    if verdict.is_err() {
        // A broker that has ceased to be the coordinator says so only when it is asked for the group.
        let request = DescribeGroupsRequest { groups: vec![group.name.clone()], ..default() };
        let described = caller.ask(To::Node(caller.node), request).await?;
        caller.definite(described.groups.first()?.error_code)?;
    }
    caller.judge(verdict.or_after(&[Excuse::Failover]))
}

/// Adds a partition to the last topic, and finds out how many the coordinator knows.
async fn grow(caller: &mut Caller, group: &Group) -> Option<()> {
    let name = group.topics.last()?.name.clone();
    let known = group.model(|model| model.partitions[&name]);
    let grows = known < GROWN && (caller.one_in(3) || group.model(|model| model.is_growing));
    if !grows {
        return None;
    }
    let topic = CreatePartitionsTopic { name: name.clone(), count: known + 1, assignments: None, ..default() };
    // The group may rebalance whenever its coordinator hears of the partition.
    group.model(|model| model.is_growing = true);
    caller.ask(To::Anybody, CreatePartitionsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, ..default() }).await;
    let topics = Some(vec![MetadataRequestTopic { name: Some(name.clone()), ..default() }]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..default() };
    let count = caller.ask(To::Group(&group.name), request).await?.topics.first()?.partitions.len();
    group.model(|model| {
        let count = i32::try_from(count).ok().filter(|count| *count > model.partitions[&name])?;
        model.partitions.insert(name, count);
        model.is_growing = false;
        model.disturb(caller.span.heard, Duration::ZERO);
        Some(())
    })
}
