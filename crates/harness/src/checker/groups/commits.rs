//! C-GRP-OFF and C-GRP-FENCE: committed offsets last, and only present members commit.

use std::collections::BTreeMap;

use protocol::Offset;
use runtime::observation::Observation;

use crate::checker::groups::expiry::Absences;
use crate::checker::groups::steps::{NO_GROUP, by_group, may_have_forgotten};
use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::run_end::RunEnd;
use crate::checker::tally::Tally;
use crate::event::{Stamped, grouped};
use crate::history::{CommitOutcome, GroupAct, GroupStep};

/// A commit that may have been written.
#[derive(Clone, Copy, Debug)]
struct Write {
    sent_ns: u64,
    /// `u64::MAX` if it is unknown when it was written, or whether.
    done_ns: u64,
    /// `None` if the client ended before it could tell.
    offset: Option<Offset>,
}

/// An answer to the question for a committed offset.
#[derive(Clone, Copy, Debug)]
struct Answer {
    asked_ns: u64,
    at_ns: u64,
    offset: Option<Offset>,
}

/// What happened to the committed offset of one partition.
#[derive(Default, Debug)]
struct Register {
    writes: Vec<Write>,
    answers: Vec<Answer>,
}

impl Register {
    /// The answers that no order of the requests explains, each with the last commit that it contradicts.
    fn contradictions(&self) -> impl Iterator<Item = (Answer, Write)> {
        self.answers.iter().filter_map(|answer| {
            let before = self.writes.iter().filter(|write| write.done_ns < answer.asked_ns);
            // Everything that ended before this one began is overwritten.
            let last = before.max_by_key(|write| write.sent_ns)?;
            let explains = |write: &&Write| {
                answer.offset.is_some_and(|told| write.offset.is_none_or(|offset| offset == told))
                    && write.sent_ns < answer.at_ns
                    && write.done_ns >= last.sent_ns
            };
            self.writes.iter().find(explains).is_none().then_some((*answer, *last))
        })
    }
}

fn registers(run: &RunEnd, group: &str, steps: &[&GroupStep]) -> BTreeMap<u32, Register> {
    let mut registers: BTreeMap<u32, Register> = BTreeMap::new();
    // Since when a client has a partition.
    let mut had: BTreeMap<(u16, u16, u32), u64> = BTreeMap::new();
    for step in steps {
        let load = step.load;
        let client = step.client;
        match &step.what {
            // A commit may have been under way when the client's earlier process ended.
            GroupAct::Started => {
                for ((_, _, partition), since_ns) in had.range((load, client, 0)..=(load, client, u32::MAX)) {
                    let write = Write { sent_ns: *since_ns, done_ns: u64::MAX, offset: None };
                    registers.entry(*partition).or_default().writes.push(write);
                }
                had.retain(|(its_load, its_client, _), _| (*its_load, *its_client) != (load, client));
            }
            GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                for partition in list {
                    had.remove(&(load, client, *partition));
                }
            }
            GroupAct::Assigned { partitions, asked_ns } => {
                for (partition, offset) in partitions {
                    had.insert((load, client, *partition), step.at_ns);
                    let answer = Answer { asked_ns: *asked_ns, at_ns: step.at_ns, offset: *offset };
                    registers.entry(*partition).or_default().answers.push(answer);
                }
            }
            GroupAct::Committed { offsets, sent_ns, outcome } => {
                let done_ns = match outcome {
                    CommitOutcome::Done => step.at_ns,
                    CommitOutcome::Unknown => u64::MAX,
                    CommitOutcome::Refused(_) => continue,
                };
                for (partition, offset) in offsets {
                    let write = Write { sent_ns: *sent_ns, done_ns, offset: Some(*offset) };
                    registers.entry(*partition).or_default().writes.push(write);
                }
            }
            _ => {}
        }
    }
    if let Some(end) = run.groups.iter().find(|end| end.name == group)
        && let Some(known) = &end.offsets
    {
        for (partition, register) in &mut registers {
            let name = &run.history.partitions[*partition as usize];
            if !run.history.gone[*partition as usize] {
                let offset = known.get(name).map(|(offset, _)| *offset);
                register.answers.push(Answer { asked_ns: end.asked_ns, at_ns: u64::MAX, offset });
            }
        }
    }
    registers
}

fn shown(offset: Option<Offset>) -> String {
    offset.map_or("no offset".to_owned(), |offset| grouped(offset.0))
}

/// C-GRP-OFF: a committed offset is returned until a later commit replaces it, or until it expires. An answer
/// without an offset that follows an expiry does not count as judged.
#[derive(Default)]
pub struct CommitDurable {
    absences: Absences,
    excused: u64,
}

