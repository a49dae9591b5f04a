//! The report of one run: its metrics, with the diagnosis, the page and the token.

use std::path::Path;

use explain::checkpoints;
use explain::diagnosis::Diagnosis;
use explain::played::RecordedRun;
use local_machine::exit::INTERRUPTED;
use pages::{curves, page, plot};
use report::document::{Document, text};
use report::{
    Cost, RunResult, Style, Verdict, closing, command_options, env_json, files, full_report, key_metrics_line, screen,
    shell_word,
};
use seed_search::token::Token;

use crate::shared::named_brokers;
use crate::shared::terminal::Terminal;

/// The full text report of a run. With `lists_unreached_probes`, a verbose report also lists the probes that were never
/// reached.
pub fn summary(
    result: &RunResult,
    diagnosis: Option<&Diagnosis>,
    style: Style,
    lists_unreached_probes: bool,
) -> String {
    text::write_blocks(&full_report(result, diagnosis.map(Diagnosis::for_screen), style, lists_unreached_probes), style)
}

/// The document of a run's one-screen report. `more` tells the user where to find the full report.
pub fn document(played: &RecordedRun, diagnosis: Option<&Diagnosis>, more: &str, style: Style) -> Document {
    let document = screen::of_run(&played.result, &played.plan, diagnosis.map(Diagnosis::for_screen), style);
    Document { more: Some(more.to_owned()), ..document }
}

/// The verdict, the run and the reason in one line.
pub fn verdict_line(result: &RunResult) -> String {
    let identity = &result.identity;
    let line = format!("{}   {}  seed {}  {}", result.verdict().word(), identity.scenario, identity.seed, result.why());
    line.trim_end().to_owned()
}

/// Prints the result of a run. The summary and the closing lines are separate steps, so that the summary can be
/// printed before the run's folder is written, which may fail.
pub struct Printer<'a> {
    pub played: &'a RecordedRun,
    pub diagnosis: Option<&'a Diagnosis>,
    pub is_quiet: bool,
    pub is_verbose: bool,
    pub is_interrupted: bool,
}

impl Printer<'_> {
    /// `notes` are printed after the summary.
    pub(crate) fn print_summary(&self, notes: &[String], terminal: &mut Terminal) {
        let result = &self.played.result;
        let style = terminal.style(self.is_verbose);
        let text = match (self.is_quiet, terminal.is_brief(self.is_verbose)) {
            (true, true) => format!("{}\n{}", verdict_line(result), key_metrics_line(result)),
            (true, false) => verdict_line(result),
            (false, _) => {
                let mut document =
                    document(self.played, self.diagnosis, "-v and summary.txt have the full report", style);
                let failure = self.diagnosis.map(Diagnosis::for_screen);
                let lists_unreached_probes = style.verbose && !result.identity.is_black_box();
                document.add_to_report(full_report(result, failure, style, lists_unreached_probes));

                let closing_lines = self.links(Path::new(""), true).lines().count() + 1;
                terminal.render(&document, self.is_verbose, notes.len() + closing_lines)
            }
        };

        // An interrupted command must not show the exit code of its verdict.
        let usual_exit = format!("(exit {})", result.verdict().exit_code());
        let text = if self.is_interrupted { text.replace(&usual_exit, &format!("(exit {INTERRUPTED})")) } else { text };
        terminal.print_result(&text);
        for note in notes {
            terminal.print_result(note);
        }
    }

    /// Prints where the report is, if a folder was written, and the command that repeats the run.
    pub(crate) fn print_closing(&self, folder: Option<&Path>, cost: &Cost, terminal: &mut Terminal) {
        let result = &self.played.result;
        let style = terminal.style(self.is_verbose);
        let is_brief = terminal.is_brief(self.is_verbose);
        if let Some(folder) = folder {
            terminal.print_result(&self.links(folder, is_brief));
        }
        if let Some(line) = describe_served_repro(result, folder) {
            terminal.print_result(&line);
        }

        if is_brief {
            terminal.print_result(&closing(result, None, None, style));
        } else {
            let summary = folder.map(|folder| folder.join("summary.txt").display().to_string());
            terminal.print_result(&closing(result, summary.as_deref(), Some(cost), style));
        }
    }

    /// The lines that suggest a next command for the run in this folder, and that name its files.
    fn links(&self, folder: &Path, is_brief: bool) -> String {
        let result = &self.played.result;
        let run = shell_word(&folder.display().to_string());
        let has_programs = result.identity.command_places.is_some();
        let mut lines = Vec::new();

        if result.identity.real.is_none() && !result.findings.was_interrupted {
            let run = run.clone() + &named_brokers::options_of(&self.played.plan);
            if let Some(diagnosis) = self.diagnosis {
                lines.push(diagnosis.next(&run));
            } else if is_brief && result.verdict() == Verdict::Slo && !result.measurements.outages.is_empty() {
                lines.push(format!("next   simctl why {run}"));
            }
        }
        if has_programs && !result.identity.is_served {
            lines.push(format!("output {run}/*.log"));
        }
        if self.played.node_log.is_some() && result.verdict() != Verdict::Pass {
            lines.push(format!("log    {}", folder.join("nodes.log").display()));
        }
        lines.push(format!("page   {}", folder.join("report.html").display()));
        lines.join("\n")
    }
}

