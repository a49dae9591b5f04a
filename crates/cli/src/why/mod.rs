//! `simctl why`: names the causes of missed SLOs, and breaks down the duration of one slow record, outage or rebalance
//! into the waits that it consisted of.

mod json;
mod prove;
mod stored_waits;
mod tables;

use clap::{Args, ValueEnum};
use explain::mechanisms::{SloExplanation, explain_missed_slos};
use explain::played::{RecordedRun, RecordingOptions, WITH_CAUSES};
use explain::proof::Proof;
use explain::waits::{self, Account, Choice, Interval, Topic};
use report::document::{Block, Document};
use report::layout::paragraph;
use report::times::exact_time;
use report::{SloVerdict, Verdict, shell_word};

use crate::arguments::values::record;
use crate::shared::error::CommandError;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;
use prove::Trials;

const NOT_ENDED: &str = "The wait never ended, so its time cannot be broken down.";
const SCALE_ARTIFACT: &str = "this record of the scaled timeline stands for many, and its waits are due to its size; \
                              the reported latency comes from a full-size window instead";

/// Which time is explained.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum Slowest {
    Produce,
    E2e,
    Outage,
    Rebalance,
}

/// How the answer is written.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    Text,
    Json,
}

/// `simctl why`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl why results/runs/latest                           the causes of the missed SLOs
  simctl why leader-failover --seed 42 --slowest outage    the longest outage
  simctl why results/runs/latest --slowest outage --prove  rerun with each relevant setting halved
  simctl why leader-failover --seed 42 --slowest produce   the slowest acknowledgement
  simctl why results/runs/latest --slowest e2e             the highest end-to-end latency
  simctl why FILE --seed 7 --phase steady                  the slowest record of one phase
  simctl why FILE --seed 7 --record orders/0@1500          the record at this offset")]
pub struct WhyArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// Explain this instead of missed SLOs: produce, e2e, outage or rebalance
    #[arg(long, value_name = "WHAT", hide_possible_values = true)]
    pub slowest: Option<Slowest>,
    /// Search only this phase; by default all measured phases
    #[arg(long, value_name = "NAME")]
    pub phase: Option<String>,
    /// Explain this record instead of the slowest one: TOPIC/PARTITION@OFFSET
    #[arg(long, value_name = "PLACE", value_parser = record, conflicts_with = "phase")]
    pub record: Option<(String, i64)>,
    /// Rerun the seed with each setting that caused a wait halved
    #[arg(long)]
    pub prove: bool,
    /// The output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub format: Format,
    /// Run even if the build or the scenario has changed
    #[arg(long)]
    pub force: bool,
    /// Print every wait in order, and every step of the record
    #[arg(short, long)]
    pub verbose: bool,
}

impl WhyArguments {
    /// Whether the options select a record, an outage or a rebalance.
    const fn has_choice(&self) -> bool {
        self.slowest.is_some() || self.phase.is_some() || self.record.is_some()
    }

    fn choice(&self) -> Choice {
        let slowest = match self.slowest {
            Some(Slowest::Produce) | None => waits::Slowest::Produce,
            Some(Slowest::E2e) => waits::Slowest::E2e,
            Some(Slowest::Outage) => waits::Slowest::Outage,
            Some(Slowest::Rebalance) => waits::Slowest::Rebalance,
        };
        Choice { slowest, phase: self.phase.clone(), record: self.record.clone(), during: None }
    }
}

/// The options that select the same record, outage or rebalance again, each preceded by a space.
fn choice_words(choice: &Choice) -> String {
    let slowest = match choice.slowest {
        waits::Slowest::Produce => "produce",
        waits::Slowest::E2e => "e2e",
        waits::Slowest::Outage => "outage",
        waits::Slowest::Rebalance => "rebalance",
    };
    let mut words = format!(" --slowest {slowest}");
    if let Some(phase) = &choice.phase {
        words.push_str(&format!(" --phase {}", shell_word(phase)));
    }
    if let Some((partition, offset)) = &choice.record {
        words.push_str(&format!(" --record {partition}@{offset}"));
    }
    words
}

