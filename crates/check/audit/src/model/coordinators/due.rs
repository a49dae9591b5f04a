//! Kafka's rules for when an offset, a group and a transactional id expire.

use collections::SortedSet;
use protocol::messages::{
    ConsumerGroupMemberMetadataValue, ConsumerGroupRegularExpressionValue, GroupMetadataValue, OffsetCommitValue,
    TransactionLogValue,
};
use protocol::{Bytes, Decoder, Str};

use crate::model::coordinators::table::{Item, Key, Table, value};

/// The time on the wall clock from which on something is due to expire, or why it has to stay.
pub enum Due {
    /// In milliseconds of the wall clock.
    At(i64),
    Stays(&'static str),
}

/// What the expiry of a group and of its offsets depends on.
#[derive(Default)]
pub struct Group {
    pub is_rebalancing: bool,
    /// Whether it has a record besides its offsets.
    pub exists: bool,
    has_members: bool,
    has_offsets: bool,
    subscribed: SortedSet<Str>,
    /// Whether it has members whose topics are unknown.
    may_read_all: bool,
    /// When a classic group lost its last member.
    empty_since: Option<i64>,
}

impl Group {
    /// A classic group writes no record while it rebalances.
    pub fn of(table: &Table, name: &Str, is_rebalancing: bool) -> Self {
        let mut group = Self { is_rebalancing, has_offsets: table.has_undecided(name), ..Self::default() };
        for (item, bytes) in table.of(name) {
            match item {
                Item::Classic => group.take_classic(&value(bytes).unwrap_or_default()),
                Item::Epoch => group.exists = true,
                Item::Member(_) => {
                    let member: ConsumerGroupMemberMetadataValue = value(bytes).unwrap_or_default();
                    let matched = member.subscribed_topic_regex.and_then(|regex| {
                        table.get::<ConsumerGroupRegularExpressionValue>(&Key::new(name, Item::Regex(regex)))
                    });
                    group.subscribed.extend(member.subscribed_topic_names);
                    group.subscribed.extend(matched.into_iter().flat_map(|matched| matched.topics));
                    group.exists = true;
                    group.has_members = true;
                }
                // The offsets come last.
                Item::Offset(_) => {
                    group.has_offsets = true;
                    break;
                }
                _ => {}
            }
        }
        group
    }

    fn take_classic(&mut self, record: &GroupMetadataValue) {
        self.exists = true;
        self.has_members = !record.members.is_empty();
        let had_members = !record.protocol_type.is_empty() && !self.has_members;
        self.empty_since = Some(record.current_state_timestamp).filter(|at| had_members && *at != -1);
        for member in &record.members {
            match subscription(&member.subscription) {
                Some(topics) if record.protocol_type == "consumer" => self.subscribed.extend(topics),
                _ => self.may_read_all = true,
            }
        }
    }
}

/// The topics in the subscription of a classic member, which follow its version.
fn subscription(bytes: &Bytes) -> Option<Vec<Str>> {
    let mut input = Decoder::from(bytes.clone());
    input.i16().ok()?;
    (0..input.i32().ok()?).map(|_| input.string(false).ok()).collect()
}

/// `None` if the table lacks the key, or if such keys do not expire by themselves.
pub fn due(table: &Table, group: &Group, key: &Key, lifetime_ms: i64) -> Option<Due> {
    Some(match &key.item {
        Item::Transaction => {
            let state: TransactionLogValue = table.get(key)?;
            match state.transaction_status {
                0 | 4 | 5 => Due::At(state.transaction_last_update_timestamp_ms.saturating_add(lifetime_ms)),
                _ => Due::Stays("its transaction is not complete"),
            }
        }
        Item::Offset(_) | Item::Classic | Item::Epoch if group.is_rebalancing => Due::Stays("the group is rebalancing"),
        Item::Offset(_) if table.undecided(key).next().is_some() => {
            Due::Stays("an open transaction has a pending commit for it")
        }
        Item::Offset(partition) if group.may_read_all || group.subscribed.contains(&partition.topic) => {
            Due::Stays("a member is subscribed to its topic")
        }
        Item::Offset(_) => {
            let offset: OffsetCommitValue = table.get(key)?;
            Due::At(match offset.expire_timestamp {
                -1 => group.empty_since.unwrap_or(offset.commit_timestamp).saturating_add(lifetime_ms),
                chosen => chosen,
            })
        }
        Item::Classic | Item::Epoch if group.has_members => Due::Stays("the group has members"),
        Item::Classic | Item::Epoch if group.has_offsets => Due::Stays("the group has offsets"),
        Item::Classic | Item::Epoch => Due::At(i64::MIN),
        _ => return None,
    })
}
