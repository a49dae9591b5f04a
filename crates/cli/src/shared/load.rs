//! Loads a scenario from its file, or from the scenarios built into `simctl` if there is no such file.

use std::io::ErrorKind;
use std::path::Path;

use local_machine::shipped;
use report::shell_word;
use scenario::{Files, Reading, Rejection, code};
use seed_search::nightly::known::is_known_path;
use user_files::input;
use wavetank::Beside;

use crate::shared::estimate::{reduce, within_limits};
use crate::shared::named_brokers::require_named;

/// Reads a scenario, and reduces or refuses it if it is too large. Also refuses a scenario with a `[program]` table.
pub fn load(path: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    load_any(path, sets).and_then(without_programs)
}

/// Like [`load`], but accepts a scenario with programs.
pub fn load_any(path: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    load_of_token(path, &[], sets)
}

/// Like [`load_any`], with the options of a token before those of the command line.
pub(crate) fn load_of_token(path: &Path, token_sets: &[String], sets: &[String]) -> Result<Reading, Box<Rejection>> {
    let reading = load_with(scenario::read_with, path, &[token_sets, sets].concat())?;
    require_named(reading, sets).map(reduce).and_then(within_limits)
}

/// Reads the resolved scenario of a stored run. That file already says whether the run was reduced.
pub(crate) fn load_stored(path: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    require_named(load_with(scenario::read_with, path, sets)?, sets).and_then(within_limits)
}

fn without_programs(mut reading: Reading) -> Result<Reading, Box<Rejection>> {
    let Some(program) = reading.scenario.programs.first() else { return Ok(reading) };
    let title = "this command cannot run a scenario that has a [program] table";
    let advice = format!("run it with `simctl test {} -- COMMAND`", shell_word(&reading.source.path));
    reading.problems.error(code::NOT_TOGETHER, program.name.span.clone(), title).label(advice);
    Err(Box::new(Rejection { problems: reading.problems, source: reading.source }))
}

/// Like [`load`], for a child process whose parent has already validated the scenario.
pub(crate) fn load_again(path: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    load_with(scenario::read_again, path, sets).map(reduce)
}

type Read = fn(&str, &[u8], &[String], Option<&dyn Files>) -> Result<Reading, Box<Rejection>>;

fn load_with(read: Read, path: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    let file = shipped::file(path);
    let path = file.as_deref().unwrap_or(path);
    let name = path.display().to_string();
    if file.is_none()
        && let Some((name, text)) = shipped::find(path)
    {
        return read_text(read, name, text, sets);
    }

    let refuse = |problem: &str, advice: String| Err(Rejection::unreadable(&name, problem, Some(advice)));
    if is_known_path(path) {
        let advice = format!("pass it to `simctl sweep` with --known {}", shell_word(&name));
        return refuse("this is a known-failures file (*.known.toml), not a scenario", advice);
    }
    if path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("properties")) {
        let advice = format!("use it with a scenario: simctl run leader-failover --config {}", shell_word(&name));
        return refuse("this is a properties file, not a scenario", advice);
    }
    if path.is_dir() {
        let advice = format!("pass the files in it: {}", path.join("*.toml").display());
        return refuse("this is a folder, not a scenario", advice);
    }

    match input::read(path, input::SCENARIO_MAX) {
        Ok(bytes) => read(&name, &bytes, sets, Some(&Beside(path))),
        Err(error) if error.kind() == ErrorKind::NotFound => refuse("there is no such file", suggest_scenario(path)),
        Err(error) => Err(Rejection::unreadable(&name, format!("failed to read the file: {error}"), None)),
    }
}

/// The advice for a file that does not exist. It names the built-in scenario with the most similar name, if any.
fn suggest_scenario(path: &Path) -> String {
    let stem = |name: &'static str| name.rsplit('/').next().unwrap_or(name);
    let known: Vec<&str> = shipped::names().map(stem).collect();
    let best = path.file_stem().and_then(|stem| scenario::closest(stem.to_str()?, &known));
    let best = shipped::names().find(|name| Some(stem(name)) == best);
    let question = best.map_or(String::new(), |best| format!("did you mean `{best}`? "));
    format!("{question}`simctl list` shows the available scenarios")
}

/// The options of a simulated run of the scenario at `path`, without tracing.
pub(crate) fn simulation_options(path: &str, sets: &[String], seed: u64) -> sim::Options {
    let build = local_machine::program::build();
    sim::Options { path: path.to_owned(), sets: sets.to_vec(), seed, trace: None, build, record: None }
}

/// Like [`load`], for a scenario that is given as text.
pub(crate) fn of_text(name: &str, text: &str, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    read_text(scenario::read_with, name, text, sets).map(reduce).and_then(within_limits).and_then(without_programs)
}

fn read_text(read: Read, name: &str, text: &str, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    read(name, text.as_bytes(), sets, Some(&Beside(Path::new(""))))
}
