//! When the members of a group owned their partitions for certain.
//!
//! A member certainly owns a partition from the time at which it hears of it until it gives it up or leaves, or until
//! its session ends: that is a session after it sent the last request that the coordinator answered as to a member.
//! What it does after that is its own affair. The group cannot know of it.
//!
//! A coordinator that was replaced and does not know it yet still answers heartbeats. The new one may have removed the
//! member meanwhile, as in Kafka. So a response proves something only if the coordinator wrote into the group's log for
//! it and no election lost that record, or if there was no other coordinator.

use std::time::Duration;

use collections::{SortedMap, StableSort};
use history::{ClientId, CommitOutcome, GroupAct, GroupFacts, GroupStep};
use protocol::run_time::Time;

/// The time in which a member certainly owned a partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ownership {
    /// When the owner sent the request that proved its membership at the beginning.
    pub granted_at: Time,
    pub from: Time,
    pub until: Time,
    /// When the owner's last session began.
    pub heard_at: Time,
    pub owner: ClientId,
    pub epoch: i32,
}

/// When each client was a member for certain.
pub(super) struct Membership<'a> {
    facts: &'a GroupFacts,
    /// Whether commits go where heartbeats go. Those of a transaction have a connection of their own.
    commits_prove: bool,
    /// By client: the first time that the group's log proves under the latest coordinator of which it proves any.
    proven: SortedMap<ClientId, Time>,
    /// By client: the last heartbeat of a member. A commit only proves which coordinator hears them: with KIP-848
    /// it does not prolong the session.
    heard: SortedMap<ClientId, Time>,
}

impl<'a> Membership<'a> {
    pub const fn new(facts: &'a GroupFacts, commits_prove: bool) -> Self {
        Self { facts, commits_prove, proven: SortedMap::new(), heard: SortedMap::new() }
    }

    /// The last time at which the client of this step was a member for certain.
    fn until(&mut self, step: &GroupStep) -> Time {
        let client = step.client_id();
        let heard_at = Time(step.heard_ns);
        let proven = self.proven.entry(client).or_default();
        let sole = &self.facts.sole_coordinator;
        let sole = sole[..sole.partition_point(|time| time.start <= step.heard_ns)].last();
        let is_sole = sole.is_some_and(|time| step.at_ns < time.end);
        let proof = match &step.what {
            GroupAct::Assigned { .. } => heard_at,
            GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } if self.commits_prove => Time(*sent_ns),
            _ if is_sole => heard_at,
            _ => Time::ZERO,
        };
        if let GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } = &step.what
            && !self.commits_prove
            && self.facts.two_coordinators.iter().any(|time| time.contains(sent_ns) && time.contains(&step.heard_ns))
        {
            instrument::sometimes!("transactional_commit_with_two_coordinators");
        }
        let changes = || self.facts.new_coordinators.iter().copied().map(Time);
        if changes().any(|at| *proven < at && at <= proof) {
            *proven = proof;
        }
        // Later heartbeats may have been answered by the coordinator that was replaced then, or by one that was still
        // loading, which accepts those of any member, as in Kafka.
        let replaced = changes().find(|at| at > proven).unwrap_or(Time::NEVER);
        let heard = self.heard.entry(client).or_default();
        // A member may also return to a former coordinator after it has reached the present one.
        let is_proven = proof == heard_at && !self.facts.rollbacks.iter().any(|it| it.took(proof.0, step.at_ns));
        let is_doubtful = !is_proven && self.facts.two_coordinators.iter().any(|time| time.contains(&step.heard_ns));
        if is_doubtful && heard_at > *heard && (*proven..=replaced).contains(&heard_at) {
            instrument::sometimes!("heartbeat_with_two_coordinators");
        }
        if (*proven..=replaced).contains(&heard_at) && !is_doubtful {
            *heard = (*heard).max(heard_at);
        }
        *heard
    }
}

/// The ownerships of each partition of a group that have ended, and those that last.
#[derive(Default)]
pub(super) struct Ownerships {
    ended: SortedMap<u32, Vec<Ownership>>,
    pub present: SortedMap<(u32, ClientId), Ownership>,
}

impl Ownerships {
    pub fn of(steps: &[&GroupStep], session: Duration, ended_at: Time, mut membership: Membership<'_>) -> Self {
        let mut ownerships = Self::default();
        for step in steps {
            let owner = step.client_id();
            // What an earlier process had ends before this one is heard.
            let heard_at = membership.until(step);
            let until = Time(step.at_ns).min(heard_at + session);
            match &step.what {
                GroupAct::Started | GroupAct::Left => {
                    let had = ownerships.present.keys().filter(|(_, it)| *it == owner).map(|(partition, _)| *partition);
                    for partition in had.collect::<Vec<_>>() {
                        ownerships.end(partition, owner, heard_at, until);
                    }
                }
                GroupAct::Assigned { partitions, .. } => {
                    for (partition, _) in partitions {
                        // It may have come back to the same member.
                        ownerships.end(*partition, owner, heard_at, until);
                        let ownership = Ownership {
                            granted_at: Time(step.heard_ns),
                            from: Time(step.at_ns),
                            until: Time::NEVER,
                            heard_at,
                            owner,
                            epoch: step.epoch,
                        };
                        ownerships.present.insert((*partition, owner), ownership);
                    }
                }
                GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                    for partition in list {
                        ownerships.end(*partition, owner, heard_at, until);
                    }
                }
                GroupAct::Committed { .. } | GroupAct::Heard | GroupAct::Failed(_) => {}
            }
        }
        for ((_, owner), ownership) in &mut ownerships.present {
            ownership.heard_at = membership.heard[owner];
            ownership.until = ended_at.min(ownership.heard_at + session);
        }
        ownerships
    }

    fn end(&mut self, partition: u32, owner: ClientId, heard_at: Time, until: Time) {
        if let Some(ownership) = self.present.remove(&(partition, owner)) {
            self.ended.entry(partition).or_default().push(Ownership { until, heard_at, ..ownership });
        }
    }

    /// Two members that owned a partition at the same time.
    pub fn overlaps(mut self) -> Vec<Overlap> {
        for ((partition, _), ownership) in std::mem::take(&mut self.present) {
            self.ended.entry(partition).or_default().push(ownership);
        }
        let mut found = Vec::new();
        for (partition, mut list) in self.ended {
            // A member that hears of a partition only after its session never owned it for certain.
            list.retain(|ownership| ownership.from <= ownership.until);
            list.stable_sort_by_key(|ownership| ownership.from);
            let mut longest: Option<Ownership> = None;
            for ownership in list {
                if let Some(before) = longest
                    && before.owner != ownership.owner
                    && ownership.from < before.until
                {
                    found.push(Overlap { partition, first: before, second: ownership });
                }
                if longest.is_none_or(|longest| ownership.until >= longest.until) {
                    longest = Some(ownership);
                }
            }
        }
        found
    }
}

/// Two members owned a partition at the same time.
pub(super) struct Overlap {
    pub partition: u32,
    pub first: Ownership,
    pub second: Ownership,
}
