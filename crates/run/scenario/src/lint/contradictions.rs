//! Faults that cannot do what they say: their host is down, another fault does the same already, or the run ends
//! first.
//!
//! Only what is certain for every seed is reported: faults of named hosts, at times that do not depend on an `until`.
//! A fault that is `within_budget` was drawn, and is left out by itself if it would have no effect.

use std::time::Duration;

use collections::StableSort;
use protocol::run_time::nanos;

use crate::derived::hardware::{disk_of, link};
use crate::fault::{
    Action, ClockAction, DiskAction, FaultLine, Heal, NeedsProcess, NetworkAction, Slower, Target, TopicOrder,
};
use crate::lint::context::Lint;
use crate::model::{LinkSpec, Scenario};
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::term::{LinkTerm, NodeTerm};
use crate::syntax::units::show_duration;

/// A fault with its beginning and its end.
struct ActiveFault<'a> {
    line: &'a FaultLine,
    from: u64,
    /// When the fault is over and its hosts are back; the end of the run if nothing ends it.
    to: u64,
}

impl ActiveFault<'_> {
    /// Whether this fault is active when another one begins that comes after it in time or in the file.
    fn acts_at(&self, other: &ActiveFault<'_>) -> bool {
        self.from <= other.from && other.from < self.to
    }

    /// Whether this fault is active as long as another one.
    fn covers(&self, other: &ActiveFault<'_>) -> bool {
        self.acts_at(other) && other.to <= self.to
    }

    fn since(&self) -> String {
        format!("`{}`, active from {}", self.line.label, show_duration(self.from))
    }
}

/// Why a fault has no effect: the problem, and the reason or the time.
type Reason = (String, String);

