//! The report of one run: its metrics, with the diagnosis, the page and the token.

use std::io;
use std::path::PathBuf;

use computer::exit::INTERRUPTED;
use computer::folder::RunFolder;
use explain::diagnosis::Diagnosis;
use explain::played::RecordedRun;
use pages::{curves, page, plot};
use report::{Cost, RunResult, Style, command_options, env_json, files, shell_word, summary_with};
use search::token::Token;

use crate::run::arguments::RunArguments;

/// The text for a terminal. `never`: whether a verbose one lists the probes that were never reached.
pub fn summary(result: &RunResult, diagnosis: Option<&Diagnosis>, style: Style, never: bool) -> String {
    summary_with(result, diagnosis.map(|diagnosis| diagnosis.text(style)).as_deref(), style, never)
}

/// Puts the exit code of an interrupted command into the summary of its run.
pub fn as_interrupted(summary: &str, result: &RunResult) -> String {
    summary.replace(&format!("(exit {})", result.verdict.exit_code()), &format!("(exit {INTERRUPTED})"))
}

/// Writes the folder of a run, and returns it.
pub fn write(
    arguments: &RunArguments,
    folder: &RunFolder,
    played: &RecordedRun,
    diagnosis: Option<&Diagnosis>,
    cost: &Cost,
) -> io::Result<PathBuf> {
    let mut all = contents(played, diagnosis, cost);
    if arguments.trace.is_some() {
        all.push(("trace.jsonl".to_owned(), (played.trace.lines.join("\n") + "\n").into_bytes()));
    }
    folder.write(&all, Some(played.result.seed))
}

/// The name and the bytes of each file that every run has.
pub fn contents(played: &RecordedRun, diagnosis: Option<&Diagnosis>, cost: &Cost) -> Vec<(String, Vec<u8>)> {
    let result = &played.result;
    let resolved = played.plan.resolved();
    let summary = summary(result, diagnosis, Style { colour: false, verbose: true }, false);
    let token = if result.was_interrupted {
        // A token has the trace hash of a complete run, so the commands on the page name the scenario and the seed.
        let options = command_options(&result.sets, result.plant.as_deref());
        format!("{} --seed {}{options}", shell_word(&result.path), result.seed)
    } else {
        Token::of(result, &resolved).to_string()
    };
    let timeline = page::timeline(played, diagnosis);
    let page = page::of_run(
        result,
        diagnosis,
        &timeline,
        &page::Texts { resolved: &resolved, token: &token, summary: &summary },
    );
    let mut texts = vec![
        ("summary.txt", summary),
        ("report.html", page),
        ("timeline.json", format!("{timeline}\n")),
        ("token.txt", token + "\n"),
    ];
    texts.extend(diagnosis.map(|diagnosis| ("failure.json", format!("{:#}\n", serde_json::json!(diagnosis)))));
    texts.extend(
        ["plots/ramp-throughput.svg", "plots/ramp-latency.svg"]
            .into_iter()
            .zip(result.measured.ramps.last().into_iter().flat_map(plot::of_ramp)),
    );
    let is_repeatable = result.real.is_none() && !result.was_interrupted;
    texts.retain(|(name, _)| *name != "token.txt" || is_repeatable);
    let mut all = files(result, &resolved);
    all.retain(|(name, _)| texts.iter().all(|(own, _)| own != name));
    all.extend(texts.into_iter().map(|(name, text)| (name, text.into_bytes())));
    all.push(("env.json", env_json(result, cost, std::env::consts::OS, std::env::consts::ARCH)));
    let mut all: Vec<(String, Vec<u8>)> = all.into_iter().map(|(name, bytes)| (name.to_owned(), bytes)).collect();
    for plot in curves::of_loads(result) {
        all.push((plot.name, plot.svg.into_bytes()));
    }
    all
}
