//! `simctl list`: the scenarios, the bugs that can be injected, and the branches worth reaching.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use collections::{SortedMap, StableSort};
use local_machine::exit::USAGE;
use local_machine::shipped;
use report::Verdict;
use scenario::Scenario;
use seed_search::nightly::known::is_known_path;
use sim::catalog::{NamedRule, Tag};

use crate::shared::error::CommandError;
use crate::shared::load::load_any;
use crate::shared::terminal::Terminal;

/// `simctl list`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl list                    every scenario in scenarios/, or else the built-in ones
  simctl list --show power-loss  print a scenario to use as a starting point
  simctl list --tag nightly      those with a tag
  simctl list --plants           the bugs that `simctl run --plant` can inject
  simctl list --profiles         the hardware profiles, cloud instances and volumes
  simctl list --rules            the rule names that appear in failure fingerprints
  simctl list --probes           the rare code paths that a scenario's `reach` can name")]
pub struct ListArguments {
    /// List only scenarios with this tag
    #[arg(long, value_name = "TAG")]
    pub tag: Option<String>,
    /// The scenario folder
    #[arg(default_value = "scenarios", value_name = "DIR")]
    pub folder: PathBuf,
    /// Print this scenario instead
    #[arg(long, value_name = "NAME")]
    pub show: Option<PathBuf>,
    /// List the bugs that can be injected instead
    #[arg(long)]
    pub plants: bool,
    /// List the rare code paths that `reach` can name instead
    #[arg(long, conflicts_with = "plants")]
    pub probes: bool,
    /// List the rules of all checks instead; `!` marks rules about records
    #[arg(long, conflicts_with_all = ["plants", "probes"])]
    pub rules: bool,
    /// List the hardware profiles, cloud instances and volumes instead
    #[arg(long, conflicts_with_all = ["plants", "probes", "rules"])]
    pub profiles: bool,
}

/// The subfolder whose scenarios are listed first.
const FIRST: &str = "applications";

/// The headings for scenarios outside of subfolders, in the order of the listing, each with the tags that it covers.
const SUBJECTS: &[(&str, &[&str])] = &[
    ("Capacity and speed", &["capacity", "speed"]),
    ("Failover and restarts", &["failover", "process", "availability"]),
    ("Consumer groups", &["groups"]),
    ("Transactions", &["transactions"]),
    ("Replication", &["isr", "truncation", "acks"]),
    ("Controller quorum", &["quorum"]),
    ("Network", &["network", "partition", "grey"]),
    ("Disks", &["disk"]),
    ("Topics, retention and compaction", &["topics", "storage"]),
    ("Clocks", &["clocks"]),
    ("Random clusters and faults", &["swarm", "chaos"]),
];

/// The sort rank and the heading under which a scenario is listed. The heading is the scenario's subfolder, or else the
/// subject of its first tag that has one. `path` is relative to the listed folder.
fn group(path: &Path, scenario: &Scenario) -> (usize, String) {
    let folder = path.parent().unwrap_or(path).display().to_string();
    let mut letters = folder.chars();
    if let Some(first) = letters.next() {
        let rank = if folder == FIRST { 0 } else { usize::MAX };
        return (rank, first.to_uppercase().chain(letters).collect());
    }
    let subject = |tag: &String| SUBJECTS.iter().position(|(_, tags)| tags.contains(&tag.as_str()));
    let index = scenario.tags.iter().find_map(subject).unwrap_or(SUBJECTS.len());
    (1 + index, SUBJECTS.get(index).map_or("Other", |(heading, _)| heading).to_owned())
}

/// Every scenario in a folder and its subfolders, sorted by path without the extension.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut list = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if is_known_path(&path) {
            continue;
        }
        if path.is_dir() {
            list.extend(files(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "toml") {
            list.push(path);
        }
    }
    list.stable_sort_by_key(|path| path.with_extension(""));
    Ok(list)
}

/// The lines of `--profiles`, `--plants`, `--probes` or `--rules`. `None` if none of these options is given.
fn catalog_lines(arguments: &ListArguments) -> Option<Vec<String>> {
    if arguments.profiles {
        Some(Vec::from_iter(scenario::describe_profiles()))
    } else if arguments.plants {
        Some(
            injected_bugs::PLANTS
                .iter()
                .map(|bug| format!("{:<22} {:<20} {}", bug.name, bug.source, bug.about))
                .collect(),
        )
    } else if arguments.probes {
        Some(probe::PROBES.iter().map(|probe| format!("{:<30} {}", probe.name, probe.about)).collect())
    } else {
        arguments.rules.then(|| NamedRule::all().iter().map(describe_rule).collect())
    }
}

fn describe_rule(rule: &NamedRule) -> String {
    let mark = if rule.has_tag(Tag::DataLoss) { '!' } else { ' ' };
    format!("{:<50} {mark} {}", rule.name, rule.declaration.message.replace("{}", "…"))
}

/// Runs the command.
pub fn list(arguments: &ListArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if let Some(lines) = catalog_lines(arguments) {
        for line in lines {
            terminal.print(&line)?;
        }
        return Ok(0);
    }
    if let Some(name) = &arguments.show {
        return show(name, terminal);
    }
    let found = match files(&arguments.folder) {
        Ok(found) => found,
        // Without a `scenarios` folder, list the built-in scenarios.
        Err(error) if error.kind() == io::ErrorKind::NotFound && arguments.folder == Path::new("scenarios") => {
            shipped::names().map(PathBuf::from).collect()
        }
        Err(error) => {
            return Err(CommandError::Usage(format!("failed to list {}: {error}", arguments.folder.display())));
        }
    };
    let mut groups: SortedMap<(usize, String), String> = SortedMap::new();
    for path in &found {
        let Ok(reading) = load_any(path, &[]) else {
            terminal.error(&format!("{0} has errors; `simctl check {0}` shows them", path.display()));
            continue;
        };
        let scenario = reading.scenario;
        if arguments.tag.as_ref().is_some_and(|tag| !scenario.tags.contains(tag)) {
            continue;
        }
        let tags = if scenario.tags.is_empty() { String::new() } else { format!("  [{}]", scenario.tags.join(", ")) };
        let lines = groups.entry(group(path.strip_prefix(&arguments.folder).unwrap_or(path), &scenario)).or_default();
        lines.push_str(&format!("{}{tags}\n    {}\n", path.display(), scenario.about));
    }
    if groups.is_empty() {
        let what =
            arguments.tag.as_ref().map_or("scenarios".to_owned(), |tag| format!("scenarios with the tag `{tag}`"));
        terminal.error(&format!("no {what} in {}", arguments.folder.display()));
        return Ok(Verdict::Inconclusive.exit_code());
    }
    let groups: Vec<String> = groups.iter().map(|((_, heading), lines)| format!("# {heading}\n{lines}")).collect();
    terminal.print(&groups.join("\n"))?;
    Ok(0)
}

/// Prints a scenario as it is written.
fn show(name: &Path, terminal: &mut Terminal) -> Result<u8, CommandError> {
    match load_any(name, &[]) {
        Ok(reading) => {
            terminal.print(problem::secret::hide(&reading.source.text).trim_end())?;
            Ok(0)
        }
        Err(rejection) => {
            terminal.error(&rejection.problems.render(&rejection.source, terminal.colour_err()));
            Ok(USAGE)
        }
    }
}
