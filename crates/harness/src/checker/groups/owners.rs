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
use std::ops::Range;

use protocol::{NodeId, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::checker::groups::rollbacks::Rollbacks;
use crate::checker::groups::steps::{NO_GROUP, OFFSETS_TOPIC, by_group};
use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::run_end::RunEnd;
use crate::checker::tally::Tally;
use crate::event::Stamped;
use crate::history::{CommitOutcome, GroupAct, GroupStep, History};

/// The time in which a member certainly owned a partition.
#[derive(Clone, Copy, Debug)]
struct Reign {
    from_ns: u64,
    until_ns: u64,
    owner: (u16, u16),
    epoch: i32,
    /// When the owner last waited so long for an answer that it may have given up a heartbeat, before this reign.
    silent_ns: Option<u64>,
}

/// When members went without answers.
#[derive(Default)]
struct Silences {
    /// By client: the first step of its present member.
    since: BTreeMap<(u16, u16), u64>,
    last: BTreeMap<(u16, u16), u64>,
}

impl Silences {
    /// Takes a step, and returns the last time at which its client had heard nothing for `timeout_ns`.
    fn take(&mut self, step: &GroupStep, timeout_ns: u64) -> Option<u64> {
        let client = (step.load, step.client);
        if matches!(step.what, GroupAct::Started | GroupAct::Left | GroupAct::Failed(_)) {
            self.since.remove(&client);
        } else if step.heard_ns.max(*self.since.entry(client).or_insert(step.at_ns)) + timeout_ns <= step.at_ns {
            self.last.insert(client, step.at_ns);
        }
        self.last.get(&client).copied()
    }
}

/// Who has led a partition of the groups' records.
#[derive(Default)]
struct Coordinators {
    /// When it got a leader, in order.
    changes: Vec<u64>,
    /// The nodes that believe that they lead it.
    leading: BTreeSet<NodeId>,
    /// The times in which there was more than one, in order.
    rivalries: Vec<Range<u64>>,
}

impl Coordinators {
    fn take(&mut self, event: &Stamped, leads: bool) {
        let were_two = self.leading.len() > 1;
        if leads {
            self.changes.push(event.at_ns);
            self.leading.insert(event.node);
        } else {
            self.leading.remove(&event.node);
        }
        match (self.leading.len() > 1, self.rivalries.last_mut().filter(|_| were_two)) {
            (true, None) => self.rivalries.push(event.at_ns..u64::MAX),
            (false, Some(rivalry)) => rivalry.end = event.at_ns,
            _ => {}
        }
    }

    fn were_two(&self, at_ns: u64) -> bool {
        self.rivalries.iter().any(|rivalry| rivalry.contains(&at_ns))
    }
}

/// When each client was a member for certain.
struct Membership<'a> {
    coordinators: &'a Coordinators,
    /// Whether commits go where heartbeats go. Those of a transaction have a connection of their own.
    commits_prove: bool,
    /// By client: the first time that the group's log proves under the latest coordinator of which it proves any.
    proven: BTreeMap<(u16, u16), u64>,
    /// By client: the last heartbeat of a member. A commit only proves which coordinator hears them: with KIP-848
    /// it does not prolong the session.
    heard: BTreeMap<(u16, u16), u64>,
}

impl<'a> Membership<'a> {
    const fn new(coordinators: &'a Coordinators, commits_prove: bool) -> Self {
        Self { coordinators, commits_prove, proven: BTreeMap::new(), heard: BTreeMap::new() }
    }

    /// The last time at which the client of this step was a member for certain.
    fn until(&mut self, step: &GroupStep) -> u64 {
        let client = (step.load, step.client);
        let proven = self.proven.entry(client).or_default();
        let proof = match &step.what {
            GroupAct::Assigned { .. } => step.heard_ns,
            GroupAct::Committed { sent_ns, outcome: CommitOutcome::Done, .. } if self.commits_prove => *sent_ns,
            _ => 0,
        };
        let changes = &self.coordinators.changes;
        if changes.iter().any(|at_ns| *proven < *at_ns && *at_ns <= proof) {
            *proven = proof;
        }
        // Later heartbeats may have been answered by the coordinator that was replaced then, or by one that was still
        // loading, which accepts those of any member, as in Kafka.
        let replaced = changes.iter().copied().find(|at_ns| at_ns > proven).unwrap_or(u64::MAX);
        let heard = self.heard.entry(client).or_default();
        // A member may also return to a former coordinator after it has reached the present one.
        let is_doubtful = proof != step.heard_ns && self.coordinators.were_two(step.heard_ns);
        if (*proven..=replaced).contains(&step.heard_ns) && !is_doubtful {
            *heard = (*heard).max(step.heard_ns);
        }
        *heard
    }
}

