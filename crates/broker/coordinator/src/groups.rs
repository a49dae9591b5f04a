//! Requests of administrators about groups of both kinds, and the deletion of groups.

use collections::SortedSet;
use instrument::inject;
use protocol::messages::GroupMetadataValue;
use protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use protocol::messages::list_groups_response::ListedGroup;
use protocol::{Bytes, ErrorCode, GroupState, Str};

use crate::classic::subscription::subscribed_topics;
use crate::classic::{CONSUMER, Group, Phase};
use crate::machine::Coordinator;
use crate::offsets::delete::keys_of;
use crate::offsets::expire::{Since, expire};
use crate::record::{OffsetKey, Record};
use crate::share_groups::describe::list as list_share_groups;

/// What a list of groups says about one.
pub(crate) struct Entry {
    pub name: Str,
    pub state: GroupState,
    /// Whether the coordinator assigns its partitions (KIP-848).
    pub is_consumer: bool,
    pub protocol: Str,
}

impl Coordinator {
    /// The names of all groups: those with members or epochs, and those that only have offsets.
    pub(crate) fn names(&self) -> SortedSet<Str> {
        let state = &self.core.state;
        let mut names: SortedSet<Str> = state.classic.iter().map(|(name, _)| name.clone()).collect();
        names.extend(self.consumer.all.keys().cloned());
        let mut next = OffsetKey::first(Str::EMPTY);
        while let Some((key, _)) = state.offsets.range(next..).next() {
            names.insert(key.group.clone());
            // No topic name is behind this one.
            next = OffsetKey { group: key.group.clone(), topic: Str::from_static("\u{10ffff}"), partition: i32::MAX };
        }
        names
    }