impl Checker for CommitDurable {
    fn id(&self) -> &'static str {
        "C-GRP-OFF"
    }

    fn slug(&self) -> &'static str {
        "commit-durable"
    }

    fn unit(&self) -> &'static str {
        "answers about committed offsets"
    }

    fn observe(&mut self, event: &Stamped) {
        self.absences.observe(event);
    }

    fn excused(&self) -> Option<(u64, &'static str)> {
        Some((self.excused, "the group was seen without members until its offsets expired"))
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let mut tally = Tally::default();
        if may_have_forgotten(run) {
            return Judgement::NothingToJudge { why: "the faults may have taken committed offsets".to_owned() };
        }
        for (group, steps) in by_group(&run.history) {
            for (partition, register) in registers(run, group, &steps) {
                let (expired, wrong): (Vec<_>, Vec<_>) = register.contradictions().partition(|(answer, last)| {
                    answer.offset.is_none() && self.absences.may_have_expired(run, group, last.sent_ns, answer.at_ns)
                });
                tally.judged += (register.answers.len() - expired.len()) as u64;
                self.excused += expired.len() as u64;
                let Some((answer, last)) = wrong.first() else { continue };
                tally.breach(|| {
                    let partition = run.history.partitions[partition as usize].clone();
                    let told = shown(answer.offset);
                    let mut violation = Violation::new("a committed offset is gone")
                        .with("partition", format!("{partition} of group {group}"))
                        .with("committed", format!("{} at {:.3}s", shown(last.offset), last.done_ns as f64 / 1e9))
                        .with("told", format!("{told}, asked at {:.3}s", answer.asked_ns as f64 / 1e9));
                    violation.partition = Some(partition);
                    violation.at_ns = Some(answer.asked_ns);
                    violation
                });
            }
        }
        tally.verdict(NO_GROUP)
    }
}

/// C-GRP-FENCE: a commit of an old generation is refused, and one for a partition that has another owner now.
#[derive(Default)]
pub struct ZombieCommitRejected {
    /// When each group became empty. Without offsets it then expires, and its generations begin again.
    emptied: BTreeMap<String, Vec<u64>>,
}

impl Checker for ZombieCommitRejected {
    fn id(&self) -> &'static str {
        "C-GRP-FENCE"
    }

    fn slug(&self) -> &'static str {
        "zombie-commit-rejected"
    }

    fn unit(&self) -> &'static str {
        "accepted commits"
    }

    fn observe(&mut self, event: &Stamped) {
        if let Observation::GroupState { group, members: 0, .. } = &event.what {
            self.emptied.entry(group.to_string()).or_default().push(event.at_ns);
        }
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let history = &run.history;
        let mut tally = Tally::default();
        if may_have_forgotten(run) {
            return Judgement::NothingToJudge { why: "the faults may have taken generations".to_owned() };
        }
        for (group, steps) in by_group(history) {
            let mut assigned: Vec<&GroupStep> = Vec::new();
            for step in &steps {
                if let GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } = &step.what {
                    tally.judged += 1;
                    let member = (step.load, step.client);
                    let is_modern = history.loads[usize::from(step.load)].group.as_ref().is_some_and(|it| it.is_modern);
                    let own = assigned.iter().rfind(|own| (own.load, own.client) == member).map_or(0, |own| own.at_ns);
                    let emptied = self.emptied.get(group).into_iter().flatten().rfind(|at_ns| **at_ns < own);
                    // A member may commit with an older epoch what it still has (KIP-1251). Generations of classic
                    // groups have no such rule.
                    let newer = assigned.iter().rev().find(|newer| {
                        let GroupAct::Assigned { partitions, .. } = &newer.what else { return false };
                        let moved = || partitions.iter().any(|(it, _)| offsets.iter().any(|(own, _)| own == it));
                        let is_about = !is_modern || (newer.load, newer.client) != member && moved();
                        newer.epoch > step.epoch && newer.at_ns < *sent_ns && Some(&newer.at_ns) > emptied && is_about
                    });
                    if let Some(newer) = newer {
                        tally.breach(|| {
                            let mut violation = Violation::new("a group took a commit of a generation that was over")
                                .with("group", group)
                                .with(
                                    "commit",
                                    format!(
                                        "by {} in generation {}, sent at {:.3}s",
                                        history.member(step.load, step.client),
                                        step.epoch,
                                        *sent_ns as f64 / 1e9
                                    ),
                                )
                                .with(
                                    "newer",
                                    format!(
                                        "{} was assigned partitions in generation {} at {:.3}s",
                                        history.member(newer.load, newer.client),
                                        newer.epoch,
                                        newer.at_ns as f64 / 1e9
                                    ),
                                );
                            violation.at_ns = Some(*sent_ns);
                            violation
                        });
                    }
                } else if matches!(step.what, GroupAct::Assigned { .. }) {
                    assigned.push(step);
                }
            }
        }
        tally.verdict("no group took a commit")
    }
}
