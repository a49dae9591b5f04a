//! Translates the ids of a recording into those of the broker under test.

use std::collections::{BTreeMap, BTreeSet};

use protocol::messages::{
    CreateTopicsResponse, DeleteRecordsRequest, FetchRequest, FetchResponse, ListOffsetsRequest, MetadataResponse,
    ProduceRequest,
};
use protocol::{ApiKey, Request as _, Uuid};

use super::{Frame, decode_response};

/// The recorded topic ids and fetch sessions, and those of the broker under test.
#[derive(Default)]
pub struct Ids {
    pub topics: BTreeMap<Uuid, Uuid>,
    /// The recorded ids by topic name.
    pub names: BTreeMap<String, Uuid>,
    pub sessions: BTreeMap<i32, i32>,
    /// The names and ids of topics that transactions wrote to, and the sessions that read them.
    pub tainted: BTreeSet<String>,
}

impl Ids {
    /// Whether the request reads records that differ from the recorded ones. Notes the topics that it names.
    pub fn is_tainted(&mut self, frame: &Frame) -> bool {
        let named: Vec<String> = match frame.key {
            ApiKey::Produce => {
                let request: ProduceRequest = frame.body();
                let topics = request.topic_data.iter();
                let topics: Vec<String> =
                    topics.flat_map(|it| [it.name.to_string(), it.topic_id.to_string()]).collect();
                if request.transactional_id.is_some() {
                    let ids = topics.iter().filter_map(|name| Some(self.names.get(name)?.to_string()));
                    self.tainted.extend(ids.chain(topics.iter().cloned()).collect::<Vec<_>>());
                }
                topics
            }
            ApiKey::Fetch => {
                let request: FetchRequest = frame.body();
                let session = format!("session {}", request.session_id);
                let topics = request.topics.iter().flat_map(|it| [it.topic.to_string(), it.topic_id.to_string()]);
                topics.chain([session]).collect()
            }
            ApiKey::ListOffsets => {
                frame.body::<ListOffsetsRequest>().topics.iter().map(|topic| topic.name.to_string()).collect()
            }
            ApiKey::DeleteRecords => {
                frame.body::<DeleteRecordsRequest>().topics.iter().map(|topic| topic.name.to_string()).collect()
            }
            _ => return false,
        };
        let nothing = ["".to_owned(), Uuid::ZERO.to_string()];
        let is_tainted = named.iter().any(|name| !nothing.contains(name) && self.tainted.contains(name));
        if let (true, ApiKey::Fetch, Some(theirs)) = (is_tainted, frame.key, &frame.response) {
            let session = decode_response::<FetchResponse>(theirs, frame.key, frame.version).session_id;
            self.tainted.extend((session != 0).then(|| format!("session {session}")));
        }
        is_tainted
    }

    /// Notes the ids in the recorded response and in that of the broker.
    pub fn learn(&mut self, frame: &Frame, theirs: &[u8], ours: &[u8]) {
        let named = |bytes: &[u8]| -> BTreeMap<String, Uuid> {
            match frame.key {
                ApiKey::CreateTopics => decode_response::<CreateTopicsResponse>(bytes, frame.key, frame.version)
                    .topics
                    .iter()
                    .map(|topic| (topic.name.to_string(), topic.topic_id))
                    .collect(),
                ApiKey::Metadata => decode_response::<MetadataResponse>(bytes, frame.key, frame.version)
                    .topics
                    .iter()
                    .filter_map(|topic| Some((topic.name.as_ref()?.to_string(), topic.topic_id)))
                    .collect(),
                _ => BTreeMap::new(),
            }
        };
        if frame.key == ApiKey::Fetch {
            let session = |bytes: &[u8]| decode_response::<FetchResponse>(bytes, frame.key, frame.version).session_id;
            self.sessions.insert(session(theirs), session(ours));
        }
        let ours = named(ours);
        for (name, id) in named(theirs) {
            if let Some(our) = ours.get(&name)
                && !id.is_zero()
                && !our.is_zero()
            {
                self.topics.insert(id, *our);
                self.names.insert(name.clone(), id);
                if self.tainted.contains(&name) {
                    self.tainted.insert(id.to_string());
                }
            }
        }
    }

    /// The request with the ids of the broker under test.
    pub fn translate(&self, frame: &Frame) -> Vec<u8> {
        let mut request = frame.request.clone();
        if frame.key == ApiKey::Fetch {
            let mut fetch: FetchRequest = frame.body();
            fetch.session_id = self.sessions.get(&fetch.session_id).copied().unwrap_or(fetch.session_id);
            request = fetch.to_frame(frame.version, 7, Some("replay".into())).expect("what was read").to_vec();
        }
        for (theirs, ours) in &self.topics {
            let mut at = 0;
            while let Some(found) = request[at..].windows(16).position(|window| *window == theirs.0) {
                request[at + found..at + found + 16].copy_from_slice(&ours.0);
                at += found + 16;
            }
        }
        request
    }
}
