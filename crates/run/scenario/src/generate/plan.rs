//! Makes the plan of a seed.

use crate::fault::{Action, At, Detail, FaultKind, FaultLine, Heal, Trigger, TriggerEvent, Upgrade};
use crate::generate::chains::{self, Step};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, at_once};
use crate::generate::focus::narrow::narrow;
use crate::generate::focus::placement;
use crate::generate::targets::Targets;
use crate::generate::themes::THEMES;
use crate::generate::{configs, events, service, swarm};
use crate::model::Scenario;
use crate::model::chaos::Chaos;
use crate::syntax::units::Distribution;

/// The plan of a seed.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Plan {
    /// An ordinary scenario. Only what a run always draws itself is left to the seed.
    pub scenario: Scenario,
    /// What `[swarm]` drew: the place and the value of each line.
    pub drawn: Vec<(String, String)>,
    /// The words of the menu that this seed uses, without those of security.
    pub taken: Vec<FaultKind>,
    /// The words of the menu that this seed leaves out.
    pub left_out: Vec<FaultKind>,
    /// The mean interval of this seed, in thousandths of the one in the file.
    pub pace: u64,
}

impl Plan {
    /// The themes that the seed has drawn.
    pub fn themes(&self) -> Vec<String> {
        let lines = self.drawn.iter().filter(|(key, _)| key == THEMES);
        lines.flat_map(|(_, names)| names.split(", ")).map(str::to_owned).collect()
    }
}

/// The most faults of a plan, which is enough for every window.
const FAULTS_MAX: usize = 2_000;

/// A swarm may put a chain into a time of this length in which no fault begins, or of a sixth of a short window.
const PAUSE: u64 = 3 * S;

/// The window for which the times of single faults are drawn.
const USUAL_WINDOW: u64 = 20 * S;

/// A fault of this length outlasts a session of `timers = "fast"`.
const NOTICED: u64 = 2 * S;

impl Scenario {
    /// The plan of `seed`. It is always the same, and every seed has one.
    pub fn plan(&self, seed: u64) -> Plan {
        self.plan_with(seed, &mut |_| {})
    }

    /// The same for a target that cannot do everything. `fit` changes the scenario when it has the values of the seed,
    /// before its faults are drawn.
    pub fn plan_with(&self, seed: u64, fit: &mut dyn FnMut(&mut Self)) -> Plan {
        let (mut scenario, mut drawn) = self.with_themes_of(seed);
        drawn.extend(swarm::draw(&mut scenario, seed));
        if let Some(secured) = &mut scenario.security {
            // A written plan names no mechanism without SASL.
            secured.mechanism = secured.sasl().unwrap_or(::security::sasl::Mechanism::Plain);
        }
        fit(&mut scenario);
        let mut plan = Plan { scenario, drawn, taken: Vec::new(), left_out: Vec::new(), pace: 1_000 };
        if let Some(chaos) = plan.scenario.chaos.take() {
            strike(&mut plan, &chaos, seed);
        }
        plan
    }

    /// The plan of `seed` as a scenario without `[chaos]` and `[swarm]`. A scenario without them is its own plan.
    pub fn derive(&self, seed: u64) -> Self {
        self.plan(seed).scenario
    }

    /// Whether anything is left to the seed.
    pub fn is_drawn(&self) -> bool {
        self.chaos.is_some() || !self.swarm.is_empty()
    }
}

