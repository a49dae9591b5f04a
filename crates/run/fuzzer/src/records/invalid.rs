//! Records of a Produce request that no log may take.

use protocol::batch::{Batch, BatchBuilder, BatchHeader, Codec, TimestampType};
use protocol::{Bytes, Chunks, ErrorCode, Offset, Timestamp};
use rand::RngExt;

use crate::caller::Caller;

/// `max.message.bytes` of the client's topic.
pub(crate) const BATCH_MAX: usize = 1_500;

/// The bytes of a batch with another header, and with the checksum that this needs.
pub fn with_header(batch: &Batch, change: impl FnOnce(&mut BatchHeader)) -> Chunks {
    let join = |header: &BatchHeader| Chunks::from([&header.to_bytes()[..], &batch.body().to_vec()].concat());
    let mut header = batch.header;
    change(&mut header);
    header.crc = Batch { header, bytes: join(&header) }.computed_crc();
    join(&header)
}

/// Invalid records with one record of this number, and the error that they get.
pub(crate) fn invalid_records(
    caller: &mut Caller,
    number: u64,
    timestamps: TimestampType,
) -> (Option<Chunks>, ErrorCode) {
    use ErrorCode as E;
    const YEAR_MS: i64 = 365 * 24 * 3_600_000;
    let now = caller.cluster().env().now().wall.0;
    let build = |timestamp, padding: usize| {
        let mut builder = BatchBuilder::new(Codec::None);
        let value = Bytes::copy_from_slice(&number.to_be_bytes());
        builder.append(Timestamp(timestamp), Some(vec![7; padding].into()), Some(value), &[]);
        builder.build().expect("one record makes a batch")
    };
    let good = build(now, 0);
    let mut bytes = good.bytes.to_vec();
    // The kinds from 10 on need a look at the records.
    let kinds = if caller.is_set("wavetank.record.validation") || caller.is_set("record.validation") { 10 } else { 13 };
    let (records, error) = match caller.rng.random_range(0..kinds) {
        0 => return (None, E::InvalidRecord),
        1 => {
            *bytes.last_mut().expect("a batch has bytes") ^= 1;
            (bytes.into(), E::CorruptMessage)
        }
        2 => (bytes[..bytes.len() - 1].to_vec().into(), E::InvalidRecord),
        3 => (bytes.repeat(2).into(), E::InvalidRecord),
        4 => (build(now, BATCH_MAX).bytes, E::MessageTooLarge),
        5 => (with_header(&good, |header| header.base_offset = Offset(5)), E::InvalidRecord),
        6 => (with_header(&good, |header| header.last_offset_delta = caller.pick(&[-1, 1])), E::InvalidRecord),
        7 => (with_header(&good, |header| header.count = 0), E::InvalidRecord),
        8 => (with_header(&good, |header| header.attributes = header.attributes.with_control(true)), E::InvalidRecord),
        9 => {
            let records = with_header(&good, |header| {
                header.producer_id = i64::MAX;
                header.producer_epoch = 0;
            });
            (records, E::InvalidRecord)
        }
        10 => {
            let records = with_header(&good, |header| {
                header.count = 2;
                header.last_offset_delta = 1;
            });
            (records, E::InvalidRecord)
        }
        11 => {
            let codec = caller.pick(&[Codec::Gzip, Codec::Lz4]);
            (
                with_header(&good, |header| header.attributes = header.attributes.with_codec(codec)),
                E::UnknownServerError,
            )
        }
        _ if timestamps == TimestampType::CreateTime => {
            (build(now + caller.pick(&[YEAR_MS, -YEAR_MS]), 0).bytes, E::InvalidTimestamp)
        }
        _ => (
            with_header(&good, |header| header.attributes = header.attributes.with_timestamp_type(timestamps)),
            E::InvalidTimestamp,
        ),
    };
    (Some(records), error)
}
