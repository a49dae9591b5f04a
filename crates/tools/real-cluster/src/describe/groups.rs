//! Follows the consumer groups of a cluster: their members, and the instants at which their offsets change.

use std::time::Duration;

use collections::{SortedMap, SortedSet, StableSort};
use protocol::messages::consumer_group_describe_response::DescribedGroup as ModernGroup;
use protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use protocol::messages::share_group_describe_response::DescribedGroup as ShareGroup;
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerProtocolAssignment, ConsumerProtocolSubscription, DescribeGroupsRequest,
    ListGroupsRequest, OffsetFetchRequest, OffsetFetchResponse, ShareGroupDescribeRequest,
};
use protocol::versioned;

use super::brokers::{Addressed, Brokers};
use super::logs::{self, ByLeader, Listed, partition};
use super::observed::{Commit, Group, Member, Membership, Partition, Track, Unread};

/// What a broker says about a group that it coordinates.
#[derive(Clone, Copy, Default)]
pub struct Listing {
    coordinator: i32,
    is_modern: bool,
    is_share: bool,
    /// Whether its members can be described. Those of Kafka Streams' own protocol only have offsets.
    has_members: bool,
}

#[derive(Default)]
pub struct Listings {
    pub consumers: SortedMap<String, Listing>,
    /// The groups that consume nothing, like those of Connect's workers.
    pub others: SortedSet<String>,
    pub failure: Option<Unread>,
}

pub async fn list(brokers: &Brokers<'_>) -> Listings {
    let to_each = |broker| Addressed { broker, request: ListGroupsRequest::default() };
    let requests: Vec<_> = brokers.ids().into_iter().map(to_each).collect();
    let mut all = Listings::default();
    for reply in brokers.ask_all(&requests).await {
        let response = match reply.response.and_then(|it| Unread::check(it.error_code).map(|()| it)) {
            Ok(response) => response,
            Err(why) => {
                all.failure = Some(why);
                continue;
            }
        };
        for group in &response.groups {
            let name = group.group_id.to_string();
            if matches!(group.protocol_type.as_str(), "consumer" | "share" | "streams" | "") {
                let is_modern = group.group_type.eq_ignore_ascii_case("consumer");
                let is_share = group.protocol_type.as_str() == "share";
                let has_members = is_share || group.protocol_type.as_str() == "consumer";
                all.consumers.insert(name, Listing { coordinator: reply.broker, is_modern, is_share, has_members });
            } else {
                all.others.insert(name);
            }
        }
    }
    all
}

/// A group during the watch.
pub struct WatchedGroup {
    pub group: Group,
    listing: Listing,
    /// Why its members were never described.
    pub undescribed: Option<Unread>,
    committed: Option<SortedMap<Partition, i64>>,
    /// The partitions of the last tracks of the group, in their order. `None` stands for all.
    owners: Vec<Option<SortedSet<Partition>>>,
    /// When its members were last seen to have these partitions.
    confirmed: Duration,
    has_new_tracks: bool,
}

impl WatchedGroup {
    pub fn new(name: String, listing: Listing) -> Self {
        let mut followed = Self {
            group: Group { name, is_share: listing.is_share, no_offsets: Some(Unread::NoResponse), ..Group::default() },
            listing,
            undescribed: if listing.has_members { Some(Unread::NoResponse) } else { None },
            committed: None,
            owners: Vec::new(),
            confirmed: Duration::ZERO,
            has_new_tracks: false,
        };
        followed.begin_tracks(vec![None]);
        followed
    }

    fn begin_tracks(&mut self, owners: Vec<Option<SortedSet<Partition>>>) {
        for track in self.group.tracks.iter_mut().filter(|track| track.is_current) {
            // The rebalance was at some time since then.
            track.commits.retain(|commit| commit.at <= self.confirmed);
            track.is_current = false;
        }
        self.group.tracks.extend(owners.iter().map(|_| Track { is_current: true, ..Track::default() }));
        self.owners = owners;
        self.has_new_tracks = true;
    }

