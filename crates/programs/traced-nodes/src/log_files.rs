//! Finds the changes of partitions' logs among the changes of a node's files, if those have Kafka's names and format.

use std::sync::Arc;

use protocol::batch::{Batch, Batches};
use protocol::{Bytes, TopicPartition};

#[derive(Debug)]
pub enum LogChange {
    /// A leader or a follower has written this batch.
    Appended(Batch),
    /// Compaction has written a segment.
    Cleaned,
}

/// Is called with the host of the node.
pub type LogFollower = Arc<dyn Fn(&str, &TopicPartition, LogChange) + Send + Sync>;

/// What a successful write to a file means.
pub(crate) fn find_changes(path: &str, bytes: Bytes) -> Option<(TopicPartition, Vec<LogChange>)> {
    let mut names = path.rsplit('/');
    let (_, extension) = names.next()?.split_once('.')?;
    // The folder of a replica that is moving or deleted ends with a word.
    let (topic, index) = names.next()?.rsplit_once('-')?;
    let partition = TopicPartition::new(topic, index.parse().ok()?);

    let changes = match extension {
        "log" => Batches::new(bytes.into()).map_while(Result::ok).map(LogChange::Appended).collect(),
        "log.cleaned" => vec![LogChange::Cleaned],
        _ => return None,
    };
    Some((partition, changes))
}

#[cfg(test)]
mod tests {
    use protocol::Timestamp;
    use protocol::batch::{BatchBuilder, Codec};

    use super::*;

    #[test]
    fn only_the_segments_of_present_replicas_have_batches() {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append_borrowed(Timestamp(0), None, b"value");
        let bytes = Bytes::from(builder.build().unwrap().bytes.to_vec().repeat(2));
        let find = |path| find_changes(path, bytes.clone()).map(|(partition, all)| (partition.to_string(), all.len()));

        assert_eq!(find("0/my.orders-eu-3/000.log"), Some(("my.orders-eu/3".to_owned(), 2)));
        assert_eq!(find("orders-3/000.log.cleaned"), Some(("orders/3".to_owned(), 1)));
        for path in ["orders-3/000.index", "orders-3.1f-future/000.log", "meta.properties"] {
            assert_eq!(find(path), None, "{path}");
        }
    }
}
