//! C-GRP-EXCL and C-GRP-COVER: at any time a partition has at most one member that reads it, and in the end exactly
//! one.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::topics::is_first_of_its_name;
use history::{
    ClientId, CommitOutcome, GroupAct, GroupFacts, GroupStep, History, Rollback, Run, Seconds, UpsetBy, counted,
};
use protocol::run_time::Time;

use crate::groups::ownership::{Membership, Overlap, Ownership, Ownerships};
use crate::groups::refusals;
use crate::groups::steps::{NO_GROUP, by_group, facts_of, nothing_in_the_end, obstacle_of, transacts};
use crate::judgement::{Judgement, Violation};
use crate::lost::{GROUP_CROSSED, ID_CROSSED};
use crate::reason::{Reason, reasons};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    TWO_OWNERS = "one-owner/two-owners",
        "two members of a group owned the same partition at the same time", tags: [Group];
    READ_WITHOUT_OWNER = "one-owner/read-without-owner",
        "a group consumed from a partition that was not assigned to any member", tags: [Group];
    NO_OWNER = "all-owned/no-owner",
        "a partition was still not assigned to any group member long after the faults ended";
}

reasons! {
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// Only with KIP-848. A broker must have read the two heartbeats in that order. Tested by
    /// `full_heartbeat_releases`.
    HEARTBEATS_REORDERED: Exemption = "heartbeats-reordered",
        "the previous partition owner's heartbeats arrived out of order";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// Only with KIP-848, and although the previous owner's heartbeats arrive. The coordinator must have written the
    /// member's tombstone a rebalance timeout, by its own clock, after the record that took partitions from the member.
    /// Tested by `revocation_ends_early`.
    REVOCATION_TIMED_OUT: ByDesign = "revocation-timed-out",
        "the previous partition owner was evicted for not revoking its partitions in time";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// The assignment may be early by as much as the coordinator's monotonic clock gained in this session. Tested by
    /// `sessions_end_early`.
    COORDINATOR_CLOCK_FAST: Exemption = "coordinator-clock-fast",
        "the coordinator's clock ran fast, so the member's session expired early";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// The assignment may come before the session has ended, if a member joined with a shorter `max.poll.interval.ms`.
    /// Tested by `join_phase_ends_early`.
    REBALANCE_TIMED_OUT: ByDesign = "rebalance-timed-out",
        "the rebalance timeout had passed since the previous partition owner's last heartbeat";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// The previous owner's heartbeats must have fallen into a time with two coordinators, or with a coordinator that
    /// was loading. A coordinator that lacked a record of the group, other than an offset, counts too, until a
    /// coordinator began that has the record. Tested by `successor_hears_anybody`.
    STALE_COORDINATOR: Exemption = "stale-coordinator",
        "a stale or still loading coordinator may have answered the heartbeats";
    /// Used by `all-owned`. Covers one partition that no member was left to own. Only real clusters and histories need
    /// this reason.
    REVOKED_AFTER_END: Unchecked = "revoked-after-end",
        "the partition was revoked only after the consumers began to shut down";
}

/// The session on which a member of a group can rely.
fn session_of(run: &Run<'_>, steps: &[&GroupStep]) -> Duration {
    let group = steps.first().and_then(|step| run.history.group_of(step.load));
    group.map_or(Duration::ZERO, |group| Duration::from_nanos(group.session_ns))
}

/// Whether the owner got more partitions or had a commit accepted between `since` and the end of its ownership.
fn was_confirmed(steps: &[&GroupStep], ownership: &Ownership, since: Time) -> bool {
    let later = &steps[steps.partition_point(|step| Time(step.at_ns) <= since.max(ownership.from))..];
    let mut own = later.iter().take_while(|step| Time(step.at_ns) < ownership.until);
    own.any(|step| {
        step.client_id() == ownership.owner
            && match step.what {
                GroupAct::Assigned { .. } => since < Time(step.heard_ns),
                GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } => since < Time(sent_ns),
                _ => false,
            }
    })
}

