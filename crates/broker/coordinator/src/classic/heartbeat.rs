//! Heartbeat: a member is alive, and learns whether it must join again.
//!
//! The response does not wait for commits of others, as it does in Kafka: it promises nothing that the log could lose.
//! So members stay in their group while the partition has too few replicas.

use protocol::ErrorCode;
use protocol::messages::HeartbeatRequest;

use super::group::{Group, Phase};
use crate::core::Core;

impl Group {
    pub fn heartbeat(&mut self, core: &mut Core, request: &HeartbeatRequest) -> ErrorCode {
        if let Err(error) = self.check_member(&request.member_id, request.group_instance_id.as_ref()) {
            return if instrument::planted!(successor_hears_anybody) && core.took_over {
                ErrorCode::None
            } else {
                error
            };
        }
        if request.generation_id != self.generation {
            return ErrorCode::IllegalGeneration;
        }
        self.renew_session(core, &request.member_id);
        match self.phase {
            Phase::Empty => ErrorCode::UnknownMemberId,
            Phase::Preparing { .. } if !instrument::planted!(heartbeat_hides_rebalance) => {
                ErrorCode::RebalanceInProgress
            }
            Phase::Preparing { .. } | Phase::Completing | Phase::Stable => ErrorCode::None,
        }
    }
}