/// The reigns over each partition of a group that have ended, and those that last.
#[derive(Default)]
struct Reigns {
    ended: BTreeMap<u32, Vec<Reign>>,
    present: BTreeMap<(u32, (u16, u16)), Reign>,
}

impl Reigns {
    fn of(steps: &[&GroupStep], session_ns: u64, end_ns: u64, mut membership: Membership<'_>) -> Self {
        let mut reigns = Self::default();
        let mut silences = Silences::default();
        for step in steps {
            let owner = (step.load, step.client);
            // A request's time-out is at least a third of a session.
            let silent_ns = silences.take(step, session_ns / 3);
            // What an earlier process had ends before this one is heard.
            let until_ns = step.at_ns.min(membership.until(step) + session_ns);
            match &step.what {
                GroupAct::Started => {
                    let had = reigns.present.keys().filter(|(_, it)| *it == owner).map(|(partition, _)| *partition);
                    for partition in had.collect::<Vec<_>>() {
                        reigns.end(partition, owner, until_ns);
                    }
                }
                GroupAct::Assigned { partitions, .. } => {
                    for (partition, _) in partitions {
                        // It may have come back to the same member.
                        reigns.end(*partition, owner, until_ns);
                        let reign =
                            Reign { from_ns: step.at_ns, until_ns: u64::MAX, owner, epoch: step.epoch, silent_ns };
                        reigns.present.insert((*partition, owner), reign);
                    }
                }
                GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                    list.iter().for_each(|partition| reigns.end(*partition, owner, until_ns));
                }
                GroupAct::Committed { .. } | GroupAct::Heard | GroupAct::Left | GroupAct::Failed(_) => {}
            }
        }
        for ((_, owner), reign) in &mut reigns.present {
            reign.until_ns = end_ns.min(membership.heard[owner] + session_ns);
        }
        reigns
    }

    fn end(&mut self, partition: u32, owner: (u16, u16), until_ns: u64) {
        if let Some(reign) = self.present.remove(&(partition, owner)) {
            self.ended.entry(partition).or_default().push(Reign { until_ns, ..reign });
        }
    }

    /// Two members that owned a partition at the same time.
    fn overlaps(mut self) -> Vec<(u32, Reign, Reign)> {
        for ((partition, _), reign) in std::mem::take(&mut self.present) {
            self.ended.entry(partition).or_default().push(reign);
        }
        let mut found = Vec::new();
        for (partition, mut list) in self.ended {
            // A member that hears of a partition only after its session never owned it for certain.
            list.retain(|reign| reign.from_ns <= reign.until_ns);
            list.sort_by_key(|reign| reign.from_ns);
            let mut longest: Option<Reign> = None;
            for reign in list {
                let before = longest.filter(|before| before.owner != reign.owner && reign.from_ns < before.until_ns);
                found.extend(before.map(|before| (partition, before, reign)));
                if longest.is_none_or(|longest| reign.until_ns >= longest.until_ns) {
                    longest = Some(reign);
                }
            }
        }
        found
    }
}

/// The session on which a member of a group can rely.
fn session_ns(run: &RunEnd, steps: &[&GroupStep]) -> u64 {
    let info = steps.first().and_then(|step| run.history.loads[usize::from(step.load)].group.as_ref());
    let session = info.map_or(0, |group| group.session_ns);
    // A coordinator whose clock runs too fast ends sessions early.
    if run.setup.clocks_lie { session / 2 } else { session }
}

/// Whether the owner got partitions or had a commit accepted between `since_ns` and the end of its reign.
fn was_confirmed(steps: &[&GroupStep], reign: &Reign, since_ns: u64) -> bool {
    steps.iter().any(|step| {
        (step.load, step.client) == reign.owner
            && (since_ns..reign.until_ns).contains(&step.at_ns)
            && matches!(step.what, GroupAct::Assigned { .. } | GroupAct::Committed { outcome: CommitOutcome::Done, .. })
    })
}

