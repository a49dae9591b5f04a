//! `simctl why`: where the time of one record went, wait by wait.

use std::collections::BTreeSet;
use std::io;

use clap::{Args, ValueEnum};
use computer::times::exact_time;
use explain::played::{Played, USUAL};
use explain::way;
use explain::way::Wait;
use history::{Read, Send, SendOutcome};
use protocol::run_time::Time;
use report::{Verdict, duration, story_time, words_of, wrap};

use crate::arguments::values::record;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;

/// Where the time of a record ends.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum Slowest {
    Produce,
    E2e,
}

/// `simctl why`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl why leader-failover --seed 42 --slowest produce   the slowest acknowledgement
  simctl why results/runs/latest --slowest e2e             the slowest way to a consumer
  simctl why FILE --seed 7 --phase steady                  the slowest record of one phase
  simctl why FILE --seed 7 --record orders/0@1500          the record at this offset")]
pub struct WhyArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// Which latency
    #[arg(long, value_name = "WHAT", default_value = "produce")]
    pub slowest: Slowest,
    /// Look only at records of this phase; by default all measured ones
    #[arg(long, value_name = "NAME")]
    pub phase: Option<String>,
    /// Follow this record instead: TOPIC/PARTITION@OFFSET
    #[arg(long, value_name = "PLACE", value_parser = record, conflicts_with = "phase")]
    pub record: Option<(String, i64)>,
    /// Run although the build or the scenario differs
    #[arg(long)]
    pub force: bool,
}

/// Runs the command.
pub fn why(arguments: &WhyArguments, terminal: &mut Terminal) -> io::Result<u8> {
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
    let mut played = subject.play(USUAL)?;
    if let Some(why) = subject.other_trace(&played) {
        terminal.error(&format!("warning: {why}"));
    }
    let Some(Chosen { send, read, end: Time(end_ns) }) = choose(&played, arguments) else {
        let done = if arguments.slowest == Slowest::E2e { "read" } else { "sent" };
        terminal.error(&format!("no such record was {done} in this run"));
        return Ok(Verdict::Inconclusive.exit_code());
    };
    played.look_at(send.intended_ns..end_ns + 1, 1 << 20);
    let total = end_ns - send.intended_ns;
    let client = played.evidence.history.member(send.load, send.client);
    let (place, end) = match send.outcome {
        SendOutcome::Ok(offset) if offset.is_none() => (String::new(), "sent"),
        SendOutcome::Ok(offset) => (format!(" offset {}", offset.0), "acknowledged"),
        SendOutcome::Failed(_) | SendOutcome::Unknown(_) => (String::new(), "given up"),
        SendOutcome::Unresolved => (String::new(), "still without a response"),
    };
    let end = if read.is_some() { "read" } else { end };
    let due = story_time(send.intended_ns);
    terminal.print(&format!(
        "record {}{place} of {client}, due at {due}, {end} after {}\n\n",
        send.partition,
        duration(total)
    ))?;
    terminal.print(&format!("{:>12} {:>8} {:>6}  until", "from", "waited", "share"))?;
    let waits = way::waits(&played, &send, read.as_ref(), end_ns);
    for wait in &waits {
        terminal.print(&lines(&played, wait, total).join("\n"))?;
    }
    if let Some(Wait { time, .. }) = waits.iter().max_by_key(|wait| wait.time.end - wait.time.start) {
        let from = exact_time(time.start);
        let until = exact_time(time.end + 999);
        terminal
            .print(&format!("\nnext   simctl replay {} --from {from} --until {until} --trace net", subject.words()))?;
    }
    Ok(0)
}

/// The record whose time is shown.
struct Chosen {
    send: Send,
    /// Its first read, if that is asked for.
    read: Option<Read>,
    end: Time,
}

/// The slowest of the records that the arguments mean.
fn choose(played: &Played, arguments: &WhyArguments) -> Option<Chosen> {
    let history = &played.evidence.history;
    let result = &played.result;
    // By send: the first read of the reader that came last.
    let mut arrivals: Vec<Option<&Read>> = vec![None; history.sends.len()];
    let mut seen = BTreeSet::new();
    if arguments.slowest == Slowest::E2e {
        for read in &history.reads {
            let reader = history.group_of(read.load).map(|group| &group.name).ok_or(read.load);
            if let Some(send) = history.send_of(read.value)
                && seen.insert((send.id, reader))
            {
                arrivals[send.id as usize] = Some(read);
            }
        }
    }
    let is_meant = |send: &Send| match (&arguments.record, send.outcome) {
        (Some((partition, offset)), SendOutcome::Ok(at)) => at.0 == *offset && send.partition.to_string() == *partition,
        (Some(_), _) => false,
        (None, _) => result.windows.iter().any(|window| {
            let is_asked = arguments.phase.as_ref().map_or(window.measured, |phase| *phase == window.name);
            is_asked && (window.start_ns..window.end_ns).contains(&send.intended_ns)
        }),
    };
    let meant = history.sends.iter().zip(arrivals).filter(|(send, _)| is_meant(send));
    let ended = meant.filter_map(|(send, read)| match arguments.slowest {
        Slowest::Produce => Some((send, None, send.done_ns.min(result.virtual_ns))),
        Slowest::E2e => Some((send, read, read?.at_ns)),
    });
    let (send, read, end_ns) = ended.max_by_key(|(send, _, end_ns)| end_ns - send.intended_ns)?;
    Some(Chosen { send: send.clone(), read: read.cloned(), end: Time(end_ns) })
}

/// A row of the table. A wait of a tenth of the time or more also names the faults that acted meanwhile.
fn lines(played: &Played, Wait { time, until }: &Wait, total: u64) -> Vec<String> {
    let length = time.end - time.start;
    let share = length as f64 * 100.0 / total.max(1) as f64;
    let head = format!("{:>12} {:>8} {share:>4.0} %  ", exact_time(time.start), duration(length));
    let mut lines = wrap(&head, &words_of(until), " ", 100);
    let faults = played.result.measured.faults.iter().map(|row| &row.span);
    let faults = faults.filter(|it| it.hits > 0 && it.start_ns < time.end && it.end_ns > time.start);
    let faults: Vec<String> = faults.map(|it| format!("{} since {}", it.what, story_time(it.start_ns))).collect();
    if share >= 10.0 && !faults.is_empty() {
        lines.extend(wrap(
            &format!("{}  meanwhile: ", " ".repeat(head.len())),
            &words_of(&faults.join("; ")),
            " ",
            100,
        ));
    }
    lines
}
