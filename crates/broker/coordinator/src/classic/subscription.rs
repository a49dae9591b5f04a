//! The topics that a classic group reads.

use collections::SortedSet;
use protocol::Str;

use super::embedded::read_subscription;
use super::group::{CONSUMER, Group};

/// The topics to which the members of a classic group of consumers are subscribed; `None` if that is unknown.
pub(crate) fn subscribed_topics(group: &Group) -> Option<SortedSet<Str>> {
    if group.protocol_type.as_deref() != Some(CONSUMER) {
        return None;
    }
    if group.members.is_empty() {
        return Some(SortedSet::new());
    }
    let protocol = group.protocol.as_ref()?;
    let mut topics = SortedSet::new();
    for member in group.members.values() {
        topics.extend(read_subscription(&member.metadata(protocol))?.topics);
    }
    Some(topics)
}

/// Whether a classic group may read a topic of which it should not lose its offsets.
pub(crate) fn subscription(group: &Group) -> impl Fn(&Str) -> bool + use<> {
    let topics = subscribed_topics(group);
    let is_consumer = group.protocol_type.as_deref() == Some(CONSUMER);
    move |topic| topics.as_ref().map_or(is_consumer, |topics| topics.contains(topic))
}
