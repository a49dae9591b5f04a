//! Gives the times of a history their origin: that of the file, or its earliest time if that is negative.

use super::state::Reader;
use crate::clients::{GroupAct, History};
use crate::coordinators::GroupFacts;
use crate::file::error::ReadError;
use crate::file::fields::{Read, TIME_MAX, ZERO_NS};
use crate::log_facts::LogFacts;

type Visit<'a> = &'a mut dyn FnMut(&mut u64);

/// Takes [`ZERO_NS`] off every time, or less, so that none is negative. `last_line` is the place of an error.
pub fn settle(reader: &mut Reader, last_line: u64) -> Read<()> {
    // These stand for "from the start" and "never".
    let is_stated = |at_ns: u64| at_ns != 0 && at_ns != u64::MAX;
    let mut origin_ns = ZERO_NS;
    let mut latest_ns = 0;
    times(reader, &mut |at_ns| {
        if is_stated(*at_ns) {
            origin_ns = origin_ns.min(*at_ns);
            latest_ns = latest_ns.max(*at_ns);
        }
    });
    if latest_ns.saturating_sub(origin_ns) > TIME_MAX.cast_unsigned() {
        let problem = "the timestamps are more than 2^62 ns apart; they must all come from the same clock";
        return Err(ReadError::in_line(last_line, problem));
    }
    times(reader, &mut |at_ns| {
        if is_stated(*at_ns) {
            *at_ns -= origin_ns;
        }
    });
    Ok(())
}

/// Visits every time that has been read.
fn times(reader: &mut Reader, visit: Visit<'_>) {
    for send in &mut reader.sends {
        visit(&mut send.intended_ns);
        visit(&mut send.sent_ns);
        visit(&mut send.done_ns);
    }
    for read in &mut reader.reads {
        visit(&mut read.at_ns);
    }
    of_clients(&mut reader.history, visit);
    for named in reader.transactions.values_mut() {
        visit(&mut named.item.began_ns);
        for at_ns in named.item.asked_ns.iter_mut().chain(&mut named.item.committed_ns) {
            visit(at_ns);
        }
    }
    let run = &mut reader.run;
    for facts in run.group_facts.values_mut() {
        of_group(facts, visit);
    }
    of_logs(run.log_facts.to_mut(), visit);
    for group in &mut run.groups {
        visit(&mut group.asked_ns);
    }
    for loss in &mut run.losses {
        visit(&mut loss.at_ns);
    }
    for (_, at_ns) in &mut run.crashes {
        visit(at_ns);
    }
    if let Some(recovery) = &mut run.recovery {
        visit(&mut recovery.healed_ns);
    }
    if let Some(at_ns) = &mut run.read_back.to_mut().began_ns {
        visit(at_ns);
    }
    visit(&mut run.groups_ended_ns);
    visit(&mut run.loads_ended_ns);
    visit(&mut run.ended_ns);
}

fn of_clients(history: &mut History, visit: Visit<'_>) {
    for step in &mut history.groups {
        visit(&mut step.at_ns);
        visit(&mut step.heard_ns);
        if let GroupAct::Assigned { asked_ns: at_ns, .. } | GroupAct::Committed { sent_ns: at_ns, .. } = &mut step.what
        {
            visit(at_ns);
        }
    }
    for reset in &mut history.resets {
        visit(&mut reset.at_ns);
    }
    for latest in &mut history.latest {
        visit(&mut latest.asked_ns);
        visit(&mut latest.at_ns);
    }
    for at_ns in history.deletions.iter_mut().filter_map(|deletion| deletion.answered_ns.as_mut()) {
        visit(at_ns);
    }
    for takeover in &mut history.takeovers {
        visit(&mut takeover.at_ns);
    }
}

fn of_group(facts: &mut GroupFacts, visit: Visit<'_>) {
    for (at_ns, _) in &mut facts.sizes {
        visit(at_ns);
    }
    for (at_ns, _) in facts.expired.values_mut().flatten() {
        visit(at_ns);
    }
    for at_ns in facts.removed.iter_mut().chain(&mut facts.new_coordinators) {
        visit(at_ns);
    }
    let of_clocks = facts.fast_clocks.iter_mut().map(|(during, _)| during);
    for during in facts.two_coordinators.iter_mut().chain(&mut facts.sole_coordinator).chain(of_clocks) {
        visit(&mut during.start);
        visit(&mut during.end);
    }
    for (at_ns, _) in facts.late_heartbeats.iter_mut().chain(&mut facts.missed_revocations) {
        visit(at_ns);
    }
    for (at_ns, _) in &mut facts.classic_generations {
        visit(at_ns);
    }
    for rollback in &mut facts.rollbacks {
        visit(&mut rollback.written_ns);
        visit(&mut rollback.lost_ns);
        visit(&mut rollback.elected_ns);
        visit(&mut rollback.seen_ns);
    }
    if let Some((_, at_ns)) = &mut facts.rebalance_timeout {
        visit(at_ns);
    }
}

fn of_logs(facts: &mut LogFacts, visit: Visit<'_>) {
    for clock in &mut facts.clocks {
        let (mut from_ns, mut until_ns) = clock.during.clone().into_inner();
        visit(&mut from_ns);
        visit(&mut until_ns);
        clock.during = from_ns..=until_ns;
    }
    for upset in &mut facts.upsets {
        visit(&mut upset.at_ns);
    }
    for facts in facts.partitions.values_mut() {
        for election in &mut facts.elections {
            visit(&mut election.at_ns);
            for (_, at_ns) in &mut election.commits {
                visit(at_ns);
            }
        }
        for forgotten in &mut facts.forgotten {
            visit(&mut forgotten.at_ns);
        }
        for start in &mut facts.starts {
            visit(&mut start.at_ns);
        }
        for (at_ns, _) in &mut facts.cleanings {
            visit(at_ns);
        }
        for (_, upset) in &mut facts.lost_markers {
            visit(&mut upset.at_ns);
        }
    }
}
