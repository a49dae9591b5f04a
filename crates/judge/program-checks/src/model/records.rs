//! The digests of records. They are all that is kept of a record, so memory does not grow with its size.

use std::hash::{Hash, Hasher};
use std::ops::Range;

use protocol::batch::{Batch, Record};
use scenario::Identity;
use siphasher::sip::SipHasher13;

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

pub(crate) fn digest(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A header or a JSON field of the records of a topic.
struct Field {
    topic: String,
    by: Identity,
    /// In ascending order.
    digests: Vec<(RecordId, u64)>,
}

#[derive(Default)]
pub(crate) struct Records {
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
            self.fields.push(Field { topic: topic.to_owned(), by: by.clone(), digests: Vec::new() });
        }
    }

    /// Adds the records of a batch, up to the first that cannot be read.
    pub fn add(&mut self, topic: &str, batch: &Batch) -> Range<RecordId> {
        let first = self.all.len();
        for record in batch.records().into_iter().flatten().map_while(Result::ok) {
            for field in self.fields.iter_mut().filter(|field| field.topic == topic) {
                field.digests.extend(field_of(&record, &field.by).map(|digest| (self.all.len(), digest)));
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
        for field in &mut self.fields {
            field.digests.truncate(field.digests.partition_point(|(id, _)| *id < first));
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
                let digests = &self.fields.iter().find(|field| field.topic == topic && field.by == *by)?.digests;
                Some(digests[digests.binary_search_by_key(&id, |(id, _)| *id).ok()?].1)
            }
        }
    }
}

fn field_of(record: &Record, by: &Identity) -> Option<u64> {
    match by {
        Identity::Header(name) => {
            record.headers.iter().rfind(|header| header.key == name.as_bytes())?.value.as_deref().map(digest)
        }
        Identity::Json(pointer) => {
            let value: serde_json::Value = serde_json::from_slice(record.value.as_deref()?).ok()?;
            // A program may turn the number 7 into "7" or 7.0.
            match value.pointer(pointer)? {
                serde_json::Value::Null => None,
                serde_json::Value::String(text) => Some(digest(text.as_bytes())),
                serde_json::Value::Number(number) => Some(digest(number.to_string().trim_end_matches(".0").as_bytes())),
                other => Some(digest(other.to_string().as_bytes())),
            }
        }
        _ => None,
    }
}