/// Why the group may have given `two` a partition that `one` still owned.
fn exemption(
    facts: &GroupFacts,
    steps: &[&GroupStep],
    session: Duration,
    one: &Ownership,
    two: &Ownership,
) -> Option<Reason> {
    // With KIP-848 a heartbeat says which partitions its member has. A late one releases those that it has got since.
    let since = one.from - session..=two.from;
    if facts.late_heartbeats.iter().any(|(at_ns, client)| *client == one.owner && since.contains(&Time(*at_ns))) {
        return Some(HEARTBEATS_REORDERED);
    }
    let owned = one.granted_at..=two.from;
    if facts.missed_revocations.iter().any(|(at_ns, client)| *client == one.owner && owned.contains(&Time(*at_ns))) {
        return Some(REVOCATION_TIMED_OUT);
    }
    let fast =
        facts.fast_clocks.iter().filter(|(time, _)| one.heard_at < Time(time.end) && Time(time.start) < two.from);
    let by_coordinator = fast.fold(two.from, |at, (_, gained_ns)| at + Duration::from_nanos(*gained_ns));
    if one.heard_at + session <= by_coordinator {
        return Some(COORDINATOR_CLOCK_FAST);
    }
    // A member that does not hear of a rebalance is removed when that times out, which may be before its session ends.
    let timeout = facts.rebalance_timeout.filter(|(_, named_ns)| Time(*named_ns) <= two.from);
    if timeout.is_some_and(|(it, _)| one.heard_at + Duration::from_nanos(it) <= by_coordinator) {
        return Some(REBALANCE_TIMED_OUT);
    }
    // A coordinator that lacks an assignment does not know what the member owns, until that member has reached it.
    let forgets = |rollback: &Rollback, ownership: &Ownership| {
        rollback.took(ownership.granted_at.0, ownership.from.0)
            && Time(rollback.seen_ns) <= two.from
            && !was_confirmed(steps, ownership, last_loss(facts, rollback))
    };
    facts.rollbacks.iter().any(|it| forgets(it, one) || forgets(it, two)).then_some(GROUP_CROSSED)
}

/// A former coordinator may go on after an unclean election, and all that it writes is lost.
fn last_loss(facts: &GroupFacts, rollback: &Rollback) -> Time {
    let same = facts.rollbacks.iter().filter(|it| it.elected_ns == rollback.elected_ns);
    Time(same.map(|it| it.lost_ns).fold(rollback.elected_ns, u64::max))
}

fn shown(history: &History, ownership: &Ownership) -> String {
    let until =
        if ownership.until == Time::NEVER { "the end".to_owned() } else { Seconds(ownership.until.0).to_string() };
    let from = Seconds(ownership.from.0);
    let generation = match ownership.epoch {
        GroupStep::NO_EPOCH => String::new(),
        epoch => format!(", generation {epoch}"),
    };
    format!("{} from {from} to {until}{generation}", history.host(ownership.owner))
}

/// C-GRP-EXCL: two members never own one partition at the same time, and a group reads only what its members own.
pub(crate) fn one_owner(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    for (group, steps) in by_group(&run.history) {
        let facts = facts_of(run, group);
        let session = session_of(run, &steps);
        let commits_prove = !transacts(&run.history, group);
        let overlaps = |facts| {
            Ownerships::of(&steps, session, Time(run.groups_ended_ns), Membership::new(facts, commits_prove)).overlaps()
        };
        let certain = overlaps(facts);
        // By the assignment that made the second owner.
        let second = |overlap: &Overlap| (overlap.second.owner, overlap.second.from);
        let former = STALE_COORDINATOR;
        let mut exempted: SortedMap<_, _> =
            overlaps(&GroupFacts::default()).iter().map(|it| (second(it), former)).collect();
        for overlap in &certain {
            let Overlap { partition, first: one, second: two } = overlap;
            if let Some(why) = exemption(facts, &steps, session, one, two) {
                exempted.insert(second(overlap), why);
                continue;
            }
            exempted.remove(&second(overlap));
            tally.record_violation(|| {
                let partition = run.history.partitions[*partition as usize].clone();
                let mut violation = Violation::of(TWO_OWNERS)
                    .about_times([one.from.0, two.from.0])
                    .with("partition", format!("{partition} of group {group}"))
                    .with("first", shown(&run.history, one))
                    .with("second", shown(&run.history, two));
                violation.partition = Some(partition);
                violation.at_ns = Some(two.from.0);
                violation
            });
        }
        let assignments = steps.iter().filter(|step| matches!(step.what, GroupAct::Assigned { .. })).count();
        tally.judged += (assignments - exempted.len()) as u64;
        for why in exempted.values() {
            tally.exempt(1, *why);
        }
        reads_have_owners(&run.history, group, &steps, tally);
    }
    tally.verdict(NO_GROUP)
}

