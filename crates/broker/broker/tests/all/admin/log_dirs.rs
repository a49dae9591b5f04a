//! AlterReplicaLogDirs on brokers with one log directory.

use protocol::ErrorCode;
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest};

use super::cluster::{TOPIC, run};

#[test]
fn with_one_log_directory_alter_replica_log_dirs_accepts_only_that_directory() {
    run(1, |cluster| async move {
        cluster.create(&[1, 2]).await;
        let own = cluster.ask(1, &DescribeLogDirsRequest::default()).await.results.remove(0).log_dir;
        let own = own.as_str();
        let long = "t".repeat(214);
        let cases: [(i32, &[&str], &str, i32, ErrorCode); 11] = [
            (1, &[own], TOPIC, 0, ErrorCode::None),
            (2, &[own], TOPIC, 0, ErrorCode::None),
            (3, &[own], TOPIC, 0, ErrorCode::ReplicaNotAvailable),
            (1, &["/other"], TOPIC, 0, ErrorCode::LogDirNotFound),
            (1, &["/other"], "unknown", 0, ErrorCode::LogDirNotFound),
            (1, &["/other", own], TOPIC, 0, ErrorCode::None),
            (1, &[own, "/other"], TOPIC, 0, ErrorCode::LogDirNotFound),
            (1, &[own], TOPIC, 1, ErrorCode::UnknownTopicOrPartition),
            (1, &[own], "unknown", 0, ErrorCode::UnknownTopicOrPartition),
            (1, &[own], &long[1..], 0, ErrorCode::UnknownTopicOrPartition),
            (1, &["/other"], &long, 0, ErrorCode::InvalidTopicException),
        ];
        for (broker, paths, name, index, expected) in cases {
            let topic = AlterReplicaLogDirTopic { name: name.into(), partitions: vec![index], ..Default::default() };
            let dir = |path: &&str| AlterReplicaLogDir {
                path: (*path).into(),
                topics: vec![topic.clone()],
                ..Default::default()
            };
            let request = AlterReplicaLogDirsRequest { dirs: paths.iter().map(dir).collect(), ..Default::default() };
            let results = cluster.ask(broker, &request).await.results;
            let outcomes: Vec<_> = (results.iter())
                .flat_map(|of| {
                    of.partitions.iter().map(|it| (of.topic_name.as_str(), it.partition_index, it.error_code))
                })
                .collect();
            assert_eq!(outcomes, [(name, index, expected.code())], "{paths:?} at broker {broker}");
        }
    });
}
