//! C-GRP-OFF: committed offsets last, and a group has no others.

use collections::{SortedMap, StableSort};
use history::{CommitOutcome, GroupAct, GroupStep, PartitionIndex, Run, Seconds};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::groups::expiry::{EXPIRED, has_expired};
use crate::groups::steps::{NO_GROUP, by_group, facts_of};
use crate::judgement::{Judgement, Violation};
use crate::lost::{GROUP_CROSSED, upset_reason};
use crate::reason::Reason;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    NEVER_COMMITTED = "commit-durable/never-committed", "OffsetFetch returned an offset that the group never committed",
        tags: [ClientHarm, DataLoss, Group, Offsets];
    GONE = "commit-durable/gone", "a group's committed offset was lost", tags: [ClientHarm, DataLoss, Offsets];
}

/// A commit that may have been written.
#[derive(Clone, Copy, Debug)]
struct Write {
    sent_at: Time,
    /// [`Time::NEVER`] if it is unknown when it was written, or whether.
    done_at: Time,
    offset: Offset,
    /// From when on its outcome does not count, and why.
    doubt: Option<(Time, Reason)>,
}

/// A response to OffsetFetch.
#[derive(Clone, Copy, Debug)]
struct Response {
    asked_at: Time,
    at: Time,
    offset: Option<Offset>,
}

/// What happened to the committed offset of one partition.
#[derive(Default, Debug)]
struct Register {
    /// As the members heard of them.
    writes: Vec<Write>,
    /// The same with an unknown outcome for each commit that is in doubt, also for one that was refused.
    doubted: Vec<Write>,
    responses: Vec<Response>,
}

/// The orders in which commits can have been written.
struct Orders {
    /// In the order of their ends: each end, and the commit that was sent last up to there.
    last_sent: Vec<(Time, Write)>,
    /// By offset: when each commit was sent, and the latest end up to there.
    of_offset: SortedMap<Offset, Vec<(Time, Time)>>,
}

impl Orders {
    fn new(mut writes: Vec<Write>) -> Self {
        writes.stable_sort_by_key(|write| write.done_at);
        let mut last_sent: Vec<(Time, Write)> = Vec::with_capacity(writes.len());
        for write in &writes {
            let last = match last_sent.last() {
                Some((_, last)) if last.sent_at > write.sent_at => *last,
                _ => *write,
            };
            last_sent.push((write.done_at, last));
        }
        let mut of_offset: SortedMap<Offset, Vec<(Time, Time)>> = SortedMap::new();
        writes.stable_sort_by_key(|write| write.sent_at);
        for write in writes {
            let list = of_offset.entry(write.offset).or_default();
            let latest_end = list.last().map_or(Time::ZERO, |(_, done_at)| *done_at).max(write.done_at);
            list.push((write.sent_at, latest_end));
        }
        Self { last_sent, of_offset }
    }

    /// The last commit before a request. Everything that ended before this one began is overwritten.
    fn last(&self, response: &Response) -> Option<Write> {
        let done = &self.last_sent[..self.last_sent.partition_point(|(done_at, _)| *done_at < response.asked_at)];
        done.last().map(|(_, write)| *write)
    }

    fn explain(&self, response: &Response) -> bool {
        let last = self.last(response);
        let Some(offset) = response.offset else { return last.is_none() };
        let list = self.of_offset.get(&offset).map_or(&[][..], Vec::as_slice);
        let before = &list[..list.partition_point(|(sent_at, _)| *sent_at < response.at)];
        before.last().is_some_and(|(_, done_at)| last.is_none_or(|last| *done_at >= last.sent_at))
    }
}

