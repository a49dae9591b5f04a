//! Generates the plan of a seed: first the random values, then the faults.

use crate::derived::traced;
use crate::fault::{Action, At, Detail, FaultKind, FaultLine, Heal, Trigger, TriggerEvent, Upgrade};
use crate::generate::chains::{self, Step};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, at_once};
use crate::generate::focus::narrow::restrict_to_focus;
use crate::generate::focus::placement;
use crate::generate::targets::Targets;
use crate::generate::themes::THEMES;
use crate::generate::{configs, events, rounds, service, swarm};
use crate::model::Scenario;
use crate::model::chaos::Chaos;
use crate::syntax::units::Distribution;

/// The explicit scenario that one seed generates, with a summary of the random choices.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    /// An ordinary scenario, without `[chaos]` and `[swarm]`. The seed now affects only the randomness of the run
    /// itself, such as task scheduling.
    pub scenario: Scenario,
    /// The values that `[swarm]` generated, as pairs of the key's path and its value.
    pub drawn: Vec<(String, String)>,
    /// The fault kinds of the `[chaos]` menu that this seed uses. Security faults are not listed.
    pub taken: Vec<FaultKind>,
    /// The fault kinds of the menu that this seed does not use.
    pub left_out: Vec<FaultKind>,
    /// The mean interval between this seed's faults, in thousandths of the interval in the file.
    pub pace: u64,
}

impl Plan {
    /// The names of the themes that apply to this seed. A theme is a bundle of settings that a share of the seeds gets.
    pub fn themes(&self) -> Vec<String> {
        let lines = self.drawn.iter().filter(|(key, _)| key == THEMES);
        lines.flat_map(|(_, names)| names.split(", ")).map(str::to_owned).collect()
    }
}

/// The most faults that a plan can have. Realistic windows need far fewer.
const MAX_FAULTS: usize = 2_000;

/// The factor 1 for weights and for [`Plan::pace`], which are in thousandths.
const UNSCALED: u64 = 1_000;

/// A period of this length in which no fault starts is an idle period, and may be filled with a chain. In a short
/// window, a sixth of the window is enough.
const MIN_IDLE_PERIOD: u64 = 3 * S;

/// The window length for which the durations of single faults are designed.
const USUAL_WINDOW: u64 = 20 * S;

/// A fault of this duration outlasts a broker's session with `timers = "fast"`, so the cluster reacts to it.
const NOTICEABLE_DURATION: u64 = 2 * S;

impl Scenario {
    /// Generates the plan of `seed`. Every seed has a plan, and always the same one.
    pub fn plan(&self, seed: u64) -> Plan {
        self.plan_with(seed, &mut |_| {})
    }

    /// Like [`Self::plan`], for a target that does not support everything, such as a real cluster. `adapt` may change
    /// the scenario after its random values are generated, and before its faults are.
    pub fn plan_with(&self, seed: u64, adapt: &mut dyn FnMut(&mut Self)) -> Plan {
        let (mut scenario, mut drawn) = self.with_themes_of(seed);
        drawn.extend(swarm::apply_random_values(&mut scenario, seed));
        if let Some(security) = &mut scenario.security {
            // A plan file has no SASL mechanism unless the protocol uses SASL. Reset the mechanism to its default, so
            // that the plan equals its own file.
            security.mechanism = security.sasl().unwrap_or(::security::sasl::Mechanism::Plain);
        }
        rounds::repeat_faults(&mut scenario);
        adapt(&mut scenario);
        let is_traced = scenario.traced_broker().is_some();
        if is_traced {
            scenario.limit_choices_to_traced(self);
        }

        let mut plan = Plan { scenario, drawn, taken: Vec::new(), left_out: Vec::new(), pace: UNSCALED };
        if let Some(chaos) = plan.scenario.chaos.take() {
            generate_faults(&mut plan, &chaos, seed);
        }
        if is_traced {
            let is_stated = |line: &FaultLine| self.faults.iter().any(|stated| stated.label == line.label);
            plan.scenario.faults.retain(|line| is_stated(line) || traced::check_fault(line, false).is_ok());
        }
        plan
    }

    /// The plan of `seed` as a scenario without `[chaos]` and `[swarm]`. A scenario without them is its own plan.
    pub fn derive(&self, seed: u64) -> Self {
        self.plan(seed).scenario
    }

