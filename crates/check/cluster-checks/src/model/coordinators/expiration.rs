//! Kafka's rules for when an offset, a group and a transactional id expire.

use collections::SortedSet;
use protocol::messages::{
    ConsumerGroupMemberMetadataValue, ConsumerGroupRegularExpressionValue, GroupMetadataValue, OffsetCommitValue,
    TransactionLogValue,
};
use protocol::{Bytes, Decoder, Str};

use crate::model::coordinators::codes::transaction_status::{COMPLETE_ABORT, COMPLETE_COMMIT, EMPTY};
use crate::model::coordinators::table::{CoordinatorKey, KeyItem, RecordTable, decode_value};

/// The value of a timestamp field that is not set.
const NO_TIMESTAMP: i64 = -1;

/// When an item is due to expire, or why it must not expire.
pub enum Expiration {
    /// The item is due from this wall clock time on, in ms.
    At(i64),
    /// The item must be kept, for this reason.
    Retained(&'static str),
}

/// What the expiry of a group and of its offsets depends on.
#[derive(Default)]
pub struct GroupExpiryState {
    pub is_rebalancing: bool,
    /// Whether the group has a record other than committed offsets.
    pub exists: bool,
    has_members: bool,
    has_offsets: bool,
    /// The topics to which members are subscribed.
    subscribed: SortedSet<Str>,
    /// Whether a member's subscription cannot be read, so that it may cover any topic.
    has_unknown_subscription: bool,
    /// When a classic group lost its last member.
    empty_since: Option<i64>,
}

impl GroupExpiryState {
    /// Derives the state from the group's records. The caller supplies `is_rebalancing`, because a classic group writes
    /// no record while it rebalances.
    pub(crate) fn from_table(table: &RecordTable, name: &Str, is_rebalancing: bool) -> Self {
        let mut group = Self { is_rebalancing, has_offsets: table.has_pending_offset(name), ..Self::default() };
        for (item, bytes) in table.entries_of(name) {
            match item {
                KeyItem::ClassicGroup => group.apply_classic_record(&decode_value(bytes).unwrap_or_default()),
                KeyItem::GroupEpoch => group.exists = true,
                KeyItem::Member(_) => {
                    let member: ConsumerGroupMemberMetadataValue = decode_value(bytes).unwrap_or_default();
                    let matched = member.subscribed_topic_regex.and_then(|regex| {
                        table.get::<ConsumerGroupRegularExpressionValue>(&CoordinatorKey::new(
                            name,
                            KeyItem::Regex(regex),
                        ))
                    });
                    group.subscribed.extend(member.subscribed_topic_names);
                    group.subscribed.extend(matched.into_iter().flat_map(|matched| matched.topics));
                    group.exists = true;
                    group.has_members = true;
                }
                // Offsets sort after all other keys of a group, so nothing else follows.
                KeyItem::Offset(_) => {
                    group.has_offsets = true;
                    break;
                }
                _ => {}
            }
        }
        group
    }

    fn apply_classic_record(&mut self, record: &GroupMetadataValue) {
        self.exists = true;
        self.has_members = !record.members.is_empty();
        let had_members = !record.protocol_type.is_empty() && !self.has_members;
        self.empty_since = Some(record.current_state_timestamp).filter(|at| had_members && *at != NO_TIMESTAMP);
        for member in &record.members {
            match parse_subscription(&member.subscription) {
                Some(topics) if record.protocol_type == "consumer" => self.subscribed.extend(topics),
                _ => self.has_unknown_subscription = true,
            }
        }
    }
}

/// Parses the topics in a classic member's subscription. They follow a version of two bytes.
fn parse_subscription(bytes: &Bytes) -> Option<Vec<Str>> {
    let mut input = Decoder::from(bytes.clone());
    input.i16().ok()?;
    (0..input.i32().ok()?).map(|_| input.string(false).ok()).collect()
}

/// When a key expires. Returns `None` if the table lacks the key, or if keys of this kind do not expire by themselves.
pub(crate) fn expiration_of(
    table: &RecordTable,
    group: &GroupExpiryState,
    key: &CoordinatorKey,
    lifetime_ms: i64,
) -> Option<Expiration> {
    Some(match &key.item {
        KeyItem::Transaction => {
            let state: TransactionLogValue = table.get(key)?;
            match state.transaction_status {
                EMPTY | COMPLETE_COMMIT | COMPLETE_ABORT => {
                    Expiration::At(state.transaction_last_update_timestamp_ms.saturating_add(lifetime_ms))
                }
                _ => Expiration::Retained("its transaction is not complete"),
            }
        }
        KeyItem::Offset(_) | KeyItem::ClassicGroup | KeyItem::GroupEpoch if group.is_rebalancing => {
            Expiration::Retained("the group is rebalancing")
        }
        KeyItem::Offset(_) if table.pending_values(key).next().is_some() => {
            Expiration::Retained("an open transaction has a pending commit for it")
        }
        KeyItem::Offset(partition) if group.has_unknown_subscription || group.subscribed.contains(&partition.topic) => {
            Expiration::Retained("a member is subscribed to its topic")
        }
        KeyItem::Offset(_) => {
            let offset: OffsetCommitValue = table.get(key)?;
            Expiration::At(match offset.expire_timestamp {
                NO_TIMESTAMP => group.empty_since.unwrap_or(offset.commit_timestamp).saturating_add(lifetime_ms),
                explicit_timestamp => explicit_timestamp,
            })
        }
        KeyItem::ClassicGroup | KeyItem::GroupEpoch if group.has_members => {
            Expiration::Retained("the group has members")
        }
        KeyItem::ClassicGroup | KeyItem::GroupEpoch if group.has_offsets => {
            Expiration::Retained("the group has offsets")
        }
        KeyItem::ClassicGroup | KeyItem::GroupEpoch => Expiration::At(i64::MIN),
        _ => return None,
    })
}