fn strike(plan: &mut Plan, chaos: &Chaos, seed: u64) {
    let dice = |name: &str| Dice::new(seed, &format!("chaos/{name}"));
    let few_words = chaos.focus.is_some().then(|| choose_few_words(chaos, &mut dice("few")));
    let is_left_out = |word: &FaultKind| match &few_words {
        Some(few) => !few.contains(word),
        None => dice(&format!("out/{}", word.word())).one_in(2),
    };
    let mut weights = Vec::new();
    for (word, weight) in &chaos.menu {
        if word.is_of_security() {
            weights.push(u64::from(*weight) * 1_000);
            continue;
        }
        let name = word.word();
        if chaos.swarm && !word.is_of_voters() && is_left_out(word) {
            plan.left_out.push(*word);
            continue;
        }
        plan.taken.push(*word);
        let times = if chaos.swarm { dice(&format!("weight/{name}")).log(250, 4_000) } else { 1_000 };
        weights.push(u64::from(*weight) * times);
    }
    if chaos.swarm {
        // The window of a focused seed is short, and would often have no fault at the slowest pace.
        plan.pace = dice("pace").log(333, if chaos.focus.is_some() { 1_500 } else { 3_000 });
    }
    let index = plan.scenario.phases.iter().position(|phase| phase.name.value == chaos.window.value);
    let Some(index) = index else { return };
    let length = plan.scenario.phases[index].length;
    let is_of_service = dice("out/service").share(chaos.service);
    let aim = match &chaos.focus {
        Some(focus) if !is_of_service => placement::place(&mut plan.scenario, &focus.value, &mut dice("focus")),
        _ => None,
    };
    let targets = &Targets::new(&plan.scenario).aimed(aim);
    let mut lines = Lines { chaos, targets, of_narrowing: dice("narrow"), length, drawn: Vec::new() };
    if is_of_service {
        lines.add_steps(0, service::draw(&mut plan.scenario, length, &mut dice("service")));
    } else {
        storm(&mut lines, plan, &weights, &dice);
        lines.add_follow_ups(&mut dice("follow-up"));
    }
    configs::spare_eligible_replicas(&plan.scenario, &mut lines.drawn);
    plan.scenario.max_concurrent = Some(chaos.max_concurrent);
    // Freezing nodes gives most partitions a new leader epoch, which also ends whatever was stuck in the old one.
    // That step also replaces corrupt disks, which a focused seed wants to read.
    plan.scenario.core_first = targets.aim.is_none() && !(chaos.swarm && dice("out/core").one_in(3));
    plan.scenario.faults.extend(lines.drawn);
    if chaos.heal_at_end
        && let Some(next) = plan.scenario.phases.get(index + 1)
    {
        let at = At::Phase(next.name.value.clone(), 0);
        plan.scenario.faults.push(FaultLine::new(at, Action::Heal(Heal::All), "chaos-heal".to_owned()));
    }
}

/// Chooses the words of a focused seed by their weights. With few kinds of fault, each combination of them is likely.
fn choose_few_words(chaos: &Chaos, dice: &mut Dice) -> Vec<FaultKind> {
    let mut weights: Vec<u64> = chaos.menu.iter().map(|(_, weight)| u64::from(*weight)).collect();
    let mut words = Vec::new();
    for _ in 0..dice.even(3, 6) {
        let Some(chosen) = dice.weighted(&weights) else { break };
        weights[chosen] = 0;
        words.push(chaos.menu[chosen].0);
    }
    words
}

