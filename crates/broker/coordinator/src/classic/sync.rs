//! SyncGroup: the leader hands in the assignment of its generation, the members ask for their part.

use collections::SortedMap;
use instrument::inject;
use protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use protocol::{Bytes, ErrorCode, Str};

use super::group::{Group, Phase};
use crate::core::Core;
use crate::journal::Token;
use crate::request::{Response, sync_error};

impl Group {
    pub fn sync(&mut self, core: &mut Core, token: Token, request: &SyncGroupRequest) {
        let refuse = |core: &mut Core, error| core.reply_now(token, Response::Sync(sync_error(error)));
        if let Err(error) = self.check_sync(request) {
            return refuse(core, error);
        }
        let id = &request.member_id;
        match self.phase {
            Phase::Empty => refuse(core, ErrorCode::UnknownMemberId),
            Phase::Preparing { .. } => refuse(core, ErrorCode::RebalanceInProgress),
            Phase::Completing => {
                self.unsynced.remove(id);
                let member = self.members.get_mut(id).expect("checked just now");
                // The client has given up the earlier request.
                if let Some(before) = member.sync.replace(token) {
                    refuse_earlier(core, before);
                }
                if self.leader.as_ref() == Some(id) {
                    self.assign(core, request);
                }
            }
            Phase::Stable => {
                self.unsynced.remove(id);
                let response = self.assignment_of(id);
                core.reply(token, Response::Sync(response));
            }
        }
    }

    fn check_sync(&self, request: &SyncGroupRequest) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        let differs = |given: &Option<Str>, ours: &Option<Str>| given.is_some() && given != ours;
        if differs(&request.protocol_type, &self.protocol_type) || differs(&request.protocol_name, &self.protocol) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        Ok(())
    }

    /// Gives each member its part of the leader's assignment, and writes the group to the log.
    fn store_assignment(&mut self, core: &mut Core, request: &SyncGroupRequest) {
        let mut parts: SortedMap<&Str, &Bytes> =
            request.assignments.iter().map(|part| (&part.member_id, &part.assignment)).collect();
        for (id, member) in &mut self.members {
            // A member that the leader leaves out gets nothing.
            member.assignment = parts.remove(id).map(|part| Bytes::copy_from_slice(part)).unwrap_or_default();
        }
        inject!(assignment_not_written, return);
        self.write(core);
    }

    /// Writes the assignment of the leader. The members get it when it is committed, so a generation has one assignment
    /// for ever.
    fn assign(&mut self, core: &mut Core, request: &SyncGroupRequest) {
        self.store_assignment(core, request);
        if core.end_operation().is_err() {
            self.refuse_syncs(core, ErrorCode::UnknownServerError);
            return self.prepare(core);
        }
        core.rebalances += 1;
        self.enter(core, Phase::Stable);
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        for id in &ids {
            let token = self.members.get_mut(id).and_then(|member| member.sync.take());
            if let Some(token) = token {
                let response = self.assignment_of(id);
                core.reply(token, Response::Sync(response));
                self.renew_session(core, id);
            }
        }
    }

    fn assignment_of(&self, id: &Str) -> SyncGroupResponse {
        SyncGroupResponse {
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment: self.members[id].assignment.clone(),
            ..Default::default()
        }
    }
}

fn refuse_earlier(core: &mut Core, token: Token) {
    core.reply_now(token, Response::Sync(sync_error(ErrorCode::UnknownMemberId)));
}
