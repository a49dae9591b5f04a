//! C-GRP-EXCL and C-GRP-COVER: at any time a partition has at most one member that reads it, and in the end exactly
//! one.
//!
//! A member certainly owns a partition from the time at which it hears of it until it gives it up, or until its session
//! ends: that is a session after it sent the last request that the coordinator answered as to a member. What it does
//! after that is its own affair. The group cannot know of it.
//!
//! A coordinator that was replaced and does not know it yet still answers heartbeats. The new one may have removed the
//! member meanwhile, as in Kafka. Only what a coordinator writes into the group's log proves that it was the present
//! one.
//!
//! With KIP-848 a heartbeat says which partitions its member has. One that the member gave up may arrive behind later
//! ones, and release a partition that the member has got since, as in Kafka.
//!
//! A coordinator that has lost a group's records does not know what a member owns, until that member has reached it.

use std::collections::{BTreeMap, BTreeSet};

use history::{ClientId, CommitOutcome, GroupAct, GroupFacts, GroupStep, History, Keep, Rollback, Run, Seconds};

use crate::groups::steps::{NO_GROUP, by_group, nothing_in_the_end};
use crate::judgement::{Judgement, Violation};
use crate::tally::Tally;

/// The time in which a member certainly owned a partition.
#[derive(Clone, Copy, Debug)]
struct Ownership {
    from_ns: u64,
    until_ns: u64,
    owner: ClientId,
    epoch: i32,
    /// When the owner last waited so long for a response that it may have given up a heartbeat, before this ownership.
    silent_ns: Option<u64>,
}

/// When members went without responses.
#[derive(Default)]
struct Silences {
    /// By client: the first step of its present member.
    since: BTreeMap<ClientId, u64>,
    last: BTreeMap<ClientId, u64>,
}

impl Silences {
    /// Takes a step, and returns the last time at which its client had heard nothing for `timeout_ns`.
    fn take(&mut self, step: &GroupStep, timeout_ns: u64) -> Option<u64> {
        let client = step.client_id();
        if matches!(step.what, GroupAct::Started | GroupAct::Left | GroupAct::Failed(_)) {
            self.since.remove(&client);
        } else if step.heard_ns.max(*self.since.entry(client).or_insert(step.at_ns)) + timeout_ns <= step.at_ns {
            self.last.insert(client, step.at_ns);
        }
        self.last.get(&client).copied()
    }
}

/// When each client was a member for certain.
struct Membership<'a> {
    facts: &'a GroupFacts,
    /// Whether commits go where heartbeats go. Those of a transaction have a connection of their own.
    commits_prove: bool,
    /// By client: the first time that the group's log proves under the latest coordinator of which it proves any.
    proven: BTreeMap<ClientId, u64>,
    /// By client: the last heartbeat of a member. A commit only proves which coordinator hears them: with KIP-848
    /// it does not prolong the session.
    heard: BTreeMap<ClientId, u64>,
}

impl<'a> Membership<'a> {
    const fn new(facts: &'a GroupFacts, commits_prove: bool) -> Self {
        Self { facts, commits_prove, proven: BTreeMap::new(), heard: BTreeMap::new() }
    }

    /// The last time at which the client of this step was a member for certain.
    fn until(&mut self, step: &GroupStep) -> u64 {
        let client = step.client_id();
        let proven = self.proven.entry(client).or_default();
        let proof = match &step.what {
            GroupAct::Assigned { .. } => step.heard_ns,
            GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } if self.commits_prove => *sent_ns,
            _ => 0,
        };
        let changes = &self.facts.new_coordinators;
        if changes.iter().any(|at_ns| *proven < *at_ns && *at_ns <= proof) {
            *proven = proof;
        }
        // Later heartbeats may have been answered by the coordinator that was replaced then, or by one that was still
        // loading, which accepts those of any member, as in Kafka.
        let replaced = changes.iter().copied().find(|at_ns| at_ns > proven).unwrap_or(u64::MAX);
        let heard = self.heard.entry(client).or_default();
        // A member may also return to a former coordinator after it has reached the present one.
        let is_doubtful =
            proof != step.heard_ns && self.facts.two_coordinators.iter().any(|time| time.contains(&step.heard_ns));
        if (*proven..=replaced).contains(&step.heard_ns) && !is_doubtful {
            *heard = (*heard).max(step.heard_ns);
        }
        *heard
    }
}