/// Runs the command.
pub fn why(arguments: &WhyArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if arguments.record.is_some() && matches!(arguments.slowest, Some(Slowest::Outage | Slowest::Rebalance)) {
        return Err(CommandError::usage("`--record` requires `--slowest produce` or `--slowest e2e`"));
    }
    let subject = Subject::find_for_rerun(&arguments.subject, arguments.force).map_err(CommandError::usage)?;
    let phases: Vec<&str> = subject.plan.phases.iter().map(|phase| phase.name.value.as_str()).collect();
    if let Some(phase) = arguments.phase.as_deref().filter(|phase| !phases.contains(phase)) {
        return Err(CommandError::Usage(format!("there is no phase `{phase}`; phases: {}", phases.join(", "))));
    }
    if !subject.plan.needs_cluster() {
        return Err(CommandError::usage(
            "this scenario has only `echo` workloads, so there are no Kafka records to explain",
        ));
    }
    if arguments.prove && !subject.plan.programs.is_empty() {
        return Err(CommandError::usage(prove::HAS_PROGRAMS));
    }

    let stop = find_stop(arguments, &subject);
    let mut played = subject.play(RecordingOptions { stop, ..WITH_CAUSES })?;
    if let (Some(_), Some(usage)) = (stop, subject.stored.as_ref().and_then(|stored| stored.usage.as_ref())) {
        // Utilization is that of whole phases, which the replay has not finished.
        played.result = played.result.revised(|mut parts| {
            parts.measurements.usage.resources.clone_from(&usage.resources);
            parts.measurements.usage.bottlenecks.clone_from(&usage.bottlenecks);
            parts
        });
    }
    if let Some(why) = subject.describe_trace_mismatch(&played) {
        terminal.error(&format!("warning: {why}"));
    }

    let missed = if arguments.has_choice() || stop.is_some() { Vec::new() } else { explain_missed_slos(&played) };
    let typical = missed.iter().find_map(|it| Some((it.index, Interval::of_slo(&played, it)?)));
    let mut document = describe_slos(&played, &missed);
    if !missed.is_empty() && typical.is_none() && arguments.format == Format::Text && !arguments.prove {
        // No wait belongs to these SLOs, and that of another record would be taken for their cause.
        terminal.print(terminal.render(&document, arguments.verbose, 0).trim_end())?;
        return Ok(0);
    }

    // A rerun has other records, so `--prove` compares the longest waits of the same phase.
    let choice = typical.as_ref().map_or_else(|| arguments.choice(), |(_, interval)| interval.to_choice(&played));
    let interval = match typical {
        Some((index, interval)) if !arguments.prove => {
            let title = format!("A typical wait behind `{}`:", played.result.evaluation.slo[index].expr);
            document.add(Block::paragraph("", &title));
            Some(interval)
        }
        _ => Interval::choose(&played, &choice),
    };
    let Some(interval) = interval else {
        terminal.error(describe_no_match(choice.slowest));
        return Ok(Verdict::Inconclusive.exit_code());
    };

    let account = waits::account(&mut played, &interval);
    if arguments.format == Format::Json {
        let mut answer = json::of_account(&played, &interval, &account);
        answer["missed_slos"] = json::of_slos(&played, &missed);
        if arguments.prove {
            let proof = Proof { played: &played, choice: &choice, account: &account };
            answer["trials"] = Trials::run(proof, &subject, choice_words(&choice)).json();
        }
        terminal.print(&format!("{answer:#}"))?;
        return Ok(0);
    }

    add_interval(&mut document, &played, &interval, &account, missed.is_empty());
    if !terminal.is_brief(arguments.verbose) {
        // Finding the steps of a record repeats the run, so the full text is made only if it is wanted.
        document.add(Block::lines(full_text(&mut played, &interval, &account)).only_in_report());
    }
    if arguments.prove {
        let proof = Proof { played: &played, choice: &choice, account: &account };
        let trials = Trials::run(proof, &subject, choice_words(&choice));
        document.add(Block::gap().everywhere());
        document.add(Block::lines(trials.brief_text()));
        document.add(Block::lines(trials.text()).only_in_report());
    }
    if let Some(longest) = account.waits.iter().max_by_key(|wait| wait.length()) {
        let from = exact_time(longest.time.start.0);
        let until = exact_time(longest.time.end.0 + 999);
        let replay = format!("simctl replay {} --from {from} --until {until} --trace net", subject.words());
        document.add(Block::gap().everywhere());
        document.add(Block::command("next", replay).everywhere());
    }
    let prove = if arguments.prove { " --prove" } else { "" };
    let words = if missed.is_empty() { choice_words(&choice) } else { String::new() };
    document.add(Block::command("more", format!("simctl why {}{words}{prove} -v", subject.words())));
    terminal.print(&terminal.render(&document, arguments.verbose, 0))?;
    Ok(0)
}

