//! What a leader checks before it appends a producer's batch, in Kafka's order (`LogValidator`, `UnifiedLog.append`).
//!
//! [`single`] takes the one batch out of a request's records. [`validate`] checks it against the topic's rules and
//! returns the batch to append: the same bytes, with another header only where Kafka would write one.

use super::codec::Codec;
use super::compress::check_expansion;
use super::error::BatchError;
use super::header::{Attributes, BatchHeader, TimestampType};
use super::limits::{EXPANDED_MAX, HISTORY_MAX, STREAMED_MAX};
use super::rewrite::Rewrite;
use super::view::{Batch, Batches};
use super::walk::{RecordFacts, walk, walk_within};
use crate::chunks::Chunks;
use crate::error_code::ErrorCode;
use crate::time::Timestamp;

/// Why a producer's batch is refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{error}: {message}")]
pub struct Invalid {
    /// The error code for the producer.
    pub error: ErrorCode,
    /// The explanation.
    pub message: String,
    /// The invalid records by their index in the batch, if single records are invalid; at most the first thousand.
    pub records: Vec<(i32, String)>,
}

impl Invalid {
    fn new(error: ErrorCode, message: impl Into<String>) -> Self {
        Self { error, message: message.into(), records: Vec::new() }
    }
}

/// A topic's rules for its batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rules {
    /// The leader's clock.
    pub now: Timestamp,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub after_max_ms: i64,
    /// `max.message.bytes`.
    pub max_message_bytes: i32,
    /// `compression.type`; `None` is `producer`, which takes every batch as it is compressed.
    pub compression: Option<Codec>,
    /// Whether `cleanup.policy` contains compact: then every record needs a key.
    pub compacted: bool,
    /// Whether to walk the records (`wavetank.record.validation`). Otherwise only the header is checked, and
    /// that the records do not expand too far.
    pub walk_records: bool,
}

impl Rules {
    /// Kafka's defaults.
    pub const fn new(now: Timestamp) -> Self {
        Self {
            now,
            timestamp_type: TimestampType::CreateTime,
            before_max_ms: i64::MAX,
            after_max_ms: 3_600_000,
            max_message_bytes: 1_048_588,
            compression: None,
            compacted: false,
            walk_records: true,
        }
    }
}

/// The only batch of a produce request's records for a partition. Like Kafka, this drops bytes behind it that are not a
/// whole batch without an error. zstd is allowed since version 7.
pub fn single(records: Chunks, version: i16) -> Result<Batch, Invalid> {
    let mut batches = Batches::new(records);
    let batch = match batches.next() {
        Some(Ok(batch)) => batch,
        Some(Err(BatchError::Magic(magic @ 0..=1))) => {
            return Err(Invalid::new(ErrorCode::InvalidRecord, format!("record batches have magic 2, not {magic}")));
        }
        Some(Err(error)) => return Err(Invalid::new(ErrorCode::CorruptMessage, error.to_string())),
        None => return Err(Invalid::new(ErrorCode::InvalidRecord, "no whole record batch")),
    };
    if version < 7 && batch.header.codec() == Ok(Codec::Zstd) {
        return Err(Invalid::new(
            ErrorCode::UnsupportedCompressionType,
            format!("zstd came with version 7, not {version}"),
        ));
    }
    match batches.next() {
        None => Ok(batch),
        Some(Err(error)) if !matches!(error, BatchError::Magic(0..=1)) => {
            Err(Invalid::new(ErrorCode::CorruptMessage, error.to_string()))
        }
        Some(_) => Err(Invalid::new(ErrorCode::InvalidRecord, "more than one record batch")),
    }
}

/// The most records that an error lists. Kafka lists all of them, but a compressed megabyte may hold a hundred million.
const BLAMED_MAX: usize = 1_000;

/// The most bytes that are checked, decompressed, and compressed again in a few milliseconds.
const QUICK_PLAIN: usize = 4 << 20;
const QUICK_EXPANDED: u64 = 2 << 20;
const QUICK_RECOMPRESSED: u64 = 256 << 10;

/// Checks a producer's batch and returns the batch to append, which still needs [`Batch::assign`]. Compressed records
/// may expand to [`EXPANDED_MAX`] bytes, so this may take seconds.
pub fn validate(batch: &Batch, rules: &Rules) -> Result<Batch, Invalid> {
    let is_plain = batch.header.codec() == Ok(Codec::None) && other_codec(batch, rules).is_none();
    check_header(batch, rules)?;
    let limit = if is_plain { STREAMED_MAX } else { EXPANDED_MAX };
    check_records(batch, rules, limit).unwrap_or_else(|error| Err(unreadable(&error)))
}