fn registers(run: &Run<'_>, group: &str, steps: &[&GroupStep]) -> SortedMap<u32, Register> {
    let mut registers: SortedMap<u32, Register> = SortedMap::new();
    let begun = run.history.transactions.iter().map(|it| (it.client_id(), it.began_ns));
    let upsets: SortedMap<_, _> = begun.zip(run.upset_transactions()).collect();
    let rollbacks = &facts_of(run, group).rollbacks;
    for step in steps {
        match &step.what {
            GroupAct::Assigned { partitions, asked_ns } => {
                for (partition, offset) in partitions {
                    let response = Response { asked_at: Time(*asked_ns), at: Time(step.at_ns), offset: *offset };
                    registers.entry(*partition).or_default().responses.push(response);
                }
            }
            GroupAct::Committed { offsets, sent_ns, outcome } => {
                let is_refused = matches!(outcome, CommitOutcome::Refused(_));
                let done_at = if *outcome == CommitOutcome::Done { Time(step.at_ns) } else { Time::NEVER };
                let transaction = upsets.range((step.client_id(), 0)..=(step.client_id(), *sent_ns)).next_back();
                let upset = transaction.and_then(|(_, upset)| Some((Time::ZERO, upset_reason((*upset)?))));
                let rollback = rollbacks.iter().find(|it| !is_refused && it.took(*sent_ns, step.at_ns));
                let doubt = upset.or(rollback.map(|it| (Time(it.elected_ns), GROUP_CROSSED)));
                for (partition, offset) in offsets {
                    let register = registers.entry(*partition).or_default();
                    let write = Write { sent_at: Time(*sent_ns), done_at, offset: *offset, doubt };
                    if !is_refused {
                        register.writes.push(write);
                    }
                    if doubt.is_some() {
                        register.doubted.push(Write { done_at: Time::NEVER, ..write });
                    } else if !is_refused {
                        register.doubted.push(write);
                    }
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
                register.responses.push(Response { asked_at: Time(end.asked_ns), at: Time::NEVER, offset });
            }
        }
    }
    registers
}

/// C-GRP-OFF: a committed offset is returned until a later commit replaces it, or until it expires.
pub(crate) fn commit_durable(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    for (group, steps) in by_group(&run.history) {
        for (partition, register) in registers(run, group, &steps) {
            judge(run, group, run.history.partition(PartitionIndex(partition)), register, tally);
        }
    }
    tally.verdict(NO_GROUP)
}

fn judge(run: &Run<'_>, group: &str, partition: &TopicPartition, register: Register, tally: &mut Tally) {
    let doubts: SortedMap<Offset, _> = register.doubted.iter().filter_map(|it| Some((it.offset, it.doubt?))).collect();
    let heard = Orders::new(register.writes);
    let doubted = Orders::new(register.doubted);
    for response in &register.responses {
        if heard.explain(response) {
            tally.judged += 1;
            continue;
        }
        let last = heard.last(response);
        let is_expired = |last: Option<Write>| {
            let expired = |last: Write| has_expired(run, group, partition, &(last.sent_at..=response.at));
            response.offset.is_none() && last.is_some_and(expired)
        };
        // The commit that it contradicts is in doubt, or the one that it returns.
        let doubt = last.and_then(|last| last.doubt).or_else(|| doubts.get(&response.offset?).copied());
        let doubt = doubt.filter(|(from, _)| {
            *from <= response.at && (doubted.explain(response) || is_expired(doubted.last(response)))
        });
        // After an unclean election the former coordinator may go on with what it has.
        let mut rollbacks = facts_of(run, group).rollbacks.iter();
        let is_former = rollbacks.any(|it| Time(it.elected_ns) <= response.at && response.asked_at <= Time(it.lost_ns));
        let exemption = is_expired(last).then_some(EXPIRED).or(doubt.map(|(_, why)| why));
        tally.count_violation(exemption.or(is_former.then_some(GROUP_CROSSED)), || {
            let mut violation = if response.offset > last.map(|last| last.offset) {
                Violation::of(NEVER_COMMITTED)
            } else {
                Violation::of(GONE)
            };
            violation.partition = Some(partition.clone());
            violation.at_ns = Some(response.asked_at.0);
            let committed = last.map(|last| format!("{} at {}", last.offset.0, Seconds(last.done_at.0)));
            let returned = response.offset.map_or("no offset".to_owned(), |offset| offset.0.to_string());
            violation
                .about_times(last.map(|last| last.done_at.0))
                .about_times([response.asked_at.0])
                .with("partition", format!("{partition} of group {group}"))
                .with("committed", committed.unwrap_or("nothing".to_owned()))
                .with("returned", format!("{returned}, requested at {}", Seconds(response.asked_at.0)))
        });
    }
}