impl Lint<'_> {
    /// Reports all contradictions.
    pub(super) fn check_contradictions(&mut self) {
        let scenario = self.scenario;
        let lines = || scenario.faults.iter().filter(|line| !line.within_budget);
        for line in lines() {
            self.with_itself(line);
        }
        for line in lines() {
            self.reaches_no_server(line);
        }
        // After a phase with `until`, the times of later phases are unknown.
        let phases = scenario.phases.len();
        if scenario.phases.iter().take(phases.saturating_sub(1)).any(|phase| phase.has_condition()) {
            return;
        }
        let end = self.starts.last().copied().unwrap_or_default();
        let act = |line| {
            let from = self.begins(line).filter(|from| *from < end)?;
            Some(ActiveFault { line, from, to: ends(line, from).min(end) })
        };
        let mut acts: Vec<ActiveFault<'_>> = lines().filter(|line| line.on.is_none()).filter_map(act).collect();
        acts.stable_sort_by_key(|act| act.from);
        let of_chance = |line: &FaultLine| line.within_budget || line.on.is_some();
        let is_drawn = scenario.chaos.is_some() || scenario.faults.iter().any(of_chance);
        for index in 0..acts.len() {
            let line = acts[index].line;
            self.after_the_run(&acts[index], end);
            let why = if let Action::Heal(heal) = &line.action {
                let healed = heals(heal, &mut acts, index);
                if healed || is_drawn { None } else { heals_nothing(heal, &acts, index) }
            } else {
                let before = &acts[..index];
                let now = &acts[index];
                on_who_is_down(before, now)
                    .or_else(|| does_it_already(before, now))
                    .or_else(|| makes_no_link_slower(scenario, now))
                    .or_else(|| makes_no_disk_slower(scenario, before, now))
                    .or_else(|| undoes(before, now))
                    .or_else(|| topic_is_gone(before, now))
            };
            if let Some((title, why)) = why {
                self.problems.warning(code::IN_VAIN, line.span.clone(), title).label(why);
            }
        }
    }

    /// Reports links from a host to itself.
    fn with_itself(&mut self, line: &FaultLine) {
        let Target::Link(link) = line.action.target() else { return };
        let LinkTerm { from, to, .. } = &link.value;
        let one = |term: &NodeTerm| matches!(term, NodeTerm::Host(_) | NodeTerm::Leader(..) | NodeTerm::Controller);
        if from.iter().all(|a| one(a) && to.iter().all(|b| a == b)) {
            let title = format!("`{}` between {} and itself has no effect", line.action.word(), from[0]);
            self.problems
                .warning(code::IN_VAIN, link.span.clone(), title)
                .label("a host has no link to itself; use `isolate` to cut it off from all other hosts");
        }
    }

    /// Reports messages that are never sent, because no host at that end of the link answers such requests.
    fn reaches_no_server(&mut self, line: &FaultLine) {
        let Some(of) = line.action.messages() else { return };
        let LinkTerm { from, to, one_way } = &of.link.value;
        let cluster = &self.scenario.cluster;
        let brokers = cluster.broker_hosts();
        let controllers = cluster.controller_hosts();
        let only_theirs = !of.apis.is_empty() && of.apis.iter().all(|api| !api.on_broker_listener());
        let to_controllers = of.controller || only_theirs;
        let clients = self.scenario.client_hosts();
        let answers = |term: &NodeTerm| match term {
            // A host that does not exist is reported elsewhere.
            NodeTerm::Host(host) if !cluster.hosts().contains(host) => !clients.contains(host),
            NodeTerm::Host(host) if to_controllers => controllers.contains(host),
            NodeTerm::Host(host) => brokers.contains(host) || (of.apis.is_empty() && controllers.contains(host)),
            NodeTerm::Controller | NodeTerm::Minority | NodeTerm::Majority => {
                cluster.controllers == 0 || to_controllers || of.apis.is_empty()
            }
            NodeTerm::Rack(rack) if to_controllers => cluster.rack(rack).iter().any(|host| controllers.contains(host)),
            _ => cluster.controllers == 0 || !to_controllers,
        };
        let asked = if of.answers { from } else { to };
        if !one_way || asked.iter().any(answers) {
            return;
        }
        let title = format!("`{}` never triggers: {} does not receive these requests", line.action.word(), asked[0]);
        let which = if to_controllers { ("controllers", controllers) } else { ("brokers", brokers) };
        self.problems.warning(code::IN_VAIN, of.link.span.clone(), title).label(format!(
            "these requests go to the {}: {}",
            which.0,
            which.1.join(", ")
        ));
    }

    /// Reports faults whose end comes after the end of the run.
    fn after_the_run(&mut self, act: &ActiveFault<'_>, end: u64) {
        let ActiveFault { line, from, .. } = act;
        let late = |after: Option<u64>| after.filter(|after| from.saturating_add(*after) > end);
        let title = if let Some(after) = late(line.restart_after) {
            format!("`restart_after` {} comes after the end of the run", show_duration(after))
        } else if let Some(lasts) = late(line.lasts) {
            format!("`for` {} extends past the end of the run", show_duration(lasts))
        } else {
            return;
        };
        let begins = show_duration(*from);
        let end = show_duration(end);
        let why = format!("`{}` begins at {begins}, the last phase ends at {end}", line.label);
        self.problems.warning(code::BEYOND_THE_END, line.span.clone(), title).label(why);
    }
}

