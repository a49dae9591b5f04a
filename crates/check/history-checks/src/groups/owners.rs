//! `one-owner` (C-GRP-EXCL) and `all-owned` (C-GRP-COVER): at any time at most one member of a group owns a partition,
//! and at the end of the run exactly one does.

use std::ops::RangeInclusive;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::topics::is_first_of_its_name;
use history::{ClientId, CommitOutcome, GroupAct, GroupFacts, GroupStep, History, Rollback, Run, Seconds, UpsetBy};
use protocol::run_time::Time;
use wording::counted;

use crate::data_loss::{GROUP_LOST_DATA, TRANSACTIONAL_ID_LOST_DATA};
use crate::groups::ownership::{Overlap, Ownership, Ownerships, SessionTracker};
use crate::groups::refusals;
use crate::groups::steps::{
    NO_GROUP, facts_of, find_group_obstacle, steps_by_group, uses_transactions, why_no_final_state,
};
use crate::judgement::{Judgement, Violation};
use crate::reason::{Reason, reasons};
use crate::rule::Tag;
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
    /// Only with KIP-848. A broker must have received a heartbeat of the previous owner after a later one. Tested by
    /// `full_heartbeat_releases`.
    HEARTBEATS_REORDERED: Exemption = "heartbeats-reordered",
        "the previous partition owner's heartbeats arrived out of order";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// Only with KIP-848. The previous owner may still be sending heartbeats. By the coordinator's own clock, a
    /// rebalance timeout must have passed between the record that revoked the member's partitions and the member's
    /// tombstone. Tested by `revocation_ends_early`.
    REVOCATION_TIMED_OUT: ByDesign = "revocation-timed-out",
        "the previous partition owner was evicted for not revoking its partitions in time";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// The assignment may be early by as much as the coordinator's monotonic clock gained during the previous owner's
    /// session. Tested by `sessions_end_early`.
    COORDINATOR_CLOCK_FAST: Exemption = "coordinator-clock-fast",
        "the coordinator's clock ran fast, so the member's session expired early";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// The assignment may come before the owner's session has ended, if a member joined with a shorter
    /// `max.poll.interval.ms`. Tested by `join_phase_ends_early`.
    REBALANCE_TIMED_OUT: ByDesign = "rebalance-timed-out",
        "the rebalance timeout had passed since the previous partition owner's last heartbeat";
    /// Used by `one-owner`. Covers one assignment of a partition that another member, the previous owner, still owns.
    /// The previous owner must have sent its heartbeats while there were two coordinators, or while the coordinator was
    /// loading. A coordinator that lacked a record of the group, other than an offset, counts too, until a coordinator
    /// that has the record takes over. Tested by `successor_hears_anybody`.
    STALE_COORDINATOR: Exemption = "stale-coordinator",
        "a stale or still loading coordinator may have answered the heartbeats";
    /// Used by `all-owned`. Covers one partition that had an owner until the consumers began to shut down. Only real
    /// clusters and histories need this reason.
    REVOKED_AFTER_END: Unchecked = "revoked-after-end",
        "the partition was revoked only after the consumers began to shut down";
}

/// The session timeout of the group to which these steps belong.
fn session_timeout_of(run: &Run<'_>, steps: &[&GroupStep]) -> Duration {
    let group = steps.first().and_then(|step| run.history.group_of(step.load));
    group.map_or(Duration::ZERO, |group| Duration::from_nanos(group.session_ns))
}

/// Whether the coordinator showed that it still knew the owner: after `since` and before the ownership ended, the owner
/// received another assignment or had a commit accepted.
fn was_confirmed(steps: &[&GroupStep], ownership: &Ownership, since: Time) -> bool {
    let later = &steps[steps.partition_point(|step| Time(step.at_ns) <= since.max(ownership.from))..];
    let mut during_ownership = later.iter().take_while(|step| Time(step.at_ns) < ownership.until);
    during_ownership.any(|step| {
        step.client_id() == ownership.owner
            && match step.what {
                GroupAct::Assigned { .. } => since < Time(step.heard_ns),
                GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } => since < Time(sent_ns),
                _ => false,
            }
    })
}

