//! Plans that take less simulated time.

use std::ops::Range;

use scenario::timers::FAST;
use scenario::{At, Scenario, Timers, Work};

use super::case::{Case, SECOND, due, length};

/// Times are cut in multiples of this.
const STEP: u64 = SECOND / 10;

/// Takes a time out of a plan. What came after it comes earlier, and what lasted through it is shorter.
fn without(case: &Case, gap: Range<u64>) -> Scenario {
    let moved = |at: u64| at - (at.clamp(gap.start, gap.end) - gap.start);
    case.with(|plan| {
        for fault in &mut plan.faults {
            let at = due(&case.plan, fault);
            let start = case.struck(fault).map_or(at, |struck| case.in_plan(struck.at_ns));
            fault.at.value = At::Absolute(moved(at));
            for time in [&mut fault.lasts, &mut fault.restart_after].into_iter().flatten() {
                *time = (moved(start + *time) - moved(start)).max(STEP.min(*time));
            }
        }
        let mut end = 0;
        for phase in &mut plan.phases {
            end += phase.length;
            phase.length = moved(end) - moved(end - phase.length);
            phase.measure = true;
        }
        plan.phases.retain(|phase| phase.length > 0);
        // A phase that changes nothing becomes a part of the one before it.
        plan.phases.dedup_by(|next, phase| {
            let is_plain = next.pause.is_empty()
                && next.resume.is_empty()
                && !next.until_no_lag
                && !phase.until_no_lag
                && next.pacing.rate.is_none()
                && phase.pacing.ramp().is_none();
            if is_plain {
                phase.length += next.length;
                phase.name.value.clone_from(&next.name.value);
            }
            is_plain
        });
        if let [only] = &mut plan.phases[..] {
            "steady".clone_into(&mut only.name.value);
        }
        let end = length(plan);
        plan.faults.retain(|fault| matches!(fault.at.value, At::Absolute(at) if at < end));
    })
}

/// The run ends soon after the first wrong step or the last fault, and in one step.
pub fn earlier_end(case: &Case) -> Vec<Scenario> {
    let end = length(&case.plan);
    let last = case.line.struck.last().map_or(0, |struck| case.in_plan(struck.at_ns));
    let ends = match case.wrong_at().filter(|at| *at < end) {
        Some(at) => vec![at + SECOND / 2],
        None => vec![last + SECOND, last + 4 * SECOND, last.midpoint(end)],
    };
    let ends = ends.into_iter().map(|at| at.next_multiple_of(STEP)).filter(|at| at + SECOND / 2 <= end);
    let shorter: Vec<Scenario> = ends.map(|at| without(case, at..end)).collect();
    let in_one_step = |plan: &Scenario| Scenario { core_first: false, ..plan.clone() };
    shorter.iter().chain([&case.plan]).map(in_one_step).chain(shorter.clone()).collect()
}

/// The run ends as soon as the cluster has recovered.
pub fn shorter_recovery(case: &Case) -> Vec<Scenario> {
    vec![case.with(|plan| plan.early_end = true)]
}

/// The run stops at its first failure.
pub fn failing_fast(case: &Case) -> Vec<Scenario> {
    vec![case.with(|plan| plan.fail_fast = true)]
}

/// Less time passes before the first fault, between two faults, or after the last one. Long times come first.
pub fn closer(case: &Case) -> Vec<Scenario> {
    let end = length(&case.plan);
    let mut times = vec![0];
    times.extend(case.line.struck.iter().map(|struck| case.in_plan(struck.at_ns).min(end)));
    times.push(end);
    let mut gaps = Vec::new();
    for pair in times.windows(2) {
        let room = pair[1].saturating_sub(pair[0]);
        let cuts = [room.saturating_sub(3 * STEP), room.saturating_sub(SECOND), room / 2, room / 4]
            .map(|cut| cut / STEP * STEP);
        let until = pair[1] / STEP * STEP;
        gaps.extend(cuts.into_iter().filter(|cut| *cut >= 3 * STEP).map(|cut| until - cut..until));
    }
    gaps.sort_by_key(|gap| std::cmp::Reverse(gap.end - gap.start));
    gaps.into_iter().map(|gap| without(case, gap)).collect()
}

/// Shorter timeouts, from which the time for the recovery at the end follows.
pub fn faster(case: &Case) -> Vec<Scenario> {
    let is_timeout = |name: &str| name.ends_with("timeout.ms") || name == "replica.lag.time.max.ms";
    vec![case.with(|plan| {
        plan.cluster.timers = Timers::Fast;
        plan.cluster.config.retain(|name, _| !is_timeout(name));
    })]
}

/// Everything happens twice as fast: first what runs by timer, then also the timeouts, or these alone.
pub fn twice_as_fast(case: &Case) -> Vec<Scenario> {
    let mut work = case.plan.clone();
    let mut timeouts = case.plan.clone();
    halve_work(&mut work);
    halve_timeouts(&mut timeouts);
    let mut both = work.clone();
    halve_timeouts(&mut both);
    vec![work, both, timeouts]
}

/// Halves the phases, the faults, the times of loads and the properties that are times, and doubles the rates.
fn halve_work(plan: &mut Scenario) {
    let halve = |time: &mut u64| {
        if *time > 2 * STEP {
            *time = (*time / 2).next_multiple_of(STEP / 100);
        }
    };
    plan.phases.iter_mut().for_each(|phase| halve(&mut phase.length));
    for fault in &mut plan.faults {
        let (At::Absolute(at) | At::Phase(_, at)) = &mut fault.at.value;
        *at /= 2;
        [&mut fault.lasts, &mut fault.restart_after].into_iter().flatten().for_each(halve);
    }
    for load in &mut plan.loads {
        let options = &mut load.habits;
        [&mut options.silence, &mut options.lifetime, &mut options.transaction_timeout].into_iter().for_each(halve);
        match &mut load.work {
            // Rates are in thousandths.
            Work::Produce(produce) if produce.pace.rate < 100_000 => produce.pace.rate *= 2,
            Work::Consume { group: Some(group), .. } => halve(&mut group.commit),
            _ => {}
        }
    }
    let is_time = |name: &str| name.ends_with(".ms") && FAST.iter().all(|(timeout, _)| *timeout != name);
    for (name, value) in plan.topics.iter_mut().flat_map(|topic| &mut topic.config).chain(&mut plan.cluster.config) {
        if let Some(ms @ 100..=60_000) = value.parse::<i64>().ok().filter(|_| is_time(name)) {
            *value = (ms / 2).to_string();
        }
    }
}

/// Halves the timeouts from which the time for a recovery follows, down to a quarter of those of `fast`.
fn halve_timeouts(plan: &mut Scenario) {
    let is_of_recovery = |name: &str| ["broker.", "controller.", "replica."].iter().any(|it| name.starts_with(it));
    let is_fast = plan.cluster.timers == Timers::Fast;
    for (name, fast) in FAST.iter().filter(|(name, ms)| is_fast && is_of_recovery(name) && *ms >= 100) {
        let present = plan.cluster.config.get(*name).and_then(|text| text.parse().ok()).unwrap_or(*fast);
        plan.cluster.config.insert((*name).to_owned(), (present / 2).max(fast / 4).to_string());
    }
}
