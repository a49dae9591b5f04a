//! `simctl replay`: makes a run again, and prints its events, messages and log lines: those of a window of time, of
//! some hosts, or of a partition, a group or a transactional id.

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;

use audit::event::{describe, is_milestone};
use clap::Args;
use computer::times::exact_time;
use explain::diagnosis::Diagnosis;
use explain::focus::{Focus, GROUP, TRANSACTION, log_of, names, parse_partition};
use explain::played::{AROUND, Played, USUAL};
use report::{Verdict, story_time};
use runtime::Observation;
use sim::{Detail, TraceOf, check_trace};
use transcript::Moment;

use crate::arguments::values::instant;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;

/// `simctl replay`.
#[derive(Args, Debug, Default)]
#[command(after_help = "Examples:
  simctl replay results/runs/swarm/7                         the rare events of the whole run
  simctl replay TOKEN --from 20s --until 20.1s               every event of this time
  simctl replay swarm --seed 7 --around 20s --trace b2,net   those of b2, and its messages
  simctl replay TOKEN --trace b2,log                         those of b2, and its log
  simctl replay TOKEN --partition orders/0 --around 20s      events, messages and log of a partition
  simctl replay TOKEN --group billing                        the same of a group, in the whole run

A run's token is in its token.txt and report.html. If the build, the scenario, the seed or the
options are not those of the run, nothing runs, and the message names the part that differs.")]
pub struct ReplayArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// Show events from this time on, as reports count it
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub from: Option<u64>,
    /// Show events up to this time
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub until: Option<u64>,
    /// Show the 250 ms before and after this time
    #[arg(long, value_name = "TIME", value_parser = instant, conflicts_with_all = ["from", "until"])]
    pub around: Option<u64>,
    /// Show only these hosts; `net` adds their messages, `log` their log
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    pub trace: Vec<String>,
    /// Show only what concerns this partition
    #[arg(long, value_name = "TOPIC/N")]
    pub partition: Option<String>,
    /// Show only what concerns this consumer group
    #[arg(long, value_name = "NAME")]
    pub group: Option<String>,
    /// Show only what concerns this transactional id
    #[arg(long, value_name = "ID")]
    pub transaction: Option<String>,
    /// Run although the build or the scenario differs
    #[arg(long)]
    pub force: bool,
}

/// Stands among the hosts for their requests and responses.
const NET: &str = "net";
/// Stands among the hosts for the lines of their logs.
const LOG: &str = "log";
/// The most names that a message lists.
const NAMES_MAX: usize = 12;
/// The most events of a window. `simctl run --trace` writes any number to a file.
const MOST: usize = 1 << 20;

/// Runs the command.
pub fn replay(arguments: &ReplayArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let subject = match Subject::to_play(&arguments.subject, arguments.force) {
        Ok(subject) => subject,
        Err(why) => return Ok(terminal.refuse(&why)),
    };
    let from = arguments.around.map(|at| at.saturating_sub(AROUND)).or(arguments.from);
    let until = arguments.around.map(|at| at.saturating_add(AROUND)).or(arguments.until);
    let has_focus = arguments.partition.is_some() || arguments.group.is_some() || arguments.transaction.is_some();
    let is_asked = from.or(until).is_some() || !arguments.trace.is_empty() || has_focus;
    let (words, hosts): (Vec<_>, Vec<_>) = arguments.trace.iter().cloned().partition(|it| it == NET || it == LOG);
    let has = |word: &str| words.iter().any(|it| it == word) || (has_focus && words.is_empty());
    let time = from.unwrap_or(0)..=until.unwrap_or(u64::MAX);
    if time.is_empty() {
        return Ok(terminal.refuse("--from is later than --until"));
    }
    if let Err(why) = check_trace(&subject.plan, &TraceOf::Hosts(hosts.clone())) {
        return Ok(terminal.refuse(&format!("--trace: {why}; `{NET}` adds their messages, `{LOG}` their log")));
    }
    let mut played = if is_asked {
        subject.transcribe(Detail { most: MOST, until_ns: *time.end() })?
    } else {
        subject.play(USUAL)?
    };
    if is_asked && played.complete_from() > *time.start() {
        let from = story_time(played.complete_from());
        terminal.error(&format!("note: the window is too long; before {from} only rare events are shown"));
    }
    let focuses = match focuses(arguments, &played) {
        Ok(focuses) => focuses,
        Err(why) => return Ok(terminal.refuse(&why)),
    };
    let view = View { time, hosts, focuses, messages: has(NET), log: has(LOG), traffic: is_asked };
    terminal.print(&view.text(&played))?;
    if let Some(diagnosis) = Diagnosis::of(&mut played) {
        terminal.print(&format!("\n{}", diagnosis.text(terminal.style(false))))?;
    }
    let result = &played.result;
    let word = result.verdict.word();
    let why = result.why.join(" ");
    terminal.print(format!("{word}   {}  seed {}  {why}", result.scenario, result.seed).trim_end())?;
    if let Some(why) = subject.other_trace(&played) {
        terminal.error(&format!("error: {why}"));
        return Ok(Verdict::Nondeterminism.exit_code());
    }
    if subject.journal().is_some() {
        terminal.print(&format!(
            "note   the journal stood for the program, which did not run; the trace is {:.8}, as it was",
            result.trace_hash
        ))?;
    }
    terminal.print(&format!("again  {}", result.command()))?;
    Ok(result.verdict.exit_code())
}