/// The exemption if the group was allowed to start the ownership `second` while the ownership `first` still lasted.
fn overlap_exemption(
    facts: &GroupFacts,
    steps: &[&GroupStep],
    session_timeout: Duration,
    first: &Ownership,
    second: &Ownership,
) -> Option<Reason> {
    let first_owner_is_listed = |events: &[(u64, ClientId)], period: RangeInclusive<Time>| {
        events.iter().any(|(at_ns, client)| *client == first.owner && period.contains(&Time(*at_ns)))
    };
    // With KIP-848 a heartbeat lists the member's partitions. If an old heartbeat arrives late, the coordinator
    // concludes that the member has released the partitions that it received since.
    if first_owner_is_listed(&facts.late_heartbeats, first.from - session_timeout..=second.from) {
        return Some(HEARTBEATS_REORDERED);
    }
    if first_owner_is_listed(&facts.missed_revocations, first.requested_at..=second.from) {
        return Some(REVOCATION_TIMED_OUT);
    }

    // The coordinator measures timeouts with its own clock, which may have run fast since the last heartbeat.
    let mut reassigned_by_coordinator_clock = second.from;
    for (period, gained_ns) in &facts.fast_clocks {
        if first.last_heartbeat_at < Time(period.end) && Time(period.start) < second.from {
            reassigned_by_coordinator_clock = reassigned_by_coordinator_clock + Duration::from_nanos(*gained_ns);
        }
    }
    let has_timed_out = |timeout: Duration| first.last_heartbeat_at + timeout <= reassigned_by_coordinator_clock;
    if has_timed_out(session_timeout) {
        return Some(COORDINATOR_CLOCK_FAST);
    }

    // A member that misses a rebalance is removed after the rebalance timeout, which may be shorter than its session
    // timeout.
    if let Some((timeout_ns, known_since_ns)) = facts.rebalance_timeout
        && Time(known_since_ns) <= second.from
        && has_timed_out(Duration::from_nanos(timeout_ns))
    {
        return Some(REBALANCE_TIMED_OUT);
    }

    // A coordinator whose log lost an assignment does not know what the member owns, until that member contacts it.
    let lost_assignment = |rollback: &Rollback, ownership: &Ownership| {
        rollback.took(ownership.requested_at.0, ownership.from.0)
            && Time(rollback.seen_ns) <= second.from
            && !was_confirmed(steps, ownership, last_lost_write(facts, rollback))
    };
    facts
        .rollbacks
        .iter()
        .any(|it| lost_assignment(it, first) || lost_assignment(it, second))
        .then_some(GROUP_LOST_DATA)
}

/// The time of the last write that the election of this rollback lost. After an unclean election the deposed
/// coordinator may continue to write, and all those writes are lost too.
fn last_lost_write(facts: &GroupFacts, rollback: &Rollback) -> Time {
    let of_same_election = facts.rollbacks.iter().filter(|it| it.elected_ns == rollback.elected_ns);
    Time(of_same_election.map(|it| it.lost_ns).fold(rollback.elected_ns, u64::max))
}

fn describe_ownership(history: &History, ownership: &Ownership) -> String {
    let until =
        if ownership.until == Time::NEVER { "the end".to_owned() } else { Seconds(ownership.until.0).to_string() };
    let from = Seconds(ownership.from.0);
    let generation = match ownership.epoch {
        GroupStep::NO_EPOCH => String::new(),
        epoch => format!(", generation {epoch}"),
    };
    format!("{} from {from} to {until}{generation}", history.host(ownership.owner))
}

