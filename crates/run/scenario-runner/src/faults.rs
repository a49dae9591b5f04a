//! Begins and ends faults on a target.

use std::collections::BTreeMap;
use std::time::Duration;

use history::Seconds;
use history::hosts::node_id;
use protocol::run_time::Time;
use report::SkippedRow;
use report::measure::{FaultSpan, Leadership};
use report::played::MissedFault;
use runtime::lock;
use scenario::{Action, FaultKind, FaultLine, Heal, Sides, Spanned, TargetKind};

use crate::resolve::{Resolved, Resolver};
use crate::target::{Begun, Fault, Roles, SkipReason, Target};
use crate::timeline::{BegunFault, Cue, Timeline, Todo};

/// How often the runner examines a target that is busy, and the condition of `until`.
pub const TICK: Duration = Duration::from_millis(50);

/// Why the fault of a line has not begun.
#[derive(Debug, thiserror::Error)]
pub enum NotBegun {
    #[error("the fault {label} found no host at {}", Seconds(at.0))]
    NoHost { label: String, at: Time },
    /// The target has refused it, or it is of a random plan and found no host.
    #[error("{}", .0.why)]
    LeftOut(SkippedRow),
}

/// Begins the fault in this line, or lets it wait for its event.
pub async fn begin_line<'a>(target: &mut impl Target<'a>, index: usize) -> Result<(), NotBegun> {
    let line = target.timeline().current_plan.faults[index].clone();
    if line.on.is_some() {
        target.await_event(index);
        return Ok(());
    }
    begin(target, &line, None).await
}

/// Begins a fault, with the event that it follows if it follows one.
pub(crate) async fn begin<'a>(
    target: &mut impl Target<'a>,
    line: &FaultLine,
    cue: Option<&Cue>,
) -> Result<(), NotBegun> {
    assert!(cue.is_some() || line.on.is_none(), "a fault that waits for an event begins only after one");
    let rng = match cue {
        Some(Cue { before: before @ 1.., .. }) => target.rng(&format!("fault/{}/{before}", line.label)),
        _ => target.rng(&format!("fault/{}", line.label)),
    };
    let scenario = target.timeline().scenario;
    let cluster = &scenario.cluster;
    let action = &line.action.at_worst();
    let mut clients = if target.has_client_hosts() { scenario.racks_hit_by(action) } else { BTreeMap::new() };
    for (host, rack) in &target.timeline().moved_clients {
        clients.entry(host.clone()).and_modify(|own| own.clone_from(rack));
    }
    let there = cue.and_then(|cue| cue.there.as_deref());
    let resolve = |roles: &dyn Roles| (Resolver { cluster, roles, rng, there, clients }.of(action), roles.leaders());
    let (Resolved { hosts, sides }, leaders) = target.with_roles(resolve).await;
    let start = target.now();

    let has_no_host = hosts.is_empty() && sides.as_ref().is_none_or(|(from, to)| from.is_empty() || to.is_empty());
    match action {
        Action::Heal(which) => {
            heal(target, which, sides.as_ref());
            return Ok(());
        }
        _ if action.target() == scenario::Target::Nobody => {}
        _ if has_no_host && line.within_budget => {
            let reason = SkipReason { reason: "nobody", why: "there is no such host now".to_owned() };
            return Err(leave_out(target, line, line.action.word().to_owned(), reason));
        }
        _ if has_no_host => return Err(NotBegun::NoHost { label: line.label.clone(), at: start }),
        _ => {}
    }

    let what = describe(line, &hosts, sides.as_ref());
    let involved = match &sides {
        Some((from, to)) => from.iter().chain(to.iter().filter(|host| !from.contains(host))).cloned().collect(),
        None => hosts.clone(),
    };
    let index = target.timeline().faults.len();
    let fault = Fault { index, line, hosts: &hosts, sides: sides.as_ref(), involved: &involved };
    let Begun { down, hits, hit_controller } = match target.begin(&fault) {
        Ok(begun) => begun,
        Err(reason) => return Err(leave_out(target, line, what, reason)),
    };

    let mut led = 0;
    for host in &hosts {
        led += leaders.iter().filter(|leader| **leader == node_id(host)).count();
    }
    let has_node = hosts.iter().any(|host| !node_id(host).is_none());
    let takes_nodes_down = has_node && !line.action.downs().is_empty();
    let leadership = (takes_nodes_down && !leaders.is_empty()).then_some(Leadership { led, total: leaders.len() });

    let timeline = target.timeline();
    assert_eq!(timeline.faults.len(), index, "a fault gets the index that the target was told");
    plan_end(timeline, line, index, start, !down.is_empty());
    let span = FaultSpan {
        label: line.label.clone(),
        kind: line.action.word().to_owned(),
        action: what,
        leadership,
        start_ns: start.0,
        end_ns: Time::NEVER.0,
        hosts: involved,
        partitions: led as u64,
        hits,
    };
    timeline.faults.push(BegunFault {
        span,
        sides,
        hit_controller,
        down,
        ended: false,
        within_budget: line.within_budget,
    });
    target.after_begin(index);
    Ok(())
}

/// Plans the end of a fault, and the start of the hosts that it stops.
fn plan_end(timeline: &mut Timeline<'_>, line: &FaultLine, index: usize, start: Time, took_hosts_down: bool) {
    let (lasts, restarts) = match line.restart_after {
        _ if line.action.goes_on() => (line.lasts, None),
        Some(after) if took_hosts_down => (Some(after), None),
        // No host is down yet: the process may stop by itself.
        Some(after) => (line.lasts.or(Some(after)), Some(after)),
        None => (line.lasts, None),
    };
    if let Some(lasts) = lasts {
        timeline.plan(start + Duration::from_nanos(lasts), Todo::End(index));
    }
    if let Some(after) = restarts {
        timeline.plan(start + Duration::from_nanos(after), Todo::Restart(index));
    }
}

