//! Puts the answer of `simctl size` into words. The answer claims only what the runs showed, and names its assumptions.

use std::io;

use protocol::run_time::nanos;
use report::document::{Block, Content, Document, Tone};
use report::measure::bottleneck::Bottleneck;
use report::{Verdict, duration};
use scenario::Slo;
use wording::counted;

use super::obstacle::Obstacle;
use super::pace::Pace;
use super::range::{Floor, SizeRange};
use super::run::Worst;
use super::subject::Subject;
use super::trial::{Outcome, SurgeRun, Trial, deciding_run, slowest};
use crate::shared::error::CommandError;

/// Adds the verdict and the sentences, and returns the exit code. `trials` are sorted by size.
pub fn add(
    document: &mut Document,
    subject: &Subject,
    slos: &[Slo],
    trials: &[Trial],
    range: &SizeRange,
    obstacle: Option<&Obstacle>,
) -> Result<u8, CommandError> {
    if let Some(broken) = trials.iter().find(|trial| trial.outcome() == Outcome::Unsafe) {
        let size = subject.show(broken.size);
        let text =
            format!("The violation occurred with {size}. It says nothing about capacity, so the search stopped.");
        document.add(Block::sentence(text));
        return Ok(Verdict::Safety.exit_code());
    }

    if let Some(obstacle) = obstacle
        && let Some(last) = trials.last()
    {
        let tried = if matches!(obstacle, Obstacle::Outage { .. }) { " that was tried" } else { "" };
        document.set_verdict(&format!("no number of {}s{tried} is enough", subject.noun()).to_uppercase(), Tone::Bad);
        document.add_sentences([obstacle.sentence(), describe_trial(subject, slos, last)?]);
        if matches!(obstacle, Obstacle::Instant { .. }) {
            document.add_sentences(hint_at_other_consumers(subject));
        }
        return Ok(Verdict::Slo.exit_code());
    }

    // The answer is the smallest size that passed. It stays open if the next smaller size had no clear result.
    let below = &trials[..trials.iter().take_while(|trial| trial.outcome() != Outcome::Met).count()];
    let enough = trials.get(below.len());
    let is_open = match below.last().map(Trial::outcome) {
        Some(Outcome::Inconclusive) => true,
        Some(Outcome::Undecided) => enough.is_none(),
        _ => false,
    };
    let (verdict, tone, code) = match enough {
        _ if is_open => ("inconclusive".to_owned(), Tone::Warn, Verdict::Inconclusive),
        Some(it) => {
            (subject.show(it.size), if it.size.adds_partitions { Tone::Warn } else { Tone::Good }, Verdict::Pass)
        }
        None => (format!("no number of {}s that was tried is enough", subject.noun()), Tone::Bad, Verdict::Slo),
    };
    document.set_verdict(&verdict.to_uppercase(), tone);

    let is_unknown = |trial: &&Trial| matches!(trial.outcome(), Outcome::Inconclusive | Outcome::Undecided);
    let open = below.iter().rev().skip(1).find(is_unknown);
    for trial in enough.into_iter().chain(below.last()).chain(open) {
        document.add(Block::sentence(describe_trial(subject, slos, trial)?));
    }

    if let (Subject::Brokers, Some(enough)) = (subject, enough) {
        document.add_sentences(name_deciding_resource(range, below.last(), enough));
    }
    if below.is_empty()
        && let Floor::Validity(why) = &range.floor
    {
        document.add(Block::sentence(format!("A smaller number is not valid: {}.", why.replace('`', ""))));
    }

    document.add_sentences(describe_partition_limit(subject, below, enough));
    if enough.is_none() && !is_open {
        document.add_sentences(hint_at_other_consumers(subject));
        document.add(Block::sentence(suggest_next_step(subject)));
    }
    document.add_sentences(describe_untried(subject, range.step, &trials[..trials.len().min(below.len() + 1)]));
    Ok(code.exit_code())
}

/// Names what keeps the number of brokers from being smaller. `smaller` is the largest number that was not enough.
fn name_deciding_resource(range: &SizeRange, smaller: Option<&Trial>, enough: &Trial) -> Option<String> {
    let busiest = |trial: &Trial| {
        let all = Vec::from_iter(trial.runs.iter().filter_map(|run| run.bottleneck.clone()));
        Bottleneck::worst(&all).cloned()
    };
    let describe = |it: Bottleneck| format!(" With {}, the busiest is {}.", enough.size.count, it.describe());
    let of_answer = busiest(enough).map(describe).unwrap_or_default();

    let Some(smaller) = smaller else {
        return Some(match range.floor {
            Floor::Storage => format!("Storage decides: fewer brokers cannot hold the retained records.{of_answer}"),
            Floor::Validity(_) | Floor::One => format!("No resource decides: this is the smallest number.{of_answer}"),
        });
    };
    let count = counted(smaller.size.count, "broker");
    Some(match busiest(smaller)? {
        limit if limit.is_saturated => format!("What decides is {} with {count}.{of_answer}", limit.describe()),
        busiest => format!("No resource is saturated with {count}; the busiest is {}.", busiest.describe()),
    })
}

