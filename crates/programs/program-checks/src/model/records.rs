//! The digests of records. They are all that is kept of a record, so memory does not grow with its size.

use std::ops::Range;

use collections::SortedMap;
use protocol::batch::Batch;
use scenario::{Avro, BadRecord, Copies, Identity};

use crate::model::parts::{DecodeError, Parts, digest, digest_part};
use crate::words::shown;

/// The index of a record in [`Records`]. A record that was sent later has a higher one.
pub(crate) type RecordId = usize;

/// So many bytes of a key are kept, to name its record.
const KEY_SHOWN: usize = 23;

#[derive(Clone, Copy)]
pub(crate) struct Digest {
    /// `None` for a null or empty key.
    pub key: Option<u64>,
    /// `None` for a null value.
    pub value: Option<u64>,
    /// Of key, value and headers.
    pub content: u64,
    pub timestamp: i64,
    key_start: [u8; KEY_SHOWN],
    key_len: u8,
}

impl Digest {
    /// ` (key a-17)`; nothing if the key is no text.
    pub fn key_words(&self) -> String {
        let len = usize::from(self.key_len);
        match std::str::from_utf8(&self.key_start[..len.min(KEY_SHOWN)]) {
            Ok(key) if len > 0 && shown(key) == key => {
                format!(" (key {key}{})", if len > KEY_SHOWN { "…" } else { "" })
            }
            _ => String::new(),
        }
    }
}

/// A header or a JSON field of the records of a topic.
struct Field {
    topic: String,
    by: Identity,
    /// In ascending order.
    digests: Vec<(RecordId, u64)>,
    /// The records whose value cannot be decoded, so that their field is unknown. In ascending order.
    undecodable: Vec<(RecordId, DecodeError)>,
}

impl Field {
    fn covers(&self, topic: &str) -> bool {
        self.topic == topic || self.topic == Copies::ANY_TOPIC
    }
}

/// All parts of so many records of a topic are kept, of so many topics.
const SAMPLES_MAX: usize = 2_000;
const SAMPLED_TOPICS_MAX: usize = 32;

/// The digests of all parts of a record.
pub(crate) type Sample = SortedMap<Identity, u64>;

#[derive(Default)]
pub(crate) struct Records {
    /// The first records of each topic. They show what a service copies, and where. `None` without a service.
    pub samples: Option<SortedMap<String, SortedMap<RecordId, Sample>>>,
    /// By topic.
    pub schemas: SortedMap<String, Avro>,
    /// The flaws of the records that were made bad on purpose, and of copies that have kept their headers.
    pub flaws: SortedMap<RecordId, String>,
    all: Vec<Digest>,
    fields: Vec<Field>,
}

impl std::ops::Index<RecordId> for Records {
    type Output = Digest;

    fn index(&self, id: RecordId) -> &Digest {
        &self.all[id]
    }
}

impl Records {
    /// From now on [`Self::identity`] knows this part of the records of a topic.
    pub fn keep(&mut self, topic: &str, by: &Identity) {
        if !matches!(by, Identity::Key | Identity::Value) {
            let topic = topic.to_owned();
            self.fields.push(Field { topic, by: by.clone(), digests: Vec::new(), undecodable: Vec::new() });
        }
    }

    /// Adds the records of a batch, up to the first that cannot be read.
    pub fn add(&mut self, topic: &str, batch: &Batch) -> Range<RecordId> {
        let first = self.all.len();
        let own_schema = self.schemas.get(topic);
        for record in batch.records().into_iter().flatten().map_while(Result::ok) {
            // A topic that only `*` selects may have either format. JSON never begins with a zero byte.
            let is_framed = matches!(record.value.as_deref(), Some([0, ..]));
            let avro = if own_schema.is_none() && is_framed { self.schemas.get(Copies::ANY_TOPIC) } else { own_schema };

            for field in self.fields.iter_mut().filter(|field| field.covers(topic)) {
                match digest_part(&record, avro, &field.by) {
                    Ok(digest) => field.digests.extend(digest.map(|digest| (self.all.len(), digest))),
                    Err(error) => field.undecodable.push((self.all.len(), error)),
                }
            }
            if let Some(samples) = &mut self.samples
                && samples.get(topic).map_or(samples.len() < SAMPLED_TOPICS_MAX, |it| it.len() < SAMPLES_MAX)
            {
                let parts = Parts::of(&record, avro);
                let mut sample = Sample::new();
                for name in parts.names() {
                    sample.extend(parts.digest(&name).map(|digest| (name, digest)));
                }
                samples.entry(topic.to_owned()).or_default().insert(self.all.len(), sample);
            }
            if let Some(flaw) = record.headers.iter().find(|header| header.key == BadRecord::HEADER) {
                let flaw = String::from_utf8_lossy(flaw.value.as_deref().unwrap_or_default());
                self.flaws.insert(self.all.len(), shown(&flaw));
            }

            let key_bytes = record.key.as_deref().unwrap_or_default();
            let key = (!key_bytes.is_empty()).then(|| digest(key_bytes));
            let value = record.value.as_deref().map(digest);
            let headers = record.headers.iter().fold(0, |all, it| digest(&(all, &it.key, &it.value)));
            let mut key_start = [0; KEY_SHOWN];
            let kept = key_bytes.len().min(KEY_SHOWN);
            key_start[..kept].copy_from_slice(&key_bytes[..kept]);
            self.all.push(Digest {
                key,
                value,
                content: digest(&(key, value, headers)),
                timestamp: record.timestamp.0,
                key_start,
                key_len: u8::try_from(key_bytes.len()).unwrap_or(u8::MAX),
            });
        }
        first..self.all.len()
    }

    /// Takes back the records from this one on.
    pub fn truncate(&mut self, first: RecordId) {
        assert!(first <= self.all.len(), "only records that were added are taken back");
        self.all.truncate(first);
        self.flaws.split_off(&first);
        for of_topic in self.samples.iter_mut().flat_map(SortedMap::values_mut) {
            of_topic.split_off(&first);
        }
        for field in &mut self.fields {
            field.digests.truncate(field.digests.partition_point(|(id, _)| *id < first));
            field.undecodable.truncate(field.undecodable.partition_point(|(id, _)| *id < first));
        }
    }

    /// Timestamps are left out, since a broker may set them.
    pub fn are_equal(&self, one: &Range<RecordId>, other: &Range<RecordId>) -> bool {
        one.len() == other.len() && one.clone().zip(other.clone()).all(|(a, b)| self[a].content == self[b].content)
    }

    /// What a record of this topic has in common with its copies; `None` if it lacks that part.
    pub fn identity(&self, topic: &str, by: &Identity, id: RecordId) -> Option<u64> {
        match by {
            Identity::Key => self[id].key,
            Identity::Value => self[id].value,
            _ => {
                let digests = &self.field(topic, by)?.digests;
                Some(digests[digests.binary_search_by_key(&id, |(id, _)| *id).ok()?].1)
            }
        }
    }

    /// The records whose identity is unknown because they cannot be decoded, in ascending order. The list includes
    /// those of this topic, and may include others.
    pub fn undecodable(&self, topic: &str, by: &Identity) -> &[(RecordId, DecodeError)] {
        self.field(topic, by).map_or(&[], |field| &field.undecodable)
    }

    fn field(&self, topic: &str, by: &Identity) -> Option<&Field> {
        self.fields.iter().find(|field| field.covers(topic) && field.by == *by)
    }
}
