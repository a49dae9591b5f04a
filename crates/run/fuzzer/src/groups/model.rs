//! The model of a group: who is certainly a member, who is certainly none, and what each owns.
//!
//! A member is certain while no deadline can have passed at its coordinator: each began after the member had sent a
//! request whose response it knows.

use std::collections::BTreeMap;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history_checks::Rule;
use protocol::run_time::{Time, nanos};
use protocol::{Bytes, Str, TopicPartition};
use runtime::surprise::Excuse;

use crate::plain::Plain;
use crate::verdict::{COMMITTED, IN_MEMORY, PROMPT, Span, Unless, Verdict, demand};

history_checks::rules! {
    INSTANCE_ID_TAKEN = "api-conduct/instance-id-taken",
        "a member joined with a group.instance.id that another member had not released", tags: [Member];
    FORMER_MEMBER_BACK = "api-conduct/former-member-back",
        "a member that had left or been replaced reappeared in its group", tags: [Member];
    MEMBER_LOST_PLACE = "api-conduct/member-lost-place",
        "a member was evicted although it met all its timeouts", tags: [Member];
    WAITING_MEMBER_LOST_PLACE = "api-conduct/waiting-member-lost-place",
        "a member was evicted while its request was waiting at the coordinator", tags: [Member];
    GROUP_TAKEN_FOR_EMPTY = "api-conduct/group-taken-for-empty",
        "a group that has a member was treated as empty", tags: [Group];
    GROUP_NOT_EMPTY = "api-conduct/group-not-empty",
        "a group is not empty although all its members have left", tags: [Group];
    SUBSCRIBED_OFFSET_DELETED = "api-conduct/subscribed-offset-deleted",
        "OffsetDelete succeeded for a topic that a member subscribes to", tags: [Member, Offsets];
    MEMBER_NOT_DESCRIBED = "api-conduct/member-not-described", "a group description omits a member", tags: [Group];
    OTHER_ASSIGNMENT = "api-conduct/other-assignment",
        "SyncGroup returned a different assignment than the group leader sent", tags: [Member];
    UNSUBSCRIBED_TOPIC = "api-conduct/unsubscribed-topic",
        "a member was assigned a topic that it does not subscribe to", tags: [Member];
    PARTITION_STILL_OWNED = "api-conduct/partition-still-owned",
        "a member was assigned a partition that another member still owns", tags: [Member];
    ENDLESS_REBALANCE = "api-conduct/endless-rebalance",
        "a group kept rebalancing although nothing had changed", tags: [Group];
    PARTITION_WITHOUT_OWNER = "api-conduct/partition-without-owner",
        "a stable group left a partition unassigned", tags: [Group];
    UNEVEN_ASSIGNMENT = "api-conduct/uneven-assignment", "a stable group has an unbalanced assignment", tags: [Group];
}

pub type Partitions = SortedSet<TopicPartition>;

/// What every instance id has in it.
pub(crate) const INSTANCE: &str = "instance";

/// After so many heartbeats of each member without a disturbance, a group has settled.
pub const ROUNDS: u32 = 7;

/// A member must be removed.
#[derive(Clone, Copy, Debug)]
pub struct Removal {
    /// By this time.
    pub due: Time,
    /// When it sent the request that showed this.
    pub since: Time,
    /// What is reported if it stays.
    pub rule: &'static Rule,
    /// Whether its session ends, and not the wait for its join, sync or revocation.
    pub is_of_session: bool,
}

/// A member that its coordinator has admitted.
#[derive(Clone, Default, Debug)]
pub struct Membership {
    /// Its member id, which [`GroupModel::admit`] sets.
    pub id: Str,
    pub instance: Option<Str>,
    pub is_classic: bool,
    pub session: Duration,
    pub rebalance: Duration,
    /// Its first request, or the one that put it into the log.
    pub admitted: Span,
    /// Whether the log has it, so that it outlives a failover.
    pub is_durable: bool,
    /// Its session began no earlier.
    pub renewed: Time,
    /// No wait for its join, sync or revocation began earlier.
    pub unhurried: Time,
    /// Whether it has sent something that may have removed it.
    pub is_doubtful: bool,
    pub due: Option<Removal>,
    pub topics: SortedSet<Str>,
    /// Since when the coordinator certainly knows these topics by their names.
    pub subscribed: Option<Time>,
    /// Whether it has the assignment of a former member with its instance id, which may have had other topics.
    pub has_inherited: bool,
    pub owned: Partitions,
    /// Its heartbeats since the last disturbance, and whether the last one demanded something of it.
    pub rounds: u32,
    pub is_hurried: bool,
}