/// The ownerships of each partition of a group that have ended, and those that last.
#[derive(Default)]
struct Ownerships {
    ended: BTreeMap<u32, Vec<Ownership>>,
    present: BTreeMap<(u32, ClientId), Ownership>,
}

impl Ownerships {
    fn of(steps: &[&GroupStep], session_ns: u64, end_ns: u64, mut membership: Membership<'_>) -> Self {
        let mut ownerships = Self::default();
        let mut silences = Silences::default();
        for step in steps {
            let owner = step.client_id();
            // A request's timeout is at least a third of a session.
            let silent_ns = silences.take(step, session_ns / 3);
            // What an earlier process had ends before this one is heard.
            let until_ns = step.at_ns.min(membership.until(step) + session_ns);
            match &step.what {
                GroupAct::Started => {
                    let had = ownerships.present.keys().filter(|(_, it)| *it == owner).map(|(partition, _)| *partition);
                    for partition in had.collect::<Vec<_>>() {
                        ownerships.end(partition, owner, until_ns);
                    }
                }
                GroupAct::Assigned { partitions, .. } => {
                    for (partition, _) in partitions {
                        // It may have come back to the same member.
                        ownerships.end(*partition, owner, until_ns);
                        let ownership =
                            Ownership { from_ns: step.at_ns, until_ns: u64::MAX, owner, epoch: step.epoch, silent_ns };
                        ownerships.present.insert((*partition, owner), ownership);
                    }
                }
                GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                    list.iter().for_each(|partition| ownerships.end(*partition, owner, until_ns));
                }
                GroupAct::Committed { .. } | GroupAct::Heard | GroupAct::Left | GroupAct::Failed(_) => {}
            }
        }
        for ((_, owner), ownership) in &mut ownerships.present {
            ownership.until_ns = end_ns.min(membership.heard[owner] + session_ns);
        }
        ownerships
    }

    fn end(&mut self, partition: u32, owner: ClientId, until_ns: u64) {
        if let Some(ownership) = self.present.remove(&(partition, owner)) {
            self.ended.entry(partition).or_default().push(Ownership { until_ns, ..ownership });
        }
    }

    /// Two members that owned a partition at the same time.
    fn overlaps(mut self) -> Vec<(u32, Ownership, Ownership)> {
        for ((partition, _), ownership) in std::mem::take(&mut self.present) {
            self.ended.entry(partition).or_default().push(ownership);
        }
        let mut found = Vec::new();
        for (partition, mut list) in self.ended {
            // A member that hears of a partition only after its session never owned it for certain.
            list.retain(|ownership| ownership.from_ns <= ownership.until_ns);
            list.sort_by_key(|ownership| ownership.from_ns);
            let mut longest: Option<Ownership> = None;
            for ownership in list {
                let before =
                    longest.filter(|before| before.owner != ownership.owner && ownership.from_ns < before.until_ns);
                found.extend(before.map(|before| (partition, before, ownership)));
                if longest.is_none_or(|longest| ownership.until_ns >= longest.until_ns) {
                    longest = Some(ownership);
                }
            }
        }
        found
    }
}

/// The session on which a member of a group can rely.
fn session_ns(run: &Run<'_>, steps: &[&GroupStep]) -> u64 {
    let info = steps.first().and_then(|step| run.history.group_of(step.load));
    let session = info.map_or(0, |group| group.session_ns);
    // A coordinator whose clock runs too fast ends sessions early.
    if run.setup.clocks_lie { session / 2 } else { session }
}

/// Whether the owner got partitions or had a commit accepted between `since_ns` and the end of its ownership.
fn was_confirmed(steps: &[&GroupStep], ownership: &Ownership, since_ns: u64) -> bool {
    steps.iter().any(|step| {
        step.client_id() == ownership.owner
            && (since_ns..ownership.until_ns).contains(&step.at_ns)
            && matches!(step.what, GroupAct::Assigned { .. } | GroupAct::Committed { outcome: CommitOutcome::Done, .. })
    })
}

