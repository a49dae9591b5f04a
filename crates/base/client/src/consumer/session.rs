//! A consumer's fetch session with one broker (KIP-227): requests and responses have only the partitions that changed.

use collections::SortedMap;
use protocol::messages::fetch_request::{FetchPartition, ForgottenTopic};
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{ErrorCode, Str, Uuid};

/// The default value has no session yet, so its next request is a full fetch.
#[derive(Default)]
pub(super) struct FetchSession {
    id: i32,
    /// The epoch of the next request; 0 for a full one, which also closes the session `id`.
    epoch: i32,
    /// The fetch parameters that the broker has cached for each partition.
    known: SortedMap<Key, FetchPartition>,
}

/// A partition as a request names it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    topic: Str,
    topic_id: Uuid,
    partition: i32,
}

impl FetchSession {
    /// Removes the unchanged partitions from a full request, and lists the dropped ones as forgotten.
    pub(super) fn make_incremental(&mut self, request: &mut FetchRequest) {
        request.session_id = self.id;
        request.session_epoch = self.epoch;

        let mut previous = std::mem::take(&mut self.known);
        for topic in &mut request.topics {
            topic.partitions.retain(|requested| {
                let key = Key { topic: topic.topic.clone(), topic_id: topic.topic_id, partition: requested.partition };
                let has_changed = previous.remove(&key).as_ref() != Some(requested);
                self.known.insert(key, requested.clone());
                has_changed
            });
        }
        request.topics.retain(|topic| !topic.partitions.is_empty());

        for Key { topic, topic_id, partition } in previous.into_keys() {
            match request.forgotten_topics_data.last_mut() {
                Some(last) if last.topic == topic && last.topic_id == topic_id => last.partitions.push(partition),
                _ => {
                    let forgotten =
                        ForgottenTopic { topic, topic_id, partitions: vec![partition], ..Default::default() };
                    request.forgotten_topics_data.push(forgotten);
                }
            }
        }
    }

    /// Updates the session after a response, or after a transport error (`None`). Returns whether the request was
    /// incremental, in which case the response omits unchanged partitions.
    pub(super) fn on_response(&mut self, response: Option<&FetchResponse>) -> bool {
        let was_incremental = self.epoch > 0;
        match response.map(|response| (ErrorCode::from_code(response.error_code), response.session_id)) {
            // The broker could not create a session, or has evicted it.
            Some((ErrorCode::None, 0) | (ErrorCode::FetchSessionIdNotFound, _)) => *self = Self::default(),
            Some((ErrorCode::None, id)) => {
                self.id = id;
                self.epoch = self.epoch.checked_add(1).unwrap_or(1);
            }
            _ => *self = Self { id: self.id, ..Self::default() },
        }
        was_incremental
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::fetch_request::FetchTopic;

    use super::*;

    /// The session's id and epoch, and the listed and the forgotten partitions of a request for these offsets.
    fn next(session: &mut FetchSession, offsets: &[(i32, i64)]) -> (i32, i32, Vec<i32>, Vec<i32>) {
        let requested =
            |&(partition, fetch_offset): &(i32, i64)| FetchPartition { partition, fetch_offset, ..Default::default() };
        let topic =
            FetchTopic { topic: "t".into(), partitions: offsets.iter().map(requested).collect(), ..Default::default() };
        let mut request = FetchRequest { topics: vec![topic], ..Default::default() };
        session.make_incremental(&mut request);
        let listed = request.topics.iter().flat_map(|topic| &topic.partitions).map(|requested| requested.partition);
        let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| topic.partitions.clone());
        (request.session_id, request.session_epoch, listed.collect(), forgotten.collect())
    }

    fn response(error: ErrorCode, session_id: i32) -> FetchResponse {
        FetchResponse { error_code: error.code(), session_id, ..Default::default() }
    }

    #[test]
    fn session_sends_only_changed_partitions_and_a_full_fetch_after_a_failure() {
        let mut session = FetchSession::default();
        assert_eq!(next(&mut session, &[(0, 5), (1, 5), (2, 5)]), (0, 0, vec![0, 1, 2], vec![]));
        assert!(!session.on_response(Some(&response(ErrorCode::None, 7))));
        assert_eq!(next(&mut session, &[(0, 5), (1, 6)]), (7, 1, vec![1], vec![2]));
        assert!(session.on_response(None));
        assert_eq!(next(&mut session, &[(0, 5), (1, 6)]), (7, 0, vec![0, 1], vec![]));
        assert!(!session.on_response(Some(&response(ErrorCode::None, 8))));
        assert_eq!(next(&mut session, &[(0, 5), (1, 6)]), (8, 1, vec![], vec![]));
        assert!(session.on_response(Some(&response(ErrorCode::FetchSessionIdNotFound, 0))));
        assert_eq!(next(&mut session, &[(0, 5)]), (0, 0, vec![0], vec![]));
    }
}
