//! Which events, messages, records and log lines concern a partition, a group or a transactional id.

use audit::event::{Stamped, is_milestone, partition_of};
use collections::SortedSet;
use history::hosts::partition_of_file;
use history::topics::{name_of, named};
use protocol::topics::METADATA_TOPIC;
use protocol::{ApiKey, TopicPartition};
use runtime::Observation;
use transcript::{Content, Exchange, LogLine, Transcript, Written, words};

/// The label of a group's name in a message or a record.
pub const GROUP: &str = "group";
/// That of a transactional id.
pub const TRANSACTION: &str = "transaction";

/// A partition, a group or a transactional id.
pub struct Focus {
    /// The label and the name of a group or a transactional id; `None` for a partition.
    name: Option<(&'static str, String)>,
    /// The partition, or those in which a coordinator keeps the records.
    pub logs: Vec<TopicPartition>,
    /// The producer ids of a transactional id.
    pub producers: SortedSet<i64>,
}

/// The partition with this name, as clients call it.
pub fn parse_partition(name: &str) -> Option<TopicPartition> {
    let (topic, number) = name.rsplit_once('/')?;
    Some(TopicPartition::new(name_of(topic), number.parse().ok()?))
}

pub fn metadata_log() -> TopicPartition {
    TopicPartition::new(METADATA_TOPIC, 0)
}

/// The partition that an event is about, as clients call it. The quorum's events are about the metadata log.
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

/// All names with this label that requests or records have.
pub fn names<'a>(transcript: &'a Transcript, label: &'static str) -> SortedSet<&'a str> {
    let requests = transcript.exchanges.iter().filter(|it| it.api != ApiKey::Fetch).map(|it| &it.request.content);
    requests.chain(transcript.written.iter().map(|it| &it.content)).flat_map(|it| it.names(label)).collect()
}

impl Focus {
    pub fn partition(partition: TopicPartition) -> Self {
        Self { name: None, logs: vec![partition], producers: SortedSet::new() }
    }

    /// `label` is [`GROUP`] or [`TRANSACTION`].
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

    /// The partitions to which lines are limited; none stands for all.
    pub fn only(&self) -> &[TopicPartition] {
        if self.name.is_none() { &self.logs } else { &[] }
    }

    fn is_in(&self, content: &Content) -> bool {
        match &self.name {
            None => content.partitions().any(|it| self.logs.contains(it)),
            Some((label, name)) => {
                content.names(label).chain(content.names("key")).any(|it| it == name)
                    || (!self.producers.is_empty() && content.producers().any(|id| self.producers.contains(&id)))
            }
        }
    }

    pub fn has_exchange(&self, exchange: &Exchange) -> bool {
        (self.name.is_none() || exchange.api != ApiKey::Fetch) && exchange.contents().any(|it| self.is_in(it))
    }

    pub fn has_written(&self, record: &Written) -> bool {
        match self.name {
            None => self.logs.contains(&record.partition),
            Some(_) => {
                self.is_in(&record.content) || record.producer.is_some_and(|(id, _)| self.producers.contains(&id))
            }
        }
    }

    /// Of a coordinator's partition only the rare events count.
    pub fn has_event(&self, event: &Stamped) -> bool {
        match (&event.what, &self.name) {
            (Observation::GroupState { group, .. }, Some((_, name))) => self.is_group() && group == name.as_str(),
            (Observation::TopicDeleted { topic, .. }, _) => self.logs.iter().any(|it| it.topic == name_of(topic)),
            (what, name) => {
                (name.is_none() || is_milestone(what)) && log_of(what).is_some_and(|it| self.logs.contains(&it))
            }
        }
    }

    pub fn has_log(&self, line: &LogLine) -> bool {
        let is_own = |word: &str| {
            let partition = parse_partition(word).or_else(|| word.split('/').find_map(history::hosts::partition_of));
            self.name.as_ref().is_some_and(|(_, name)| name == word)
                || partition.is_some_and(|it| self.logs.contains(&it))
        };
        words(&line.text).any(is_own)
    }
}