/// Adds the number of real brokers, if each simulated broker represents `each` real ones.
pub(crate) fn add_real_brokers(document: &mut Document, trials: &[Trial], each: u64) {
    if each > 1
        && let Some(enough) = trials.iter().find(|trial| trial.outcome() == Outcome::Met)
    {
        let count = enough.size.count;
        let real = u64::from(count) * each;
        let text = format!("Each simulated broker represents {each} real brokers, so you need {real} real brokers.");
        document.prepend([Block::sentence(text)]);
    }
}

/// Describes what the runs of one size have shown.
fn describe_trial(subject: &Subject, slos: &[Slo], trial: &Trial) -> io::Result<String> {
    let size = subject.show(trial.size);
    let all = trial.runs.len();
    let outcome = Outcome::of_all(&trial.runs);
    let some = trial.runs.iter().filter(|run| Outcome::of(run) == outcome).count();
    let runs = format!("{some} of {}", counted(all, "run"));
    let has_down = trial.all_up_runs < all;
    let run = deciding_run(&trial.runs);
    let mut text = match outcome {
        Outcome::Met => {
            let down = if has_down { format!(", also while one {} is down", trial.down) } else { String::new() };
            let pace = match slowest(&trial.surges) {
                Some(surge) => describe_surge(surge)?,
                None => "Sustained throughput was not checked, because no producer has a steady rate.".to_owned(),
            };
            format!("With {size} every SLO is met in {runs}{down}. {pace}")
        }
        Outcome::Missed => {
            let is_down = has_down && Outcome::of_all(&trial.runs[..trial.all_up_runs]) == Outcome::Met;
            let down = if is_down { format!(", only while one {} is down", trial.down) } else { String::new() };
            let mut missed = Vec::new();
            for (index, slo) in slos.iter().enumerate() {
                if let Some(worst) = Worst::of(&trial.runs, index, slo)
                    && worst.slo.is_missed
                {
                    missed.push(format!("{} (worst run: {})", worst.slo.text, worst.shown()));
                }
            }
            format!("With {size} an SLO is missed in {runs}{down}: {}.", missed.join("; "))
        }
        Outcome::Behind => {
            let overload = trial.runs.iter().find_map(|run| run.overload.as_deref()).unwrap_or_default();
            format!("With {size} the cluster is overloaded in {runs}: {overload}. See {}", run.save_for_rerun()?)
        }
        _ => format!(
            "With {size} the result is inconclusive in {runs}, so this number may still be enough: {}. See {}",
            run.line.why,
            run.save_for_rerun()?
        ),
    };
    let unrecovered = trial.runs.iter().filter(|run| run.is_unrecovered).count();
    if unrecovered > 0 {
        text.push_str(&format!(" {unrecovered} of {} did not recover from a fault.", counted(all, "run")));
    }
    Ok(text)
}

/// Describes whether a size kept up with this surge.
fn describe_surge(surge: &SurgeRun) -> io::Result<String> {
    let Some(it) = surge.measurement else {
        return Ok(format!("Sustained throughput could not be measured. See {}", surge.finished.save_for_rerun()?));
    };
    let down = surge.down.map(|what| format!(" while one {what} is down")).unwrap_or_default();
    let length = duration(nanos(it.length));
    let took = format!("{length} of traffic is processed in {}{down}", it.all.show());
    let mut text = match it.pace() {
        Pace::KeepsUp => return Ok(format!("The lag stays bounded: {took}.")),
        Pace::TooClose => {
            format!("But {took}, which is too close to tell whether the lag stays bounded, so this number is rejected.")
        }
        Pace::DropsRecords => format!(
            "But this number is rejected: {} failed or expired{down} in a test at 1.5 times the produce rate.",
            counted(it.dropped_records, "record")
        ),
        Pace::ReadersBehind => format!("But the lag keeps growing: {took}."),
        Pace::WritersBehind => {
            format!("But the producers fall behind: {length} of traffic takes {} to produce{down}.", it.writers.show())
        }
    };
    if let Some(throttled) = &surge.throttled {
        text.push_str(&format!(" A quota has throttled the user {}.", throttled.user));
    }
    if it.evictions > 0 {
        let evictions = counted(it.evictions, "eviction");
        text.push_str(&format!(" That run had {evictions} for exceeding max.poll.interval.ms."));
    }
    Ok(text)
}