impl Membership {
    fn is_certain_at(&self, time: Time) -> bool {
        !self.is_doubtful && time < (self.renewed + self.session).min(self.unhurried + self.rebalance)
    }

    /// Adds what may have taken its place away by `seen`.
    pub(crate) fn unless_moved(&self, seen: Time, verdict: Verdict) -> Verdict {
        let moved = if self.is_durable { &[Excuse::FormerLeaderEarlier] } else { IN_MEMORY };
        // The member may have hung up before the response to its JoinGroup, or may not have read it yet.
        let unheard = Excuse::turned_away(&self.id);
        let early = |from: Time, timeout: Duration| Excuse::FastTimer {
            from_ns: from.0,
            due_ns: (from + timeout).0,
            seen_ns: seen.0,
        };
        let removed = [early(self.renewed, self.session), early(self.unhurried, self.rebalance), unheard];
        verdict.unless(COMMITTED, self.admitted.sent).or_after(moved).or_after(&removed)
    }
}

#[derive(Default)]
pub struct GroupModel {
    pub members: SortedMap<Str, Membership>,
    /// The ids that have left or were replaced: the request that proves it, and whether the log has that.
    gone: SortedMap<Str, (Span, bool)>,
    /// Of each classic member that has left since the group was settled or empty: when, and its session timeout.
    unwritten: Vec<(Time, Duration)>,
    /// What leaders have given to a member, or to its instance, in a generation.
    given: SortedMap<(i32, Str), Vec<Bytes>>,
    /// The instance id of each static member that was admitted.
    instances: BTreeMap<Str, Str>,
    /// Whether members of the classic protocol, and of the other one, have come since the group was last deserted.
    protocols: SortedSet<bool>,
    /// When a member of KIP-848 last came.
    consumer_came: Option<Time>,
    /// How many members are on their way in.
    pub entering: u32,
    /// The number of partitions of each topic, as far as the coordinator certainly knows them.
    pub partitions: SortedMap<Str, i32>,
    /// The last disturbance, and how long its consequences may last.
    disturbed: Time,
    hold: Duration,
    /// Whether the group has settled since.
    pub is_settled: bool,
    /// When the group may last have got a member of which nobody knows, and how long one coordinator keeps it.
    unknown_member: Option<(Time, Duration)>,
    /// Whether a topic may have a partition that is not in `partitions`.
    pub is_growing: bool,
    /// Whether the members are to leave.
    pub is_dissolved: bool,
}

impl GroupModel {
    pub fn is_mixed(&self) -> bool {
        self.protocols.len() > 1
    }

    /// Something has happened that may begin a rebalance, or delay one, for `hold` more. A rebalance may renew the
    /// session of a member that is away, so a hold that is not over begins again.
    pub fn disturb(&mut self, now: Time, hold: Duration) {
        self.hold = if now < self.disturbed + self.hold { self.hold.max(hold) } else { hold };
        self.disturbed = now;
        self.is_settled = false;
        for membership in self.members.values_mut() {
            membership.rounds = 0;
        }
    }

    /// The group may have a member of which nobody knows, for `hold` more.
    pub(crate) fn note_unknown_member(&mut self, now: Time, hold: Duration) {
        self.unknown_member = Some((now, hold));
        self.disturb(now, hold);
    }

    pub fn enter(&mut self, is_classic: bool, now: Time) {
        self.protocols.insert(is_classic);
        if !is_classic {
            self.consumer_came = Some(now);
        }
        self.entering += 1;
        self.disturb(now, Duration::ZERO);
    }

    /// A member has joined. It replaces the one that had its instance id.
    pub fn admit(&mut self, id: &Str, membership: Membership) -> Verdict {
        let is_replaced = |other: &Str, old: &Membership| {
            other != id && old.instance.is_some() && old.instance == membership.instance
        };
        let replaced = self.members.iter().find(|(other, old)| is_replaced(other, old)).map(|(other, _)| other.clone());
        if let Some((other, old)) = replaced.and_then(|other| self.members.remove_entry(&other)) {
            let is_held = !old.is_classic && !membership.is_classic && old.is_certain_at(membership.admitted.heard);
            let verdict = demand(
                !is_held,
                INSTANCE_ID_TAKEN,
                format_args!("UNRELEASED_INSTANCE_ID, because {other} holds the instance id"),
            );
            old.unless_moved(membership.admitted.heard, verdict)?;
            self.gone.insert(other, (membership.admitted, membership.is_durable));
        }
        self.gone.remove(id);
        self.instances.extend(membership.instance.clone().map(|instance| (id.clone(), instance)));
        self.members.insert(id.clone(), Membership { id: id.clone(), ..membership });
        Ok(())
    }

