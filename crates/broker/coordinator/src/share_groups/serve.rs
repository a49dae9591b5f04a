//! Passes requests and changes of the cluster to share groups.

use metadata::Image;
use protocol::{ErrorCode, Str};

use super::describe::describe;
use super::groups::ShareGroups;
use super::heartbeat::{JOINS, check_fields};
use super::jobs::forget_deleted_topics;
use super::request::{Answer, Operation, Request, Response};
use crate::consumer::refusal::ApiError;
use crate::core::Core;
use crate::journal::Token;

impl ShareGroups {
    /// Begins with what the log has: every member gets a new session.
    pub fn load(&mut self, core: &mut Core) {
        let members: Vec<_> = core.share.members.iter().map(|(key, _)| key.clone()).collect();
        for key in members {
            self.renew_session(core, &key);
        }
    }

    pub(crate) fn metadata_changed(&mut self, core: &mut Core, before: &Image) {
        if core.share.is_used && !core.image.has_topics_of(before) {
            self.topics.changed(before, &core.image);
            self.reviewed.clear();
            forget_deleted_topics(core);
        }
    }

    /// Responds when all that the response may depend on is committed. `is_taken`: whether a group of another type has
    /// the name.
    pub fn serve(&mut self, core: &mut Core, token: Token, request: Request, is_taken: bool) {
        let group = request.group.detached();
        let had_job = self.jobs.contains_key(&group);
        let answer = check_group(core, &request, is_taken).and_then(|()| self.answer(core, &group, request.operation));
        let job = if had_job { None } else { self.jobs.get(&group).map(|open| open.job.clone()) };
        core.reply_to_share(token, Response { answer, job });
        if core.end_operation().is_err() {
            self.reviewed.remove(&group);
            self.assigned_at.remove(&group);
        }
    }

    fn answer(&mut self, core: &mut Core, group: &Str, operation: Operation) -> Result<Answer, ApiError> {
        match operation {
            Operation::Heartbeat(caller, request) => {
                self.heartbeat(core, group, &caller, &request).map(Answer::Heartbeat)
            }
            Operation::Describe => Ok(Answer::Described(describe(core, group))),
            Operation::ListPartitions => {
                let states = core.share.states.get(group);
                Ok(Answer::Partitions(states.map(|states| states.initialized.clone()).unwrap_or_default()))
            }
            Operation::AlterOffsets(offsets) => self.alter_offsets(core, group, offsets),
            Operation::DeleteOffsets(topics) => self.delete(core, group, Some(&topics)),
            Operation::Delete => self.delete(core, group, None),
            Operation::EndJob { id, failures } => self.end_job(core, group, id, &failures),
        }
    }
}

/// Checks that the group is a share group, or that the request may make it one.
fn check_group(core: &Core, request: &Request, is_taken: bool) -> Result<(), ApiError> {
    let creates = match &request.operation {
        Operation::ListPartitions | Operation::EndJob { .. } => return Ok(()),
        Operation::Heartbeat(_, heartbeat) => {
            check_fields(heartbeat)?;
            heartbeat.member_epoch == JOINS
        }
        Operation::AlterOffsets(_) => true,
        Operation::Describe | Operation::DeleteOffsets(_) | Operation::Delete => false,
    };
    // A message must fit into a string of the protocol.
    let name = request.group.as_str();
    if is_taken {
        Err(ApiError::new(ErrorCode::GroupIdNotFound, format!("Group {name:.300} is not a share group.")))
    } else if creates || core.share.contains(&request.group) {
        Ok(())
    } else {
        Err(ApiError::new(ErrorCode::GroupIdNotFound, format!("Group {name:.300} not found.")))
    }
}