fn shown(history: &History, reign: &Reign) -> String {
    let (load, client) = reign.owner;
    let until = if reign.until_ns == u64::MAX { "the end".to_owned() } else { seconds(reign.until_ns) };
    let from = seconds(reign.from_ns);
    format!("{} from {from} to {until}, generation {}", history.member(load, client), reign.epoch)
}

fn seconds(nanos: u64) -> String {
    format!("{:.3}s", nanos as f64 / 1e9)
}

/// C-GRP-EXCL: two members never own one partition at the same time.
#[derive(Default)]
pub struct OneOwner {
    coordinators: BTreeMap<TopicPartition, Coordinators>,
    /// The partition with the records of each group.
    groups: BTreeMap<String, TopicPartition>,
    rollbacks: Rollbacks,
    excused: u64,
}

impl Checker for OneOwner {
    fn id(&self) -> &'static str {
        "C-GRP-EXCL"
    }

    fn slug(&self) -> &'static str {
        "one-owner"
    }

    fn unit(&self) -> &'static str {
        "assignments"
    }

    fn excused(&self) -> Option<(u64, &'static str)> {
        Some((self.excused, "a power failure took the group back to an earlier generation"))
    }

    fn observe(&mut self, event: &Stamped) {
        self.rollbacks.observe(event);
        match &event.what {
            Observation::ReplicaRole { partition, role, .. } if partition.topic == OFFSETS_TOPIC => {
                self.coordinators.entry(partition.clone()).or_default().take(event, *role == ReplicaRole::Leader);
            }
            Observation::ProcessEnded { .. } => self.coordinators.values_mut().for_each(|it| it.take(event, false)),
            Observation::GroupState { partition, group, .. } if !self.groups.contains_key(&**group) => {
                self.groups.insert(group.to_string(), partition.clone());
            }
            _ => {}
        }
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let mut tally = Tally::default();
        let none = Coordinators::default();
        for (group, steps) in by_group(&run.history) {
            let coordinators = self.groups.get(group).and_then(|partition| self.coordinators.get(partition));
            let coordinators = coordinators.unwrap_or(&none);
            tally.judged += steps.iter().filter(|step| matches!(step.what, GroupAct::Assigned { .. })).count() as u64;
            let transacts =
                steps.first().is_some_and(|step| run.history.transactions.iter().any(|it| it.load == step.load));
            let session_ns = session_ns(run, &steps);
            let reigns = Reigns::of(&steps, session_ns, run.groups_ended_ns, Membership::new(coordinators, !transacts));
            for (partition, one, two) in reigns.overlaps() {
                let is_modern =
                    run.history.loads[usize::from(one.owner.0)].group.as_ref().is_some_and(|it| it.is_modern);
                if is_modern && one.silent_ns.is_some_and(|at_ns| two.from_ns < at_ns + 2 * session_ns) {
                    continue;
                }
                let forgotten_ns = self.rollbacks.last_between(run, group, one.from_ns, two.from_ns);
                if forgotten_ns.is_some_and(|at_ns| !was_confirmed(&steps, &one, at_ns)) {
                    self.excused += 1;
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
}

/// C-GRP-COVER: once everything has healed, each partition of a group's topics has an owner.
#[derive(Default)]
pub struct AllOwned;

impl Checker for AllOwned {
    fn id(&self) -> &'static str {
        "C-GRP-COVER"
    }

    fn slug(&self) -> &'static str {
        "all-owned"
    }

    fn unit(&self) -> &'static str {
        "partitions"
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let history = &run.history;
        let mut tally = Tally::default();
        if run.overloaded || run.stuck.iter().any(|stuck| !stuck.in_core) {
            return Judgement::NothingToJudge { why: "the cluster had not recovered".to_owned() };
        }
        for (group, steps) in by_group(history) {
            let reigns = Reigns::of(
                &steps,
                session_ns(run, &steps),
                run.groups_ended_ns,
                Membership::new(&Coordinators::default(), true),
            );
            let owned: BTreeSet<u32> = reigns.present.keys().map(|(partition, _)| *partition).collect();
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
                        let members = reigns.present.keys().map(|(_, owner)| *owner).collect::<BTreeSet<_>>().len();
                        let mut violation =
                            Violation::new("a partition has no owner, long after everything has healed")
                                .with("partition", format!("{partition} of group {group}"))
                                .with("group", format!("{members} members own {} partitions", owned.len()));
                        violation.partition = Some(partition.clone());
                        violation
                    });
                }
            }
        }
        tally.verdict(NO_GROUP)
    }
}
