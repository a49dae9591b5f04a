//! Whether a ConsumerGroupHeartbeat makes sense, before its group is looked at.

use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::{ErrorCode, Str};

use super::refusal::ApiError;
use crate::config::Assignor;
use crate::core::Core;

/// The member leaves.
pub const LEAVES: i32 = -1;
/// The static member leaves and will come back.
pub const PAUSES: i32 = -2;
/// From this version on, clients choose the ids of their members (KIP-1082).
const CLIENT_NAMES_FROM: i16 = 1;

/// Checks the fields of a request of this version.
pub fn check(core: &Core, version: i16, request: &ConsumerGroupHeartbeatRequest) -> Result<(), ApiError> {
    if !core.config.consumer.enabled {
        let message = "This cluster does not serve the consumer group protocol.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    check_fields(version, request).map_err(|error| ApiError::new(ErrorCode::InvalidRequest, error.to_string()))?;
    let assignors = &core.config.consumer.assignors;
    let is_known = |name: &Str| Assignor::named(name).is_some_and(|assignor| assignors.contains(&assignor));
    match &request.server_assignor {
        Some(name) if !is_known(name) => {
            let known: Vec<&str> = assignors.iter().map(|assignor| assignor.name()).collect();
            let message = format!("There is no assignor {name} here. ServerAssignor may be {}.", known.join(" or "));
            Err(ApiError::new(ErrorCode::UnsupportedAssignor, message))
        }
        _ => Ok(()),
    }
}

fn check_fields(version: i16, request: &ConsumerGroupHeartbeatRequest) -> Result<(), FieldError> {
    let is_blank = |text: &str| text.trim().is_empty();
    let epoch = request.member_epoch;
    if (version >= CLIENT_NAMES_FROM || epoch > 0 || epoch == LEAVES) && is_blank(&request.member_id) {
        return Err(FieldError::NoMemberId);
    }
    if is_blank(&request.group_id) {
        return Err(FieldError::NoGroupId);
    }
    if request.instance_id.as_deref().is_some_and(is_blank) {
        return Err(FieldError::BlankInstanceId);
    }
    if request.rack_id.as_deref().is_some_and(is_blank) {
        return Err(FieldError::BlankRackId);
    }
    match epoch {
        0 if request.rebalance_timeout_ms == -1 => Err(FieldError::JoinWithoutTimeout),
        0 if request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) => {
            Err(FieldError::JoinWithPartitions)
        }
        0 if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() => {
            Err(FieldError::JoinWithoutSubscription)
        }
        PAUSES if request.instance_id.is_none() => Err(FieldError::DynamicMemberPauses),
        ..PAUSES => Err(FieldError::EpochTooLow),
        _ => Ok(()),
    }
}

/// What is wrong with the fields of a request.
#[derive(Debug, thiserror::Error)]
enum FieldError {
    #[error("The request needs a MemberId.")]
    NoMemberId,
    #[error("The request needs a GroupId.")]
    NoGroupId,
    #[error("InstanceId is blank. Leave it out for a dynamic member.")]
    BlankInstanceId,
    #[error("RackId is blank. Leave it out if the member has no rack.")]
    BlankRackId,
    #[error("A member that joins must send RebalanceTimeoutMs.")]
    JoinWithoutTimeout,
    #[error("A member that joins owns nothing: TopicPartitions must be an empty list.")]
    JoinWithPartitions,
    #[error("A member that joins must send SubscribedTopicNames or SubscribedTopicRegex.")]
    JoinWithoutSubscription,
    #[error("Only a static member can leave with MemberEpoch -2.")]
    DynamicMemberPauses,
    #[error("MemberEpoch must be -2 or more.")]
    EpochTooLow,
}
