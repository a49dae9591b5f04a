//! C-GRP-OFF and C-GRP-FENCE: committed offsets last, and only present members commit.

use std::collections::BTreeMap;

use history::{ClientId, CommitOutcome, GroupAct, GroupStep, History, PartitionIndex, Run, Seconds, grouped};
use protocol::Offset;

use crate::groups::expiry::may_have_expired;
use crate::groups::steps::{NO_GROUP, by_group, may_have_forgotten};
use crate::judgement::{Judgement, Violation};
use crate::tally::Tally;

/// A commit that may have been written.
#[derive(Clone, Copy, Debug)]
struct Write {
    sent_ns: u64,
    /// `u64::MAX` if it is unknown when it was written, or whether.
    done_ns: u64,
    /// `None` if the client ended before it could record the commit.
    offset: Option<Offset>,
}

/// A response to OffsetFetch.
#[derive(Clone, Copy, Debug)]
struct Response {
    asked_ns: u64,
    at_ns: u64,
    offset: Option<Offset>,
}

/// What happened to the committed offset of one partition.
#[derive(Default, Debug)]
struct Register {
    writes: Vec<Write>,
    responses: Vec<Response>,
}

impl Register {
    /// The responses that no order of the requests explains, each with the last commit that it contradicts.
    fn contradictions(&self) -> impl Iterator<Item = (Response, Write)> {
        let mut done = self.writes.clone();
        done.sort_by_key(|write| write.done_ns);
        // For each of them: the last one to be sent, up to there.
        let last_sent = done.iter().scan(None::<Write>, |last, write| {
            Some(*last.insert(last.filter(|last| last.sent_ns > write.sent_ns).unwrap_or(*write)))
        });
        let last_sent: Vec<Write> = last_sent.collect();
        // By offset: when each commit was sent, and the latest end up to there.
        let mut of_offset: BTreeMap<Option<Offset>, Vec<(u64, u64)>> = BTreeMap::new();
        let mut sent = self.writes.clone();
        sent.sort_by_key(|write| write.sent_ns);
        for write in sent {
            let list = of_offset.entry(write.offset).or_default();
            list.push((write.sent_ns, list.last().map_or(0, |(_, done_ns)| *done_ns).max(write.done_ns)));
        }
        self.responses.iter().filter_map(move |response| {
            // Everything that ended before this one began is overwritten.
            let last = *last_sent[..done.partition_point(|write| write.done_ns < response.asked_ns)].last()?;
            let explains = |offset: Option<Offset>| {
                let list = of_offset.get(&offset).map_or(&[][..], Vec::as_slice);
                let before = &list[..list.partition_point(|(sent_ns, _)| *sent_ns < response.at_ns)];
                before.last().is_some_and(|(_, done_ns)| *done_ns >= last.sent_ns)
            };
            let is_explained = response.offset.is_some() && (explains(response.offset) || explains(None));
            (!is_explained).then_some((*response, last))
        })
    }
}

