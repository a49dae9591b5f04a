//! The requests that delete a group or its offsets, and so explain tombstones that are not due.

use std::sync::Arc;

use collections::SortedMap;
use history_checks::Tally;
use protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, OffsetDeleteRequest, OffsetDeleteResponse};
use protocol::{ApiKey, ErrorCode, Str};
use runtime::WireMessage;

history_checks::reasons! {
    /// Used by `offsets-expire`. Covers one batch of tombstones that are not due. The delete request's connection, the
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

/// The delete requests for one group that a broker has read and not answered.
#[derive(Default)]
struct PendingDeletions {
    requests: Vec<RequestId>,
    /// The number of tombstone batches that these requests have explained.
    batches: usize,
}

/// What the end of a delete request means for one of its groups.
pub enum DeletionOutcome {
    /// The request timed out, or its client abandoned it, before its tombstones were written. They may still follow.
    Unwritten,
    /// The client had abandoned the request, and the broker has now given a response after which no tombstones follow.
    Withdrawn,
}

/// The pending delete requests, by the broker's host and the group.
#[derive(Default)]
pub struct Deletions(SortedMap<(Arc<str>, Str), PendingDeletions>);

impl Deletions {
    pub fn record_request(&mut self, request: &WireMessage) {
        for group in groups_of(request) {
            let open = self.0.entry((Arc::clone(&request.route.to), group.detached())).or_default();
            open.requests.push(RequestId::of(request));
        }
    }

    /// Records that a request was answered, or that its client abandoned it if `response` is `None`. An abandoned
    /// request may still get a response later.
    pub(crate) fn record_request_end(
        &mut self,
        request: &WireMessage,
        response: Option<&WireMessage>,
        tally: &mut Tally,
    ) -> Vec<(Str, DeletionOutcome)> {
        let mut endings = Vec::new();
        for group in groups_of(request) {
            let key = (Arc::clone(&request.route.to), group.detached());
            let has_final_response = response.is_some_and(|response| !has_timed_out(response, group));
            if let Some(open) = self.0.get_mut(&key)
                && let Some(index) = open.requests.iter().position(|id| *id == RequestId::of(request))
            {
                open.requests.remove(index);
                if open.batches > 0 {
                    open.batches -= 1;
                    if response.is_none() {
                        tally.exempt(1, UNANSWERED);
                    }
                } else if !has_final_response {
                    endings.push((group.detached(), DeletionOutcome::Unwritten));
                }
                if open.requests.is_empty() {
                    self.0.remove(&key);
                }
            } else if has_final_response {
                endings.push((group.detached(), DeletionOutcome::Withdrawn));
            }
        }
        endings
    }

    /// Whether a pending request for this group has not had its one batch of tombstones yet.
    pub(crate) fn expects_tombstones(&self, broker: &Arc<str>, group: &Str) -> bool {
        self.0.get(&(Arc::clone(broker), group.clone())).is_some_and(|open| open.batches < open.requests.len())
    }

    /// Records that a broker has written a batch of tombstones for a pending request.
    pub(crate) fn record_tombstones(&mut self, broker: &Arc<str>, group: &Str) {
        if let Some(open) = self.0.get_mut(&(Arc::clone(broker), group.clone())) {
            open.batches += 1;
        }
    }

    pub(crate) fn process_ended(&mut self, host: &str, tally: &mut Tally) {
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
