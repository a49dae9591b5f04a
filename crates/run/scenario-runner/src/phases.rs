//! Runs the phases, and does what comes due in them.

use std::time::Duration;

use protocol::run_time::Time;
use report::measure::Window;
use scenario::{At, Phase};

use crate::faults::{self, TICK};
use crate::target::Target;
use crate::timeline::Todo;

/// Runs all phases from now on.
pub async fn play<'a, T: Target<'a>>(target: &mut T) -> Result<(), T::Error> {
    let origin = target.now();
    let timeline = target.timeline();
    let scenario = timeline.scenario;
    for (line, fault) in scenario.faults.iter().enumerate() {
        if let At::Absolute(at) = fault.at.value {
            timeline.plan(origin + Duration::from_nanos(at), Todo::Begin(line));
        }
    }
    for phase in &scenario.phases {
        let end = begin_phase(target, phase);
        pass(target, phase, end).await?;
        end_phase(target);
    }
    Ok(())
}

/// Returns the time at which the phase ends at the latest.
fn begin_phase<'a>(target: &mut impl Target<'a>, phase: &Phase) -> Time {
    let start = target.now();
    let name = &phase.name.value;
    target.note(format!("phase {name} begins"));
    let timeline = target.timeline();
    assert!(!timeline.in_phase, "a phase begins only after the one before it has ended");
    timeline.pacer.begin(phase, start);
    for (line, fault) in timeline.scenario.faults.iter().enumerate() {
        if let At::Phase(of, offset) = &fault.at.value
            && of == name
        {
            timeline.plan(start + Duration::from_nanos(*offset), Todo::Begin(line));
        }
    }
    let end = start + Duration::from_nanos(phase.length);
    timeline.windows.push(Window { name: name.clone(), start_ns: start.0, end_ns: end.0, measured: phase.measure });
    timeline.in_phase = true;
    target.phase_begins();
    end
}

async fn pass<'a, T: Target<'a>>(target: &mut T, phase: &Phase, end: Time) -> Result<(), T::Error> {
    loop {
        do_what_is_due(target).await;
        faults::advance_reassignments(target);
        let now = target.now();
        if target.timeline().pacer.is_searching() {
            target.update_lag();
        }
        if target.timeline().pacer.go_on(phase, now)
            && let Some(utilization) = target.step_ends()
        {
            target.timeline().pacer.record_utilization(&utilization);
        }
        if phase.until_no_lag {
            target.update_lag();
        }
        let follows_program = phase.pacing.follows_program();
        if follows_program && target.follow_program(phase, end).await {
            return Ok(());
        }
        // A case that has begun is not cut short.
        let end = if follows_program { Time::NEVER } else { end };
        // At least once a second, so that the progress is visible.
        let longest = if phase.has_condition() || target.is_busy() { TICK } else { Duration::from_secs(1) };
        let has_settled = phase.pacing.until_settled && target.has_settled();
        let timeline = target.timeline();
        let has_rolled = phase.pacing.until_rolled && timeline.has_rolled(phase);
        let has_reassigned = phase.pacing.until_reassigned && timeline.has_reassigned(phase);
        if now >= end || has_rolled || has_reassigned || has_settled || timeline.pacer.is_over(phase) {
            if phase.pacing.until_rolled && !has_rolled {
                let why = format!("phase {} ended before its rolling restart (`roll`) finished", phase.name.value);
                timeline.inconclusive_reasons.push(why);
            }
            if phase.pacing.until_reassigned && !has_reassigned {
                let why = format!("phase {} ended before its reassignment finished", phase.name.value);
                timeline.inconclusive_reasons.push(why);
            }
            timeline.last_looks.insert(phase.name.value.clone(), now.0);
            return Ok(());
        }
        let planned = timeline.todo.first_key_value().map_or(end, |((at, _), _)| *at);
        let paced = if follows_program { Time::NEVER } else { timeline.pacer.deadline() };
        let next = end.min(paced).min(planned).min(now + longest);
        target.wait(next).await?;
    }
}

/// Ends the phase that is running, if there is one.
pub fn end_phase<'a>(target: &mut impl Target<'a>) {
    let now = target.now();
    let timeline = target.timeline();
    if std::mem::take(&mut timeline.in_phase)
        && let Some(window) = timeline.windows.last_mut()
    {
        assert!(window.start_ns <= now.0, "the clock of a target never goes back");
        window.end_ns = now.0;
        let window = window.clone();
        target.phase_ends(&window);
    }
}

async fn do_what_is_due<'a>(target: &mut impl Target<'a>) {
    target.go_on();
    loop {
        let now = target.now();
        let timeline = target.timeline();
        let Some(first) = timeline.todo.first_entry() else { return };
        let (at, _) = *first.key();
        if at > now {
            return;
        }
        match first.remove() {
            Todo::Begin(line) => {
                if let Err(not_begun) = faults::begin_line(target, line).await {
                    faults::record(target.timeline(), not_begun);
                }
            }
            Todo::Follow(cue) => {
                let cue = timeline.cues[cue].clone();
                let line = timeline.current_plan.faults[cue.line].clone();
                if let Err(not_begun) = faults::begin(target, &line, Some(&cue)).await {
                    faults::record(target.timeline(), not_begun);
                }
            }
            Todo::End(index) if target.outlasts(index) => {}
            Todo::End(index) => faults::end(target, index),
            Todo::Restart(index) => faults::restart(target, index),
        }
    }
}
