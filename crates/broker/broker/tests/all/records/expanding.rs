//! Batches that decompress to a large size are validated and searched outside the shards. That must not reorder
//! requests.

use protocol::batch::{BatchBuilder, HEADER_SIZE, compress};
use protocol::messages::produce_request::PartitionProduceData;
use protocol::{Bytes, Chunks, ErrorCode};

use super::*;

/// Two records with these timestamps, of which the first has three megabytes.
fn expanding(times: [i64; 2]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::Lz4);
    builder.append(Timestamp(times[0]), None, Some(Bytes::from(vec![b'x'; 3 << 20])), &[]);
    builder.append(Timestamp(times[1]), None, Some(Bytes::from_static(b"y")), &[]);
    builder.build().expect("a batch")
}

both_arms! {
    async fn requests_do_not_overtake_a_highly_compressed_batch(env, host) {
        let (_cluster, connection) = single(&env, host, &[]).await;
let small = batch("a"); let large = expanding([1, 1]);
        connection.send_unanswered(&produce_request(0, 0, &large)).unwrap();
        let batches = [&small, &large, &small, &small, &large, &small];
        let mut offsets = Vec::new();
        for response in batches.map(|batch| connection.send(&produce_request(0, -1, batch))) {
            offsets.push(response.await.unwrap().responses[0].partition_responses[0].base_offset);
        }
        assert_eq!(offsets, [2, 3, 5, 6, 7, 9]);
        assert_eq!(produce(&connection, 0, -1, &small).await.base_offset, 10);
    }

    async fn a_batch_that_expands_too_far_is_refused_with_the_reason(env, host) {
        let (_cluster, connection) = single(&env, host, &[]).await;
        // The beginning of a record of 512 MiB.
        let record = Chunks::from(vec![0x80, 0x80, 0x80, 0x80, 0x04, 0, 0, 0]);
        let mut bomb = batch("a");
        bomb.header.attributes = bomb.header.attributes.with_codec(Codec::Gzip);
        bomb.bytes = bomb.bytes.slice(0, HEADER_SIZE);
        bomb.bytes.append(compress(Codec::Gzip, &record).unwrap().into());
        // This computes its length and checksum.
        let refused = produce(&connection, 0, -1, &bomb.written_by(-1, -1, -1)).await;
        assert_eq!(refused.error_code, ErrorCode::MessageTooLarge.code());
        assert!(refused.error_message.is_some_and(|message| message.contains("more than 256 MiB")));
        assert_eq!(produce(&connection, 0, -1, &batch("a")).await.base_offset, 0);
    }

    async fn the_batches_of_a_request_grow_by_a_limited_size(env, host) {
        let cluster = Cluster::default();
        cluster.start(&env, 1, host, &[("message.max.bytes", "4000000")]).await;
        cluster.create_topic(&[1], 12, &[("compression.type", "uncompressed")]);
        let connection = Connection::open(&env, cluster.address(1), &options()).await.expect("it listens");
        let mut request = produce_request(0, 1, &expanding([1, 1]));
        let parts = &mut request.topic_data[0].partition_data;
        *parts = (0..12).map(|index| PartitionProduceData { index, ..parts[0].clone() }).collect();
        let response = connection.send(&request).await.unwrap();
        let errors: Vec<_> = response.responses[0].partition_responses.iter().map(|part| part.error_code).collect();
        assert_eq!(errors, [&[0; 11][..], &[ErrorCode::RequestTimedOut.code()]].concat());
    }

    async fn offsets_are_found_by_time_in_batches_that_expand(env, host) {
        let cluster = Cluster::default();
        cluster.start(&env, 1, host, &[("wavetank.record.validation", "headers")]).await;
        cluster.create_topic(&[1], 1, &[]);
        let connection = Connection::open(&env, cluster.address(1), &options()).await.expect("it listens");
        // The header of the first batch claims a later timestamp than its records have, so a lookup must continue after
        // it.
        let boasting = expanding([100, 200]).restamp(protocol::batch::TimestampType::CreateTime, Timestamp(350));
        for batch in [boasting, expanding([300, 400])] {
            assert_eq!(produce(&connection, 0, -1, &batch).await.error_code, 0);
        }
        for (time, found) in [(150, (1, 200)), (250, (2, 300)), (360, (3, 400)), (401, (-1, -1)), (-3, (3, 400))] {
            let response = connection.send(&list_offsets(time)).await.unwrap();
            let part = &response.topics[0].partitions[0];
            assert_eq!((part.error_code, (part.offset, part.timestamp)), (0, found), "{time}");
        }
    }
}
