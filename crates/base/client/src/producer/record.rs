//! A record before it is sent.

use protocol::batch::{BatchBuilder, RecordHeader};
use protocol::{Bytes, Str, Timestamp};

/// A record to send.
#[derive(Clone, Debug)]
pub struct ProducerRecord {
    /// The topic.
    pub topic: Str,
    /// The partition; `None` lets the partitioner choose.
    pub partition: Option<i32>,
    /// The timestamp; `None` for the present time.
    pub timestamp: Option<Timestamp>,
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// The headers.
    pub headers: Vec<RecordHeader>,
}

impl ProducerRecord {
    /// A record with this value and without a key.
    pub fn new(topic: impl Into<Str>, value: impl Into<Bytes>) -> Self {
        Self {
            topic: topic.into(),
            partition: None,
            timestamp: None,
            key: None,
            value: Some(value.into()),
            headers: Vec::new(),
        }
    }

    /// The most bytes that it takes in a batch.
    pub(super) fn size(&self) -> usize {
        let key = self.key.as_ref().map(Bytes::len);
        let value = self.value.as_ref().map(Bytes::len);
        BatchBuilder::record_size_bound(key, value, &self.headers)
    }

    /// The same record for this partition.
    #[must_use]
    pub fn to(self, partition: i32) -> Self {
        Self { partition: Some(partition), ..self }
    }

    /// The same record with a key.
    #[must_use]
    pub fn keyed(self, key: impl Into<Bytes>) -> Self {
        Self { key: Some(key.into()), ..self }
    }
}
