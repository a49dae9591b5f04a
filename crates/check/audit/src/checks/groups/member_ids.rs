//! The ids that coordinators give to the members of classic groups.

use collections::SortedMap;
use protocol::messages::JoinGroupRequest;
use protocol::{ErrorCode, Str};

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::rules;
use crate::checks::requests::ruling::{Ruling, Skip};

rules! {
    /// Applies to JoinGroup of a static member, from version 9. Checks the leader (KIP-814).
    FORMER_ID_LEADS = "responses-match-state/former-id-leads",
        "JoinGroup named a static member's previous member id as the group leader", tags: [Member];
    /// Applies to classic groups. A static member that rejoins must also get a new member id.
    MEMBER_ID = "epoch-steps/member-id", "a group coordinator reused a member id", tags: [Member];
}

/// From this version of JoinGroup on, a static leader that returns is told that it leads (KIP-814).
const TELLS_LEADER_FROM: i16 = 9;

/// By group and member id: the instance id of the member.
#[derive(Default)]
pub struct MemberIds(SortedMap<(Str, Str), Option<Str>>);

impl MemberIds {
    /// Checks the response to a JoinGroup that asks for an id. Only a new id fences the former process of a static
    /// member.
    pub fn given(&mut self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<JoinGroupRequest>()?;
        let error = ErrorCode::from_code(response.error_code);
        if !request.member_id.is_empty() || !matches!(error, ErrorCode::None | ErrorCode::MemberIdRequired) {
            return Err(Skip::NoItem);
        }
        let id = &response.member_id;
        let x = x.about("group", &request.group_id).about("member", id);
        let key = |id: &Str| (request.group_id.detached(), id.detached());
        let instance = request.group_instance_id.as_ref().map(Str::detached);
        if instance.is_some() && error.is_ok() && x.request.version >= TELLS_LEADER_FROM {
            x.require(
                response.leader == *id || self.0.get(&key(&response.leader)) != Some(&instance),
                FORMER_ID_LEADS,
                format_args!("the leader is {}", response.leader),
            );
        }
        let is_new = self.0.insert(key(id), instance).is_none();
        x.require(is_new, MEMBER_ID, format_args!("{id}"));
        Ok(())
    }
}
