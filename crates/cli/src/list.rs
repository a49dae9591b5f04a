//! `simctl list`: the scenarios, the bugs that can be planted, and the branches worth reaching.

use std::io;
use std::path::{Path, PathBuf};

use report::Verdict;

use crate::arguments::ListArguments;
use crate::exit::USAGE;
use crate::load::load;
use crate::shipped;
use crate::terminal::Terminal;

/// Every `.toml` file in a folder and its subfolders, sorted by path.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut list = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            list.extend(files(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "toml") {
            list.push(path);
        }
    }
    list.sort();
    Ok(list)
}

/// Runs the command.
pub fn list(arguments: &ListArguments, terminal: &mut Terminal) -> io::Result<u8> {
    if arguments.plants {
        for plant in probe::PLANTS {
            terminal.print(&format!("{:<22} {:<20} {}", plant.name, plant.source, plant.about))?;
        }
        return Ok(0);
    }
    if arguments.probes {
        for probe in probe::PROBES {
            terminal.print(&format!("{:<30} {}", probe.name, probe.about))?;
        }
        return Ok(0);
    }
    if let Some(name) = &arguments.show {
        return show(name, terminal);
    }
    let found = match files(&arguments.folder) {
        Ok(found) => found,
        // Outside the project's folder the program lists its own scenarios.
        Err(error) if error.kind() == io::ErrorKind::NotFound && arguments.folder == Path::new("scenarios") => {
            shipped::names().map(PathBuf::from).collect()
        }
        Err(error) => {
            terminal.error(&format!("error: failed to list {}: {error}", arguments.folder.display()));
            return Ok(USAGE);
        }
    };
    let mut shown = 0;
    for path in &found {
        let Ok(reading) = load(path, &[]) else {
            terminal.error(&format!("{0} has errors; `simctl check {0}` shows them", path.display()));
            continue;
        };
        let scenario = reading.scenario;
        if arguments.tag.as_ref().is_some_and(|tag| !scenario.tags.contains(tag)) {
            continue;
        }
        shown += 1;
        let tags = if scenario.tags.is_empty() { String::new() } else { format!("  [{}]", scenario.tags.join(", ")) };
        terminal.print(&format!("{}{tags}\n    {}", path.display(), scenario.about))?;
    }
    if shown == 0 {
        let what =
            arguments.tag.as_ref().map_or("scenarios".to_owned(), |tag| format!("scenarios with the tag `{tag}`"));
        terminal.error(&format!("no {what} in {}", arguments.folder.display()));
        return Ok(Verdict::Inconclusive.exit_code());
    }
    Ok(0)
}

/// Prints a scenario as it is written.
fn show(name: &Path, terminal: &mut Terminal) -> io::Result<u8> {
    match load(name, &[]) {
        Ok(reading) => {
            terminal.print(server::secret::hide(&reading.source.text).trim_end())?;
            Ok(0)
        }
        Err(rejection) => {
            terminal.error(&rejection.problems.render(&rejection.source, terminal.colour_err()));
            Ok(USAGE)
        }
    }
}
