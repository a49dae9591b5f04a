//! C-GRP-FENCE: only present members commit.

use collections::StableSort;
use history::{CommitOutcome, GroupAct, GroupFacts, GroupStep, History, Run, Seconds};
use protocol::Offset;
use protocol::run_time::Time;

use crate::groups::expiry::removals;
use crate::groups::steps::{by_group, facts_of};
use crate::judgement::{Judgement, Violation};
use crate::lost::GROUP_CROSSED;
use crate::reason::{Reason, reasons};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    OLD_GENERATION = "zombie-commit-rejected/old-generation",
        "a group accepted an offset commit from a stale generation", tags: [Group, Offsets];
}

reasons! {
    /// Used by `zombie-commit-rejected`. Covers a commit with a lower generation than one from before the expiry. The
    /// commit is still checked by the generations since. The group's tombstone must have been found due. Tested by
    /// `empty_group_restarts_generations`.
    GROUP_EXPIRED: ByDesign = "group-expired", "the group had expired";
    /// Used by `zombie-commit-rejected`. Covers a commit in a history file whose line has no generation. No injected
    /// bug tests it, since a simulated run records every generation.
    COMMIT_WITHOUT_GENERATION: Unchecked = "commit-without-generation",
        "the commit was recorded without its generation";
}

/// The generations of a group. They begin again when it expires or loses its records.
#[derive(Default)]
struct Generations<'a> {
    /// Each assignment since the last new beginning, with the highest generation up to there.
    assigned: Vec<(&'a GroupStep, i32)>,
    /// The last new beginning, with its reason.
    began: Option<(Time, Reason)>,
    /// The highest generation before it.
    former: Option<i32>,
}

impl<'a> Generations<'a> {
    fn begin_again(&mut self, beginning: (Time, Reason)) {
        self.former = self.former.max(self.assigned.last().map(|(_, highest)| *highest));
        self.assigned.clear();
        self.began = Some(beginning);
    }

    /// A member may hear of an assignment long after the group made it.
    fn assign(&mut self, step: &'a GroupStep) {
        if self.began.is_some_and(|(at, _)| Time(step.heard_ns) <= at) {
            self.former = self.former.max(Some(step.epoch));
        } else {
            self.assigned
                .push((step, self.assigned.last().map_or(step.epoch, |(_, highest)| step.epoch.max(*highest))));
        }
    }
}

/// C-GRP-FENCE: a commit of an old generation is refused, and one for a partition that has another owner now.
pub(crate) fn zombie_commit_rejected(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    for (group, steps) in by_group(history) {
        let facts = facts_of(run, group);
        let has_both_protocols = history.has_both_protocols(group);
        let mut beginnings = Vec::new();
        for at in removals(run, group, &steps) {
            beginnings.push((at, GROUP_EXPIRED));
        }
        for rollback in &facts.rollbacks {
            // The new coordinator counts again at once, and the former one may go on until the data-loss event closes.
            beginnings.push((Time(rollback.elected_ns), GROUP_CROSSED));
            beginnings.push((Time(rollback.lost_ns.max(rollback.elected_ns)), GROUP_CROSSED));
        }
        beginnings.stable_sort();
        let mut beginnings = beginnings.into_iter().peekable();
        let mut generations = Generations::default();
        for step in steps {
            while let Some(beginning) = beginnings.next_if(|(at, _)| *at <= Time(step.at_ns)) {
                generations.begin_again(beginning);
            }
            match &step.what {
                GroupAct::Assigned { .. } => generations.assign(step),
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

                    let mut later = generations.assigned.iter().rev().take_while(|(_, highest)| *highest > step.epoch);
                    if let Some((newer, _)) = later.find(|(newer, _)| is_fenced_by(newer)) {
                        tally.count_violation(None, || commit.violation(history, group, newer));
                    } else if let Some((_, why)) = generations.began
                        && generations.former > Some(step.epoch)
                    {
                        tally.exempt(1, why);
                    } else {
                        tally.judged += 1;
                    }
                }
                _ => {}
            }
        }
    }
    tally.verdict("no group accepted an offset commit with a known generation")
}

/// Whether a group with members of both protocols was a classic group when it made an assignment. While it is a
/// consumer group, each classic member has its own epoch, like the other members.
fn is_of_classic_group(facts: &GroupFacts, assignment: &GroupStep) -> bool {
    let last = facts.classic_generations.iter().rfind(|(at_ns, _)| *at_ns <= assignment.at_ns);
    let Some(&(formed_ns, generation)) = last else { return false };

    // After the group's removal, or at a coordinator that lacks the generation, a consumer group may reuse the number.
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
    /// Whether the group had to refuse the commit because of an assignment. All of this must have happened:
    ///
    /// 1. A member got an assignment of a later generation.
    /// 2. It got it before the commit was sent.
    /// 3. In a consumer group (KIP-848) the assignment gave a partition of the commit to another member: a member may
    ///    commit with an older epoch what it still has (KIP-1251). Classic groups have no such rule.
    fn is_fenced_by(&self, newer: &GroupStep, is_classic: bool) -> bool {
        let GroupAct::Assigned { partitions, .. } = &newer.what else { return false };
        let is_later = newer.epoch > self.step.epoch;
        let was_known = Time(newer.at_ns) < self.sent_at;
        let has_moved = || {
            let is_committed = |partition: u32| self.offsets.iter().any(|(own, _)| *own == partition);
            newer.client_id() != self.step.client_id() && partitions.iter().any(|(it, _)| is_committed(*it))
        };
        is_later && was_known && (is_classic || has_moved())
    }

    fn violation(&self, history: &History, group: &str, newer: &GroupStep) -> Violation {
        let by = history.host(self.step.client_id());
        let other = history.host(newer.client_id());
        let mut violation = Violation::of(OLD_GENERATION)
            .about_times([self.sent_at.0, newer.at_ns])
            .with("group", group)
            .with("commit", format!("by {by} in generation {}, sent at {}", self.step.epoch, Seconds(self.sent_at.0)))
            .with(
                "newer",
                format!("{other} was assigned partitions in generation {} at {}", newer.epoch, Seconds(newer.at_ns)),
            );
        violation.at_ns = Some(self.sent_at.0);
        violation
    }
}