    /// Whether the scenario has random faults or random values, so that its plan depends on the seed.
    pub fn is_drawn(&self) -> bool {
        self.chaos.is_some() || !self.swarm.is_empty()
    }
}

/// Opens a random stream of `[chaos]`. The streams named `out/...` decide whether a seed leaves a feature out.
fn chaos_stream(seed: u64, name: &str) -> Dice {
    Dice::new(seed, &format!("chaos/{name}"))
}

/// Adds the random faults of `[chaos]` to a plan.
fn generate_faults(plan: &mut Plan, chaos: &Chaos, seed: u64) {
    let stream = |name: &str| chaos_stream(seed, name);
    let weights = select_fault_kinds(plan, chaos, seed);
    if chaos.swarm {
        // The window of a focused seed is short, and would often have no fault at the slowest pace.
        let slowest = if chaos.focus.is_some() { 1_500 } else { 3_000 };
        plan.pace = stream("pace").log_uniform(333, slowest);
    }

    let window_index = plan.scenario.phases.iter().position(|phase| phase.name.value == chaos.window.value);
    let Some(window_index) = window_index else { return };
    let window_length = plan.scenario.phases[window_index].length;

    // A seed either tests availability during a few mild faults, or safety during many random ones.
    let tests_availability = stream("out/service").chance(chaos.service);
    let aim = match &chaos.focus {
        Some(focus) if !tests_availability => {
            placement::place_replicas(&mut plan.scenario, &focus.value, &mut stream("focus"))
        }
        _ => None,
    };
    let targets = &Targets::new(&plan.scenario).restricted_to(aim);
    let mut schedule =
        FaultSchedule { chaos, targets, seed, narrowing_dice: stream("narrow"), window_length, faults: Vec::new() };
    if tests_availability {
        schedule.add_steps(
            0,
            service::generate_availability_faults(&mut plan.scenario, window_length, &mut stream("service")),
        );
    } else {
        schedule.add_random_faults(plan, &weights);
        schedule.add_follow_ups(&mut stream("follow-up"));
    }
    configs::remove_unsafe_min_isr_changes(&plan.scenario, &mut schedule.faults);

    plan.scenario.max_concurrent = Some(chaos.max_concurrent);
    // With `core_first`, a minimal set of nodes is healed first while the others are frozen. Some seeds skip that step.
    // Freezing gives most partitions a new leader epoch, which hides whatever was stuck in the old epoch. The step also
    // replaces corrupt disks, which a focused seed needs to read.
    plan.scenario.core_first = targets.aim.is_none() && !(chaos.swarm && stream("out/core").one_in(3));
    plan.scenario.faults.extend(schedule.faults);

    if chaos.heal_at_end
        && let Some(next_phase) = plan.scenario.phases.get(window_index + 1)
    {
        let at = At::Phase(next_phase.name.value.clone(), 0);
        plan.scenario.faults.push(FaultLine::new(at, Action::Heal(Heal::All), "chaos-heal".to_owned()));
    }
}

/// Divides the fault kinds of the menu into `plan.taken` and `plan.left_out`. Returns the weights of the taken kinds,
/// followed by those of the security faults, which are last in the menu and are never left out.
fn select_fault_kinds(plan: &mut Plan, chaos: &Chaos, seed: u64) -> Vec<u64> {
    let stream = |name: &str| chaos_stream(seed, name);
    let focused_kinds = chaos.focus.is_some().then(|| pick_few_kinds(chaos, &mut stream("few")));
    let is_left_out = |kind: &FaultKind| match &focused_kinds {
        Some(focused_kinds) => !focused_kinds.contains(kind),
        None => stream(&format!("out/{}", kind.word())).one_in(2),
    };

    let mut weights = Vec::new();
    for (kind, weight) in &chaos.menu {
        if kind.is_of_security() {
            weights.push(u64::from(*weight) * UNSCALED);
            continue;
        }
        if chaos.swarm && !kind.is_of_voters() && is_left_out(kind) {
            plan.left_out.push(*kind);
            continue;
        }
        plan.taken.push(*kind);
        let factor =
            if chaos.swarm { stream(&format!("weight/{}", kind.word())).log_uniform(250, 4_000) } else { UNSCALED };
        weights.push(u64::from(*weight) * factor);
    }
    weights
}