/// Ends the faults that a `heal` is for. Returns whether there was any.
fn heals(heal: &Heal, acts: &mut [ActiveFault<'_>], index: usize) -> bool {
    let (before, now) = acts.split_at_mut(index);
    let at = now[0].from;
    let mut any = false;
    for act in before.iter_mut().filter(|act| act.to > at && is_meant(heal, act.line)) {
        act.to = at;
        any = true;
    }
    any
}

fn heals_nothing(heal: &Heal, acts: &[ActiveFault<'_>], index: usize) -> Option<Reason> {
    let now = &acts[index];
    let why = match heal {
        Heal::Label(label) => {
            let act = acts.iter().find(|act| act.line.label == label.value)?;
            if act.from > now.from || act.line.span == now.line.span {
                format!("`{}` does not begin until {}", label.value, show_duration(act.from))
            } else if act.from == act.to {
                format!("`{}` is instantaneous", label.value)
            } else {
                format!("`{}` already ended at {}", label.value, show_duration(act.to))
            }
        }
        Heal::All | Heal::Link(_) => "no matching fault is active at that time".to_owned(),
    };
    Some((format!("`heal` at {} finds nothing to heal", show_duration(now.from)), why))
}

/// A fault of a process has no effect if the process is not running.
fn on_who_is_down(before: &[ActiveFault<'_>], now: &ActiveFault<'_>) -> Option<Reason> {
    let Target::Hosts(hosts) = now.line.action.target() else { return None };
    let at_once = match now.line.action.traits().needs_process {
        NeedsProcess::No => return None,
        NeedsProcess::AtStart => true,
        NeedsProcess::AtSomeTime => false,
    };

    let named = hosts.iter().filter(|host| matches!(host.value, NodeTerm::Host(_)));
    named.into_iter().find_map(|host| {
        let down = before.iter().find(|act| {
            let takes = takes_down(&act.line.action) && act.line.action.downs().iter().any(|it| it.value == host.value);
            takes && if at_once { act.acts_at(now) } else { act.covers(now) }
        })?;
        let back = match down.line.restart_after {
            Some(_) => format!("until {}", show_duration(down.to)),
            None => "and has no `restart_after`".to_owned(),
        };
        let title = format!("`{}` has no effect on {}, which is down", now.line.action.word(), host.value);
        Some((title, format!("{} {back}", down.since())))
    })
}

/// A fault has no effect if the same fault is active for as long or longer.
fn does_it_already(before: &[ActiveFault<'_>], now: &ActiveFault<'_>) -> Option<Reason> {
    if !now.line.action.has_length() || now.line.action.adds_up() {
        return None;
    }
    let what = words(&now.line.action);
    let same = before
        .iter()
        .find(|act| act.covers(now) && includes_scope(act.line, now.line) && words(&act.line.action) == what)?;
    let title = format!("`{}` duplicates a fault that is already active", now.line.label);
    Some((title, format!("{} until {}", same.since(), show_duration(same.to))))
}

/// Whether `outer` applies to every directory, file, partition and message that `inner` applies to.
fn includes_scope(outer: &FaultLine, inner: &FaultLine) -> bool {
    fn includes<T: PartialEq>(outer: Option<T>, inner: Option<T>) -> bool {
        outer.is_none() || outer == inner
    }
    fn value<T>(key: Option<&Spanned<T>>) -> Option<&T> {
        key.map(|key| &key.value)
    }

    let outer = &outer.details;
    let inner = &inner.details;
    includes(value(outer.dir.as_ref()), value(inner.dir.as_ref()))
        && includes(value(outer.of.as_ref()), value(inner.of.as_ref()))
        && includes(outer.files.as_ref(), inner.files.as_ref())
        && includes(outer.with, inner.with)
}

fn makes_no_link_slower(scenario: &Scenario, now: &ActiveFault<'_>) -> Option<Reason> {
    let Action::Network(NetworkAction::SlowLink { latency, jitter, mbit_s, .. }) = &now.line.action else {
        return None;
    };
    let own = link(&scenario.hardware.link, world::LinkProfile::default());
    let no_more = |new: &Option<u64>, own: Duration| new.is_none_or(|new| new <= nanos(own));
    let as_wide = mbit_s.is_none_or(|mbit_s| own.bytes_per_second.is_some_and(|own| mbit_s * 125_000 >= own));
    let in_vain = scenario.hardware.hosts.values().all(|(link, _)| *link == LinkSpec::default())
        && no_more(latency, own.latency)
        && no_more(jitter, own.jitter)
        && as_wide;
    in_vain.then(|| {
        let takes = show_duration(nanos(own.latency));
        (
            format!("`{}` does not slow down any link", now.line.label),
            format!("the one-way latency is already {takes} without this fault"),
        )
    })
}

/// A slow disk has no effect if the disk, or another fault, is slower.
fn makes_no_disk_slower(scenario: &Scenario, before: &[ActiveFault<'_>], now: &ActiveFault<'_>) -> Option<Reason> {
    let (name, new) = slow_disk(scenario, &now.line.action)?;
    let own = disk_of(scenario, name);
    let own = [own.read, own.write, own.sync].map(nanos);
    let mut why = None;
    for (operation, new) in new.iter().enumerate().filter_map(|(at, new)| Some((at, (*new)?))) {
        let others = before.iter().filter(|act| act.covers(now)).filter_map(|act| {
            let (host, slow) = slow_disk(scenario, &act.line.action)?;
            if host != name || !includes_scope(act.line, now.line) {
                return None;
            }
            Some((slow[operation]?, Some(act)))
        });
        let slowest = others.chain([(own[operation], None)]).max_by_key(|(takes, _)| *takes);
        let (takes, by) = slowest.filter(|(takes, _)| new <= *takes)?;
        let what = ["a read", "a write", "an fsync"][operation];
        let by = by.map_or("without this fault".to_owned(), |act| format!("because of {}", act.since()));
        why = Some(format!("{what} on {name} already takes {} {by}", show_duration(takes)));
    }
    Some((format!("`{}` does not slow down any disk", now.line.label), why?))
}

/// Offsets of clocks add up, so a fault may undo another one.
fn undoes(before: &[ActiveFault<'_>], now: &ActiveFault<'_>) -> Option<Reason> {
    let wrong = |act: &ActiveFault<'_>| match &act.line.action {
        Action::Clock(ClockAction::Offset { hosts, by } | ClockAction::Jump { hosts, by }) => {
            Some((words_of(hosts), *by))
        }
        Action::Clock(ClockAction::Drift { hosts, ppm }) => Some((words_of(hosts), *ppm)),
        _ => None,
    };
    let (hosts, by) = wrong(now)?;
    let other = before.iter().find(|act| {
        let same_kind = act.line.action.word() == now.line.action.word();
        let opposite = wrong(act).is_some_and(|(on, was)| on == hosts && was == by.saturating_neg());
        same_kind && opposite && (act.acts_at(now) || act.from == now.from)
    })?;
    let title = format!("`{}` cancels out another clock fault", now.line.label);
    Some((title, other.since()))
}

fn topic_is_gone(before: &[ActiveFault<'_>], now: &ActiveFault<'_>) -> Option<Reason> {
    let Action::Topic(action) = &now.line.action else { return None };
    let deletes = |act: &&ActiveFault<'_>| match &act.line.action {
        Action::Topic(other) => other.topic.value == action.topic.value && other.order == TopicOrder::Delete,
        _ => false,
    };
    let gone = before.iter().filter(deletes).find(|act| act.acts_at(now))?;
    let title =
        format!("`{}` has no effect: topic `{}` is deleted at that time", now.line.action.word(), action.topic.value);
    Some((title, gone.since()))
}

/// When a fault that begins at `from` ends by itself.
fn ends(line: &FaultLine, from: u64) -> u64 {
    let after = |time: Option<u64>| time.map_or(u64::MAX, |time| from.saturating_add(time));
    if !line.action.downs().is_empty() {
        after(line.restart_after)
    } else if line.action.has_length() {
        after(line.lasts.or(line.restart_after))
    } else {
        from
    }
}

/// Whether its hosts are down from its beginning on.
fn takes_down(action: &Action) -> bool {
    !action.downs().is_empty() && !action.goes_on() && !matches!(action, Action::Voters(_))
}

/// Whether `heal` ends this fault.
fn is_meant(heal: &Heal, line: &FaultLine) -> bool {
    match heal {
        Heal::All => true,
        Heal::Label(label) => line.label == label.value,
        Heal::Link(_) => matches!(line.action.target(), Target::Link(_)),
    }
}

/// An action in the form of a scenario.
fn words(action: &Action) -> String {
    format!("{} {} {}", action.word(), action.target_to_toml(), action.arguments().join(" "))
}

fn words_of(hosts: &[Spanned<NodeTerm>]) -> String {
    hosts.iter().map(|host| host.value.to_string()).collect::<Vec<_>>().join(", ")
}

/// What a `slow_disk` says about a named host: how long a read, a write and an fsync take, in ns.
fn slow_disk<'a>(scenario: &Scenario, action: &'a Action) -> Option<(&'a str, [Option<u64>; 3])> {
    let Action::Disk(DiskAction::Slow { host, read, write, fsync }) = action else { return None };
    let NodeTerm::Host(name) = &host.value else { return None };
    let own = disk_of(scenario, name);
    let takes = |slower: &Option<Slower>, own: Duration| match (*slower)? {
        Slower::Takes(nanos) => Some(nanos),
        Slower::Times(thousandths) => Some(nanos(own).saturating_mul(thousandths) / 1_000),
    };
    Some((name, [takes(read, own.read), takes(write, own.write), takes(fsync, own.sync)]))
}
