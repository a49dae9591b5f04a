//! `simctl replay`: repeats a run, and prints its events, messages and log lines. The output can be limited to a time
//! window, to some hosts, or to a partition, a group or a transactional id.

use std::ops::RangeInclusive;

use clap::Args;
use cluster_checks::event::{describe, is_milestone};
use collections::{SortedSet, StableSort};
use explain::diagnosis::Diagnosis;
use explain::focus::{Focus, GROUP, TRANSACTION, log_of, names, parse_partition};
use explain::played::{AROUND, RecordedRun, RecordingOptions, USUAL};
use protocol::run_time::Time;
use report::layout::first_names;
use report::times::exact_time;
use report::{Verdict, story_time};
use runtime::Observation;
use sim::{Detail, TraceOf, check_trace};
use transcript::{Moment, Transcript};

use crate::arguments::values::instant;
use crate::shared::error::CommandError;
use crate::shared::run_report;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;

/// `simctl replay`.
#[derive(Args, Debug, Default)]
#[command(after_help = "Examples:
  simctl replay results/runs/swarm/7                         the verdict and the failure timeline
  simctl replay results/runs/swarm/7 -v                      the state changes of the whole run
  simctl replay TOKEN --from 20s --until 20.1s               every event in this interval
  simctl replay swarm --seed 7 --around 20s --trace b2,net   b2's events and messages
  simctl replay TOKEN --trace b2,log                         b2's events and log lines
  simctl replay TOKEN --partition orders/0 --around 20s      events, messages and log of a partition
  simctl replay TOKEN --group billing                        the same for a group, in the whole run

A run's token is in its token.txt and report.html. If the build, the scenario, the seed or the
options differ from the original run, replay stops and names the difference.")]
pub struct ReplayArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// Show events from this simulated time onwards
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
    /// Run even if the build or the scenario differs
    #[arg(long)]
    pub force: bool,
    /// List the faults, elections and other state changes of the whole run
    #[arg(short, long)]
    pub verbose: bool,
}

/// This word in `--trace` adds the requests and responses of the selected hosts.
const NET: &str = "net";
/// This word in `--trace` adds the log lines of the selected hosts.
const LOG: &str = "log";
/// An error message lists at most this many names.
const NAMES_MAX: usize = 12;
/// The maximum number of events in a window. `simctl run --trace` can write any number to a file.
const MAX_EVENTS: usize = 1 << 20;
/// The screen leaves room for the closing line `again`. The optional line `note` fits into the room that every screen
/// leaves for a progress line.
const CLOSING_LINES: usize = 1;

