//! Checks the member ids that coordinators assign to the members of classic groups.

use collections::SortedMap;
use protocol::messages::JoinGroupRequest;
use protocol::{ErrorCode, Str};

use crate::protocol_rule::context::rules;
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{RuleResult, Skip};

rules! {
    /// Applies to JoinGroup of a static member, from version 9. Checks the leader (KIP-814).
    FORMER_ID_LEADS = "responses-match-state/former-id-leads",
        "JoinGroup named a static member's previous member id as the group leader", tags: [Member];
    /// Applies to classic groups. A static member that rejoins must also get a new member id.
    MEMBER_ID = "epoch-steps/member-id", "a group coordinator reused a member id", tags: [Member];
}

/// From this version of JoinGroup on, a static group leader that restarts is told that it is the leader (KIP-814).
const FIRST_VERSION_NAMING_STATIC_LEADER: i16 = 9;

/// Every member id that was assigned, by group id and member id. The value is the member's instance id.
#[derive(Default)]
pub struct MemberIds(SortedMap<(Str, Str), Option<Str>>);

impl MemberIds {
    /// Checks the response to a JoinGroup without a member id. The assigned id must be new, because only a new id
    /// fences the previous process of a static member.
    pub(crate) fn check_assigned_id(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<JoinGroupRequest>()?;
        let error = ErrorCode::from_code(response.error_code);
        if !request.member_id.is_empty() || !matches!(error, ErrorCode::None | ErrorCode::MemberIdRequired) {
            return Err(Skip::NotApplicable);
        }

        let id = &response.member_id;
        let exchange = exchange.with_name(Name::Group(&request.group_id)).with_name(Name::Member(id));
        let key = |id: &Str| (request.group_id.detached(), id.detached());
        let instance = request.group_instance_id.as_ref().map(Str::detached);
        if instance.is_some() && error.is_ok() && exchange.request.version >= FIRST_VERSION_NAMING_STATIC_LEADER {
            exchange.require(
                response.leader == *id || self.0.get(&key(&response.leader)) != Some(&instance),
                FORMER_ID_LEADS,
                format_args!("the leader is {}", response.leader),
            );
        }

        let is_new = self.0.insert(key(id), instance).is_none();
        exchange.require(is_new, MEMBER_ID, format_args!("{id}"));
        Ok(())
    }
}
