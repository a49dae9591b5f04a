//! Members that leave, or are removed because their time is over.
//!
//! The partitions of a member that has left are free at once. The others learn of a new target assignment at their next
//! heartbeats.

use collections::SortedMap;
use protocol::messages::{ConsumerGroupHeartbeatRequest as Request, ConsumerGroupHeartbeatResponse as Response};
use protocol::{ErrorCode, Monotonic, Str};

use super::groups::Groups;
use super::refusal::ApiError;
use super::valid::PAUSES;
use crate::classic;
use crate::core::Core;

impl Groups {
    /// Handles the last heartbeat of a member.
    pub fn leave(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        request: &Request,
    ) -> Result<Response, ApiError> {
        let name = &request.group_id;
        let id = &request.member_id;
        let group = self.all.get_mut(name).ok_or_else(|| ApiError::no_group(name))?;
        let owner = match &request.instance_id {
            None => group.clocks.get_key_value(id).map(|(id, _)| id),
            Some(instance) => group.index.statics.get(instance),
        };
        let owner = owner.cloned().ok_or_else(|| ApiError::no_member(name, id))?;
        if owner != *id {
            let message = format!("{owner} has taken the instance id of {id} in group {name}.");
            return Err(ApiError::new(ErrorCode::FencedInstanceId, message));
        }
        if request.member_epoch == PAUSES {
            group.pause(core, &owner);
            group.report(core);
        } else {
            self.remove_members(core, classic, name, &[owner]);
        }
        Ok(Response { member_id: Some(id.clone()), member_epoch: request.member_epoch, ..Default::default() })
    }

    /// Removes members. The others get their partitions with the next target assignment.
    pub fn remove_members(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        name: &Str,
        ids: &[Str],
    ) {
        if ids.is_empty() {
            return;
        }
        let Some(group) = self.all.get_mut(name) else { return };
        for id in ids {
            group.remove_member(core, id);
        }
        group.remove_unused_regexes(core);
        if group.is_classic(core) {
            return self.downgrade(core, classic, name).prepare(core);
        }
        group.renew(core, &mut self.topics, true);
        group.report(core);
    }

    /// The alarm of a member rang: one of its deadlines may be over.
    pub(crate) fn member_due(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        name: &Str,
        id: &Str,
    ) {
        let now = core.now.mono;
        let Some(group) = self.all.get_mut(name) else { return };
        let Some(clock) = group.clocks.get_mut(id).filter(|clock| clock.alarm <= now) else { return };
        if clock.first() > now {
            // Its deadline has moved since the alarm was set.
            clock.alarm = Monotonic::NEVER;
            return group.set_clock(core, id, |_| {});
        }
        if clock.session <= now {
            instrument::sometimes!("consumer_session_expired");
        } else {
            instrument::sometimes!("consumer_too_late");
        }
        group.report_timer(core, id);
        self.remove_members(core, classic, name, std::slice::from_ref(id));
        self.end(core, classic, name);
    }
}