/// Checks that two members never own a partition at the same time, and that a group reads only partitions that its
/// members own.
pub(crate) fn one_owner(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    for (group, steps) in steps_by_group(&run.history) {
        let facts = facts_of(run, group);
        let session_timeout = session_timeout_of(run, &steps);
        let commits_prove_membership = !uses_transactions(&run.history, group);
        let find_overlaps = |facts| {
            let sessions = SessionTracker::new(facts, commits_prove_membership);
            Ownerships::of(&steps, session_timeout, Time(run.groups_ended_ns), sessions).overlaps()
        };
        let certain_overlaps = find_overlaps(facts);

        // The items of this check are assignments, so exemptions are keyed by the assignment to the second owner. Start
        // with all overlaps that appear if every heartbeat is trusted. Those that are not certain are due to a stale
        // coordinator.
        let assignment_of = |overlap: &Overlap| (overlap.second.owner, overlap.second.from);
        let mut exempted: SortedMap<_, _> = find_overlaps(&GroupFacts::default())
            .iter()
            .map(|overlap| (assignment_of(overlap), STALE_COORDINATOR))
            .collect();

        for overlap in &certain_overlaps {
            let Overlap { partition, first, second } = overlap;
            if let Some(reason) = overlap_exemption(facts, &steps, session_timeout, first, second) {
                exempted.insert(assignment_of(overlap), reason);
                continue;
            }
            exempted.remove(&assignment_of(overlap));
            tally.record_violation(|| {
                let partition = run.history.partitions[*partition as usize].clone();
                let mut violation = Violation::of(TWO_OWNERS)
                    .about_times([first.from.0, second.from.0])
                    .with("partition", format!("{partition} of group {group}"))
                    .with("first", describe_ownership(&run.history, first))
                    .with("second", describe_ownership(&run.history, second));
                violation.partition = Some(partition);
                violation.at_ns = Some(second.from.0);
                violation
            });
        }

        let assignments = steps.iter().filter(|step| matches!(step.what, GroupAct::Assigned { .. })).count();
        tally.checked += (assignments - exempted.len()) as u64;
        for reason in exempted.values() {
            tally.exempt(1, *reason);
        }
        check_reads_have_owners(&run.history, group, &steps, tally);
    }
    tally.take_judgement(NO_GROUP)
}

/// Checks that the group reads a partition only while some member believes that it owns the partition. The check cannot
/// require the reading member to be the owner, because a consumer may get a new client number with each assignment.
fn check_reads_have_owners(history: &History, group: &str, steps: &[&GroupStep], tally: &mut Tally) {
    let is_of_group: Vec<bool> =
        history.loads.iter().map(|load| load.group.as_ref().is_some_and(|it| it.name == group)).collect();

    // The members' steps no longer list the partitions of a topic once it is deleted, so deleted and recreated topics
    // are left out.
    let is_tracked: Vec<bool> = history
        .partitions
        .iter()
        .zip(&history.gone)
        .map(|(it, is_deleted)| !is_deleted && is_first_of_its_name(&it.topic))
        .collect();

    // For each partition, its current owners and the time at which an owner last released it.
    let mut owners: Vec<(SortedSet<ClientId>, Option<Time>)> = vec![Default::default(); history.partitions.len()];
    let mut steps = steps.iter().peekable();
    let reads = history.reads.of_loads(&|load| is_of_group[usize::from(load)]);
    for (_, read) in reads.filter(|(_, read)| is_tracked[read.partition as usize]) {
        // Apply the members' steps up to the time of this read.
        while let Some(step) = steps.next_if(|step| step.at_ns <= read.at_ns) {
            let release = |(owners, released_at): &mut (SortedSet<ClientId>, Option<Time>)| {
                if owners.remove(&step.client_id()) {
                    *released_at = Some(Time(step.at_ns));
                }
            };
            match &step.what {
                GroupAct::Assigned { partitions, .. } => {
                    for (partition, _) in partitions {
                        owners[*partition as usize].0.insert(step.client_id());
                    }
                }
                GroupAct::Revoked(partitions) | GroupAct::Lost(partitions) => {
                    for partition in partitions {
                        release(&mut owners[*partition as usize]);
                    }
                }
                GroupAct::Started => {
                    for owner in &mut owners {
                        release(owner);
                    }
                }
                _ => {}
            }
        }

        // A member may release a partition at the very instant of its last read.
        let (owners, released_at) = &owners[read.partition as usize];
        if owners.is_empty() && *released_at != Some(Time(read.at_ns)) {
            tally.record_violation(|| {
                let violation = Violation::of(READ_WITHOUT_OWNER)
                    .with_place("read", (history.partition_of(read), read.offset))
                    .with("reader", format!("{} of group {group}", history.host(read.client_id())));
                Violation { at_ns: Some(read.at_ns), ..violation }
            });
        }
    }
}