/// Notes in the trace that a fault is left out.
pub fn leave_out<'a>(target: &mut impl Target<'a>, line: &FaultLine, what: String, cause: SkipReason) -> NotBegun {
    let SkipReason { reason, why } = cause;
    target.note(format!("{} is left out ({reason}): {why}", line.label));
    let row = SkippedRow { label: line.label.clone(), what, at_ns: target.now().0, reason: reason.to_owned(), why };
    NotBegun::LeftOut(row)
}

/// Records for the result that a fault of the plan has not begun.
pub fn record(timeline: &mut Timeline<'_>, not_begun: NotBegun) {
    match not_begun {
        NotBegun::NoHost { label, at } => {
            timeline.missed_faults.push(MissedFault { label, why: format!("found no host at {}", Seconds(at.0)) });
        }
        NotBegun::LeftOut(row) => timeline.skipped.push(row),
    }
}

/// Ends a fault and starts its hosts again.
pub fn end<'a>(target: &mut impl Target<'a>, index: usize) {
    let now = target.now();
    if target.timeline().faults[index].ended {
        return;
    }
    if target.is_stopping(index) {
        return target.timeline().plan(now + TICK, Todo::End(index));
    }
    target.timeline().faults[index].ended = true;
    target.timeline().faults[index].span.end_ns = now.0;
    target.end(index);
    let down = target.timeline().faults[index].down.clone();
    start_again(target, &down);
    target.after_end(index);
}

/// Starts the planned reassignments in turn, and ends the fault of each one that is over.
pub(crate) fn advance_reassignments<'a>(target: &mut impl Target<'a>) {
    while let Some((index, progress)) = target.timeline().reassignments.poll() {
        let progress = lock(&progress);
        let timeline = target.timeline();
        timeline.faults[index].span.hits = progress.has_begun.into();
        if !progress.is_over {
            return;
        }

        if let Some(error) = &progress.error {
            timeline.miss(index, format!("was refused: {error}"));
        }
        timeline.reassignments.finish_current();
        end(target, index);
    }
}

/// Ends all faults that have begun.
pub fn end_all<'a>(target: &mut impl Target<'a>) {
    for index in 0..target.timeline().faults.len() {
        end(target, index);
    }
}

/// Starts the hosts that have stopped because of a fault.
pub fn restart<'a>(target: &mut impl Target<'a>, index: usize) {
    target.reap_failed();
    let hosts = target.timeline().faults[index].span.hosts.clone();
    start_again(target, &hosts);
}

/// Starts hosts unless a fault keeps them down.
pub fn start_again<'a>(target: &mut impl Target<'a>, hosts: &[String]) {
    for host in hosts {
        let Timeline { faults, reassignments, .. } = target.timeline();
        if !reassignments.is_absent(host) && !faults.iter().any(|fault| !fault.ended && fault.down.contains(host)) {
            target.start(host);
        }
    }
}

/// Does what a `heal` of each of these labels does.
pub fn heal_labels<'a>(target: &mut impl Target<'a>, labels: &[String]) {
    for label in labels {
        heal(target, &Heal::Label(Spanned::new(label.clone(), 0..0)), None);
    }
}

/// Ends the faults that a `heal` means. Those that wait for an event no longer do.
fn heal<'a>(target: &mut impl Target<'a>, which: &Heal, sides: Option<&Sides>) {
    let has_label = |label: &str| match which {
        Heal::All => true,
        Heal::Label(meant) => label == meant.value,
        Heal::Link(_) => false,
    };
    let is_meant: Vec<bool> = target.timeline().current_plan.faults.iter().map(|line| has_label(&line.label)).collect();
    target.forget_events(&|line| is_meant[line]);
    let Timeline { todo, cues, .. } = target.timeline();
    todo.retain(|_, todo| !matches!(todo, Todo::Follow(cue) if is_meant[cues[*cue].line]));

    let is_on_link = |span: &FaultSpan| {
        let (Heal::Link(_), Some((from, to))) = (which, sides) else { return false };
        let target = FaultKind::named(&span.kind).map(|kind| kind.spec().traits.target);
        matches!(target, Some(TargetKind::Link | TargetKind::Messages))
            && span.hosts.iter().all(|host| from.contains(host) || to.contains(host))
    };
    for index in 0..target.timeline().faults.len() {
        let span = &target.timeline().faults[index].span;
        if has_label(&span.label) || is_on_link(span) {
            end(target, index);
        }
    }
}

/// A fault in the form of a scenario, with resolved hosts.
fn describe(line: &FaultLine, hosts: &[String], links: Option<&Sides>) -> String {
    let word = format!("{} {}", line.action.word(), line.action.before_link());
    let word = word.trim_end();
    let side = |list: &[String]| match list {
        [one] => one.clone(),
        many => format!("{{{}}}", many.join(", ")),
    };
    let is_one_way = matches!(line.action.target(), scenario::Target::Link(link) if link.value.one_way);
    let way = if is_one_way { "->" } else { "|" };
    if let Some(subject) = line.action.subject() {
        return format!("{word} {subject}");
    }
    match links {
        // If both sides are the same set, the fault hits every pair of it.
        Some((from, to)) if !is_one_way && from == to && from.len() > 1 => match &from[..] {
            [one, two] => format!("{word} {one} | {two}"),
            many => format!("{word} among {}", side(many)),
        },
        Some((from, to)) => format!("{word} {} {way} {}", side(from), side(to)),
        None => match &line.details.dir {
            Some(dir) => format!("{word} {} ({})", side(hosts), dir.value),
            None => format!("{word} {}", side(hosts)),
        },
    }
}
