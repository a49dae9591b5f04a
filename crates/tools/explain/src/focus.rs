//! Selects the events, messages, records and log lines that concern one partition, group or transactional id.

use cluster_checks::event::{Stamped, is_milestone, partition_of};
use collections::SortedSet;
use history::hosts::partition_of_file;
use history::topics::{name_of, named};
use protocol::topics::METADATA_TOPIC;
use protocol::{ApiKey, TopicPartition};
use runtime::Observation;
use transcript::{Content, Exchange, LogLine, Transcript, Written, words};

/// The label of the field that holds a group id in a transcribed message or record.
pub const GROUP: &str = "group";
/// The label of the field that holds a transactional id.
pub const TRANSACTION: &str = "transaction";

/// A filter for everything that concerns one partition, one group or one transactional id.
pub struct Focus {
    /// The label and the name of a group or a transactional id; `None` for a partition.
    name: Option<(&'static str, String)>,
    /// The partition itself, or the partitions in which the coordinator stores the group or the transactional id.
    pub logs: Vec<TopicPartition>,
    /// The producer ids of a transactional id.
    pub producers: SortedSet<i64>,
}

/// Parses a name such as `orders/0`. The result has the topic name that clients use.
pub fn parse_partition(name: &str) -> Option<TopicPartition> {
    let (topic, number) = name.rsplit_once('/')?;
    Some(TopicPartition::new(name_of(topic), number.parse().ok()?))
}

/// Parses `orders/0`, or a path that contains the partition's log directory `orders-0`.
pub(crate) fn parse_partition_or_path(word: &str) -> Option<TopicPartition> {
    parse_partition(word).or_else(|| word.split('/').find_map(history::hosts::partition_of))
}

/// Whether the event is about `partition`, which has the topic name that clients use.
pub(crate) fn is_event_of(event: &Stamped, partition: &TopicPartition) -> bool {
    partition_of(&event.what).is_some_and(|other| named(other) == *partition)
}

/// The only partition of the KRaft metadata topic.
pub fn metadata_log() -> TopicPartition {
    TopicPartition::new(METADATA_TOPIC, 0)
}

/// The partition that an event is about, with the topic name that clients use. The events of the KRaft quorum are
/// about the metadata log.
pub fn log_of(what: &Observation) -> Option<TopicPartition> {
    use Observation::{
        QuorumAppended, QuorumFlushed, QuorumHighWatermark, QuorumOpened, QuorumPersisted, QuorumReset, QuorumSnapshot,
        QuorumState, QuorumTrimmed, QuorumTruncated,
    };
    match what {
        QuorumAppended { .. }
        | QuorumFlushed { .. }
        | QuorumHighWatermark { .. }
        | QuorumOpened { .. }
        | QuorumPersisted { .. }
        | QuorumReset { .. }
        | QuorumSnapshot { .. }
        | QuorumState { .. }
        | QuorumTrimmed { .. }
        | QuorumTruncated { .. } => Some(metadata_log()),
        Observation::DiskFault { path, .. } => partition_of_file(path).as_ref().map(named),
        _ => partition_of(what).map(named),
    }
}

/// All group ids (for the label [`GROUP`]) or transactional ids (for [`TRANSACTION`]) in a run's requests and records.
pub fn names<'a>(transcript: &'a Transcript, label: &'static str) -> SortedSet<&'a str> {
    let requests = transcript.exchanges.iter().filter(|it| it.api != ApiKey::Fetch).map(|it| &it.request.content);
    requests.chain(transcript.written.iter().map(|it| &it.content)).flat_map(|it| it.names(label)).collect()
}

impl Focus {
    pub fn partition(partition: TopicPartition) -> Self {
        Self { name: None, logs: vec![partition], producers: SortedSet::new() }
    }

    /// Creates the focus on a group (if `label` is [`GROUP`]) or on a transactional id (if it is [`TRANSACTION`]).
    pub fn named(label: &'static str, name: &str, transcript: &Transcript) -> Self {
        let mut focus = Self { name: Some((label, name.to_owned())), logs: Vec::new(), producers: SortedSet::new() };
        for record in transcript.written.iter().filter(|it| it.content.name(label) == Some(name)) {
            focus.producers.extend(record.content.producers());
            if !focus.logs.contains(&record.partition) {
                focus.logs.push(record.partition.clone());
            }
        }
        focus
    }

    pub fn is_group(&self) -> bool {
        matches!(self.name, Some((GROUP, _)))
    }

    /// The partitions to show when a message with many partitions is printed. An empty list means all partitions,
    /// and is returned for a group or a transactional id.
    pub fn only(&self) -> &[TopicPartition] {
        if self.name.is_none() { &self.logs } else { &[] }
    }

    /// Whether a message or a record mentions the partition, the group, or the transactional id or its producer ids.
    fn is_mentioned_in(&self, content: &Content) -> bool {
        match &self.name {
            None => content.partitions().any(|it| self.logs.contains(it)),
            Some((label, name)) => {
                content.names(label).chain(content.names("key")).any(|it| it == name)
                    || (!self.producers.is_empty() && content.producers().any(|id| self.producers.contains(&id)))
            }
        }
    }

    /// Whether a request or its response concerns this focus. Fetch requests count only for a partition.
    pub fn has_exchange(&self, exchange: &Exchange) -> bool {
        (self.name.is_none() || exchange.api != ApiKey::Fetch) && exchange.contents().any(|it| self.is_mentioned_in(it))
    }

    /// Whether a record in an internal topic, or a transaction marker, concerns this focus.
    pub fn has_written(&self, record: &Written) -> bool {
        match self.name {
            None => self.logs.contains(&record.partition),
            Some(_) => {
                self.is_mentioned_in(&record.content)
                    || record.producer.is_some_and(|(id, _)| self.producers.contains(&id))
            }
        }
    }

    /// Whether an event concerns this focus. For a group or a transactional id, only the rare events (milestones) of
    /// the coordinator's partition count, such as elections.
    pub fn has_event(&self, event: &Stamped) -> bool {
        match (&event.what, &self.name) {
            (Observation::GroupState { group, .. } | Observation::GroupSeen { group, .. }, Some((_, name))) => {
                self.is_group() && group == name.as_str()
            }
            (Observation::TopicDeleted { topic, .. }, _) => self.logs.iter().any(|it| it.topic == name_of(topic)),
            (what, name) => {
                (name.is_none() || is_milestone(what)) && log_of(what).is_some_and(|it| self.logs.contains(&it))
            }
        }
    }

    /// Whether a line of a node's application log mentions this focus.
    pub fn has_log(&self, line: &LogLine) -> bool {
        let names_focus = |word: &str| {
            self.name.as_ref().is_some_and(|(_, name)| name == word)
                || parse_partition_or_path(word).is_some_and(|partition| self.logs.contains(&partition))
        };
        words(&line.text).any(names_focus)
    }
}