    /// All groups of which something is committed.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Entry> + '_ {
        let state = &self.core.state;
        let mut names = self.names();
        names.extend(state.classic.range_committed::<Str, _>(..).map(|(name, _)| name.clone()));
        names.extend(state.epochs.range_committed::<Str, _>(..).map(|(name, _)| name.clone()));
        names.into_iter().filter_map(|name| {
            let is_consumer = self.core.state.is_consumer_committed(&name);
            let (state, protocol) = if is_consumer {
                (self.consumer.committed_state(&self.core, &name), Str::from_static(CONSUMER))
            } else if let Some(group) = self.visible_classic(&name) {
                (group.state(), group.protocol_type.clone().unwrap_or_default())
            } else if self.has_committed_records(&name) {
                (GroupState::Empty, Str::EMPTY)
            } else {
                return None;
            };
            Some(Entry { name, state, is_consumer, protocol })
        })
    }

    /// A classic group, which administrators see until its upgrade is committed.
    fn visible_classic(&self, name: &Str) -> Option<&Group> {
        inject!(upgrading_group_unlisted, return self.classic.get(name));
        self.classic.get(name).or_else(|| self.consumer.before_upgrade(&self.core, name))
    }

    /// ListGroups for this coordinator. An empty filter lets all pass.
    pub(crate) fn list(&self, states: &[String], types: &[String]) -> Vec<ListedGroup> {
        let passes =
            |filter: &[String], name: &str| filter.is_empty() || filter.iter().any(|it| it.eq_ignore_ascii_case(name));
        let kind = |entry: &Entry| if entry.is_consumer { "consumer" } else { "classic" };
        let wanted = self.entries().filter(|it| passes(states, it.state.name()) && passes(types, kind(it)));
        let listed = wanted.map(|entry| ListedGroup {
            group_type: Str::from_static(kind(&entry)),
            group_state: Str::from_static(entry.state.name()),
            group_id: entry.name,
            protocol_type: entry.protocol,
            ..Default::default()
        });
        let mut share_groups = list_share_groups(&self.core);
        share_groups.retain(|it| {
            passes(states, &it.group_state) && passes(types, &it.group_type) && !self.exists(&it.group_id)
        });
        listed.chain(share_groups).collect()
    }

    /// Whether offsets of a group, or its classic record, are committed.
    fn has_committed_records(&self, group: &Str) -> bool {
        let offsets = self.core.state.offsets.range(OffsetKey::first(group.clone())..);
        let mut own = offsets.map(|(key, _)| key).take_while(|key| key.group == *group);
        if own.any(|key| self.core.state.offsets.get_committed(key).is_some()) {
            return true;
        }
        inject!(upgrading_group_unlisted, return false);
        self.core.state.classic.get_committed(group).is_some()
    }

    /// DescribeGroups for one group, which must be a classic one.
    pub(crate) fn describe(&self, name: &Str) -> DescribedGroup {
        let described = |state: GroupState| DescribedGroup {
            group_id: name.clone(),
            group_state: Str::from_static(state.name()),
            ..Default::default()
        };
        let is_consumer = self.core.state.is_consumer_committed(name);
        match self.visible_classic(name) {
            Some(group) if !is_consumer => {
                let stable = group.phase == Phase::Stable;
                let protocol = if stable { group.protocol.clone().unwrap_or_default() } else { Str::default() };
                let members = group.members.iter().map(|(id, member)| DescribedGroupMember {
                    member_id: id.clone(),
                    group_instance_id: member.instance.clone(),
                    client_id: member.client_id.clone(),
                    client_host: member.client_host.clone(),
                    member_metadata: if stable { member.metadata(&protocol) } else { Bytes::new() },
                    member_assignment: member.assignment.clone(),
                    ..Default::default()
                });
                DescribedGroup {
                    protocol_type: group.protocol_type.clone().unwrap_or_default(),
                    members: members.collect(),
                    protocol_data: protocol,
                    ..described(group.state())
                }
            }
            None if !is_consumer && self.has_committed_records(name) => described(GroupState::Empty),
            _ => DescribedGroup {
                error_code: ErrorCode::GroupIdNotFound.code(),
                error_message: Some(Str::from(if is_consumer {
                    format!("Group {name} is not a classic group.")
                } else {
                    format!("Group {name} not found.")
                })),
                ..described(GroupState::Dead)
            },
        }
    }

    /// DeleteGroups for one group, which must be empty.
    pub(crate) fn delete(&mut self, name: &Str) -> ErrorCode {
        if !self.exists(name) {
            return ErrorCode::GroupIdNotFound;
        }
        if !self.is_empty(name) {
            return ErrorCode::NonEmptyGroup;
        }
        for key in keys_of(&self.core, name) {
            if !self.core.journal.is_too_large() {
                self.core.write(Record::Offset(key, None));
            }
        }
        self.forget(name);
        ErrorCode::None
    }

    /// Whether there is a group of this name.
    pub(crate) fn exists(&self, name: &Str) -> bool {
        self.classic.contains_key(name) || self.consumer.contains(name) || self.core.state.has_offsets(name)
    }

    fn is_empty(&self, name: &Str) -> bool {
        match self.classic.get(name) {
            Some(group) => group.phase == Phase::Empty,
            None => self.consumer.is_empty(name),
        }
    }

    /// Removes an empty group, without its offsets.
    pub(crate) fn forget(&mut self, name: &Str) {
        self.consumer.remove(&mut self.core, name);
        if self.classic.remove(name).is_some() || self.core.state.classic.contains_key(name) {
            self.core.write(Record::Classic(name.clone(), None));
        }
    }

    /// Removes expired offsets, and the groups that are left without any.
    pub(crate) fn expire_offsets(&mut self) {
        for name in self.names() {
            let Self { core, classic, consumer, .. } = self;
            consumer.remove_orphaned_regexes(core, classic, &name);

            let all_gone = if consumer.contains(&name) {
                expire(core, &name, Since::Commit, |_, topic| consumer.is_subscribed(&name, topic))
            } else {
                let mut expiry = classic.get(&name).map(|group| (since(group, core.state.classic.get(&name)), group));
                inject!(memberless_offsets_never_expire if expiry.is_none(), continue);
                inject!(offsets_expire_in_rebalance if matches!(expiry, Some((None, _))), expiry = None);
                match expiry {
                    None => expire(core, &name, Since::Commit, |_, _| false),
                    Some((Some(since), group)) => {
                        let mut topics = subscribed_topics(group).unwrap_or_default();
                        inject!(active_group_offsets_expire if group.phase == Phase::Stable, topics.clear());
                        expire(core, &name, since, |_, topic| topics.contains(topic))
                    }
                    Some((None, _)) => false,
                }
            };
            if all_gone && self.is_empty(&name) && self.classic.get(&name).is_none_or(|group| group.pending.is_empty())
            {
                self.forget(&name);
                self.consumer.end(&mut self.core, &mut self.classic, &name);
            }
        }
    }
}

/// From when on the offsets of a classic group expire; `None` if they do not.
fn since(group: &Group, record: Option<&std::sync::Arc<GroupMetadataValue>>) -> Option<Since> {
    match (&group.protocol_type, group.phase) {
        (None, _) => Some(Since::Commit),
        // The first versions of the record do not say when the group became empty.
        (Some(_), Phase::Empty) if record.is_some_and(|record| record.current_state_timestamp == -1) => {
            Some(Since::Commit)
        }
        (Some(_), Phase::Empty) => {
            inject!(retention_counts_from_commit, return Some(Since::Commit));
            Some(Since::Empty(group.since))
        }
        (Some(kind), Phase::Stable) if *kind == CONSUMER && subscribed_topics(group).is_some() => Some(Since::Commit),
        _ => None,
    }
}
