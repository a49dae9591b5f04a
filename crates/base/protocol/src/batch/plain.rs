//! The records of a batch in their plain bytes, all in memory. [`Batch::walk_keys`] and [`Batch::retain`] do the same
//! work on a stream.

use std::ops::Range;

use bytes::Bytes;

use super::codec::Codec;
use super::compress::decompress;
use super::error::BatchError;
use super::header::{BatchHeader, HEADER_SIZE};
use super::records::Records;
use super::rewrite::Rewrite;
use super::view::Batch;
use super::walk::Fields;
use crate::time::Timestamp;

/// One record in the plain bytes of its batch.
#[derive(Clone, Debug)]
pub struct PlainRecord<'a> {
    /// The place of its bytes among those of all records.
    pub place: Range<usize>,
    /// Its offset minus the batch's base offset.
    pub offset_delta: i32,
    /// `None` is null.
    pub key: Option<&'a [u8]>,
    /// Whether its value is not null. A record without a value is a tombstone.
    pub has_value: bool,
}

impl<'a> PlainRecord<'a> {
    /// Reads the record at `at`; `None` if its bytes are not valid.
    fn read(bytes: &'a [u8], at: usize) -> Option<Self> {
        let mut fields = Fields(&bytes[at..]);
        let length = usize::try_from(fields.varint()?).ok()?;
        let from = bytes.len() - fields.0.len();
        let mut fields = Fields(fields.0.get(1..length)?);
        fields.varlong()?;
        let offset_delta = fields.varint()?;
        let key = fields.bytes()?;
        let has_value = fields.bytes()?.is_some();
        for _ in 0..u32::try_from(fields.varint()?).ok()? {
            fields.bytes()??;
            fields.bytes()?;
        }
        fields.0.is_empty().then_some(Self { place: at..from + length, offset_delta, key, has_value })
    }
}

/// A batch whose records are decompressed.
#[derive(Clone, Debug)]
pub struct PlainBatch {
    header: BatchHeader,
    records: Bytes,
}

impl Batch {
    /// The batch with decompressed records. Plain ones are shared if they lie in one piece.
    pub fn plain(&self) -> Result<PlainBatch, BatchError> {
        let header = self.header;
        let records = match header.codec()? {
            Codec::None => self.body().into_contiguous(),
            codec => decompress(codec, &self.body(), Records::DEFAULT_LIMIT)?,
        };
        if header.count < 0 || header.count as usize > records.len() {
            return Err(BatchError::Count(header.count));
        }
        Ok(PlainBatch { header, records })
    }

    /// The batch without any record. It keeps its offsets, its producer and its largest timestamp.
    #[must_use]
    pub fn emptied(&self) -> Self {
        let header = BatchHeader {
            attributes: self.header.attributes.with_codec(Codec::None).with_delete_horizon(false),
            base_timestamp: Timestamp::NONE,
            count: 0,
            ..self.header
        };
        Self::from_bytes(header, vec![0; HEADER_SIZE])
    }
}

impl PlainBatch {
    /// Calls `each` with every record, in order.
    pub fn walk<'a>(&'a self, mut each: impl FnMut(PlainRecord<'a>)) -> Result<(), BatchError> {
        let mut at = 0;
        for index in 0..self.header.count {
            let problem = "its bytes are no record";
            let record = PlainRecord::read(&self.records, at).ok_or(BatchError::Record { index, problem })?;
            at = record.place.end;
            each(record);
        }
        if at == self.records.len() { Ok(()) } else { Err(BatchError::LeftOver) }
    }

    /// The batch with only the records in `places`, which are runs of whole records in order. It keeps its offsets, its
    /// producer, its epoch and its codec. With `horizon` it gets this time from which on its tombstones and markers may
    /// be removed (KIP-534).
    pub fn keep(&self, places: &[Range<usize>], horizon: Option<Timestamp>) -> Result<Batch, BatchError> {
        let mut kept = Vec::new();
        self.walk(|record| {
            let run = places.get(places.partition_point(|run| run.end <= record.place.start));
            kept.push(run.is_some_and(|run| run.contains(&record.place.start)));
        })?;
        let plain = BatchHeader { attributes: self.header.attributes.with_codec(Codec::None), ..self.header };
        let plain = Batch::from_parts(plain, self.records.clone().into());
        Rewrite::retaining(self.header, &mut |index| kept[index as usize], horizon).apply(&plain)
    }
}