/// Where the replay can stop, if the stored result tells when the wait in question has ended.
fn find_stop(arguments: &WhyArguments, subject: &Subject) -> Option<sim::Checkpoint> {
    let stored = subject.stored.as_ref()?;
    // The causes of missed SLOs, and the comparisons of `--prove`, need the measurements of the whole run.
    let asks_for_slos = !arguments.has_choice() && stored.slo.iter().any(|row| row.verdict != SloVerdict::Met);
    if asks_for_slos || arguments.prove {
        return None;
    }
    subject.stop_after(stored_waits::find_needed_end(stored, &subject.plan, &arguments.choice())?)
}

const fn describe_no_match(slowest: waits::Slowest) -> &'static str {
    match slowest {
        waits::Slowest::Produce => {
            "no matching record was produced in this run; `why` cannot trace records of external programs"
        }
        waits::Slowest::E2e => {
            "no matching record was consumed in this run; `why` cannot trace records of external programs"
        }
        waits::Slowest::Outage => "no outage began in the measured phases (or in the phase given with `--phase`)",
        waits::Slowest::Rebalance => "no rebalance began in the measured phases (or in the phase given with `--phase`)",
    }
}

/// Each missed SLO with its value, followed by its causes.
fn describe_slos(played: &RecordedRun, missed: &[SloExplanation]) -> Document {
    let mut document = Document::default();
    for explanation in missed {
        let row = &played.result.evaluation.slo[explanation.index];
        let mut lines = vec![paragraph("missed ", &format!("`{}`: {}", row.expr, row.value))];
        lines.extend(explanation.causes.iter().map(|cause| paragraph("why    ", &cause.sentence())));
        document.add(Block::lines(lines.join("\n")).everywhere());
        document.add(Block::gap().everywhere());
    }
    document
}

/// Adds the blocks of the screen: the interval, the mechanisms behind it if they are wanted, and its largest waits.
fn add_interval(
    document: &mut Document,
    played: &RecordedRun,
    interval: &Interval,
    account: &Account,
    has_mechanisms: bool,
) {
    document.add(Block::paragraph("", &interval.headline(played)));
    if interval.is_scale_artifact(played) {
        document.add(Block::lines(paragraph("note   ", SCALE_ARTIFACT)).everywhere());
    }
    if has_mechanisms {
        for mechanism in waits::mechanisms_of(played, interval) {
            document.add(Block::lines(paragraph("why    ", &mechanism.sentence())));
        }
    }
    let has_waits = interval.has_ended || !account.named().is_zero();
    let waits = if has_waits { tables::of_largest_shares(account).join("\n") } else { NOT_ENDED.to_owned() };
    document.add(Block::lines(waits));
}

fn full_text(played: &mut RecordedRun, interval: &Interval, account: &Account) -> String {
    let mut parts = vec![interval.headline(played)];
    if interval.has_ended || !account.named().is_zero() {
        parts.push(paragraph("", &account.line()));
        parts.push(tables::of_waits(account).join("\n"));
    } else {
        parts.push(NOT_ENDED.to_owned());
    }
    if let Topic::Record { send, read } = &interval.topic {
        played.look_at(interval.time.start.0..interval.time.end.0 + 1, 1 << 20);
        parts.push(tables::of_steps(played, send, read.as_ref(), interval.time.end).join("\n"));
    }
    for mechanism in waits::mechanisms_of(played, interval) {
        parts.push(paragraph("why    ", &mechanism.sentence()));
    }
    parts.join("\n\n")
}
