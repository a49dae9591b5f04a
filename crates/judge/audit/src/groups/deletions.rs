//! The requests that delete a group or its offsets, and so explain tombstones that are not due.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest, OffsetDeleteResponse};
use protocol::{ApiKey, ErrorCode, Str};
use runtime::WireMessage;

/// The requests about one group that a broker has read and not answered.
#[derive(Default)]
struct Open {
    requests: u32,
    /// The batches of tombstones that they have explained.
    batches: u32,
}

/// By broker and group.
#[derive(Default)]
pub struct Deletions(BTreeMap<(Arc<str>, Str), Open>);

impl Deletions {
    pub fn read(&mut self, request: &WireMessage) {
        for group in groups_of(request) {
            self.0.entry((Arc::clone(&request.route.to), group.detached())).or_default().requests += 1;
        }
    }

    /// Returns the groups for which the request has timed out before its tombstones were written.
    pub fn answered(&mut self, request: &WireMessage, response: &WireMessage) -> Vec<Str> {
        let mut unwritten = Vec::new();
        for group in groups_of(request) {
            let key = (Arc::clone(&request.route.to), group.detached());
            let Some(open) = self.0.get_mut(&key) else { continue };
            open.requests -= 1;
            if open.batches > 0 {
                open.batches -= 1;
            } else if has_timed_out(response, group) {
                unwritten.push(group.detached());
            }
            if open.requests == 0 {
                self.0.remove(&key);
            }
        }
        unwritten
    }

    pub fn is_open(&self, broker: &Arc<str>, group: &Str) -> bool {
        self.0.contains_key(&(Arc::clone(broker), group.clone()))
    }

    /// A broker has written a batch of tombstones for an open request.
    pub fn written(&mut self, broker: &Arc<str>, group: &Str) {
        if let Some(open) = self.0.get_mut(&(Arc::clone(broker), group.clone())) {
            open.batches += 1;
        }
    }

    pub fn process_ended(&mut self, host: &str) {
        self.0.retain(|(broker, _), _| **broker != *host);
    }
}

fn groups_of(request: &WireMessage) -> &[Str] {
    let groups = match request.frame.api {
        ApiKey::DeleteGroups => request.decode().map(|it: &DeleteGroupsRequest| &it.groups_names[..]),
        ApiKey::OffsetDelete => request.decode().map(|it: &OffsetDeleteRequest| std::slice::from_ref(&it.group_id)),
        _ => None,
    };
    groups.unwrap_or_default()
}

fn has_timed_out(response: &WireMessage, group: &Str) -> bool {
    let timeout = ErrorCode::CoordinatorNotAvailable.code();
    if response.frame.api == ApiKey::OffsetDelete {
        return response.decode().is_some_and(|it: &OffsetDeleteResponse| it.error_code == timeout);
    }
    let results = response.decode().map(|it: &DeleteGroupsResponse| &it.results[..]);
    results.unwrap_or_default().iter().any(|it| it.group_id == *group && it.error_code == timeout)
}
