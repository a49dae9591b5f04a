//! DescribeLogDirs: the log directory of this broker, the sizes of its partitions, and the size of the volume.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;
use protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use runtime::{DiskSpace, inbox};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use crate::shard::ShardMessage;
use crate::shard::requests::describe::LogSize;

/// Starts a DescribeLogDirs request. Every shard reports its partitions.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: DescribeLogDirsRequest) -> ServiceResponse {
    let sizes = log_sizes(broker);
    let dir = path(broker);
    let disk = broker.env.disk(&broker.config.log_dir);
    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(sizes) = sizes.await else { return Reply::Close };
        context.reply(&respond(dir.into(), disk.space().await.ok(), &request, sizes))
    })
}

/// The absolute path of the log directory.
pub(super) fn path(broker: &HandlerContext) -> String {
    broker.env.disk(&broker.config.log_dir).0.root().unwrap_or_else(|| broker.config.log_dir.clone())
}

/// Asks all shards for their logs. The future gives `None` if a shard has ended.
pub(super) fn log_sizes(broker: &HandlerContext) -> impl Future<Output = Option<Vec<LogSize>>> + Send + use<> {
    // The inbox needs no bound: each shard sends one response.
    let (reply, mut inbox) = inbox(usize::MAX);
    let shards = broker.shards.count();
    for shard in 0..shards {
        broker.shards.post(shard, ShardMessage::LogSizes(reply.clone()));
    }
    async move {
        let mut sizes = Vec::new();
        for _ in 0..shards {
            sizes.extend(inbox.recv().await?);
        }
        Some(sizes)
    }
}

fn respond(
    dir: Str,
    space: Option<DiskSpace>,
    request: &DescribeLogDirsRequest,
    sizes: Vec<LogSize>,
) -> DescribeLogDirsResponse {
    let bytes = |bytes: Option<u64>| bytes.map_or(-1, |bytes| i64::try_from(bytes).unwrap_or(i64::MAX));
    let requested: Option<BTreeSet<(&Str, i32)>> = request.topics.as_ref().map(|topics| {
        topics.iter().flat_map(|topic| topic.partitions.iter().map(move |index| (&topic.topic, *index))).collect()
    });
    let wanted = |size: &LogSize| {
        requested.as_ref().is_none_or(|requested| requested.contains(&(&size.name.topic, size.name.partition)))
    };
    let mut topics: BTreeMap<Str, BTreeMap<i32, DescribeLogDirsPartition>> = BTreeMap::new();
    for size in sizes.into_iter().filter(wanted) {
        let partition = DescribeLogDirsPartition {
            partition_index: size.name.partition,
            partition_size: i64::try_from(size.bytes).unwrap_or(i64::MAX),
            offset_lag: size.lag,
            ..Default::default()
        };
        topics.entry(size.name.topic).or_default().insert(size.name.partition, partition);
    }
    let topic = |(name, partitions): (Str, BTreeMap<i32, DescribeLogDirsPartition>)| DescribeLogDirsTopic {
        name,
        partitions: partitions.into_values().collect(),
        ..Default::default()
    };
    DescribeLogDirsResponse {
        results: vec![DescribeLogDirsResult {
            log_dir: dir,
            total_bytes: bytes(space.map(|space| space.total)),
            usable_bytes: bytes(space.map(|space| space.free)),
            topics: topics.into_iter().map(topic).collect(),
            ..Default::default()
        }],
        ..Default::default()
    }
}
