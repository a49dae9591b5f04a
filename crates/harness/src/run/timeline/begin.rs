//! Begins faults: resolves their hosts, asks the fault budget and applies them.

use runtime::{Observation, lock};

use crate::hosts::{DEVICE, node_id, partition_of_file};
use crate::measure::FaultSpan;
use crate::report::SkippedRow;
use crate::run::budget::{BudgetRefusal, Impact};
use crate::run::overload::Busy;
use crate::run::resolve::{Resolver, Sides};
use crate::run::timeline::driver::Driver;
use crate::run::timeline::state::Todo;
use crate::run::triggers::Cue;
use crate::scenario::{Action, FaultLine, ProcessAction, Target};

impl Driver<'_> {
    /// Begins a fault, with the event that it follows if it follows one.
    pub(super) fn begin(&mut self, line: &FaultLine, cue: Option<&Cue>) {
        let rng = match cue {
            Some(Cue { before: before @ 1.., .. }) => self.world.rng(&format!("fault/{}/{before}", line.label)),
            _ => self.world.rng(&format!("fault/{}", line.label)),
        };
        let (applied, hosts, links, lost_controller, led) = {
            let watch = lock(&self.watch);
            let there = cue.and_then(|cue| cue.there.as_deref());
            let mut resolver = Resolver { cluster: &self.scenario.cluster, watch: &watch, rng, there };
            let hosts = match line.action.target() {
                Target::Hosts(terms) => resolver.all(terms.iter().map(|term| &term.value)),
                Target::Link(_) | Target::Nobody => Vec::new(),
            };
            let links = match line.action.target() {
                Target::Link(link) => Some(resolver.link(&link.value)),
                Target::Hosts(_) | Target::Nobody => None,
            };
            let involved: Vec<&String> = match &links {
                Some((from, to)) => from.iter().chain(to).collect(),
                None => hosts.iter().collect(),
            };
            let lost = watch.controller.is_some_and(|(_, node)| involved.iter().any(|host| node_id(host) == node));
            let led: usize = hosts.iter().map(|host| watch.led_by(node_id(host))).sum();
            let no_host = hosts.is_empty() && links.as_ref().is_none_or(|(from, to)| from.is_empty() || to.is_empty());
            let applied = !no_host || matches!(line.action, Action::Heal(_) | Action::Topic(_) | Action::Upgrade(_));
            (applied, hosts, links, lost, (led, watch.partitions.len()))
        };
        if !applied && line.within_budget {
            self.skip(line, line.action.word().to_owned(), "nobody", "there is no such host now".to_owned());
            return;
        }
        if !applied {
            self.misses.push(format!("the fault {} found no host at {:.3}s", line.label, self.now() as f64 / 1e9));
            return;
        }
        if let Action::Heal(heal) = &line.action {
            self.heal(heal, links.as_ref());
            return;
        }
        let mut what = describe(line, &hosts, links.as_ref());
        let impact = Impact::of(&line.action, &hosts, links.as_ref(), &self.scenario.cluster);
        if line.within_budget && !self.may_begin(line, &what, &hosts, &impact) {
            return;
        }
        let index = self.active.len();
        let start = self.now();
        self.busy_before.get_or_insert_with(|| Busy::now(&self.world, self.scenario));
        // The budget must know the fault first, since events that it causes are reported while it is applied.
        self.with_watch(|watch| watch.budget.begin(start, index, &impact));
        let mut active = self.apply(line, &hosts, links.as_ref(), index);
        // A fault without a duration ends at once.
        let goes_on = matches!(&line.action, Action::Process(action) if action.goes_on());
        let instant = active.down.is_empty() && !line.action.has_length() && !goes_on;
        active.counted = line.within_budget && !instant;
        if instant {
            let mattered = self.mattered(&active);
            self.with_watch(|watch| watch.budget.end(start, index, mattered));
        }
        if !line.action.downs().is_empty() && led.1 > 0 {
            what.push_str(&format!(" (led {}/{})", led.0, led.1));
        }
        let mut restarts = None;
        let lasts = match line.restart_after.filter(|_| !goes_on) {
            // No host is down yet: the process may stop by itself.
            Some(after) if active.down.is_empty() => {
                restarts = Some(after);
                line.lasts.or(Some(after))
            }
            Some(after) => Some(after),
            None => line.lasts,
        };
        if let Some(lasts) = lasts {
            self.plan(start.saturating_add(lasts), Todo::End(index));
        }
        if let Some(after) = restarts {
            self.plan(start.saturating_add(after), Todo::Restart(index));
        }
        let ids = active.ids.clone();
        self.active.push(active);
        self.tell_clients();
        self.controller_lost.push(lost_controller);
        let involved = match &links {
            Some((from, to)) => from.iter().chain(to.iter().filter(|host| !from.contains(host))).cloned().collect(),
            None => hosts,
        };
        self.sides.push(links);
        self.faults.push(FaultSpan {
            label: line.label.clone(),
            kind: line.action.word().to_owned(),
            what,
            start_ns: start,
            end_ns: u64::MAX,
            hosts: involved,
            partitions: led.0 as u64,
            // The world counts the effects of its own faults.
            hits: self.active[index].resting.len() as u64,
        });
        self.applied(index, &ids);
        self.topics_go_on();
    }

    /// Whether a fault of a random plan may begin. If not, the reason is recorded.
    pub(super) fn may_begin(&mut self, line: &FaultLine, what: &str, hosts: &[String], impact: &Impact) -> bool {
        let down = hosts.iter().find(|host| !line.action.downs().is_empty() && !self.cluster.is_up(host));
        let counted = self.active.iter().filter(|active| active.counted && !active.ended).count();
        let limit = self.scenario.max_concurrent.map_or(usize::MAX, |limit| limit as usize);
        let now = self.now();
        let (reason, why) = if let Some(host) = down {
            ("nobody", format!("{host} is down already"))
        } else if impact.harms_data().next().is_some() && self.is_placing_replicas() {
            ("budget", "partitions are being created, and they rely on the disks that are sound now".to_owned())
        } else {
            let refusal = if counted >= limit {
                Some(BudgetRefusal::Concurrent { active: counted })
            } else {
                self.with_watch(|watch| watch.budget.ask(now, impact)).err().or_else(|| self.loses_segment(line, hosts))
            };
            match refusal {
                None => return true,
                Some(refusal) => (refusal.word(), refusal.to_string()),
            }
        };
        self.skip(line, what.to_owned(), reason, why);
        false
    }

    /// Refuses a power failure that takes a compacted segment while it is renamed. No broker can tell that gap from
    /// one that compaction has left, so the replica would stay in sync.
    fn loses_segment(&self, line: &FaultLine, hosts: &[String]) -> Option<BudgetRefusal> {
        let cuts_power = matches!(line.action, Action::Process(ProcessAction::PowerOff { .. }));
        hosts.iter().filter(|_| cuts_power).find_map(|host| {
            let files = self.world.endangered_files(self.cluster.id(host)?, DEVICE);
            let partition =
                files.iter().filter(|path| path.ends_with(".log")).find_map(|path| partition_of_file(path))?;
            Some(BudgetRefusal::Partition { partition, damaged: vec![node_id(host)] })
        })
    }

    pub(super) fn skip(&mut self, line: &FaultLine, what: String, reason: &str, why: String) {
        self.world.observe(None, Observation::Note { what: format!("{} is left out ({reason}): {why}", line.label) });
        let label = line.label.clone();
        let at_ns = self.now();
        self.skipped.push(SkippedRow { label, what, at_ns, reason: reason.to_owned(), why });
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
    let way = match line.action.target() {
        Target::Link(link) if link.value.one_way => "->",
        _ => "|",
    };
    match &line.action {
        Action::Topic(action) => return format!("{word} {}", action.topic.value),
        Action::Upgrade(upgrade) => return format!("{word} {}", upgrade.feature),
        _ => {}
    }
    match links {
        // If both sides are the same set, the fault hits every pair of it.
        Some((from, to)) if way == "|" && from == to && from.len() > 1 => match &from[..] {
            [one, two] => format!("{word} {one} | {two}"),
            many => format!("{word} among {}", side(many)),
        },
        Some((from, to)) => format!("{word} {} {way} {}", side(from), side(to)),
        None => format!("{word} {}", side(hosts)),
    }
}
