//! The requests with which an administrator moves replicas between the log directories of a broker.

use std::time::Duration;

use client::{Admin, AdminError};
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest, DescribeLogDirsResponse};
use protocol::{ErrorCode, NodeId, TopicPartition};

/// How often a broker is asked that does not respond, and the pause in between.
const ATTEMPTS: usize = 5;
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Which replicas of a broker are to move, and where.
#[derive(Clone, Debug)]
pub struct Moves {
    pub node: NodeId,
    /// Without it, each replica goes to the online directory after its own.
    pub to: Option<String>,
    /// Without it, all replicas move.
    pub only: Option<TopicPartition>,
}

impl Moves {
    pub const fn of(node: NodeId) -> Self {
        Self { node, to: None, only: None }
    }

    /// Succeeds if the broker accepts the move of at least one replica.
    pub(crate) async fn begin(&self, admin: &Admin) -> Result<(), AdminError> {
        let refused = |code, why: &str| Err(AdminError::Code { code, message: why.to_owned() });
        let cluster = admin.cluster();
        for _ in 0..ATTEMPTS {
            _ = cluster.refresh(&[]).await;
            if let Some(channel) = cluster.channel(self.node)
                && let Ok(described) = channel.send(DescribeLogDirsRequest { topics: None, ..Default::default() }).await
                && let Ok(response) = channel.send(self.request(&described)).await
            {
                let codes = response.results.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
                return match codes.min_by_key(|code| *code != 0) {
                    Some(0) => Ok(()),
                    Some(code) => refused(ErrorCode::from_code(code), "the broker has no replica move in progress"),
                    None => refused(ErrorCode::ReplicaNotAvailable, "the broker has no replica that could move"),
                };
            }
            cluster.env().sleep(RETRY_INTERVAL).await;
        }
        refused(ErrorCode::BrokerNotAvailable, "the broker does not respond")
    }

    fn request(&self, described: &DescribeLogDirsResponse) -> AlterReplicaLogDirsRequest {
        let online: Vec<_> = described.results.iter().filter(|dir| dir.error_code == 0).collect();
        let mut request = AlterReplicaLogDirsRequest::default();
        for (index, from) in online.iter().enumerate() {
            let next = &online[(index + 1) % online.len()].log_dir;
            let path = self.to.as_deref().map_or(next.clone(), |to| to.trim_end_matches('/').into());
            if path == from.log_dir {
                continue;
            }
            let mut dir = AlterReplicaLogDir { path, ..Default::default() };
            for topic in &from.topics {
                let mut partitions: Vec<i32> = topic.partitions.iter().map(|it| it.partition_index).collect();
                if let Some(only) = &self.only {
                    partitions.retain(|index| only.topic == topic.name && only.partition == *index);
                }
                dir.topics.push(AlterReplicaLogDirTopic { name: topic.name.clone(), partitions, ..Default::default() });
            }
            request.dirs.push(dir);
        }
        request
    }
}