/// The partitions for which a transaction of the group may have a pending offset, because a data loss prevented the
/// transaction from ending. OffsetFetch never returns such an offset, so no member can take over the partition.
fn partitions_with_pending_offsets(run: &Run<'_>, group: &str) -> SortedSet<u32> {
    let transactions = run.history.transactions.iter().zip(run.upset_transactions());
    let affected_by_loss = transactions.filter(|(transaction, disruption)| {
        *disruption == Some(UpsetBy::Loss) && run.history.group_of(transaction.load).is_some_and(|it| it.name == group)
    });
    affected_by_loss.flat_map(|(transaction, _)| &transaction.inputs).map(|input| input.partition).collect()
}

/// Checks that after all faults have ended, each partition of a group's topics has an owner.
pub(crate) fn all_owned(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let no_facts = GroupFacts::default();
    let rejections = refusals::find_rejected_members(run);
    for (group, steps) in steps_by_group(history) {
        let owners_after = |steps: &[&GroupStep]| {
            let sessions = SessionTracker::new(&no_facts, true);
            Ownerships::of(steps, session_timeout_of(run, steps), Time(run.groups_ended_ns), sessions).current
        };
        let final_owners = owners_after(&steps[..steps.partition_point(|step| step.at_ns <= run.groups_ended_ns)]);
        let owned_at_end: SortedSet<u32> = final_owners.keys().map(|(partition, _)| *partition).collect();
        let owned_after_shutdown: SortedSet<u32> =
            owners_after(&steps).keys().map(|(partition, _)| *partition).collect();

        let with_pending_offsets = partitions_with_pending_offsets(run, group);
        let obstacle = find_group_obstacle(run, group);
        let workloads = history.loads.iter().zip(&history.paused);
        let subscribed_topics: SortedSet<&str> = workloads
            .filter(|(workload, is_paused)| !**is_paused && workload.group.as_ref().is_some_and(|it| it.name == group))
            .map(|(workload, _)| workload.topic.as_str())
            .collect();

        for ((index, partition), is_deleted) in (0u32..).zip(&history.partitions).zip(&history.gone) {
            if *is_deleted || !subscribed_topics.contains(&*partition.topic) {
                continue;
            }
            if owned_at_end.contains(&index) && owned_after_shutdown.contains(&index) {
                tally.checked += 1;
            } else if owned_at_end.contains(&index) {
                tally.exempt(1, REVOKED_AFTER_END);
            } else if let Some(reason) = refusals::exemption_if_all_rejected(run, &rejections, group, &partition.topic)
            {
                tally.exempt(1, reason);
            } else {
                let exemption =
                    obstacle.or(with_pending_offsets.contains(&index).then_some(TRANSACTIONAL_ID_LOST_DATA));
                tally.count_violation(exemption, || {
                    let members = final_owners.keys().map(|(_, owner)| *owner).collect::<SortedSet<_>>().len();
                    let summary =
                        format!("{} with {}", counted(members, "member"), counted(owned_at_end.len(), "partition"));
                    let mut violation = Violation::of(NO_OWNER)
                        .with("partition", format!("{partition} of group {group}"))
                        .tagged(Tag::Group)
                        .with("group", summary);
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
    }
    tally.take_judgement(why_no_final_state(run))
}