/// The line that says how to repeat a failure of `simctl serve --control`. Only its journal has the clients' requests
/// and the faults.
pub fn describe_served_repro(result: &RunResult, folder: Option<&Path>) -> Option<String> {
    if !result.identity.is_served || result.verdict() == Verdict::Pass {
        return None;
    }
    Some(match folder {
        Some(folder) => format!("repro  simctl replay {}", shell_word(&folder.display().to_string())),
        None => "repro  add --out DIR to record the clients and the faults for `simctl replay`".to_owned(),
    })
}

/// The name and the contents of each file in a run's folder.
pub fn contents(played: &RecordedRun, diagnosis: Option<&Diagnosis>, cost: &Cost) -> Vec<(String, Vec<u8>)> {
    let result = &played.result;
    let resolved = played.plan.resolved();
    let summary = summary(result, diagnosis, Style { colour: false, verbose: true }, false);

    let token = if result.findings.was_interrupted {
        // A token has the trace hash of a complete run, so the commands on the page name the scenario and the seed.
        let options = command_options(&result.identity.sets, result.identity.plant.as_deref());
        format!("{} --seed {}{options}", shell_word(&result.identity.path), result.identity.seed)
    } else {
        Token::of(result, &resolved).to_string()
    };

    let timeline = page::timeline(played, diagnosis);
    let texts = page::Texts { resolved: &resolved, token: &token, summary: &summary };
    let page = page::of_run(result, diagnosis, &timeline, &texts);

    let mut texts = vec![("summary.txt", summary), ("report.html", page), ("timeline.json", format!("{timeline}\n"))];
    if result.identity.real.is_none() && !result.findings.was_interrupted {
        texts.push(("token.txt", token + "\n"));
        // The trace of a failed window is not that of the timeline, which a replay begins with.
        if result.measurements.reduction.failed_window.is_none() && played.plan.programs.is_empty() {
            texts.push((checkpoints::FILE, checkpoints::write(&played.trace.checkpoints)));
        }
    }

    texts.extend(played.node_log.clone().map(|log| ("nodes.log", log)));
    texts.extend(diagnosis.map(|diagnosis| ("failure.json", format!("{:#}\n", serde_json::json!(diagnosis)))));
    texts.extend(["plots/ramp-throughput.svg", "plots/ramp-latency.svg"].into_iter().zip(plot::of_last_ramp(result)));

    let mut all = files(result, &resolved);
    all.retain(|(name, _)| texts.iter().all(|(own, _)| own != name));
    all.extend(texts.into_iter().map(|(name, text)| (name, text.into_bytes())));
    all.push(("env.json", env_json(result, cost, std::env::consts::OS, std::env::consts::ARCH)));
    let mut all: Vec<(String, Vec<u8>)> = all.into_iter().map(|(name, bytes)| (name.to_owned(), bytes)).collect();
    all.extend(curves::of_loads(result).into_iter().map(|plot| (plot.name, plot.svg.into_bytes())));
    all
}