    pub(crate) fn note_members(&mut self, at: Duration, mut membership: Membership) {
        let mut owned: Vec<_> = membership.members.iter().map(|member| member.partitions.clone()).collect();
        owned.retain(|partitions| !partitions.is_empty());
        owned.stable_sort();
        let owners = if membership.members.is_empty() { vec![None] } else { owned.into_iter().map(Some).collect() };
        if owners != self.owners {
            self.begin_tracks(owners);
        }
        self.confirmed = at;
        self.undescribed = None;
        for member in &membership.members {
            self.group.topics.extend(member.topics.iter().cloned());
        }
        if membership.assignor.is_empty() {
            membership.assignor = self.group.membership.assignor.clone();
        }
        // A group whose members leave during the watch is described as it was.
        if !membership.members.is_empty() {
            self.group.membership = membership;
        }
    }

    /// `ends` were read before the offsets.
    pub(crate) fn note_offsets(
        &mut self,
        at: Duration,
        now: SortedMap<Partition, i64>,
        end_of: impl Fn(&Partition) -> Option<i64>,
    ) {
        self.group.no_offsets = None;
        // Old offsets of a topic say nothing about what its members read now.
        if self.group.topics.is_empty() {
            self.group.topics.extend(now.keys().map(|partition| partition.topic.clone()));
        }
        let before = self.committed.take().unwrap_or_default();
        let first = self.group.tracks.len() - self.owners.len();
        for (track, owned) in self.group.tracks[first..].iter_mut().zip(&self.owners) {
            let partitions: Vec<&Partition> = match owned {
                Some(owned) => owned.iter().collect(),
                None => now.keys().collect(),
            };
            let mut done = 0;
            let mut is_known = true;
            let mut lag = 0;
            for partition in partitions {
                let Some(offset) = now.get(partition) else { continue };
                match before.get(partition) {
                    Some(former) if former <= offset => done += offset - former,
                    _ => is_known = false,
                }
                if let Some(end) = end_of(partition) {
                    lag += (end - offset).max(0);
                }
            }
            if self.has_new_tracks {
                track.first_lag = lag;
            } else if done > 0 || !is_known {
                track.commits.push(Commit { at, done: is_known.then_some(done), lag });
            }
        }
        self.has_new_tracks = false;
        self.committed = Some(now);
    }

    /// The next reading is the first one of its tracks.
    pub const fn begin(&mut self) {
        self.has_new_tracks = true;
    }
}

/// Learns where the groups are now, and which members they have.
pub async fn describe(brokers: &Brokers<'_>, listings: &Listings, groups: &mut [WatchedGroup]) {
    let mut classic = Vec::new();
    let mut modern = Vec::new();
    let mut share = Vec::new();
    for followed in groups.iter_mut() {
        if let Some(listing) = listings.consumers.get(&followed.group.name) {
            followed.listing = *listing;
        }
        let Listing { coordinator: broker, is_modern, is_share, has_members } = followed.listing;
        let names = vec![followed.group.name.as_str().into()];
        if is_modern {
            modern.push(Addressed {
                broker,
                request: ConsumerGroupDescribeRequest { group_ids: names, ..Default::default() },
            });
        } else if is_share {
            let request = ShareGroupDescribeRequest { group_ids: names, ..Default::default() };
            share.push(Addressed { broker, request });
        } else if has_members {
            classic.push(Addressed { broker, request: DescribeGroupsRequest { groups: names, ..Default::default() } });
        }
    }
    let mut classic = brokers.ask_all(&classic).await.into_iter();
    let mut modern = brokers.ask_all(&modern).await.into_iter();
    let mut share = brokers.ask_all(&share).await.into_iter();
    for followed in groups {
        let described = if followed.listing.is_modern {
            modern.next().map(|reply| reply.response.and_then(|it| of_modern(it.groups.first())))
        } else if followed.listing.is_share {
            share.next().map(|reply| reply.response.and_then(|it| of_share(it.groups.first())))
        } else if followed.listing.has_members {
            classic.next().map(|reply| reply.response.and_then(|it| of_classic(it.groups.first())))
        } else {
            None
        };
        match described {
            Some(Ok(membership)) => followed.note_members(brokers.now(), membership),
            Some(Err(why)) if followed.undescribed.is_some() => followed.undescribed = Some(why),
            _ => {}
        }
    }
}