/// The partition, the group and the transactional id of the arguments. `Err` says which of them the run does not have.
fn focuses(arguments: &ReplayArguments, played: &Played) -> Result<Vec<Focus>, String> {
    let known = |what: &str, name: &str, all: BTreeSet<&str>| {
        if all.contains(name) {
            return Ok(());
        }
        let shown: Vec<&str> = all.iter().copied().take(NAMES_MAX).collect();
        let more = if all.len() > NAMES_MAX { format!(" and {} more", all.len() - NAMES_MAX) } else { String::new() };
        let list = if all.is_empty() { "none".to_owned() } else { shown.join(", ") + &more };
        Err(format!("--{what}: there is no {what} `{name}` in this run; it has {list}"))
    };
    let mut focuses = Vec::new();
    if let Some(name) = &arguments.partition {
        let all: BTreeSet<_> = played.evidence.milestones.iter().filter_map(|it| log_of(&it.what)).collect();
        let all: Vec<String> = all.iter().map(ToString::to_string).collect();
        let partition = parse_partition(name);
        let name = partition.as_ref().map_or_else(|| name.clone(), ToString::to_string);
        known("partition", &name, all.iter().map(String::as_str).collect())?;
        focuses.extend(partition.map(Focus::partition));
    }
    for (label, name) in [(GROUP, &arguments.group), (TRANSACTION, &arguments.transaction)] {
        let Some(name) = name else { continue };
        known(label, name, names(&played.transcript, label))?;
        focuses.push(Focus::named(label, name, &played.transcript));
    }
    Ok(focuses)
}

/// What is shown of a run.
struct View {
    time: RangeInclusive<u64>,
    /// Empty for all hosts.
    hosts: Vec<String>,
    /// Empty for everything.
    focuses: Vec<Focus>,
    messages: bool,
    log: bool,
    /// Whether all events are shown, and not only the rare ones.
    traffic: bool,
}

impl View {
    fn concerns(&self, has: impl Fn(&Focus) -> bool) -> bool {
        self.focuses.is_empty() || self.focuses.iter().any(has)
    }

    fn shows(&self, at: Moment, host: &str) -> bool {
        self.time.contains(&at.at_ns) && (self.hosts.is_empty() || self.hosts.iter().any(|known| known == host))
    }

    fn lines<'a>(&self, played: &'a Played) -> Vec<(Moment, &'a str, String)> {
        let transcript = &played.transcript;
        let mut lines: Vec<(Moment, &str, String)> = Vec::new();
        for event in played.events() {
            let at = Moment::of_event(event.at_ns, event.id);
            let is_general = || is_milestone(&event.what) && log_of(&event.what).is_none();
            if self.shows(at, &event.host)
                && (self.traffic || is_milestone(&event.what))
                && (self.concerns(|it| it.has_event(event)) || is_general())
                && !matches!(event.what, Observation::LogCleaned { .. })
            {
                lines.push((at, &event.host, describe(&event.what)));
            }
        }
        for it in transcript.written.iter().filter(|it| self.traffic && self.shows(it.at, &it.host)) {
            lines.extend(self.concerns(|focus| focus.has_written(it)).then(|| (it.at, &*it.host, it.text())));
        }
        for it in transcript.cleanings.iter().filter(|it| self.traffic && self.shows(it.at, &it.host)) {
            let is_own = self.concerns(|focus| focus.logs.contains(&it.partition));
            lines.extend(is_own.then(|| (it.at, &*it.host, it.text(&it.removed))));
        }
        for it in transcript.log.iter().filter(|it| self.log && self.shows(it.at, &it.host)) {
            lines.extend(self.concerns(|focus| focus.has_log(it)).then(|| (it.at, &*it.host, it.text.clone())));
        }
        let only = if let [focus] = &self.focuses[..] { focus.only() } else { &[] };
        for it in transcript.messages().filter(|_| self.messages) {
            let at = it.message.sent;
            if (self.shows(at, it.from) || self.shows(at, it.to))
                && self.concerns(|focus| focus.has_exchange(it.exchange))
            {
                let fate = if it.message.read.is_none() { " (never read)" } else { "" };
                lines.push((at, it.from, format!("-> {}  {}{fate}", it.to, it.text(only))));
            }
        }
        lines.sort_by_key(|(at, ..)| *at);
        lines
    }

    fn text(&self, played: &Played) -> String {
        let lines = self.lines(played);
        if lines.is_empty() {
            return format!("no events in this window; the run ends at {}", story_time(played.result.virtual_ns));
        }
        let width = lines.iter().map(|(_, host, _)| host.len()).max().unwrap_or(0);
        lines.iter().map(|(at, host, text)| format!("{:>12}  {host:<width$}  {text}\n", exact_time(at.at_ns))).collect()
    }
}
