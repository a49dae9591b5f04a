//! `simctl replay`: makes a run again, and prints the events and messages of some hosts in a window of time.

use std::io;

use audit::event::{describe, is_milestone};
use report::{Verdict, story_time};
use sim::{Detail, TraceOf, check_trace};

use crate::arguments::ReplayArguments;
use crate::diagnosis::Diagnosis;
use crate::played::{AROUND, Played, USUAL};
use crate::subject::Subject;
use crate::terminal::Terminal;
use crate::times::exact_time;

/// Stands among the hosts for their requests and responses.
const NET: &str = "net";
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
    let is_asked = from.or(until).is_some() || !arguments.trace.is_empty();
    let view = View {
        from: from.unwrap_or(0),
        until: until.unwrap_or(u64::MAX),
        hosts: arguments.trace.iter().filter(|host| *host != NET).cloned().collect(),
        messages: arguments.trace.iter().any(|host| host == NET),
        traffic: is_asked,
    };
    if view.from > view.until {
        return Ok(terminal.refuse("--from is later than --until"));
    }
    if let Err(why) = check_trace(&subject.plan, &TraceOf::Hosts(view.hosts.clone())) {
        return Ok(terminal.refuse(&format!("--trace: {why}; `{NET}` adds their messages")));
    }
    let mut played = subject.play(if is_asked { Detail { most: MOST, until_ns: view.until } } else { USUAL })?;
    if is_asked && played.complete_from() > view.from {
        let from = story_time(played.complete_from());
        terminal.error(&format!("note: the window is too long; before {from} only rare events are shown"));
    }
    terminal.print(&view.text(&played))?;
    if let Some(diagnosis) = Diagnosis::of(&mut played) {
        terminal.print(&format!("\n{}", diagnosis.text(terminal.style(false))))?;
    }
    let result = &played.outcome.result;
    let word = result.verdict.word();
    let why = result.why.join(" ");
    terminal.print(format!("{word}   {}  seed {}  {why}", result.scenario, result.seed).trim_end())?;
    if let Some(why) = subject.other_trace(&played) {
        terminal.error(&format!("error: {why}"));
        return Ok(Verdict::Nondeterminism.exit_code());
    }
    terminal.print(&format!("again  {}", result.command()))?;
    Ok(result.verdict.exit_code())
}

/// What is shown of a run.
struct View {
    from: u64,
    until: u64,
    /// Empty for all hosts.
    hosts: Vec<String>,
    messages: bool,
    /// Whether all events are shown, and not only the rare ones.
    traffic: bool,
}

impl View {
    fn text(&self, played: &Played) -> String {
        let is_shown = |host: &str| self.hosts.is_empty() || self.hosts.iter().any(|known| known == host);
        let mut lines: Vec<(u64, &str, String)> = Vec::new();
        for event in played.events() {
            let is_wanted = is_shown(&event.host) && (self.traffic || is_milestone(&event.what));
            if is_wanted && (self.from..=self.until).contains(&event.at_ns) {
                lines.push((event.at_ns, &event.host, describe(&event.what)));
            }
        }
        for it in played.messages(self.from..self.until.saturating_add(1)) {
            if self.messages && (is_shown(it.from) || is_shown(it.to)) {
                let kind = if it.frame.is_answer { "response" } else { "request" };
                lines.push((it.at_ns, it.from, format!("-> {}  {} {kind}, {} B", it.to, it.frame.api, it.frame.bytes)));
            }
        }
        if lines.is_empty() {
            return format!(
                "no events in this window; the run ends at {}",
                story_time(played.outcome.result.virtual_ns)
            );
        }
        lines.sort_by_key(|(at_ns, ..)| *at_ns);
        let width = lines.iter().map(|(_, host, _)| host.len()).max().unwrap_or(0);
        let line =
            |(at_ns, host, text): &(u64, &str, String)| format!("{:>12}  {host:<width$}  {text}\n", exact_time(*at_ns));
        lines.iter().map(line).collect()
    }
}