/// Picks three to six fault kinds for a focused seed, by their weights. With so few kinds, each combination of them is
/// likely to occur.
fn pick_few_kinds(chaos: &Chaos, dice: &mut Dice) -> Vec<FaultKind> {
    let mut weights: Vec<u64> = chaos.menu.iter().map(|(_, weight)| u64::from(*weight)).collect();
    let mut kinds = Vec::new();
    for _ in 0..dice.uniform(3, 6) {
        let Some(chosen) = dice.weighted_index(&weights) else { break };
        weights[chosen] = 0;
        kinds.push(chaos.menu[chosen].0);
    }
    kinds
}

/// Shortens a long fault duration if the window is shorter than usual. Otherwise most faults would last until the
/// window ends: no fault would hit a recovering node, and `max_concurrent` would block later faults.
fn scale_to_window(duration: u64, window_length: u64) -> u64 {
    if duration <= NOTICEABLE_DURATION || window_length >= USUAL_WINDOW {
        return duration;
    }
    let excess_ms = (duration - NOTICEABLE_DURATION) / MS;
    NOTICEABLE_DURATION + excess_ms * (window_length / MS) / (USUAL_WINDOW / MS) * MS
}

/// The faults of a plan, while they are being generated. Times count from the start of the window.
struct FaultSchedule<'a> {
    chaos: &'a Chaos,
    targets: &'a Targets,
    seed: u64,
    /// The random stream for restricting each fault to the files of the focus.
    narrowing_dice: Dice,
    window_length: u64,
    faults: Vec<FaultLine>,
}

