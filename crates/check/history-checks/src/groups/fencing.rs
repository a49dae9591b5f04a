//! `zombie-commit-rejected` (C-GRP-FENCE): the coordinator rejects the offset commits of members that a rebalance has
//! superseded.

use collections::StableSort;
use history::{CommitOutcome, GroupAct, GroupFacts, GroupStep, History, Run, Seconds};
use protocol::Offset;
use protocol::run_time::Time;

use crate::data_loss::GROUP_LOST_DATA;
use crate::groups::expiry::group_expiry_times;
use crate::groups::steps::{facts_of, steps_by_group};
use crate::judgement::{Judgement, Violation};
use crate::reason::{Reason, reasons};
use crate::rule::Tag;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    OLD_GENERATION = "zombie-commit-rejected/old-generation",
        "a group accepted an offset commit from a stale generation", tags: [Group, Offsets];
}

reasons! {
    /// Used by `zombie-commit-rejected`. Covers a commit whose generation is lower than a generation from before the
    /// group expired. The commit is still checked against the generations since the expiry. The group must have been
    /// eligible for expiry when its tombstone was written. Tested by `empty_group_restarts_generations`.
    GROUP_EXPIRED: ByDesign = "group-expired", "the group had expired";
    /// Used by `zombie-commit-rejected`. Covers a commit in a history file whose line has no generation. No injected
    /// bug tests it, since a simulated run records every generation.
    COMMIT_WITHOUT_GENERATION: Unchecked = "commit-without-generation",
        "the commit was recorded without its generation";
}

/// The generations in which a group made assignments. The numbering restarts when the group expires, or when the
/// coordinator's log loses the group's records.
#[derive(Default)]
struct Generations<'a> {
    /// The assignments since the last restart, each with the highest generation up to that assignment.
    assignments: Vec<(&'a GroupStep, i32)>,
    /// The time of the last restart, and the exemption for a commit that only the restart explains.
    last_restart: Option<(Time, Reason)>,
    /// The highest generation before the last restart.
    highest_before_restart: Option<i32>,
}

impl<'a> Generations<'a> {
    fn restart(&mut self, restart: (Time, Reason)) {
        self.highest_before_restart =
            self.highest_before_restart.max(self.assignments.last().map(|(_, highest)| *highest));
        self.assignments.clear();
        self.last_restart = Some(restart);
    }

    /// Adds an assignment. A member may receive an assignment long after the group made it, so the assignment may still
    /// belong to the numbering before the last restart.
    fn add_assignment(&mut self, step: &'a GroupStep) {
        if self.last_restart.is_some_and(|(at, _)| Time(step.heard_ns) <= at) {
            self.highest_before_restart = self.highest_before_restart.max(Some(step.epoch));
        } else {
            self.assignments
                .push((step, self.assignments.last().map_or(step.epoch, |(_, highest)| step.epoch.max(*highest))));
        }
    }
}

