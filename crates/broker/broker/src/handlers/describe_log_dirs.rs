//! DescribeLogDirs: lists this broker's log directories, with the size of each log and the space on each volume.

use std::path::{Path, PathBuf};

use collections::{SortedMap, SortedSet};
use protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use protocol::{ErrorCode, Str};
use runtime::{DiskSpace, inbox};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use crate::shard::requests::directories::{DirectoryRequest, PlacedLog};

/// Starts a DescribeLogDirs request. Every shard reports the logs of its partitions.
pub fn call(broker: &HandlerContext, context: &RequestContext, request: DescribeLogDirsRequest) -> ServiceResponse {
    // The inbox needs no bound: each shard sends one response.
    let (reply, mut inbox) = inbox(usize::MAX);
    let shards = broker.shards.clone();
    for shard in 0..shards.count() {
        shards.ask_about_directories(shard, DirectoryRequest::Describe(reply.clone()));
    }

    let log_dirs = list_log_dirs(broker);
    let shows_cordons = broker.image.load().version().has_cordoned_directories();
    let context = context.clone();
    ServiceResponse::later(async move {
        let mut logs = Vec::new();
        for _ in 0..shards.count() {
            let Some(more) = inbox.recv().await else { return Reply::Close };
            logs.extend(more);
        }

        let directories = shards.directories();
        let mut results = Vec::new();
        for LogDir { path, online } in log_dirs {
            let mut result = DescribeLogDirsResult { log_dir: path.into(), ..Default::default() };
            if let Some(index) = online {
                let space = directories.dir(index).disk().space().await.ok();
                describe_directory(
                    &mut result,
                    space,
                    &request,
                    logs.extract_if(.., |log| log.directory == index).collect(),
                );
                result.is_cordoned = shows_cordons && directories.is_cordoned(index);
            } else {
                result.error_code = ErrorCode::KafkaStorageError.code();
            }
            results.push(result);
        }
        context.reply(&DescribeLogDirsResponse { results, ..Default::default() })
    })
}

/// One directory of `log.dirs`.
pub(super) struct LogDir {
    /// The absolute path, without a trailing slash.
    pub path: String,
    /// The index of the directory, or `None` if it is offline.
    pub online: Option<usize>,
}

/// Lists the configured log directories for replicas, including the offline ones.
pub(super) fn list_log_dirs(broker: &HandlerContext) -> Vec<LogDir> {
    let mut log_dirs = Vec::new();
    for name in broker.config.layout().for_replicas {
        let online = broker.shards.directories().online(&name);
        let opened = broker.shards.directories().all.iter().find(|directory| directory.name == name);
        let disk = opened.map_or_else(|| broker.env.disk(&name), |directory| directory.storage.dir.disk().clone());
        let path = disk.0.root().unwrap_or(name);
        log_dirs.push(LogDir { path: PathBuf::from_iter(Path::new(&path).components()).display().to_string(), online });
    }
    log_dirs
}

/// Fills in the result for an online directory: its disk space, and those of its logs that the request asks for.
fn describe_directory(
    result: &mut DescribeLogDirsResult,
    space: Option<DiskSpace>,
    request: &DescribeLogDirsRequest,
    logs: Vec<PlacedLog>,
) {
    let bytes = |bytes: Option<u64>| bytes.map_or(-1, |bytes| i64::try_from(bytes).unwrap_or(i64::MAX));
    let requested: Option<SortedSet<(&Str, i32)>> = request.topics.as_ref().map(|topics| {
        topics.iter().flat_map(|topic| topic.partitions.iter().map(move |index| (&topic.topic, *index))).collect()
    });
    let wanted = |PlacedLog { size, .. }: &PlacedLog| {
        requested.as_ref().is_none_or(|requested| requested.contains(&(&size.name.topic, size.name.partition)))
    };

    let mut topics: SortedMap<Str, SortedMap<i32, DescribeLogDirsPartition>> = SortedMap::new();
    for PlacedLog { size, is_future, .. } in logs.into_iter().filter(wanted) {
        let partition = DescribeLogDirsPartition {
            partition_index: size.name.partition,
            partition_size: i64::try_from(size.bytes).unwrap_or(i64::MAX),
            offset_lag: size.lag,
            is_future_key: is_future,
            ..Default::default()
        };
        topics.entry(size.name.topic).or_default().insert(size.name.partition, partition);
    }

    let topic = |(name, partitions): (Str, SortedMap<i32, DescribeLogDirsPartition>)| DescribeLogDirsTopic {
        name,
        partitions: partitions.into_values().collect(),
        ..Default::default()
    };
    result.total_bytes = bytes(space.map(|space| space.total));
    result.usable_bytes = bytes(space.map(|space| space.free));
    result.topics = topics.into_iter().map(topic).collect();
}
