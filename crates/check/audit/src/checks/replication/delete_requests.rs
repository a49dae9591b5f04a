//! The DeleteRecords requests that brokers are handling. They tell a deletion from other moves of a log start.

use std::sync::Arc;

use history::topics::name_of;
use protocol::messages::DeleteRecordsRequest;
use protocol::{ApiKey, Offset, TopicPartition};
use runtime::{Fact, WireMessage};

use crate::event::StampedFact;

/// In a request, this offset stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;

/// The requests that were read and not answered, each with the host that read it. A request whose connection was closed
/// stays, because the process may still handle it.
#[derive(Default)]
pub(super) struct DeleteRequests(Vec<(Arc<str>, Arc<WireMessage>)>);

impl DeleteRequests {
    pub(super) fn observe(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageRead(message) if message.frame.api == ApiKey::DeleteRecords && !message.frame.is_answer => {
                self.0.push((Arc::clone(&fact.host), Arc::clone(message)));
            }
            Fact::MessageWritten(message) if message.frame.api == ApiKey::DeleteRecords => {
                if let Some(request) = &message.request {
                    self.0.retain(|(_, open)| !Arc::ptr_eq(open, request));
                }
            }
            _ => {}
        }
    }

    pub(super) fn process_ended(&mut self, host: &str) {
        self.0.retain(|(reader, _)| **reader != *host);
    }

    /// Whether a request asks this host to move the log start of a partition to this offset.
    pub(super) fn ask_for(&self, host: &str, partition: &TopicPartition, start: Offset) -> bool {
        let own = self.0.iter().filter(|(reader, _)| **reader == *host);
        own.filter_map(|(_, request)| request.decode::<DeleteRecordsRequest>())
            .flat_map(|request| &request.topics)
            .filter(|topic| topic.name == name_of(&partition.topic))
            .flat_map(|topic| &topic.partitions)
            .any(|part| part.partition_index == partition.partition && [start.0, HIGH_WATERMARK].contains(&part.offset))
    }
}