fn of_classic(group: Option<&ClassicGroup>) -> Result<Membership, Unread> {
    let group = group.ok_or(Unread::NoResponse)?;
    Unread::check(group.error_code)?;
    let mut members = Vec::new();
    for described in &group.members {
        let mut member = Member { is_static: described.group_instance_id.is_some(), ..Member::default() };
        // Both are empty during a rebalance.
        if let Ok(subscription) = versioned::read_known::<ConsumerProtocolSubscription>(&described.member_metadata) {
            member.topics.extend(subscription.topics.iter().map(ToString::to_string));
        }
        if let Ok(assignment) = versioned::read_known::<ConsumerProtocolAssignment>(&described.member_assignment) {
            for topic in &assignment.assigned_partitions {
                member.partitions.extend(topic.partitions.iter().map(|index| partition(&topic.topic, *index)));
            }
        }
        members.push(member);
    }
    Ok(Membership { members, is_modern: false, assignor: group.protocol_data.to_string() })
}

fn of_modern(group: Option<&ModernGroup>) -> Result<Membership, Unread> {
    let group = group.ok_or(Unread::NoResponse)?;
    Unread::check(group.error_code)?;
    let mut members = Vec::new();
    for described in &group.members {
        let mut member = Member { is_static: described.instance_id.is_some(), ..Member::default() };
        member.topics.extend(described.subscribed_topic_names.iter().map(ToString::to_string));
        for topic in &described.assignment.topic_partitions {
            // It may subscribe by a pattern.
            member.topics.insert(topic.topic_name.to_string());
            member.partitions.extend(topic.partitions.iter().map(|index| partition(&topic.topic_name, *index)));
        }
        members.push(member);
    }
    Ok(Membership { members, is_modern: true, assignor: group.assignor_name.to_string() })
}

fn of_share(group: Option<&ShareGroup>) -> Result<Membership, Unread> {
    let group = group.ok_or(Unread::NoResponse)?;
    Unread::check(group.error_code)?;

    let mut members = Vec::new();
    for described in &group.members {
        let topics = described.subscribed_topic_names.iter().map(ToString::to_string).collect();
        members.push(Member { topics, ..Member::default() });
    }
    Ok(Membership { members, ..Membership::default() })
}

/// Reads the ends of the groups' topics, and then their offsets.
pub async fn read_offsets(brokers: &Brokers<'_>, groups: &mut [WatchedGroup]) {
    let mut groups: Vec<&mut WatchedGroup> = groups.iter_mut().filter(|it| !it.group.is_share).collect();
    let topics: SortedSet<&str> = groups.iter().flat_map(|it| &it.group.topics).map(String::as_str).collect();
    let partitions = ByLeader::of(brokers, |topic, _| topics.contains(topic));
    let ends: SortedMap<Partition, Listed> = logs::offsets(brokers, &partitions, logs::END).await;
    let mut requests = Vec::new();
    for followed in &groups {
        let request =
            OffsetFetchRequest { group_id: followed.group.name.as_str().into(), topics: None, ..Default::default() };
        requests.push(Addressed { broker: followed.listing.coordinator, request });
    }
    for (followed, reply) in groups.iter_mut().zip(brokers.ask_all(&requests).await) {
        match reply.response.and_then(|response| committed(&response)) {
            Ok(offsets) => followed.note_offsets(reply.at, offsets, |it| ends.get(it).map(|end| end.offset)),
            Err(why) if followed.group.no_offsets.is_some() => followed.group.no_offsets = Some(why),
            // What it commits meanwhile has no instant.
            Err(_) => followed.committed = None,
        }
    }
}

fn committed(response: &OffsetFetchResponse) -> Result<SortedMap<Partition, i64>, Unread> {
    Unread::check(response.error_code)?;
    let mut offsets = SortedMap::new();
    for topic in &response.topics {
        for it in topic.partitions.iter().filter(|it| it.error_code == 0 && it.committed_offset >= 0) {
            offsets.insert(partition(&topic.name, it.partition_index), it.committed_offset);
        }
    }
    Ok(offsets)
}