/// Adds a warning if consumers other than the sized ones do not keep up. `surge` ran at the size of the answer, with
/// the real processing times of all consumers.
pub(crate) fn add_other_readers(document: &mut Document, surge: &SurgeRun) -> io::Result<()> {
    if surge.outcome() == Outcome::Met {
        return Ok(());
    }
    let command = surge.finished.save_for_rerun()?;
    let text = match surge.measurement {
        Some(it) if it.pace() == Pace::ReadersBehind => {
            let names = &surge.readers_behind;
            let quota = surge.throttled.as_ref().map(|it| format!(", and a quota has throttled the user {}", it.user));
            format!(
                "But the lag of {} keeps growing: with all consumers, {} of traffic takes {} to process{}. Size their \
                 consumers too, with --load. See {command}",
                if names.is_empty() { "other consumers".to_owned() } else { names.join(", ") },
                duration(nanos(it.length)),
                it.all.show(),
                quota.unwrap_or_default()
            )
        }
        _ => format!("It is unclear whether the other consumers keep up. See {command}"),
    };
    document.tone = Tone::Warn;
    let first_sentence = document.blocks.iter().position(|block| matches!(block.content, Content::Sentence(_)));
    document.blocks.insert(first_sentence.map_or(0, |index| index + 1), Block::sentence(text));
    Ok(())
}

/// A hint that the consumers of another workload may be the ones that miss the SLO.
fn hint_at_other_consumers(subject: &Subject) -> Option<String> {
    let Subject::Consumers { load, others, .. } = subject else { return None };
    if others.is_empty() {
        return None;
    }
    let others = others.join(", ");
    Some(format!(
        "Lag and e2e latency reflect the slowest consumer, which may be in another workload: {others}. Give it enough \
         consumers first, with --set load.NAME.clients=N, or name the workload in the SLO: lag({load})."
    ))
}

/// Explains how the partition count of the consumed topic limits the number of useful consumers.
fn describe_partition_limit(subject: &Subject, below: &[Trial], enough: Option<&Trial>) -> Option<String> {
    let Subject::Consumers { topic, partitions, max_share_members, .. } = subject else { return None };
    if max_share_members.is_some() {
        return Some(format!(
            "Members of a share group share partitions, so their number can exceed the partition count of {topic} \
             ({partitions}). A member takes whole batches unless share.acquire.mode is record_limit, and a partition \
             has at most share.partition.max.record.locks records in flight."
        ));
    }
    let is_spare = |trial: &&Trial| !trial.size.adds_partitions && trial.size.count > *partitions;
    let rule = format!("each partition has one consumer at a time, and {topic} has {partitions}");
    if enough.is_some_and(|trial| is_spare(&trial)) {
        return Some(format!("Consumers beyond the partitions are only spares: {rule}."));
    }
    let mut text = format!("More consumers than partitions do not help: {rule}.");
    // The largest failed size is skipped, because it already has a sentence of its own.
    if let Some(spare) = below.iter().rev().skip(1).find(is_spare).filter(|it| it.outcome() == Outcome::Missed) {
        text.push_str(&format!(" With {} an SLO is still missed.", subject.show(spare.size)));
    }
    match enough {
        Some(it) if it.size.adds_partitions => {
            text.push_str(&format!(" Increase {topic} to {} partitions.", it.size.count));
        }
        Some(_) => text.push_str(" To go beyond that, add partitions."),
        None => {}
    }
    Some(text)
}

/// What to try if no size is enough.
fn suggest_next_step(subject: &Subject) -> String {
    let limits = match subject {
        Subject::Consumers { .. } => {
            "a hot key, the processing time, a rebalance or a fault in a measured phase, or the brokers (--of brokers)"
        }
        Subject::Partitions { .. } => "a hot key, the consumers (--of consumers), or the brokers (--of brokers)",
        Subject::Brokers => {
            "more brokers help only with enough partitions to spread over them (--of partitions), and do not help \
             slow consumers"
        }
    };
    format!("If the metrics still improve in the table, raise --max. Otherwise the limit is elsewhere: {limits}.")
}

/// Lists the numbers between these trials that were not tried.
fn describe_untried(subject: &Subject, step: u32, trials: &[Trial]) -> Option<String> {
    let mut gaps = Vec::new();
    // Only the search for consumers can start above the smallest valid number.
    let mut from = if subject.load().is_some() { 1 } else { trials.first()?.size.count };
    for trial in trials {
        let to = trial.size.count - step;
        if from <= to {
            gaps.push(if from == to { from.to_string() } else { format!("{from} to {to}") });
        }
        from = trial.size.count + step;
    }
    if gaps.is_empty() {
        return None;
    }
    let noun = subject.noun();
    Some(format!("Counts not tried: {}. The search assumes that more {noun}s never do worse.", gaps.join(", ")))
}
