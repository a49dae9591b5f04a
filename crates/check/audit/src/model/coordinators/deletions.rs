//! The requests that delete a group or its offsets, and so explain tombstones that are not due.

use std::sync::Arc;

use check::Tally;
use collections::SortedMap;
use protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest, OffsetDeleteResponse};
use protocol::{ApiKey, ErrorCode, Str};
use runtime::WireMessage;

check::reasons! {
    /// Used by `offsets-expire`. Covers one batch of tombstones that are not due. The deletion's connection, the
    /// process or the run must have ended before a response.
    UNANSWERED: Unchecked = "deletion-unanswered", "the delete request that caused the tombstones got no response";
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId {
    connection: u64,
    correlation_id: i32,
}

impl RequestId {
    pub fn of(request: &WireMessage) -> Self {
        Self { connection: request.route.connection, correlation_id: request.correlation_id }
    }
}

/// The requests about one group that a broker has read and not answered.
#[derive(Default)]
struct Open {
    requests: Vec<RequestId>,
    /// The batches of tombstones that they have explained.
    batches: usize,
}

/// What the end of a request means for one of its groups.
pub enum Ending {
    /// It has timed out, or was given up, before its tombstones were written.
    Unwritten,
    /// It was given up, and now has a response after which no tombstones follow.
    Withdrawn,
}

/// By broker and group.
#[derive(Default)]
pub struct Deletions(SortedMap<(Arc<str>, Str), Open>);

impl Deletions {
    pub fn read(&mut self, request: &WireMessage) {
        for group in groups_of(request) {
            let open = self.0.entry((Arc::clone(&request.route.to), group.detached())).or_default();
            open.requests.push(RequestId::of(request));
        }
    }

    /// A request is answered, or its client has given it up. One that was given up may still get a response.
    pub fn ended(
        &mut self,
        request: &WireMessage,
        response: Option<&WireMessage>,
        tally: &mut Tally,
    ) -> Vec<(Str, Ending)> {
        let mut endings = Vec::new();
        for group in groups_of(request) {
            let key = (Arc::clone(&request.route.to), group.detached());
            let is_decided = response.is_some_and(|response| !has_timed_out(response, group));
            if let Some(open) = self.0.get_mut(&key)
                && let Some(place) = open.requests.iter().position(|id| *id == RequestId::of(request))
            {
                open.requests.remove(place);
                if open.batches > 0 {
                    open.batches -= 1;
                    if response.is_none() {
                        tally.exempt(1, UNANSWERED);
                    }
                } else if !is_decided {
                    endings.push((group.detached(), Ending::Unwritten));
                }
                if open.requests.is_empty() {
                    self.0.remove(&key);
                }
            } else if is_decided {
                endings.push((group.detached(), Ending::Withdrawn));
            }
        }
        endings
    }

    /// Whether a request has not had its one batch of tombstones yet.
    pub fn is_open(&self, broker: &Arc<str>, group: &Str) -> bool {
        self.0.get(&(Arc::clone(broker), group.clone())).is_some_and(|open| open.batches < open.requests.len())
    }

    /// A broker has written a batch of tombstones for an open request.
    pub fn written(&mut self, broker: &Arc<str>, group: &Str) {
        if let Some(open) = self.0.get_mut(&(Arc::clone(broker), group.clone())) {
            open.batches += 1;
        }
    }

    pub fn process_ended(&mut self, host: &str, tally: &mut Tally) {
        for ((broker, _), open) in &self.0 {
            if **broker == *host {
                tally.exempt(open.batches, UNANSWERED);
            }
        }
        self.0.retain(|(broker, _), _| **broker != *host);
    }

    pub fn run_ended(&mut self, tally: &mut Tally) {
        for open in std::mem::take(&mut self.0).into_values() {
            tally.exempt(open.batches, UNANSWERED);
        }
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
