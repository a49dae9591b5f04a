//! `simctl why`: where the time of one record, outage or rebalance went, wait by wait.

mod json;
mod prove;
mod tables;

use std::io;

use clap::{Args, ValueEnum};
use explain::played::WITH_CAUSES;
use explain::proof::Proof;
use explain::waits::{self, Choice, Interval, Topic};
use report::times::exact_time;
use report::{Verdict, shell_word, words_of, wrap};

use crate::arguments::values::record;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;
use prove::Trials;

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
  simctl why leader-failover --seed 42 --slowest outage    the longest outage
  simctl why results/runs/latest --slowest outage --prove  also with each of its settings halved
  simctl why leader-failover --seed 42 --slowest produce   the slowest acknowledgement
  simctl why results/runs/latest --slowest e2e             the slowest way to a consumer
  simctl why FILE --seed 7 --phase steady                  the slowest record of one phase
  simctl why FILE --seed 7 --record orders/0@1500          the record at this offset")]
pub struct WhyArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// What is explained: produce, e2e, outage or rebalance
    #[arg(long, value_name = "WHAT", default_value = "produce", hide_possible_values = true)]
    pub slowest: Slowest,
    /// Look only at this phase; by default at all measured ones
    #[arg(long, value_name = "NAME")]
    pub phase: Option<String>,
    /// Follow this record instead: TOPIC/PARTITION@OFFSET
    #[arg(long, value_name = "PLACE", value_parser = record, conflicts_with = "phase")]
    pub record: Option<(String, i64)>,
    /// Run the seed again with each setting that was waited for halved
    #[arg(long)]
    pub prove: bool,
    /// The form of the answer
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub format: Format,
    /// Run although the build or the scenario differs
    #[arg(long)]
    pub force: bool,
}

impl WhyArguments {
    fn choice(&self) -> Choice {
        let slowest = match self.slowest {
            Slowest::Produce => waits::Slowest::Produce,
            Slowest::E2e => waits::Slowest::E2e,
            Slowest::Outage => waits::Slowest::Outage,
            Slowest::Rebalance => waits::Slowest::Rebalance,
        };
        Choice { slowest, phase: self.phase.clone(), record: self.record.clone(), during: None }
    }

    /// The options that make this choice, each after a blank.
    fn choice_words(&self) -> String {
        let slowest = self.slowest.to_possible_value().expect("no value is skipped");
        let mut words = format!(" --slowest {}", slowest.get_name());
        if let Some(phase) = &self.phase {
            words.push_str(&format!(" --phase {}", shell_word(phase)));
        }
        if let Some((partition, offset)) = &self.record {
            words.push_str(&format!(" --record {partition}@{offset}"));
        }
        words
    }
}

/// Runs the command.
pub fn why(arguments: &WhyArguments, terminal: &mut Terminal) -> io::Result<u8> {
    if arguments.record.is_some() && matches!(arguments.slowest, Slowest::Outage | Slowest::Rebalance) {
        return Ok(terminal.refuse("`--record` goes with `--slowest produce` or `--slowest e2e`"));
    }
    let subject = match Subject::to_play(&arguments.subject, arguments.force) {
        Ok(subject) => subject,
        Err(why) => return Ok(terminal.refuse(&why)),
    };
    let phases: Vec<&str> = subject.plan.phases.iter().map(|phase| phase.name.value.as_str()).collect();
    if let Some(phase) = arguments.phase.as_deref().filter(|phase| !phases.contains(phase)) {
        return Ok(terminal.refuse(&format!("there is no phase `{phase}`; phases: {}", phases.join(", "))));
    }
    if !subject.plan.needs_cluster() {
        return Ok(terminal.refuse("this scenario has only echoes, and no records"));
    }
    if arguments.prove && !subject.plan.programs.is_empty() {
        return Ok(terminal.refuse(prove::HAS_PROGRAMS));
    }
    let mut played = subject.play(WITH_CAUSES)?;
    if let Some(why) = subject.other_trace(&played) {
        terminal.error(&format!("warning: {why}"));
    }
    let choice = arguments.choice();
    let Some(interval) = Interval::choose(&played, &choice) else {
        terminal.error(match arguments.slowest {
            Slowest::Produce => "no such record was sent in this run; `why` follows those of loads, not of programs",
            Slowest::E2e => "no such record was read in this run; `why` follows those of loads, not of programs",
            Slowest::Outage => "no outage began in the measured phases, or in that of `--phase`",
            Slowest::Rebalance => "no rebalance began in the measured phases, or in that of `--phase`",
        });
        return Ok(Verdict::Inconclusive.exit_code());
    };
    let account = waits::account(&mut played, &interval);
    if arguments.format == Format::Json {
        let mut answer = json::of_account(&played, &interval, &account);
        if arguments.prove {
            let proof = Proof { played: &played, choice: &choice, account: &account };
            answer["trials"] = Trials::run(proof, &subject, arguments.choice_words()).json();
        }
        terminal.print(&format!("{answer:#}"))?;
        return Ok(0);
    }
    terminal.print(&format!("{}\n\n", interval.headline(&played)))?;
    if interval.has_ended || !account.named().is_zero() {
        terminal.print(&format!("{}\n\n", wrap("", &words_of(&account.line()), " ", tables::WIDTH).join("\n")))?;
        terminal.print(&tables::of_waits(&account).join("\n"))?;
    } else {
        terminal.print("No event ended it, so no cause was seen. The run's report says what was wrong meanwhile.")?;
    }
    if let Topic::Record { send, read } = &interval.topic {
        played.look_at(interval.time.start.0..interval.time.end.0 + 1, 1 << 20);
        terminal
            .print(&format!("\n{}", tables::of_steps(&played, send, read.as_ref(), interval.time.end).join("\n")))?;
    }
    if arguments.prove {
        let proof = Proof { played: &played, choice: &choice, account: &account };
        terminal.print(&format!("\n{}", Trials::run(proof, &subject, arguments.choice_words()).text()))?;
    }
    if let Some(longest) = account.waits.iter().max_by_key(|wait| wait.length()) {
        let from = exact_time(longest.time.start.0);
        let until = exact_time(longest.time.end.0 + 999);
        terminal
            .print(&format!("\nnext   simctl replay {} --from {from} --until {until} --trace net", subject.words()))?;
    }
    Ok(0)
}
