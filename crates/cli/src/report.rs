//! `simctl report merge`: reports on the shards of a sweep, or on several sweeps, as one sweep would.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use local_machine::exit::OUT_OF_TIME;
use local_machine::{folder, interrupt};
use seed_search::sweep::engine::Ending;
use seed_search::sweep::merge::{absent_scenarios, join, missing_shards, read_all};
use seed_search::sweep::part::Part;

use crate::arguments::merge::MergeArguments;
use crate::seed_sweep::conclusion::{Conclusion, claim_files};
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

/// What `simctl report` does.
#[derive(Subcommand, Debug)]
pub enum ReportCommand {
    /// Merge sweeps or their shards, and group their failures together
    Merge(MergeArguments),
}

struct RunFolder {
    path: PathBuf,
    scenario: String,
    name: String,
    seed: u64,
}

/// The folders beside a journal. Most runs that pass have none.
fn find_run_folders(journal: &Path, part: &Part) -> impl Iterator<Item = RunFolder> {
    part.records.iter().filter_map(move |record| {
        let name = part.run_name(record);
        let path = journal.with_file_name(&name);
        path.is_dir().then(|| RunFolder { path, scenario: part.head.scenario.clone(), name, seed: record.seed })
    })
}

/// Runs the command.
pub fn merge(arguments: &MergeArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let MergeArguments { folders, out, shrink, night, verbose } = arguments;
    let night = night.read(terminal)?;
    let sources = read_all(folders).map_err(CommandError::usage)?;
    let missing = missing_shards(&sources);
    let absent = absent_scenarios(&sources);
    let run_folders = Vec::from_iter(sources.iter().flat_map(|(journal, part)| find_run_folders(journal, part)));
    let parts = join(sources).map_err(CommandError::usage)?;

    claim_files(out, &parts).map_err(CommandError::in_folder(out))?;
    for RunFolder { path, scenario, name, seed } in run_folders {
        let parent = out.join(scenario);
        folder::copy(&path, &parent.join(&name))?;
        if name != seed.to_string() {
            folder::point(&parent.join(seed.to_string()), &name);
        }
    }
    interrupt::listen_for_sweep();
    let mut ending = Ending { absent, ..Ending::default() };
    let (done, planned) = parts.iter().fold((0, 0), |sum, part| (sum.0 + part.records.len(), sum.1 + part.planned()));
    if done < planned {
        ending.code = if missing.is_empty() { OUT_OF_TIME } else { 4 };
        let why = if missing.is_empty() {
            "a sweep ended early".to_owned()
        } else {
            format!("no results from shard {}", missing.join(", "))
        };
        ending.notes.push(format!("only {done} of {planned} runs were found: {why}"));
    }
    if !ending.absent.is_empty() {
        ending.code = 4;
    }
    Ok(Conclusion { out, shrink: *shrink, jobs: None, verbose: *verbose, night: night.as_ref() }
        .publish(&parts, &ending, terminal))
}