/// Runs the command.
pub fn replay(arguments: &ReplayArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let subject = Subject::find_for_rerun(&arguments.subject, arguments.force).map_err(CommandError::usage)?;
    let from = arguments.around.map(|at| at.saturating_sub(AROUND)).or(arguments.from);
    let until = arguments.around.map(|at| at.saturating_add(AROUND)).or(arguments.until);
    let has_focus = arguments.partition.is_some() || arguments.group.is_some() || arguments.transaction.is_some();
    let has_filter = from.or(until).is_some() || !arguments.trace.is_empty() || has_focus;
    let (words, hosts): (Vec<_>, Vec<_>) = arguments.trace.iter().cloned().partition(|it| it == NET || it == LOG);
    let has = |word: &str| words.iter().any(|it| it == word) || (has_focus && words.is_empty());
    let time = from.map_or(Time::ZERO, Time)..=until.map_or(Time::NEVER, Time);
    if time.is_empty() {
        return Err(CommandError::usage("--from is later than --until"));
    }
    if let Err(why) = check_trace(&subject.plan, &TraceOf::Hosts(hosts.clone())) {
        return Err(CommandError::Usage(format!("--trace: {why}; `{NET}` adds their messages, `{LOG}` their log")));
    }

    // A traced node logs only its warnings and errors unless it is named.
    let is_named = |host: &String| hosts.contains(host) && words.iter().any(|word| word == LOG);
    let mut verbose_hosts = subject.plan.cluster.hosts();
    verbose_hosts.retain(|host| is_named(host) && subject.plan.traced_broker().is_some());
    let has_changed_nodes = !verbose_hosts.is_empty();

    let detail = Detail { most: MAX_EVENTS, until_ns: time.end().0 };
    let stop = if has_changed_nodes { None } else { subject.stop_after(detail.until_ns) };
    let mut played = if has_filter {
        subject.transcribe(RecordingOptions { verbose_hosts, stop, ..detail.into() })?
    } else {
        subject.play(USUAL)?
    };
    if has_filter && Time(played.complete_from()) > *time.start() {
        let from = story_time(played.complete_from());
        terminal.error(&format!("note: the window is too long; before {from} only state changes are shown"));
    }

    let focuses = focuses(arguments, &played)?;
    let view = View { time, hosts, focuses, messages: has(NET), log: has(LOG), traffic: has_filter };
    if played.stop.is_some() {
        terminal.print(&view.text(&played))?;
        return conclude_partial_replay(&subject, &played, terminal);
    } else if has_filter || !terminal.is_brief(arguments.verbose) {
        terminal.print(&view.text(&played))?;
        if let Some(diagnosis) = Diagnosis::of(&mut played) {
            terminal.print(&format!("\n{}", diagnosis.text(terminal.style(false))))?;
        }
        terminal.print(&run_report::verdict_line(&played.result))?;
    } else {
        let diagnosis = Diagnosis::of(&mut played);
        let more = "-v lists the state changes, --around TIME all events";
        let document = run_report::document(&played, diagnosis.as_ref(), more, terminal.style(false));
        terminal.print(&terminal.render(&document, arguments.verbose, CLOSING_LINES))?;
    }

    let result = &played.result;
    let mismatch = subject.describe_trace_mismatch(&played);
    if has_changed_nodes && (mismatch.is_some() || subject.trace.is_none()) {
        let change = if mismatch.is_some() { "has changed" } else { "may have changed" };
        terminal
            .print(&format!("note   logging INFO lines {change} this run; `--trace {LOG}` without a host does not"))?;
        // No `run` repeats this trace.
        return Ok(result.verdict().exit_code());
    } else if let Some(why) = mismatch {
        terminal.error(&format!("error: {why}"));
        return Ok(Verdict::Nondeterminism.exit_code());
    }
    if subject.journal().is_some() {
        terminal.print(&format!(
            "note   the journal replaced the program, which did not run; the trace is {:.8}, as before",
            result.identity.trace_hash
        ))?;
    }
    terminal.print(&format!("again  {}", result.command()))?;
    Ok(result.verdict().exit_code())
}

/// A replay that has stopped early has no verdict of its own, so it shows that of the stored run.
fn conclude_partial_replay(
    subject: &Subject,
    played: &RecordedRun,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    if let Some(why) = subject.describe_trace_mismatch(played) {
        terminal.error(&format!("error: {why}"));
        return Ok(Verdict::Nondeterminism.exit_code());
    }

    let (stored, stop) = subject.stored.as_ref().zip(played.stop).expect("only a stored run is replayed in part");
    let verdict =
        format!("{}   {}  seed {}  {}", stored.verdict.word(), stored.scenario, stored.seed, stored.why.join("; "));
    terminal.print(verdict.trim_end())?;
    let at = story_time(stop.at);
    terminal
        .print(&format!("note   replayed up to {at}, with the same trace; the verdict is that of the stored run"))?;
    terminal.print(&format!("whole  simctl replay {}", subject.words()))?;
    Ok(stored.verdict.exit_code())
}

/// Refuses the name of a partition, group or transactional id that does not occur in the run.
fn check_known(what: &str, name: &str, known: SortedSet<&str>) -> Result<(), CommandError> {
    if known.contains(name) {
        return Ok(());
    }
    let names = if known.is_empty() { "none".to_owned() } else { first_names(&Vec::from_iter(known), NAMES_MAX) };
    Err(CommandError::Usage(format!("--{what}: there is no {what} `{name}` in this run; it has {names}")))
}

/// The filters of `--partition`, `--group` and `--transaction`.
fn focuses(arguments: &ReplayArguments, played: &RecordedRun) -> Result<Vec<Focus>, CommandError> {
    let mut focuses = Vec::new();
    if let Some(name) = &arguments.partition {
        let all: SortedSet<_> = played.evidence.milestones.iter().filter_map(|it| log_of(&it.what)).collect();
        let all: Vec<String> = all.iter().map(ToString::to_string).collect();
        let partition = parse_partition(name);
        let name = partition.as_ref().map_or_else(|| name.clone(), ToString::to_string);
        check_known("partition", &name, all.iter().map(String::as_str).collect())?;
        focuses.extend(partition.map(Focus::partition));
    }
    for (label, name) in [(GROUP, &arguments.group), (TRANSACTION, &arguments.transaction)] {
        let Some(name) = name else { continue };
        check_known(label, name, names(&played.transcript, label))?;
        focuses.push(Focus::named(label, name, &played.transcript));
    }
    Ok(focuses)
}