fn registers(run: &Run<'_>, group: &str, steps: &[&GroupStep]) -> BTreeMap<u32, Register> {
    let mut registers: BTreeMap<u32, Register> = BTreeMap::new();
    // Since when a client has a partition.
    let mut had: BTreeMap<ClientId, BTreeMap<u32, u64>> = BTreeMap::new();
    for step in steps {
        let had = had.entry(step.client_id()).or_default();
        match &step.what {
            // A commit may have been under way when the client's earlier process ended.
            GroupAct::Started => {
                for (partition, since_ns) in std::mem::take(had) {
                    let write = Write { sent_ns: since_ns, done_ns: u64::MAX, offset: None };
                    registers.entry(partition).or_default().writes.push(write);
                }
            }
            GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                for partition in list {
                    had.remove(partition);
                }
            }
            GroupAct::Assigned { partitions, asked_ns } => {
                for (partition, offset) in partitions {
                    had.insert(*partition, step.at_ns);
                    let response = Response { asked_ns: *asked_ns, at_ns: step.at_ns, offset: *offset };
                    registers.entry(*partition).or_default().responses.push(response);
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
            let partition = PartitionIndex(*partition);
            if !run.history.is_gone(partition) {
                let offset = known.get(run.history.partition(partition)).map(|(offset, _)| *offset);
                register.responses.push(Response { asked_ns: end.asked_ns, at_ns: u64::MAX, offset });
            }
        }
    }
    registers
}

fn shown(offset: Option<Offset>) -> String {
    offset.map_or("no offset".to_owned(), |offset| grouped(offset.0))
}

/// C-GRP-OFF: a committed offset is returned until a later commit replaces it, or until it expires. A response
/// without an offset that follows an expiry does not count as judged.
pub(crate) fn commit_durable(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    if may_have_forgotten(run) {
        return Judgement::NothingToJudge { why: "the faults may have taken committed offsets".to_owned() };
    }
    for (group, steps) in by_group(&run.history) {
        for (partition, register) in registers(run, group, &steps) {
            let (expired, wrong): (Vec<_>, Vec<_>) = register.contradictions().partition(|(response, last)| {
                response.offset.is_none() && may_have_expired(run, group, last.sent_ns, response.at_ns)
            });
            tally.judged += (register.responses.len() - expired.len()) as u64;
            tally.excuse(expired.len(), "the group was seen without members until its offsets expired");
            let Some((response, last)) = wrong.first() else { continue };
            tally.breach(|| {
                let partition = run.history.partitions[partition as usize].clone();
                let returned = shown(response.offset);
                let mut violation = Violation::new(if response.offset > last.offset {
                    "a group has an offset that was not committed"
                } else {
                    "a committed offset is gone"
                })
                .with("partition", format!("{partition} of group {group}"))
                .with("committed", format!("{} at {}", shown(last.offset), Seconds(last.done_ns)))
                .with("returned", format!("{returned}, asked at {}", Seconds(response.asked_ns)));
                violation.partition = Some(partition);
                violation.at_ns = Some(response.asked_ns);
                violation
            });
        }
    }
    tally.verdict(NO_GROUP)
}

/// C-GRP-FENCE: a commit of an old generation is refused, and one for a partition that has another owner now.
pub(crate) fn zombie_commit_rejected(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    if may_have_forgotten(run) {
        return Judgement::NothingToJudge { why: "the faults may have taken generations".to_owned() };
    }
    for (group, steps) in by_group(history) {
        let sizes = run.group_facts.get(group).map_or(&[][..], |facts| &facts.sizes);
        let emptied: Vec<u64> = sizes.iter().filter(|(_, members)| *members == 0).map(|(at_ns, _)| *at_ns).collect();
        // Each assignment, with the highest generation up to there.
        let mut assigned: Vec<(&GroupStep, i32)> = Vec::new();
        let mut last_assigned: BTreeMap<ClientId, u64> = BTreeMap::new();
        for step in steps {
            match &step.what {
                GroupAct::Assigned { .. } => {
                    assigned.push((step, assigned.last().map_or(step.epoch, |(_, highest)| step.epoch.max(*highest))));
                    last_assigned.insert(step.client_id(), step.at_ns);
                }
                GroupAct::Committed { outcome: CommitOutcome::Done, .. } if step.epoch == GroupStep::NO_EPOCH => {
                    tally.excuse(1, "the commit was recorded without its generation");
                }
                GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } => {
                    tally.judged += 1;
                    let own_ns = last_assigned.get(&step.client_id()).copied().unwrap_or(0);
                    let emptied_ns = emptied[..emptied.partition_point(|at_ns| *at_ns < own_ns)].last().copied();
                    let commit = Commit { step, offsets, sent_ns: *sent_ns, emptied_ns };
                    let mut later = assigned
                        .iter()
                        .rev()
                        .take_while(|(it, highest)| *highest > step.epoch && Some(it.at_ns) > emptied_ns);
                    if let Some((newer, _)) = later.find(|(newer, _)| commit.is_fenced_by(history, newer)) {
                        tally.breach(|| commit.violation(history, group, newer));
                    }
                }
                _ => {}
            }
        }
    }
    tally.verdict("no group took a commit with a known generation")
}

/// A commit that a group has accepted.
struct Commit<'a> {
    step: &'a GroupStep,
    offsets: &'a [(u32, Offset)],
    sent_ns: u64,
    /// When the group was last empty before the member got its partitions.
    emptied_ns: Option<u64>,
}

impl Commit<'_> {
    /// Whether the group had to refuse the commit because of an assignment. All of this must have happened:
    ///
    /// 1. A member got an assignment of a later generation.
    /// 2. It got it before the commit was sent.
    /// 3. The group was not empty between that and the committer's own assignment. An empty group without offsets
    ///    expires, and its generations begin again.
    /// 4. With KIP-848 the assignment gave a partition of the commit to another member: a member may commit with an
    ///    older epoch what it still has (KIP-1251). Classic groups have no such rule.
    fn is_fenced_by(&self, history: &History, newer: &GroupStep) -> bool {
        let GroupAct::Assigned { partitions, .. } = &newer.what else { return false };
        let is_later = newer.epoch > self.step.epoch;
        let was_known = newer.at_ns < self.sent_ns;
        let is_same_group = Some(newer.at_ns) > self.emptied_ns;
        let is_classic = history.group_of(self.step.load).is_none_or(|group| !group.is_modern);
        let has_moved = || {
            let is_committed = |partition: u32| self.offsets.iter().any(|(own, _)| *own == partition);
            newer.client_id() != self.step.client_id() && partitions.iter().any(|(it, _)| is_committed(*it))
        };
        is_later && was_known && is_same_group && (is_classic || has_moved())
    }

    fn violation(&self, history: &History, group: &str, newer: &GroupStep) -> Violation {
        let by = history.host(self.step.client_id());
        let other = history.host(newer.client_id());
        let mut violation = Violation::new("a group took a commit of a generation that was over")
            .with("group", group)
            .with("commit", format!("by {by} in generation {}, sent at {}", self.step.epoch, Seconds(self.sent_ns)))
            .with(
                "newer",
                format!("{other} was assigned partitions in generation {} at {}", newer.epoch, Seconds(newer.at_ns)),
            );
        violation.at_ns = Some(self.sent_ns);
        violation
    }
}