/// Checks that each accepted commit was not sent after an assignment that should have fenced it.
pub(crate) fn zombie_commit_rejected(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    for (group, steps) in steps_by_group(history) {
        let facts = facts_of(run, group);
        let has_both_protocols = history.has_both_protocols(group);

        let mut restarts = Vec::new();
        for at in group_expiry_times(run, group, &steps) {
            restarts.push((at, GROUP_EXPIRED));
        }
        for rollback in &facts.rollbacks {
            // The new coordinator restarts the numbering at its election. The deposed coordinator may continue the old
            // numbering until its last write.
            restarts.push((Time(rollback.elected_ns), GROUP_LOST_DATA));
            restarts.push((Time(rollback.lost_ns.max(rollback.elected_ns)), GROUP_LOST_DATA));
        }
        restarts.stable_sort();

        let mut restarts = restarts.into_iter().peekable();
        let mut generations = Generations::default();
        for step in steps {
            while let Some(restart) = restarts.next_if(|(at, _)| *at <= Time(step.at_ns)) {
                generations.restart(restart);
            }
            match &step.what {
                GroupAct::Assigned { .. } => generations.add_assignment(step),
                GroupAct::Committed { outcome: CommitOutcome::Done, .. } if step.epoch == GroupStep::NO_EPOCH => {
                    tally.exempt(1, COMMIT_WITHOUT_GENERATION);
                }
                GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } => {
                    let commit = Commit { step, offsets, sent_at: Time(*sent_ns) };
                    let is_classic_member = history.group_of(step.load).is_none_or(|group| !group.is_modern);
                    let is_fenced_by = |newer: &GroupStep| {
                        let is_classic =
                            is_classic_member && (!has_both_protocols || is_of_classic_group(facts, newer));
                        commit.is_fenced_by(newer, is_classic)
                    };

                    let mut newer_assignments =
                        generations.assignments.iter().rev().take_while(|(_, highest)| *highest > step.epoch);
                    if let Some((newer, _)) = newer_assignments.find(|(newer, _)| is_fenced_by(newer)) {
                        tally.count_violation(None, || commit.violation(history, group, newer));
                    } else if let Some((_, reason)) = generations.last_restart
                        && generations.highest_before_restart > Some(step.epoch)
                    {
                        tally.exempt(1, reason);
                    } else {
                        tally.checked += 1;
                    }
                }
                _ => {}
            }
        }
    }
    tally.take_judgement("no group accepted an offset commit with a known generation")
}

/// Whether a group with members of both protocols was a classic group when it made an assignment. Once the group is
/// converted to a consumer group (KIP-848), each classic member has its own epoch, like the other members.
fn is_of_classic_group(facts: &GroupFacts, assignment: &GroupStep) -> bool {
    let last = facts.classic_generations.iter().rfind(|(at_ns, _)| *at_ns <= assignment.at_ns);
    let Some(&(formed_ns, generation)) = last else { return false };

    // A consumer group may reuse the number as an epoch after the group was removed, or at a new coordinator that lacks
    // the generation.
    let mut restarts = facts.removed.iter().chain(&facts.new_coordinators);
    generation == assignment.epoch && !restarts.any(|at_ns| formed_ns < *at_ns && *at_ns <= assignment.at_ns)
}

/// A commit that a group has accepted.
struct Commit<'a> {
    step: &'a GroupStep,
    offsets: &'a [(u32, Offset)],
    sent_at: Time,
}

impl Commit<'_> {
    /// Whether the coordinator had to reject this commit because of the assignment `newer`. All of these must hold:
    ///
    /// 1. The assignment is of a later generation.
    /// 2. A member received the assignment before the commit was sent.
    /// 3. In a consumer group (KIP-848), the assignment gave a partition of the commit to another member. A member may
    ///    use an older epoch to commit a partition that it still owns (KIP-1251). Classic groups have no such
    ///    exception.
    fn is_fenced_by(&self, newer: &GroupStep, is_classic: bool) -> bool {
        let GroupAct::Assigned { partitions, .. } = &newer.what else { return false };
        let is_later = newer.epoch > self.step.epoch;
        let was_assigned_first = Time(newer.at_ns) < self.sent_at;
        let has_moved = || {
            let is_committed = |partition: u32| self.offsets.iter().any(|(committed, _)| *committed == partition);
            newer.client_id() != self.step.client_id() && partitions.iter().any(|(it, _)| is_committed(*it))
        };
        is_later && was_assigned_first && (is_classic || has_moved())
    }

    fn violation(&self, history: &History, group: &str, newer: &GroupStep) -> Violation {
        let committer = history.host(self.step.client_id());
        let other = history.host(newer.client_id());
        let mut violation = Violation::of(OLD_GENERATION)
            .about_times([self.sent_at.0, newer.at_ns])
            .about_group(group)
            .with("group", group)
            .tagged(Tag::Offsets)
            .with(
                "commit",
                format!("by {committer} in generation {}, sent at {}", self.step.epoch, Seconds(self.sent_at.0)),
            )
            .with(
                "newer",
                format!("{other} was assigned partitions in generation {} at {}", newer.epoch, Seconds(newer.at_ns)),
            );
        violation.at_ns = Some(self.sent_at.0);
        violation
    }
}