    /// A member's request to leave was acknowledged. A classic group writes that only with its next assignment.
    pub(crate) fn record_leave(&mut self, id: &Str, span: Span) {
        let membership = self.members.remove(id);
        self.unwritten.extend(
            membership
                .iter()
                .filter(|membership| membership.is_classic)
                .map(|membership| (span.sent, membership.session)),
        );
        let is_durable = membership.is_some_and(|membership| !membership.is_classic);
        self.gone.insert(id.clone(), (span, is_durable));
    }

    pub fn is_gone(&self, id: &Str) -> bool {
        self.gone.contains_key(id)
    }

    /// The coordinator has treated an id as that of a member.
    pub fn is_present(&self, id: &Str, span: Span) -> Verdict {
        let Some((left, is_durable)) = self.gone.get(id) else { return Ok(()) };
        let moved = if *is_durable { &[Excuse::NewLeader] } else { IN_MEMORY };
        demand(span.sent < left.heard, FORMER_MEMBER_BACK, format_args!("no member {id}"))
            .unless(COMMITTED, left.sent)
            .or_after(moved)
    }

    /// The coordinator has accepted a request of a member.
    pub fn accepted(&self, id: &Str, span: Span) -> Verdict {
        let Some(membership) = self.members.get(id) else { return Ok(()) };
        let Some(Removal { due, since, rule, is_of_session }) = membership.due else { return Ok(()) };
        // A change of the group's protocol begins all timers again.
        if self.is_mixed() {
            return Ok(());
        }
        let verdict = demand(span.proven <= due + PROMPT, rule, format_args!("no member {id} any more"));
        let earliest = since.min(membership.renewed).min(membership.unhurried);
        if verdict.is_err() && since < membership.renewed.min(membership.unhurried) {
            instrument::sometimes!("removal_timed_from_request");
        }
        let [due_ns, seen_ns] = [(due + PROMPT).0, span.proven.0];
        let late = if is_of_session {
            Excuse::SlowSession { from_ns: since.0, due_ns, seen_ns }
        } else {
            Excuse::SlowTimer { from_ns: earliest.0, due_ns, seen_ns }
        };
        verdict.unless(COMMITTED, earliest).or_after(IN_MEMORY).or_after(&[late])
    }

    /// The coordinator has told a member that it is none.
    pub fn refused(&mut self, id: &Str, span: Span) -> Verdict {
        let Some(membership) = self.members.remove(id) else { return Ok(()) };
        membership.unless_moved(
            span.heard,
            demand(!membership.is_certain_at(span.heard), MEMBER_LOST_PLACE, format_args!("{id} is a member")),
        )?;
        // While its request waits at the coordinator, a classic member has no deadline.
        let arrived = span.sent + 2 * PROMPT;
        let has_waited = membership.is_classic && !self.is_mixed() && membership.is_certain_at(arrived);
        let verdict = demand(!has_waited, WAITING_MEMBER_LOST_PLACE, format_args!("{id} is a member"));
        membership.unless_moved(arrived, verdict).or_after(IN_MEMORY).or_after(&[Excuse::SlowRequest])
    }

    /// The members that were certain from the sending of a request until its response.
    pub(crate) fn certain_members(&self, span: Span) -> impl Iterator<Item = (&Str, &Membership)> {
        self.members.iter().filter(move |(_, membership)| {
            membership.admitted.heard <= span.sent && membership.is_certain_at(span.heard)
        })
    }