/// The answer of [`validate_if_quick`].
#[derive(PartialEq, Debug)]
pub enum QuickCheck {
    /// What [`validate`] answers.
    Done(Result<Batch, Invalid>),
    /// Only [`validate`] can tell.
    TooSlow,
}

/// Like [`validate`] if that takes a few milliseconds at most.
pub fn validate_if_quick(batch: &Batch, rules: &Rules) -> QuickCheck {
    if batch.bytes.len() > QUICK_PLAIN {
        return match fits(batch, rules) {
            Ok(()) => QuickCheck::TooSlow,
            Err(invalid) => QuickCheck::Done(Err(invalid)),
        };
    }
    if let Err(invalid) = check_header(batch, rules) {
        return QuickCheck::Done(Err(invalid));
    }
    let limit = match other_codec(batch, rules) {
        Some(_) => QUICK_RECOMPRESSED,
        None if batch.header.codec() == Ok(Codec::None) => STREAMED_MAX,
        None => QUICK_EXPANDED,
    };
    match check_records(batch, rules, limit) {
        Err(BatchError::TooLarge(_)) => QuickCheck::TooSlow,
        Err(error) => QuickCheck::Done(Err(unreadable(&error))),
        Ok(checked) => QuickCheck::Done(checked),
    }
}

/// The codec that the topic demands, if the batch has another one.
fn other_codec(batch: &Batch, rules: &Rules) -> Option<Codec> {
    rules.compression.filter(|other| batch.header.codec() != Ok(*other))
}

fn check_header(batch: &Batch, rules: &Rules) -> Result<(), Invalid> {
    let header = &batch.header;
    if header.base_offset.0 != 0 {
        return Err(Invalid::new(
            ErrorCode::InvalidRecord,
            format!("the base offset is {}, not 0", header.base_offset),
        ));
    }
    fits(batch, rules)?;
    batch.verify_crc().map_err(|error| Invalid::new(ErrorCode::CorruptMessage, error.to_string()))?;

    let refuse = |message: String| Err(Invalid::new(ErrorCode::InvalidRecord, message));
    if header.last_offset_delta < 0 {
        return refuse(format!("the last offset delta is {}", header.last_offset_delta));
    }
    if header.count <= 0 {
        return refuse(format!("the record count is {}", header.count));
    }
    if i64::from(header.last_offset_delta) + 1 != i64::from(header.count) {
        return refuse(format!("{} records with the last offset delta {}", header.count, header.last_offset_delta));
    }
    if header.is_control() {
        return refuse("producers do not write control records".into());
    }
    if header.has_producer() && header.base_sequence < 0 {
        return refuse(format!("producer {} with the base sequence {}", header.producer_id, header.base_sequence));
    }
    if header.codec().is_err() {
        return Err(Invalid::new(ErrorCode::UnknownServerError, format!("unknown codec in {:?}", header.attributes)));
    }
    Ok(())
}

/// The outer error says that the records cannot be read, or have more than `limit` bytes.
fn check_records(batch: &Batch, rules: &Rules, limit: u64) -> Result<Result<Batch, Invalid>, BatchError> {
    let header = &batch.header;
    let other = other_codec(batch, rules);
    let codec = header.codec()?;
    if !rules.walk_records && other.is_none() {
        check_expansion(codec, batch.body(), limit)?;
        return Ok(Ok(restamped(batch, rules, header.max_timestamp)));
    }
    let mut seen = RecordSummary::default();
    walk_within(batch, limit, |facts| seen.record(&facts))?;
    Ok(match other {
        _ if rules.walk_records && seen.breaks(rules, header.timestamp_type()) => Err(blame(batch, rules)),
        Some(other) => Ok(recompress(batch, other, rules)?),
        None if seen.gap && codec != Codec::None => {
            Err(Invalid::new(ErrorCode::UnknownServerError, "offset deltas of compressed records must be 0, 1, 2, …"))
        }
        None => Ok(restamped(batch, rules, seen.largest.max(Timestamp::NONE))),
    })
}

fn unreadable(error: &BatchError) -> Invalid {
    let too_large = |why: String| Invalid::new(ErrorCode::MessageTooLarge, format!("{why}; send smaller batches"));
    match error {
        BatchError::TooLarge(HISTORY_MAX) => {
            too_large(format!("the zstd data are damaged or refer back by more than {} MiB", HISTORY_MAX >> 20))
        }
        BatchError::TooLarge(limit) => too_large(format!("the records expand to more than {} MiB", limit >> 20)),
        BatchError::Full => too_large("with the topic's compression.type the batch exceeds max.message.bytes".into()),
        BatchError::Compression { .. } => Invalid::new(ErrorCode::UnknownServerError, error.to_string()),
        _ => Invalid::new(ErrorCode::InvalidRecord, error.to_string()),
    }
}