/// Draws single faults and chains, at random times of the window. `weights` are those of the words that the seed uses.
fn storm(lines: &mut Lines<'_>, plan: &Plan, weights: &[u64], dice: &dyn Fn(&str) -> Dice) {
    let chaos = lines.chaos;
    let length = lines.length;
    let mut when = dice("when");
    let mut which = dice("which");
    let mut of_events = dice("event");
    let mut of_security = dice("security");
    let mut of_chains = dice("chain");
    let mut of_words: Vec<Dice> = plan.taken.iter().map(|word| dice(&format!("word/{}", word.word()))).collect();
    let targets = lines.targets;
    // Half of the seeds let no single fault follow an event.
    let on_event = if chaos.swarm && dice("out/event").one_in(2) { 0 } else { chaos.on_event };
    let (share_of_chains, kinds) = chains::mixture(chaos, targets, &mut of_chains);
    // These chains are in every seed, unless the seed is focused on a few other faults.
    let has_chain_of = |word: FaultKind| match targets.aim {
        Some(_) => chaos.chains > 0 && plan.taken.contains(&word),
        None => chaos.chains > 0 && chaos.menu.iter().any(|(listed, _)| *listed == word),
    };
    let in_first_half = |name: &str| dice(name).even(0, length / 2) / MS * MS;
    if has_chain_of(FaultKind::FailDisk) {
        // The first chain finds a sound cluster, and the second one the storm.
        let mut of_directories = dice("directories");
        for at in [0, length / 2 / MS * MS] {
            lines.add_steps(at, chains::of_directories(targets, &mut of_directories));
        }
    }
    if has_chain_of(FaultKind::BadStart) {
        let at = if targets.aim.is_some() { in_first_half("bad-start/at") } else { 0 };
        lines.add_steps(at, chains::of_bad_start(targets, &mut dice("bad-start")));
    }
    if targets.aim.is_some() && has_chain_of(FaultKind::BitRot) {
        lines.add_steps(in_first_half("corruption/at"), chains::of_corruption(targets, &mut dice("corruption")));
    }
    let mut at = 0u64;
    // When the last fault so far begins, and the times at which there is room for a further chain.
    let mut last = 0;
    let mut pauses = Vec::new();
    let pause = PAUSE.min(length / 6 / (6 * MS) * (6 * MS));
    while lines.drawn.len() < FAULTS_MAX {
        let interval = match chaos.every {
            // In a focused seed, a fault often strikes before the cluster has dealt with the previous one.
            _ if targets.aim.is_some() && at > 0 && when.one_in(4) => when.log(5 * MS, 100 * MS),
            Distribution::Fixed(nanos) => nanos,
            Distribution::Exp(mean) => when.exp(mean),
            Distribution::Uniform(from, to) => when.even(from, to),
        };
        // At least a millisecond, so that the loop ends, and whole ones, so that a plan is readable.
        let interval = (u128::from(interval) * u128::from(plan.pace) / 1_000 / 1_000_000).max(1);
        let free = at.max(last);
        at = at.saturating_add(u64::try_from(interval * 1_000_000).unwrap_or(u64::MAX));
        pauses.extend((at.min(length).saturating_sub(free) >= pause).then(|| free + pause / 6));
        if at >= length {
            break;
        }
        if of_chains.share(share_of_chains) {
            let kind = of_chains.weighted(&kinds).expect("one kind has a weight");
            let (steps, quiet) = chains::draw(kind, targets, &mut of_chains);
            last = steps.iter().map(|step| at + step.after).fold(last, u64::max);
            lines.add_steps(at, steps);
            at = at.saturating_add(quiet);
            continue;
        }
        let Some(chosen) = which.weighted(weights) else { break };
        let Some(&word) = plan.taken.get(chosen) else {
            // Only the words of security follow, which are the last of the menu.
            let (word, _) = chaos.menu[chosen + plan.left_out.len()];
            if let Some(hit) = word.draw_secured(&plan.scenario, targets, &mut of_security) {
                lines.add(at, None, hit);
            }
            continue;
        };
        let Some(mut hit) = word.draw(targets, &mut of_words[chosen]) else { continue };
        assert_eq!(hit.action.kind(), word, "the rule of a word draws that word");
        hit.lasts = hit.lasts.map(|time| fitted(time, length));
        hit.restart_after = hit.restart_after.map(|time| fitted(time, length));
        let next = word.followed_by(&hit, &mut of_words[chosen]);
        let on = (next.is_empty() && of_events.share(on_event))
            .then(|| events::follow(&mut hit.action, length - at, &mut of_events));
        let crash = events::crash_after(&hit, &lines.next_label(word.word()), length - at, &mut of_words[chosen]);
        lines.add(at, on, hit);
        for (after, hit) in next {
            lines.add(at + after, None, hit);
        }
        if let Some((hit, on)) = crash {
            lines.add(at, Some(on), hit);
        }
    }
    let before = lines.drawn.len();
    if plan.taken.contains(&FaultKind::Upgrade) && targets.topic(&mut dice("voters")).is_some() {
        lines.name_voters(&mut dice("voters"));
    }
    // These chains may damage a disk, which named voters do not allow.
    let may_fill = chaos.swarm && chaos.chains > 0 && targets.aim.is_none();
    if may_fill && lines.drawn.len() == before && dice("out/filler").one_in(2) {
        let mut of_fillers = dice("filler");
        for at in pauses {
            lines.add_steps(at, chains::filler(targets, &mut of_fillers));
        }
    }
}