impl FaultSchedule<'_> {
    fn stream(&self, name: &str) -> Dice {
        chaos_stream(self.seed, name)
    }

    /// The label that the next added fault gets, such as `chaos-07-kill`.
    fn next_label(&self, kind_name: &str) -> String {
        format!("chaos-{:02}-{kind_name}", self.faults.len() + 1)
    }

    /// Fills the window with single faults and chains. `weights` is the result of [`select_fault_kinds`].
    fn add_random_faults(&mut self, plan: &Plan, weights: &[u64]) {
        self.add_mandatory_chains(plan);
        let idle_starts = self.add_faults_at_random_times(plan, weights);

        let count_before_upgrade = self.faults.len();
        if plan.taken.contains(&FaultKind::Upgrade) && self.targets.pick_topic(&mut self.stream("voters")).is_some() {
            self.maybe_upgrade_kraft_version(&mut self.stream("voters"));
        }
        let upgrades_kraft_version = self.faults.len() > count_before_upgrade;

        // Some seeds fill their idle periods with more chains. Those chains may damage a disk, which is not allowed
        // after the upgrade.
        let may_fill = self.chaos.swarm && self.chaos.chains > 0 && self.targets.aim.is_none();
        if may_fill && !upgrades_kraft_version && self.stream("out/filler").one_in(2) {
            let mut filler_dice = self.stream("filler");
            for at in idle_starts {
                self.add_steps(at, chains::generate_filler_chain(self.targets, &mut filler_dice));
            }
        }
    }

    /// Adds the chains that every seed gets if the menu has their fault kind. A focused seed gets them only for the few
    /// kinds that it uses.
    fn add_mandatory_chains(&mut self, plan: &Plan) {
        let Self { chaos, targets, seed, window_length, .. } = *self;
        let stream = |name: &str| chaos_stream(seed, name);
        let has_chain_for = |kind: FaultKind| match targets.aim {
            Some(_) => chaos.chains > 0 && plan.taken.contains(&kind),
            None => chaos.chains > 0 && chaos.menu.iter().any(|(listed, _)| *listed == kind),
        };
        let time_in_first_half = |name: &str| stream(name).uniform(0, window_length / 2) / MS * MS;

        if has_chain_for(FaultKind::FailDisk) {
            // The first chain hits a healthy cluster, and the second one a cluster that has other faults.
            let mut dice = stream("directories");
            for at in [0, window_length / 2 / MS * MS] {
                self.add_steps(at, chains::generate_directory_chain(targets, &mut dice));
            }
        }
        if has_chain_for(FaultKind::BadStart) {
            let at = if targets.aim.is_some() { time_in_first_half("bad-start/at") } else { 0 };
            self.add_steps(at, chains::generate_bad_start_chain(targets, &mut stream("bad-start")));
        }
        if targets.aim.is_some() && has_chain_for(FaultKind::BitRot) {
            self.add_steps(
                time_in_first_half("corruption/at"),
                chains::generate_corruption_chain(targets, &mut stream("corruption")),
            );
        }
    }

    /// Steps through the window at random intervals, and adds a chain or a single fault at each step. Returns a start
    /// time within each idle period.
    fn add_faults_at_random_times(&mut self, plan: &Plan, weights: &[u64]) -> Vec<u64> {
        let Self { chaos, targets, window_length, .. } = *self;
        let mut interval_dice = self.stream("when");
        let mut kind_dice = self.stream("which");
        let mut event_dice = self.stream("event");
        let mut security_dice = self.stream("security");
        let mut chain_dice = self.stream("chain");
        let mut dice_by_kind: Vec<Dice> =
            plan.taken.iter().map(|kind| self.stream(&format!("word/{}", kind.word()))).collect();

        // In half of the seeds, no single fault waits for an event.
        let event_share = if chaos.swarm && self.stream("out/event").one_in(2) { 0 } else { chaos.on_event };
        let (chain_share, chain_weights) = chains::choose_chain_mix(chaos, targets, &mut chain_dice);
        // A multiple of 6 ms, so that a sixth of it is whole milliseconds.
        let min_idle_period = MIN_IDLE_PERIOD.min(window_length / 6 / (6 * MS) * (6 * MS));

        let mut at = 0u64;
        let mut last_chain_step_at = 0;
        let mut idle_starts = Vec::new();
        while self.faults.len() < MAX_FAULTS {
            let idle_from = at.max(last_chain_step_at);
            at = at.saturating_add(self.next_interval(at, plan.pace, &mut interval_dice));
            if at.min(window_length).saturating_sub(idle_from) >= min_idle_period {
                idle_starts.push(idle_from + min_idle_period / 6);
            }
            if at >= window_length {
                break;
            }

            if chain_dice.chance(chain_share) {
                let kind = chain_dice.weighted_index(&chain_weights).expect("one kind has a weight");
                let (steps, quiet_period) = chains::generate_chain(kind, targets, &mut chain_dice);
                last_chain_step_at = steps.iter().map(|step| at + step.after).fold(last_chain_step_at, u64::max);
                self.add_steps(at, steps);
                at = at.saturating_add(quiet_period);
                continue;
            }

            let Some(chosen) = kind_dice.weighted_index(weights) else { break };
            if let Some(&kind) = plan.taken.get(chosen) {
                self.add_single_fault(at, kind, &mut dice_by_kind[chosen], event_share, &mut event_dice);
            } else {
                // The weights after those of the taken kinds belong to the security faults, which are last in the menu.
                let (kind, _) = chaos.menu[chosen + plan.left_out.len()];
                if let Some(fault) = kind.draw_secured(&plan.scenario, targets, &mut security_dice) {
                    self.add_fault(at, None, fault);
                }
            }
        }
        idle_starts
    }

    /// Generates the time from the fault at `previous_at` to the next one.
    fn next_interval(&self, previous_at: u64, pace: u64, dice: &mut Dice) -> u64 {
        let interval = match self.chaos.every {
            // In a focused seed, a fault often starts before the cluster has dealt with the previous one.
            _ if self.targets.aim.is_some() && previous_at > 0 && dice.one_in(4) => dice.log_uniform(5 * MS, 100 * MS),
            Distribution::Fixed(nanos) => nanos,
            Distribution::Exp(mean) => dice.exponential(mean),
            Distribution::Uniform(from, to) => dice.uniform(from, to),
        };
        // Use whole milliseconds, so that the plan is readable, and at least one, so that time advances.
        let interval_ms = (u128::from(interval) * u128::from(pace) / u128::from(UNSCALED) / u128::from(MS)).max(1);
        u64::try_from(interval_ms * u128::from(MS)).unwrap_or(u64::MAX)
    }

    /// Adds one fault of this kind, with the faults that accompany it. With the probability `event_share`, the fault
    /// waits for an event in the cluster.
    fn add_single_fault(&mut self, at: u64, kind: FaultKind, dice: &mut Dice, event_share: u32, event_dice: &mut Dice) {
        let Some(mut fault) = kind.draw(self.targets, dice) else { return };
        assert_eq!(fault.action.kind(), kind, "the generator of a fault kind generates that kind");
        fault.lasts = fault.lasts.map(|duration| scale_to_window(duration, self.window_length));
        fault.restart_after = fault.restart_after.map(|duration| scale_to_window(duration, self.window_length));

        let time_left = self.window_length - at;
        let companions = kind.generate_companions(&fault, dice);
        let waits_for_event = companions.is_empty() && event_dice.chance(event_share);
        let trigger = waits_for_event.then(|| events::generate_trigger(&mut fault.action, time_left, event_dice));
        let crash = events::crash_after(&fault, &self.next_label(kind.word()), time_left, dice);

        self.add_fault(at, trigger, fault);
        for (delay, companion) in companions {
            self.add_fault(at + delay, None, companion);
        }
        if let Some((crash, trigger)) = crash {
            self.add_fault(at, Some(trigger), crash);
        }
    }

    /// In some seeds, upgrades `kraft.version`, so that the metadata log lists the voters (KIP-853). A voter is then
    /// identified by its directory id, and would be lost for good with its disk. So the plan must have no fault after
    /// which a disk is replaced.
    fn maybe_upgrade_kraft_version(&mut self, dice: &mut Dice) {
        use FaultKind::{BitRot, FsyncLie, MisdirectedWrite, Wipe};
        let mut kinds = self.faults.iter().map(|line| line.action.kind());
        let keeps_disks = !kinds.any(|kind| matches!(kind, BitRot | FsyncLie | MisdirectedWrite | Wipe));
        if let Some(upgrade) = Upgrade::highest("kraft.version")
            && keeps_disks
            && dice.one_in(3)
        {
            self.add_fault(dice.uniform(0, self.window_length / 2) / MS * MS, None, at_once(Action::Upgrade(upgrade)));
        }
    }

    /// Gives follow-ups, such as a repetition or a cancellation, to a share of the admin operations generated so far.
    fn add_follow_ups(&mut self, dice: &mut Dice) {
        for index in 0..self.faults.len() {
            let line = &mut self.faults[index];
            if let At::Phase(_, at) = line.at.value
                && line.action.traits().details.contains(&Detail::RepeatAfter)
                && dice.chance(self.chaos.follow_ups)
            {
                for step in chains::follow_up(line, self.targets, dice) {
                    self.add_fault(at + step.after, step.trigger, step.fault);
                }
            }
        }
    }

    /// Adds the steps of a chain that starts at the time `at`.
    fn add_steps(&mut self, at: u64, steps: Vec<Step>) {
        let mut message_fault_label = None;
        for Step { after, mut trigger, fault } in steps {
            // A step that waits for the chain's last message fault needs that fault's label. If the message fault was
            // not added, the step is skipped too.
            if let Some(TriggerEvent::Struck(label)) = trigger.as_mut().map(|trigger| &mut trigger.event.value) {
                let Some(known_label) = &message_fault_label else { continue };
                label.clone_from(known_label);
            }

            let index = self.faults.len();
            let is_message_fault = trigger.is_none() && !fault.action.before_link().is_empty();
            self.add_fault(at + after, trigger, fault);
            if is_message_fault {
                message_fault_label = self.faults.get(index).map(|line| line.label.clone());
            }
        }
    }

    /// Adds a fault if it starts within the window and the menu has its kind. The kind need not be one that this seed
    /// has taken, so a fault that is part of a chain or accompanies another fault is never left out.
    fn add_fault(&mut self, at: u64, trigger: Option<Trigger>, mut fault: DrawnFault) {
        let kind_name = fault.action.word();
        let is_in_menu = self.chaos.menu.iter().any(|(listed, _)| listed.word() == kind_name);
        if at >= self.window_length || !is_in_menu {
            return;
        }
        if let Some(aim) = &self.targets.aim {
            restrict_to_focus(&mut fault, aim, self.targets.has_transactions(), &mut self.narrowing_dice);
        }

        let starts_at = At::Phase(self.chaos.window.value.clone(), at);
        let time_left = self.window_length - at;
        self.faults.push(FaultLine {
            on: trigger.map(|trigger| Trigger { wait: trigger.wait.map(|wait| wait.min(time_left)), ..trigger }),
            details: fault.details,
            lasts: fault.lasts,
            restart_after: fault.restart_after,
            within_budget: true,
            ..FaultLine::new(starts_at, fault.action, self.next_label(kind_name))
        });
    }
}