/// An event, a message or a line of a log.
struct Entry<'a> {
    at: Moment,
    host: &'a str,
    text: String,
}

/// What is shown of a run.
struct View {
    time: RangeInclusive<Time>,
    /// Empty for all hosts.
    hosts: Vec<String>,
    /// Empty for everything.
    focuses: Vec<Focus>,
    messages: bool,
    log: bool,
    /// Whether all events are shown, rather than only state changes.
    traffic: bool,
}

impl View {
    fn concerns(&self, has: impl Fn(&Focus) -> bool) -> bool {
        self.focuses.is_empty() || self.focuses.iter().any(has)
    }

    fn shows(&self, at: Moment, host: &str) -> bool {
        self.time.contains(&Time(at.at_ns)) && (self.hosts.is_empty() || self.hosts.iter().any(|known| known == host))
    }

    /// What is shown, in order of time.
    fn entries<'a>(&self, played: &'a RecordedRun) -> Vec<Entry<'a>> {
        let mut entries = Vec::new();
        self.add_events(played, &mut entries);
        if self.traffic {
            self.add_writes(&played.transcript, &mut entries);
        }
        if self.log {
            self.add_log(&played.transcript, &mut entries);
        }
        if self.messages {
            self.add_messages(&played.transcript, &mut entries);
        }
        entries.stable_sort_by_key(|entry| entry.at);
        entries
    }

    fn add_events<'a>(&self, played: &'a RecordedRun, entries: &mut Vec<Entry<'a>>) {
        for event in played.events() {
            let at = Moment::of_event(event.at_ns, event.id);
            let is_general =
                || is_milestone(&event.what) && log_of(&event.what).is_none() && event.what.group().is_none();
            if self.shows(at, &event.host)
                && (self.traffic || is_milestone(&event.what))
                && (self.concerns(|focus| focus.has_event(event)) || is_general())
                && !matches!(event.what, Observation::LogCleaned { .. })
            {
                entries.push(Entry { at, host: &event.host, text: describe(&event.what) });
            }
        }
    }

    /// What was written to the logs of partitions, and what compaction removed from them.
    fn add_writes<'a>(&self, transcript: &'a Transcript, entries: &mut Vec<Entry<'a>>) {
        for written in &transcript.written {
            if self.shows(written.at, &written.host) && self.concerns(|focus| focus.has_written(written)) {
                entries.push(Entry { at: written.at, host: &written.host, text: written.text() });
            }
        }
        for cleaning in &transcript.cleanings {
            if self.shows(cleaning.at, &cleaning.host)
                && self.concerns(|focus| focus.logs.contains(&cleaning.partition))
            {
                entries.push(Entry { at: cleaning.at, host: &cleaning.host, text: cleaning.text(&cleaning.removed) });
            }
        }
    }

    fn add_log<'a>(&self, transcript: &'a Transcript, entries: &mut Vec<Entry<'a>>) {
        for line in &transcript.log {
            if self.shows(line.at, &line.host) && self.concerns(|focus| focus.has_log(line)) {
                entries.push(Entry { at: line.at, host: &line.host, text: line.text.clone() });
            }
        }
    }

    fn add_messages<'a>(&self, transcript: &'a Transcript, entries: &mut Vec<Entry<'a>>) {
        let only = if let [focus] = &self.focuses[..] { focus.only() } else { &[] };
        for sent in transcript.messages() {
            let at = sent.message.sent;
            if (self.shows(at, sent.from) || self.shows(at, sent.to))
                && self.concerns(|focus| focus.has_exchange(sent.exchange))
            {
                let unread = if sent.message.read.is_none() { " (never read)" } else { "" };
                let text = format!("-> {}  {}{unread}", sent.to, sent.text(only));
                entries.push(Entry { at, host: sent.from, text });
            }
        }
    }

    fn text(&self, played: &RecordedRun) -> String {
        let entries = self.entries(played);
        let Some(width) = entries.iter().map(|entry| entry.host.len()).max() else {
            let end = story_time(played.result.measurements.counters.virtual_ns);
            return format!("no events in this window; the run ends at {end}");
        };
        let mut out = String::new();
        for Entry { at, host, text } in entries {
            out.push_str(&format!("{:>12}  {host:<width$}  {text}\n", exact_time(at.at_ns)));
        }
        out
    }
}
