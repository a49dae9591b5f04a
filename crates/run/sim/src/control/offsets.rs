//! The committed offsets of groups, as the responses of their coordinators show them.

use collections::{SortedMap, SortedSet};
use protocol::{ApiKey, Str, TopicPartition, Uuid, messages as m};
use runtime::WireMessage;

/// An offset that a group commits.
struct Commit {
    group: Str,
    partition: TopicPartition,
    offset: i64,
}

#[derive(Default)]
pub(crate) struct Offsets {
    /// By group.
    pub committed: SortedMap<Str, SortedMap<TopicPartition, i64>>,
    /// Those of open transactions, by transactional id, with the producer's epoch.
    pending: SortedMap<Str, (i16, Vec<Commit>)>,
    names: SortedMap<Uuid, Str>,
}

/// The commits of a request that its response has accepted. `$name` gives the name of a topic in either.
macro_rules! accepted {
    ($request:expr, $response:expr, |$topic:ident| $name:expr) => {{
        let mut accepted = SortedSet::new();
        for $topic in &$response.topics {
            let partitions = $topic.partitions.iter().filter(|it| it.error_code == 0);
            accepted.extend(partitions.map(|it| TopicPartition::new($name.clone(), it.partition_index)));
        }
        let mut commits = Vec::new();
        for $topic in &$request.topics {
            for asked in &$topic.partitions {
                if let Some(partition) = accepted.take(&TopicPartition::new($name.clone(), asked.partition_index)) {
                    let group = $request.group_id.clone();
                    commits.push(Commit { group, partition, offset: asked.committed_offset });
                }
            }
        }
        commits
    }};
}

impl Offsets {
    pub fn name(&mut self, id: Uuid, topic: &Str) {
        self.names.insert(id, topic.clone());
    }

    pub fn forget_topic(&mut self, topic: &str) {
        for offsets in self.committed.values_mut() {
            offsets.retain(|partition, _| partition.topic != topic);
        }
    }

    pub fn forget_group(&mut self, group: &Str) {
        self.committed.remove(group);
    }

    /// Takes a message that a host has written.
    pub fn written(&mut self, message: &WireMessage) {
        for Commit { group, partition, offset } in self.commits(message).unwrap_or_default() {
            self.committed.entry(group).or_default().insert(partition, offset);
        }
    }

    /// The commits that a response completes.
    fn commits(&mut self, response: &WireMessage) -> Option<Vec<Commit>> {
        let request = response.request.as_ref()?;
        match response.frame.api {
            ApiKey::OffsetCommit => {
                let request: &m::OffsetCommitRequest = request.decode()?;
                let response: &m::OffsetCommitResponse = response.decode()?;
                Some(accepted!(request, response, |topic| self.names.get(&topic.topic_id).unwrap_or(&topic.name)))
            }
            ApiKey::TxnOffsetCommit => {
                let request: &m::TxnOffsetCommitRequest = request.decode()?;
                let response: &m::TxnOffsetCommitResponse = response.decode()?;
                let (epoch, pending) = self.pending.entry(request.transactional_id.clone()).or_default();
                // The transaction of an earlier epoch was aborted.
                if std::mem::replace(epoch, request.producer_epoch) != request.producer_epoch {
                    pending.clear();
                }
                pending.extend(accepted!(request, response, |topic| topic.name));
                None
            }
            ApiKey::EndTxn if response.decode::<m::EndTxnResponse>()?.error_code == 0 => {
                let request: &m::EndTxnRequest = request.decode()?;
                let (epoch, pending) = self.pending.remove(&request.transactional_id)?;
                (request.committed && epoch == request.producer_epoch).then_some(pending)
            }
            _ => None,
        }
    }
}