    /// Checks a response that says whether the group has members.
    pub(crate) fn found_empty(&mut self, is_empty: bool, span: Span) -> Verdict {
        if let Some((id, membership)) = self.certain_members(span).next() {
            let verdict = demand(!is_empty, GROUP_TAKEN_FOR_EMPTY, format_args!("an error, because {id} is a member"));
            return membership.unless_moved(span.heard, verdict);
        }
        if self.members.is_empty() && self.entering == 0 && self.disturbed + self.hold < span.proven {
            let verdict = demand(is_empty, GROUP_NOT_EMPTY, format_args!("success"));
            // No member need have noticed a failover.
            let until_ns = span.proven.0;
            let renewed = self.unknown_member.map(|(from, hold)| Excuse::SessionRenewed {
                from_ns: from.0,
                hold_ns: nanos(hold),
                until_ns,
            });
            // A member that came back more than a session ago is gone again.
            let back_since = self.unwritten.iter().map(|&(left, session)| left.max(span.proven - session));
            let undone = back_since.min().map(|from| Excuse::LeaveUndone { from_ns: from.0 });
            let late = Excuse::SlowTimer {
                from_ns: self.disturbed.0,
                due_ns: (self.disturbed + self.hold).0,
                seen_ns: until_ns,
            };
            self.unless_disturbed(verdict, late).or_after(renewed.as_slice()).or_after(undone.as_slice())?;
            self.unknown_member = None;
            self.unwritten.clear();
            self.protocols.clear();
            self.given.clear();
        }
        Ok(())
    }

    /// Checks a response which says that no member is subscribed to a topic.
    pub(crate) fn found_unsubscribed(&self, topic: &Str, span: Span) -> Verdict {
        for (id, membership) in self.certain_members(span) {
            let is_subscribed =
                membership.subscribed.is_some_and(|since| since <= span.sent) && membership.topics.contains(topic);
            let verdict = demand(
                !is_subscribed,
                SUBSCRIBED_OFFSET_DELETED,
                format_args!("GROUP_SUBSCRIBED_TO_TOPIC because of {id}"),
            );
            // The log of a classic group may have an earlier subscription.
            membership.unless_moved(span.heard, verdict).or_after(if membership.is_classic {
                IN_MEMORY
            } else {
                &[]
            })?;
        }
        Ok(())
    }

    /// Checks the members that the description of one protocol has. The other one has none.
    pub fn described(&self, is_classic: bool, members: &[Str], span: Span) -> Verdict {
        for id in members {
            self.is_present(id, span)?;
        }
        let is_owed = |membership: &Membership| {
            if self.is_mixed() { !members.is_empty() } else { membership.is_classic == is_classic }
        };
        for (id, membership) in
            self.certain_members(span).filter(|(_, membership)| membership.is_durable && is_owed(membership))
        {
            let verdict = demand(members.contains(id), MEMBER_NOT_DESCRIBED, format_args!("{id}"));
            membership.unless_moved(span.heard, verdict).or_after(&[Excuse::NewLeader])?;
        }
        Ok(())
    }

    pub fn give(&mut self, generation: i32, id: &Str, assignment: Bytes) {
        self.given.entry((generation, assignment_key(id))).or_default().push(assignment);
    }

    /// Whether the leader of a generation has assigned to the instance of a member already. An id that a group of
    /// KIP-848 has made does not show its instance, and stays when the group becomes classic.
    pub(crate) fn has_given(&self, generation: i32, id: &Str) -> bool {
        let own = self.instances.get(id);
        let mut holders = self.instances.iter().filter(|(_, instance)| Some(*instance) == own);
        holders.any(|(holder, _)| self.given.contains_key(&(generation, assignment_key(holder))))
    }

    /// A classic member has got its assignment.
    pub fn synced(&self, generation: i32, id: &Str, assignment: &Bytes) -> Verdict {
        let given = self.given.get(&(generation, assignment_key(id))).map_or(&[][..], Vec::as_slice);
        let verdict = demand(
            self.is_mixed() || given.contains(assignment),
            OTHER_ASSIGNMENT,
            format_args!("one of {}", Plain(given)),
        );
        // A loss may bring back a member of KIP-848. Then no leader assigns, but the coordinator.
        match self.consumer_came {
            Some(since) if given.is_empty() => verdict.unless(&[Excuse::Loss], since),
            _ => verdict,
        }
    }