fn shown(history: &History, ownership: &Ownership) -> String {
    let until =
        if ownership.until_ns == u64::MAX { "the end".to_owned() } else { Seconds(ownership.until_ns).to_string() };
    let from = Seconds(ownership.from_ns);
    let generation = match ownership.epoch {
        GroupStep::NO_EPOCH => String::new(),
        epoch => format!(", generation {epoch}"),
    };
    format!("{} from {from} to {until}{generation}", history.host(ownership.owner))
}

/// C-GRP-EXCL: two members never own one partition at the same time.
pub(crate) fn one_owner(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let none = GroupFacts::default();
    for (group, steps) in by_group(&run.history) {
        let facts = run.group_facts.get(group).unwrap_or(&none);
        tally.judged += steps.iter().filter(|step| matches!(step.what, GroupAct::Assigned { .. })).count() as u64;
        let transacts =
            steps.first().is_some_and(|step| run.history.transactions.iter().any(|it| it.load == step.load));
        let session_ns = session_ns(run, &steps);
        let ownerships = Ownerships::of(&steps, session_ns, run.groups_ended_ns, Membership::new(facts, !transacts));
        for (partition, one, two) in ownerships.overlaps() {
            let is_modern = run.history.group_of(one.owner.load).is_some_and(|it| it.is_modern);
            if is_modern && one.silent_ns.is_some_and(|at_ns| two.from_ns < at_ns + 2 * session_ns) {
                continue;
            }
            let is_between = |it: &&Rollback| one.from_ns <= it.lost_ns && it.seen_ns <= two.from_ns;
            let rollback = facts.rollbacks.iter().rfind(is_between).filter(|_| run.setup.keep == Keep::Nothing);
            if rollback.is_some_and(|it| !was_confirmed(&steps, &one, it.elected_ns)) {
                tally.excuse(1, "a power failure took the group back to an earlier generation");
                continue;
            }
            tally.breach(|| {
                let partition = run.history.partitions[partition as usize].clone();
                let mut violation = Violation::new("two members of a group owned one partition")
                    .with("partition", format!("{partition} of group {group}"))
                    .with("first", shown(&run.history, &one))
                    .with("second", shown(&run.history, &two));
                violation.partition = Some(partition);
                violation.at_ns = Some(two.from_ns);
                violation
            });
        }
    }
    tally.verdict(NO_GROUP)
}

/// C-GRP-COVER: once everything has healed, each partition of a group's topics has an owner.
pub(crate) fn all_owned(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    if run.is_stuck() {
        return Judgement::NothingToJudge { why: "the cluster had not recovered".to_owned() };
    }
    for (group, steps) in by_group(history) {
        let ownerships = Ownerships::of(
            &steps,
            session_ns(run, &steps),
            run.groups_ended_ns,
            Membership::new(&GroupFacts::default(), true),
        );
        let owned: BTreeSet<u32> = ownerships.present.keys().map(|(partition, _)| *partition).collect();
        let loads = history.loads.iter().zip(&history.paused);
        let wanted: BTreeSet<&str> = loads
            .filter(|(load, paused)| !**paused && load.group.as_ref().is_some_and(|it| it.name == group))
            .map(|(load, _)| load.topic.as_str())
            .collect();
        let partitions = (0u32..).zip(&history.partitions).zip(&history.gone);
        for ((index, partition), _) in partitions.filter(|((_, it), gone)| !**gone && wanted.contains(&*it.topic)) {
            tally.judged += 1;
            if !owned.contains(&index) {
                tally.breach(|| {
                    let members = ownerships.present.keys().map(|(_, owner)| *owner).collect::<BTreeSet<_>>().len();
                    let mut violation = Violation::new("a partition has no owner, long after everything has healed")
                        .with("partition", format!("{partition} of group {group}"))
                        .with("group", format!("{members} members own {} partitions", owned.len()));
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
    }
    tally.verdict(nothing_in_the_end(run))
}
