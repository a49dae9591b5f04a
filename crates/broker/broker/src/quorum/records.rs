//! Encodes the batches that this node writes as leader, validates fetched batches, and decodes committed ones.

use bytes::Bytes;
use protocol::batch::{Batch, BatchBuilder, BatchError, Batches, Codec, ControlRecord};
use protocol::messages::LeaderChangeMessage;
use protocol::messages::leader_change_message::Voter;
use protocol::{Chunks, MetadataRecord, NodeId, Offset, Uuid};
use raft::{BatchHeader, Content, Records};

use super::committed::CommittedBatch;
use super::voters::Voters;

/// Encodes a leader's batch in Kafka's format. If the voters are dynamic, `voter_set` is written after a LeaderChange
/// record.
pub fn encode(batch: &raft::Batch, voter_set: &Voters) -> Batch {
    let at = batch.base;
    let epoch = batch.epoch;
    let timestamp = batch.timestamp;
    match &batch.content {
        Content::LeaderChange { leader, voters, granting } => {
            let voters_of = |nodes: &[NodeId]| {
                let voter =
                    |node: &NodeId| Voter { voter_id: node.0, voter_directory_id: Uuid::ZERO, ..Default::default() };
                nodes.iter().map(voter).collect()
            };
            let message = LeaderChangeMessage {
                version: 0,
                leader_id: leader.0,
                voters: voters_of(voters),
                granting_voters: voters_of(granting),
                ..Default::default()
            };

            let mut records = vec![ControlRecord::LeaderChange(message)];
            records.extend(voter_set.control_records());
            assert_eq!(at.plus(records.len() as i64 - 1), batch.last, "the quorum counts its control records");
            ControlRecord::batch(at, epoch, timestamp, &records).expect("version 0 says all of it")
        }
        Content::Records(values) => {
            let mut builder = BatchBuilder::new(Codec::None).at(at, epoch);
            for value in values {
                builder.append(timestamp, None, Some(value.clone()), &[]);
            }
            builder.build().expect("values fit into a batch")
        }
    }
}

/// Validates the batches of a Fetch response. Returns those before the first one that is incomplete or has a wrong CRC.
/// That batch is fetched again.
pub(crate) fn validate_fetched(bytes: Chunks) -> Records {
    let mut batches = Vec::new();
    let mut valid_bytes = 0;
    for batch in Batches::new(bytes.clone()) {
        let batch = match batch.and_then(|batch| batch.verify_crc().map(|()| batch)) {
            Ok(batch) => batch,
            Err(error) => {
                tracing::warn!(%error, "a corrupt batch of the metadata log arrived");
                break;
            }
        };

        let header = &batch.header;
        let size = header.total_size();
        valid_bytes += size;
        batches.push(BatchHeader {
            base: header.base_offset,
            last: header.last_offset(),
            epoch: header.leader_epoch,
            bytes: u32::try_from(size).expect("a batch's length is an i32"),
        });
    }

    if batches.is_empty() { Records::None } else { Records::Batches { batches, bytes: bytes.slice(0, valid_bytes) } }
}

/// Decodes the batches in `bytes` that start at or after the offset `from`. Their CRCs are verified, because the disk
/// may have corrupted them since the log was opened.
pub fn decode(bytes: Chunks, from: Offset) -> Result<Vec<CommittedBatch>, BatchError> {
    let mut out = Vec::new();
    for batch in Batches::new(bytes) {
        let batch = batch?;
        batch.verify_crc()?;
        let header = &batch.header;
        if header.base_offset < from {
            continue;
        }

        let mut records: Vec<(Offset, Bytes)> = Vec::new();
        if !header.is_control() {
            for record in batch.records()? {
                let record = record?;
                records.push((record.offset, record.value.unwrap_or_default()));
            }
        }
        out.push(CommittedBatch {
            base: header.base_offset,
            last: header.last_offset(),
            epoch: header.leader_epoch,
            timestamp: header.max_timestamp,
            records,
        });
    }
    Ok(out)
}

/// Decodes the value of a record in the metadata log.
///
/// # Panics
/// If the value is not a metadata record that this version knows.
pub(crate) fn decode_record(offset: Offset, value: &bytes::Bytes) -> MetadataRecord {
    match MetadataRecord::decode_framed(value.clone()) {
        Ok((record, _)) => record,
        Err(error) => panic!("metadata record at offset {offset}: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{LeaderEpoch, Timestamp};

    fn batch(base: i64, content: Content) -> raft::Batch {
        let last = match &content {
            Content::LeaderChange { .. } => base,
            Content::Records(values) => base + values.len() as i64 - 1,
        };
        raft::Batch {
            base: Offset(base),
            last: Offset(last),
            epoch: LeaderEpoch(3),
            timestamp: Timestamp(1_700_000_000_000),
            content,
        }
    }

    /// A LeaderChange batch at offset 10, and a batch with two records at offset 11.
    fn log() -> Chunks {
        let change =
            Content::LeaderChange { leader: NodeId(1), voters: vec![NodeId(1), NodeId(2)], granting: vec![NodeId(1)] };
        let values = Content::Records(vec![Bytes::from_static(b"one"), Bytes::from_static(b"two")]);
        let static_voters = Voters::Static(Vec::new());
        let mut bytes = encode(&batch(10, change), &static_voters).bytes;
        bytes.append(encode(&batch(11, values), &static_voters).bytes);
        bytes
    }

    #[test]
    fn encoded_batches_pass_validation_and_decode_to_the_same_records() {
        let Records::Batches { batches, bytes } = validate_fetched(log()) else { panic!("batches arrive") };
        let offsets: Vec<_> = batches.iter().map(|batch| (batch.base.0, batch.last.0, batch.epoch.0)).collect();
        assert_eq!(offsets, [(10, 10, 3), (11, 12, 3)]);
        let read = decode(bytes, Offset(11)).expect("whole batches");
        let expected = vec![(Offset(11), Bytes::from_static(b"one")), (Offset(12), Bytes::from_static(b"two"))];
        assert_eq!(read.len(), 1, "what lies before the offset asked for is left out");
        assert_eq!(read[0].records, expected);
        let all = decode(log(), Offset(0)).expect("whole batches");
        assert!(all[0].records.is_empty(), "a control batch takes its offset and has no records");
    }

    #[test]
    fn decoding_fails_if_any_bit_under_the_crc_is_flipped() {
        let whole = log().to_vec();
        // The CRC of the second batch covers everything from its attributes on.
        let second = whole.len() - last_batch_size(&whole);
        for index in second + 21..whole.len() {
            for bit in 0..8 {
                let mut bytes = whole.clone();
                bytes[index] ^= 1 << bit;
                assert!(decode(bytes.into(), Offset(10)).is_err(), "bit {bit} of byte {index}");
            }
        }
    }

    /// The size of the last batch.
    fn last_batch_size(bytes: &[u8]) -> usize {
        let last = Batches::new(Chunks::from(bytes.to_vec())).last().expect("two batches").expect("whole ones");
        last.header.total_size()
    }

    #[test]
    fn only_the_fetched_batches_before_a_corrupt_one_are_accepted() {
        let mut bytes = log().to_vec();
        let end = bytes.len() - 2;
        bytes[end] ^= 1;
        let Records::Batches { batches, bytes } = validate_fetched(bytes.into()) else {
            panic!("the first batch is whole")
        };
        assert_eq!(batches.len(), 1);
        assert_eq!(bytes.len(), batches[0].bytes as usize);
    }
}