    /// A member owns these partitions from now on.
    pub fn grant(&mut self, id: &Str, partitions: &Partitions, now: Time) -> Verdict {
        let Some(membership) = self.members.get(id) else { return Ok(()) };
        let foreign = partitions.iter().find(|partition| !membership.topics.contains(&partition.topic));
        let verdict = demand(
            foreign.is_none(),
            UNSUBSCRIBED_TOPIC,
            format_args!("only partitions of {}", Plain(&membership.topics)),
        );
        // A static member that returns to a classic group gets what its predecessor had.
        if !membership.is_classic || membership.instance.is_none() {
            verdict.unless(&[Excuse::LateRequest], membership.admitted.sent)?;
        }
        let others = self
            .members
            .iter()
            .filter(|(other, it)| *other != id && it.is_certain_at(now) && membership.is_certain_at(now));
        for (other, owner) in others {
            let shared = owner.owned.intersection(partitions).next();
            let verdict = demand(
                shared.is_none(),
                PARTITION_STILL_OWNED,
                format_args!("not {}, which {other} owns", Plain(shared)),
            );
            // Responses arrive in any order, so either member may have been removed before the other got the partition.
            let since = owner.admitted.sent.min(membership.admitted.sent);
            owner.unless_moved(now, membership.unless_moved(now, verdict)).unless(&[], since)?;
        }
        self.members.entry(id.clone()).and_modify(|membership| membership.owned.clone_from(partitions));
        Ok(())
    }

    /// Counts a heartbeat of a member that does all that it is asked to. In the end the group must have settled.
    pub fn round(&mut self, id: &Str, is_hurried: bool, span: Span) -> Verdict {
        if let Some(membership) = self.members.get_mut(id) {
            membership.rounds += u32::from(self.disturbed + self.hold < span.sent);
            membership.is_hurried = is_hurried;
        }
        let has_had_time =
            |membership: &Membership| membership.rounds >= ROUNDS && membership.is_certain_at(span.heard);
        if self.entering > 0 || self.is_growing || self.members.is_empty() || !self.members.values().all(has_had_time) {
            return Ok(());
        }
        self.is_settled = true;
        self.unwritten.clear();
        // The assignment interval passes by the wall clock. What it loses matters from one round on.
        let round_ns = nanos(span.heard.since(self.disturbed + self.hold)) / u64::from(ROUNDS);
        let late =
            Excuse::ClockMoved { from_ns: self.disturbed.0, seen_ns: span.heard.0, by_ns: -round_ns.cast_signed() };
        self.unless_disturbed(self.is_in_order(), late)
    }

    fn unless_disturbed(&self, verdict: Verdict, late: Excuse) -> Verdict {
        verdict.unless(COMMITTED, self.disturbed).or_after(IN_MEMORY).or_after(&[late])
    }

    fn is_in_order(&self) -> Verdict {
        let owned: SortedMap<&Str, &Partitions> =
            self.members.iter().map(|(id, membership)| (id, &membership.owned)).collect();
        let is_calm = self.members.values().all(|membership| !membership.is_hurried);
        demand(is_calm, ENDLESS_REBALANCE, format_args!("no further rebalance"))?;
        for topic in self
            .members
            .values()
            .filter(|membership| !membership.has_inherited)
            .flat_map(|membership| &membership.topics)
        {
            for index in 0..self.partitions.get(topic).copied().unwrap_or(0) {
                let partition = TopicPartition::new(topic.clone(), index);
                let has_owner = owned.values().any(|owned| owned.contains(&partition));
                demand(
                    has_owner,
                    PARTITION_WITHOUT_OWNER,
                    format_args!("an owner of {partition} among {}", Plain(&owned)),
                )?;
            }
        }
        // Both of Kafka's assignors are even among members of one subscription: in all, or in each topic.
        let Some(first) = self.members.values().next() else { return Ok(()) };
        let is_even = |topic: Option<&Str>| {
            let count =
                |owned: &&Partitions| owned.iter().filter(|it| topic.is_none_or(|topic| it.topic == *topic)).count();
            owned.values().map(count).max() <= owned.values().map(count).min().map(|least| least + 1)
        };
        let are_alike =
            self.members.values().all(|membership| !membership.is_classic && membership.topics == first.topics);
        let is_fair = !are_alike || is_even(None) || first.topics.iter().all(|topic| is_even(Some(topic)));
        demand(is_fair, UNEVEN_ASSIGNMENT, format_args!("a balanced assignment, not {}", Plain(&owned)))
    }
}

/// Who inherits the assignment of a classic member. The id of a static one is its instance id and a UUID.
fn assignment_key(id: &Str) -> Str {
    const UUID: usize = 36;
    if id.contains(INSTANCE) { id[..id.len().saturating_sub(UUID)].into() } else { id.clone() }
}
