//! LeaveGroup: members leave, or an administrator removes static ones. All of a request leave in one rebalance.

use instrument::inject;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::{ErrorCode, Str};

use super::group::{Group, Phase};
use crate::core::Core;

impl Group {
    pub fn leave(&mut self, core: &mut Core, members: &[MemberIdentity]) -> Vec<MemberResponse> {
        let responses: Vec<_> =
            members.iter().map(|member| member_response(member, self.leave_one(core, member))).collect();
        if responses.iter().any(|response| response.error_code == 0) {
            inject!(leave_without_rebalance, return responses);
            match self.phase {
                Phase::Completing | Phase::Stable => self.prepare(core),
                Phase::Preparing { .. } | Phase::Empty => self.complete_if_joined(core),
            }
        }
        responses
    }

    fn leave_one(&mut self, core: &mut Core, member: &MemberIdentity) -> Result<(), ErrorCode> {
        let id: Str = if member.member_id.is_empty() {
            let instance = member.group_instance_id.as_ref().ok_or(ErrorCode::UnknownMemberId)?;
            self.statics.get(instance).cloned().ok_or(ErrorCode::UnknownMemberId)?
        } else {
            let mut is_pending = self.pending.contains_key(&member.member_id);
            inject!(pending_member_holds_rebalance, is_pending = false);
            if !is_pending {
                self.check_member(&member.member_id, member.group_instance_id.as_ref())?;
            }
            member.member_id.clone()
        };
        self.drop_member(core, &id);
        Ok(())
    }
}

/// The response for one member of the request.
pub(crate) fn member_response(member: &MemberIdentity, outcome: Result<(), ErrorCode>) -> MemberResponse {
    MemberResponse {
        member_id: member.member_id.clone(),
        group_instance_id: member.group_instance_id.clone(),
        error_code: outcome.err().unwrap_or(ErrorCode::None).code(),
        ..Default::default()
    }
}