/// A partition is read only while a member believes that it owns it. A reader may get another number with each
/// assignment, so it is not known which member reads.
fn reads_have_owners(history: &History, group: &str, steps: &[&GroupStep], tally: &mut Tally) {
    let is_of_group: Vec<bool> =
        history.loads.iter().map(|load| load.group.as_ref().is_some_and(|it| it.name == group)).collect();
    // Steps do not name the partitions of a topic once it is deleted.
    let is_named: Vec<bool> = history
        .partitions
        .iter()
        .zip(&history.gone)
        .map(|(it, gone)| !gone && is_first_of_its_name(&it.topic))
        .collect();
    // By partition: its owners, and when one last gave it up.
    let mut owners: Vec<(SortedSet<ClientId>, Option<Time>)> = vec![Default::default(); history.partitions.len()];
    let mut steps = steps.iter().peekable();
    let reads = history.reads.iter();
    for read in reads.filter(|read| is_of_group[usize::from(read.load)] && is_named[read.partition as usize]) {
        while let Some(step) = steps.next_if(|step| step.at_ns <= read.at_ns) {
            let give_up = |(owners, ended_at): &mut (SortedSet<ClientId>, Option<Time>)| {
                if owners.remove(&step.client_id()) {
                    *ended_at = Some(Time(step.at_ns));
                }
            };
            match &step.what {
                GroupAct::Assigned { partitions, .. } => {
                    for (partition, _) in partitions {
                        owners[*partition as usize].0.insert(step.client_id());
                    }
                }
                GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                    for partition in list {
                        give_up(&mut owners[*partition as usize]);
                    }
                }
                GroupAct::Started => {
                    for owner in &mut owners {
                        give_up(owner);
                    }
                }
                _ => {}
            }
        }
        let (owners, ended_at) = &owners[read.partition as usize];
        if owners.is_empty() && *ended_at != Some(Time(read.at_ns)) {
            tally.record_violation(|| {
                let violation = Violation::of(READ_WITHOUT_OWNER)
                    .with_place("read", (history.partition_of(read), read.offset))
                    .with("reader", format!("{} of group {group}", history.host(read.client_id())));
                Violation { at_ns: Some(read.at_ns), ..violation }
            });
        }
    }
}

/// The partitions of a group whose offsets may be in a transaction that has lost its end. Nobody gets such an offset.
fn undecided(run: &Run<'_>, group: &str) -> SortedSet<u32> {
    let transactions = run.history.transactions.iter().zip(run.upset_transactions());
    let lost = transactions.filter(|(it, upset)| {
        *upset == Some(UpsetBy::Loss) && run.history.group_of(it.load).is_some_and(|it| it.name == group)
    });
    lost.flat_map(|(it, _)| &it.inputs).map(|input| input.partition).collect()
}

/// C-GRP-COVER: once everything has healed, each partition of a group's topics has an owner.
pub(crate) fn all_owned(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let no_facts = GroupFacts::default();
    let refused = refusals::of_members(run);
    for (group, steps) in by_group(history) {
        let after = |steps: &[&GroupStep]| {
            Ownerships::of(steps, session_of(run, steps), Time(run.groups_ended_ns), Membership::new(&no_facts, true))
        };
        let ownerships = after(&steps[..steps.partition_point(|step| step.at_ns <= run.groups_ended_ns)]);
        let kept: SortedSet<u32> = after(&steps).present.keys().map(|(partition, _)| *partition).collect();
        let owned: SortedSet<u32> = ownerships.present.keys().map(|(partition, _)| *partition).collect();
        let undecided = undecided(run, group);
        let obstacle = obstacle_of(run, group);
        let loads = history.loads.iter().zip(&history.paused);
        let wanted: SortedSet<&str> = loads
            .filter(|(load, paused)| !**paused && load.group.as_ref().is_some_and(|it| it.name == group))
            .map(|(load, _)| load.topic.as_str())
            .collect();
        let partitions = (0u32..).zip(&history.partitions).zip(&history.gone);
        for ((index, partition), _) in partitions.filter(|((_, it), gone)| !**gone && wanted.contains(&*it.topic)) {
            if owned.contains(&index) && kept.contains(&index) {
                tally.judged += 1;
            } else if owned.contains(&index) {
                tally.exempt(1, REVOKED_AFTER_END);
            } else if let Some(why) = refusals::of_readers(run, &refused, group, &partition.topic) {
                tally.exempt(1, why);
            } else {
                tally.count_violation(obstacle.or(undecided.contains(&index).then_some(ID_CROSSED)), || {
                    let members = ownerships.present.keys().map(|(_, owner)| *owner).collect::<SortedSet<_>>().len();
                    let mut violation =
                        Violation::of(NO_OWNER).with("partition", format!("{partition} of group {group}")).with(
                            "group",
                            format!("{} with {}", counted(members, "member"), counted(owned.len(), "partition")),
                        );
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
    }
    tally.verdict(nothing_in_the_end(run))
}