/// Long times shrink with a short window. Otherwise most faults would last to its end: nothing would strike a node that
/// recovers, and `max_concurrent` would leave no room for later faults.
fn fitted(time: u64, window: u64) -> u64 {
    if time <= NOTICED || window >= USUAL_WINDOW {
        return time;
    }
    NOTICED + (time - NOTICED) / MS * (window / MS) / (USUAL_WINDOW / MS) * MS
}

/// The faults of a plan.
struct Lines<'a> {
    chaos: &'a Chaos,
    targets: &'a Targets,
    /// The random stream that restricts faults to a focus.
    of_narrowing: Dice,
    /// The length of the window, in ns.
    length: u64,
    drawn: Vec<FaultLine>,
}

impl Lines<'_> {
    fn next_label(&self, word: &str) -> String {
        format!("chaos-{:02}-{word}", self.drawn.len() + 1)
    }

    /// In some seeds the metadata log begins to name the voters. Then a voter is known by its directory, and would be
    /// lost for ever with it. So this needs a plan in which no disk is replaced.
    fn name_voters(&mut self, dice: &mut Dice) {
        use FaultKind::{BitRot, FsyncLie, MisdirectedWrite, Wipe};
        let mut words = self.drawn.iter().map(|line| line.action.kind());
        let keeps_disks = !words.any(|word| matches!(word, BitRot | FsyncLie | MisdirectedWrite | Wipe));
        if let Some(upgrade) = Upgrade::highest("kraft.version")
            && keeps_disks
            && dice.one_in(3)
        {
            self.add(dice.even(0, self.length / 2) / MS * MS, None, at_once(Action::Upgrade(upgrade)));
        }
    }

    /// Gives follow-ups to a share of the admin operations that are drawn so far.
    fn add_follow_ups(&mut self, dice: &mut Dice) {
        for index in 0..self.drawn.len() {
            let line = &mut self.drawn[index];
            if let At::Phase(_, at) = line.at.value
                && line.action.traits().details.contains(&Detail::RepeatAfter)
                && dice.share(self.chaos.follow_ups)
            {
                for step in chains::follow_up(line, self.targets, dice) {
                    self.add(at + step.after, step.on, step.fault);
                }
            }
        }
    }

    fn add_steps(&mut self, at: u64, steps: Vec<Step>) {
        let mut last_of_messages = None;
        for Step { after, mut on, fault } in steps {
            if let Some(TriggerEvent::Struck(label)) = on.as_mut().map(|on| &mut on.event.value) {
                let Some(known) = &last_of_messages else { continue };
                label.clone_from(known);
            }
            let before = self.drawn.len();
            let is_of_messages = on.is_none() && !fault.action.before_link().is_empty();
            self.add(at + after, on, fault);
            if is_of_messages {
                last_of_messages = self.drawn.get(before).map(|line| line.label.clone());
            }
        }
    }

    /// Adds a fault if it lies in the window and the menu has its word. A fault that belongs to another one is added
    /// even if this seed leaves out its word.
    fn add(&mut self, at: u64, on: Option<Trigger>, mut hit: DrawnFault) {
        let word = hit.action.word();
        let is_listed = self.chaos.menu.iter().any(|(known, _)| known.word() == word);
        if at >= self.length || !is_listed {
            return;
        }
        if let Some(aim) = &self.targets.aim {
            narrow(&mut hit, aim, self.targets.transacts(), &mut self.of_narrowing);
        }
        let begins = At::Phase(self.chaos.window.value.clone(), at);
        self.drawn.push(FaultLine {
            on: on.map(|on| Trigger { wait: on.wait.map(|wait| wait.min(self.length - at)), ..on }),
            details: hit.details,
            lasts: hit.lasts,
            restart_after: hit.restart_after,
            within_budget: true,
            ..FaultLine::new(begins, hit.action, self.next_label(word))
        });
    }
}
