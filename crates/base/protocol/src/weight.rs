//! How much a request of any API contains, which tells what it costs to handle it.

use crate::api::ApiKey;
use crate::chunks::Chunks;
use crate::codec::{DecodeError, Decoder};
use crate::message::Message;
use crate::messages;

include!(concat!(env!("OUT_DIR"), "/any_request.rs"));

/// What the body of a request contains.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Weight {
    /// The elements of all arrays, and the unknown tagged fields.
    pub entries: usize,
    /// The bytes that are not record batches.
    pub other_bytes: usize,
}

impl Weight {
    /// Reads a body up to its end, its first mistake, or the array that makes its entries more than `entries_max`.
    pub fn of(api: ApiKey, version: i16, body: Chunks, entries_max: usize) -> Self {
        let len = body.len();
        let mut input = Decoder::new(body);
        input.tally.entries_max = entries_max;
        // The handler of the request meets the same mistake, and reports it.
        drop(read_any(api, version, &mut input));
        Self { entries: input.tally.entries, other_bytes: len - input.tally.record_bytes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::ProduceRequest;
    use crate::messages::produce_request::{PartitionProduceData, TopicProduceData};

    #[test]
    fn nested_entries_are_counted_up_to_the_limit_and_records_are_left_out() {
        let partition = PartitionProduceData { records: Some(vec![7; 1000].into()), ..Default::default() };
        let topic = TopicProduceData { partition_data: vec![partition; 4], ..Default::default() };
        let body = ProduceRequest { topic_data: vec![topic; 3], ..Default::default() }.to_chunks(9).unwrap();
        let weight = |entries_max| Weight::of(ApiKey::Produce, 9, body.clone(), entries_max);
        assert_eq!(weight(15), Weight { entries: 15, other_bytes: body.len() - 12_000 });
        assert_eq!(weight(7).entries, 11, "the second topic's partitions are counted, and nothing behind them");
    }
}
