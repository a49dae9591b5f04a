//! The requests to coordinators that a process has read and not answered. They explain the records that a coordinator
//! writes.

use std::sync::Arc;

use collections::SortedMap;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, EndTxnRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
    SyncGroupRequest,
};
use protocol::{ApiKey, Request, Str};
use runtime::WireMessage;

/// The unanswered requests, by group or transactional id. A request stays when its connection closes, because the
/// process may still handle it.
#[derive(Default)]
pub struct WaitingRequests(SortedMap<Str, Vec<Arc<WireMessage>>>);

impl WaitingRequests {
    pub fn add(&mut self, request: &Arc<WireMessage>) {
        let Some(name) = coordinator_key(request) else { return };
        match self.0.get_mut(name) {
            Some(requests) => requests.push(Arc::clone(request)),
            None => drop(self.0.insert(name.detached(), vec![Arc::clone(request)])),
        }
    }

    pub fn remove(&mut self, request: &Arc<WireMessage>) {
        if let Some(requests) = coordinator_key(request).and_then(|name| self.0.get_mut(name)) {
            requests.retain(|other| !Arc::ptr_eq(other, request));
        }
    }

    /// The requests of one API about a group or a transactional id.
    pub(crate) fn requests_for<R: Request>(&self, name: &str) -> impl Iterator<Item = &R> {
        self.messages_for(name).map(|(_, request)| request)
    }

    /// The requests of one API about a group or a transactional id, each with the message that carried it.
    pub(crate) fn messages_for<R: Request>(&self, name: &str) -> impl Iterator<Item = (&WireMessage, &R)> {
        let requests = self.0.get(name).into_iter().flatten().filter(|request| request.frame.api == R::KEY);
        requests.filter_map(|request| Some((&**request, request.decode()?)))
    }
}

/// The group or transactional id of a request, if the request can make a coordinator write.
fn coordinator_key(request: &WireMessage) -> Option<&Str> {
    match request.frame.api {
        ApiKey::JoinGroup => Some(&request.decode::<JoinGroupRequest>()?.group_id),
        ApiKey::SyncGroup => Some(&request.decode::<SyncGroupRequest>()?.group_id),
        ApiKey::LeaveGroup => Some(&request.decode::<LeaveGroupRequest>()?.group_id),
        ApiKey::ConsumerGroupHeartbeat => Some(&request.decode::<ConsumerGroupHeartbeatRequest>()?.group_id),
        ApiKey::InitProducerId => request.decode::<InitProducerIdRequest>()?.transactional_id.as_ref(),
        ApiKey::EndTxn => Some(&request.decode::<EndTxnRequest>()?.transactional_id),
        _ => None,
    }
}