fn fits(batch: &Batch, rules: &Rules) -> Result<(), Invalid> {
    let size = batch.header.total_size();
    let most = rules.max_message_bytes;
    if size <= usize::try_from(most).unwrap_or(0) {
        return Ok(());
    }
    Err(Invalid::new(ErrorCode::MessageTooLarge, format!("{size} bytes, with at most {most} allowed")))
}

/// The batch with the topic's type of timestamps and, if the timestamps are the producer's, with `largest` as maximum.
fn restamped(batch: &Batch, rules: &Rules, largest: Timestamp) -> Batch {
    match rules.timestamp_type {
        TimestampType::CreateTime => batch.restamp(TimestampType::CreateTime, largest),
        TimestampType::LogAppendTime => batch.restamp(TimestampType::LogAppendTime, rules.now),
    }
}

/// Writes the records again with another codec, at the offset deltas 0, 1, 2, …. Fails if the new batch is too large.
fn recompress(batch: &Batch, codec: Codec, rules: &Rules) -> Result<Batch, BatchError> {
    let attributes = Attributes::default()
        .with_codec(codec)
        .with_transactional(batch.header.is_transactional())
        .with_timestamp_type(rules.timestamp_type);
    let header = BatchHeader { attributes, max_timestamp: rules.now, ..batch.header };
    let size_max = usize::try_from(rules.max_message_bytes).unwrap_or(0);
    Rewrite { header, keeps: &mut |_| true, renumbers: true, size_max }.apply(batch)
}

/// Facts about all records of a walk: enough to tell whether one of them breaks a rule.
struct RecordSummary {
    largest: Timestamp,
    /// The smallest timestamp of the records that have one; `i64::MAX` if none has.
    smallest: Timestamp,
    /// Whether an offset delta differs from its record's index.
    gap: bool,
    /// Whether a record has no key.
    unkeyed: bool,
}

impl Default for RecordSummary {
    fn default() -> Self {
        Self { largest: Timestamp(i64::MIN), smallest: Timestamp(i64::MAX), gap: false, unkeyed: false }
    }
}

impl RecordSummary {
    #[inline]
    fn record(&mut self, facts: &RecordFacts) {
        self.largest = self.largest.max(facts.timestamp);
        let time = if facts.timestamp == Timestamp::NONE { Timestamp(i64::MAX) } else { facts.timestamp };
        self.smallest = self.smallest.min(time);
        self.gap |= facts.offset_delta != facts.index;
        self.unkeyed |= facts.key.is_none();
    }

    fn breaks(&self, rules: &Rules, kind: TimestampType) -> bool {
        let wrong = |time| bad_time(time, rules, kind).is_some();
        let smallest = self.smallest.min(self.largest);
        rules.compacted && self.unkeyed || wrong(smallest) || wrong(self.largest)
    }
}

/// What is wrong with a record's timestamp, if anything is.
fn bad_time(time: Timestamp, rules: &Rules, kind: TimestampType) -> Option<String> {
    match (rules.timestamp_type, kind) {
        (TimestampType::CreateTime, _) if time != Timestamp::NONE => {
            let age = rules.now.0.saturating_sub(time.0);
            if age > rules.before_max_ms {
                Some(format!("timestamp {} is {age} ms old, with at most {} allowed", time.0, rules.before_max_ms))
            } else if age.saturating_neg() > rules.after_max_ms {
                Some(format!("timestamp {} is {} ms ahead, with at most {} allowed", time.0, -age, rules.after_max_ms))
            } else {
                None
            }
        }
        // Kafka checks the producer's type of timestamps only if the batch has no timestamp to check.
        (_, TimestampType::LogAppendTime) => Some("the producer may not set LogAppendTime".to_owned()),
        _ => None,
    }
}

/// The error that lists the records which break a rule.
fn blame(batch: &Batch, rules: &Rules) -> Invalid {
    let mut records = Vec::new();
    let mut error = ErrorCode::InvalidRecord;
    let walked = walk(batch, |facts| {
        if records.len() == BLAMED_MAX {
            return;
        }
        if rules.compacted && facts.key.is_none() {
            records.push((facts.index, "a compacted topic needs a key in every record".to_owned()));
        } else if let Some(problem) = bad_time(facts.timestamp, rules, batch.header.timestamp_type()) {
            error = ErrorCode::InvalidTimestamp;
            records.push((facts.index, problem));
        }
    });
    assert!(walked.is_ok() && !records.is_empty(), "it was walked before, and broke a rule");
    Invalid { error, message: "one or more records have been rejected".to_owned(), records }
}
