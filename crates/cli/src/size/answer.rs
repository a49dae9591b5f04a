//! The answer of `simctl size` in words. It claims only what was run, and names what it assumes.

use std::io;

use history::counted;
use pages::sheet::Sheet;
use report::Verdict;

use super::subject::Subject;
use super::trial::{Outcome, Trial, deciding};

/// Adds the verdict and the sentences, and returns the exit code. `trials` are sorted by size, and `obstacle` is why
/// no smaller size can be run.
pub fn add(sheet: &mut Sheet, subject: &Subject, trials: &[Trial], obstacle: Option<String>) -> io::Result<u8> {
    if let Some(broken) = trials.iter().find(|trial| trial.outcome() == Outcome::Unsafe) {
        let size = subject.show(broken.size);
        sheet.answer.push(format!("That was with {size}. It does not mean too few, so the search has no answer."));
        return Ok(Verdict::Safety.exit_code());
    }
    let below = &trials[..trials.iter().take_while(|trial| trial.outcome() != Outcome::Met).count()];
    let enough = trials.get(below.len());
    let is_open = below.last().is_some_and(|last| last.outcome() == Outcome::Inconclusive);
    let (verdict, tone, code) = match enough {
        _ if is_open => ("inconclusive".to_owned(), "warn", Verdict::Inconclusive),
        Some(it) => (subject.show(it.size), if it.size.adds_partitions { "warn" } else { "good" }, Verdict::Pass),
        None => (format!("no number of {}s that was tried is enough", subject.noun()), "bad", Verdict::Slo),
    };
    sheet.set_verdict(&verdict.to_uppercase(), tone);

    let open = below.iter().rev().skip(1).find(|trial| trial.outcome() == Outcome::Inconclusive);
    for trial in enough.into_iter().chain(below.last()).chain(open) {
        sheet.answer.push(sentence(subject, trial)?);
    }
    if below.is_empty()
        && let Some(why) = obstacle
    {
        sheet.answer.push(format!("Fewer cannot be run: {}.", why.replace('`', "")));
    }
    sheet.answer.extend(partitions(subject, below, enough));
    if enough.is_none() && !is_open {
        if let Subject::Consumers { load, others, .. } = subject
            && !others.is_empty()
        {
            sheet.answer.push(format!(
                "Lag and e2e are those of the slowest reader, which may be another load: {}. Give it enough \
                 consumers first, with --set load.NAME.clients=N, or name the load in the objective: lag({load}).",
                others.join(", ")
            ));
        }
        sheet.answer.push(what_else(subject).to_owned());
    }
    sheet.answer.extend(skipped(subject, &trials[..trials.len().min(below.len() + 1)]));
    Ok(code.exit_code())
}

/// What the runs of a size have shown.
fn sentence(subject: &Subject, trial: &Trial) -> io::Result<String> {
    let size = subject.show(trial.size);
    let all = trial.runs.len();
    let outcome = trial.outcome();
    let some = trial.runs.iter().filter(|run| Outcome::of(run) == outcome).count();
    let runs = format!("{some} of {}", counted(all, "run"));
    let has_down = trial.whole < all;
    let run = deciding(&trial.runs);
    Ok(match outcome {
        Outcome::Met => {
            let down = if has_down { ", also while one broker is down" } else { "" };
            format!("With {size} every objective is met in {runs}{down}.")
        }
        Outcome::Missed => {
            let is_down = has_down && Outcome::of_all(&trial.runs[..trial.whole]) == Outcome::Met;
            let down = if is_down { ", only while one broker is down" } else { "" };
            let missed = run.line.objectives.iter().filter(|it| it.is_missed);
            let missed: Vec<String> = missed.map(|it| format!("{} (one has {})", it.text, it.shown)).collect();
            format!("With {size} an objective is missed in {runs}{down}: {}.", missed.join("; "))
        }
        Outcome::Inconclusive | Outcome::Unsafe => format!(
            "With {size} the result is inconclusive in {runs}, which does not mean too few: {}. See {}",
            run.line.why,
            run.keep()?
        ),
    })
}

/// What the partitions of their topic mean for the number of consumers.
fn partitions(subject: &Subject, below: &[Trial], enough: Option<&Trial>) -> Option<String> {
    let Subject::Consumers { topic, partitions, .. } = subject else { return None };
    let is_spare = |trial: &&Trial| !trial.size.adds_partitions && trial.size.count > *partitions;
    let rule = format!("each partition has one consumer at a time, and {topic} has {partitions}");
    if enough.is_some_and(|trial| is_spare(&trial)) {
        return Some(format!("Consumers beyond the partitions are only spares: {rule}."));
    }
    let mut text = format!("More consumers than partitions do not help: {rule}.");
    // The last of them has a sentence of its own.
    if let Some(spare) = below.iter().rev().skip(1).find(is_spare).filter(|it| it.outcome() == Outcome::Missed) {
        text.push_str(&format!(" With {} an objective is still missed.", subject.show(spare.size)));
    }
    match enough {
        Some(it) if it.size.adds_partitions => {
            text.push_str(&format!(" What helps is to give {topic} {} partitions.", it.size.count));
        }
        Some(_) => text.push_str(" To go beyond that, add partitions."),
        None => {}
    }
    Some(text)
}

/// What to try if no size is enough.
const fn what_else(subject: &Subject) -> &'static str {
    match subject {
        Subject::Consumers { .. } => {
            "If the figures still improve in the table, raise --max. Otherwise the limit is elsewhere: a hot key, the \
             time for one record, a rebalance or a fault in a measured phase, or the brokers (--of brokers)."
        }
        Subject::Partitions { .. } => {
            "If the figures still improve in the table, raise --max. Otherwise the limit is elsewhere: a hot key, the \
             consumers (--of consumers), or the brokers (--of brokers)."
        }
        Subject::Brokers => {
            "If the figures still improve in the table, raise --max. Otherwise the limit is elsewhere: more brokers \
             help only with enough partitions to spread over them (--of partitions), and do not help slow consumers."
        }
    }
}

/// The numbers between these trials that were not run.
fn skipped(subject: &Subject, trials: &[Trial]) -> Option<String> {
    let mut gaps = Vec::new();
    for pair in trials.windows(2) {
        let from = pair[0].size.count + 1;
        let to = pair[1].size.count - 1;
        if from <= to {
            gaps.push(if from == to { from.to_string() } else { format!("{from} to {to}") });
        }
    }
    if gaps.is_empty() {
        return None;
    }
    let noun = subject.noun();
    Some(format!("Not run: {} {noun}s. The search assumes that more {noun}s never do worse.", gaps.join(", ")))
}
