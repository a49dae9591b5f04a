//! Finds and joins the journals of shards or of several sweeps.

use std::io;
use std::path::{Path, PathBuf};

use collections::{SortedSet, StableSort};

use super::canary::Canary;
use super::groups::distinct;
use super::journal::{self, JournalError};
use super::part::{Difference, Part};
use super::record::Record;
use super::verdict::SweepVerdict;
use crate::seeds::{SeedsError, Shard};

/// How many levels of folders are searched for journals.
const DEPTH: usize = 5;

/// Why journals cannot be found or joined.
#[derive(Debug, thiserror::Error)]
pub enum MergeError {
    #[error("cannot read {}: {cause}", folder.display())]
    UnreadableFolder { folder: PathBuf, cause: io::Error },
    #[error("{} has no sweep.jsonl; give the folders that `simctl sweep --out` wrote", folder.display())]
    NoJournal { folder: PathBuf },
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error("{} and {} cannot be merged: {difference}", one.display(), other.display())]
    Different { one: PathBuf, other: PathBuf, difference: Difference },
    /// Together they have too many seeds.
    #[error(transparent)]
    Seeds(#[from] SeedsError),
}

/// The parts of a journal, or of those in a folder with their shards joined, and the scenarios that such a folder
/// lacks.
pub fn journals(path: &Path) -> Result<(Vec<Part>, Vec<String>), MergeError> {
    if path.is_file() {
        return Ok((vec![journal::read(path)?], Vec::new()));
    }
    let sources = read_all(&[path.to_owned()])?;
    let is_of_one_scenario = sources.iter().all(|(journal, _)| journal.parent() == Some(path));
    let absent = if is_of_one_scenario { Vec::new() } else { absent_scenarios(&sources) };
    Ok((join(sources)?, absent))
}

/// Whether [`journals`] has anything to read in this folder.
pub fn has_journal(folder: &Path) -> bool {
    let mut found = Vec::new();
    find(folder, DEPTH, &mut found).is_ok() && !found.is_empty()
}

/// These journals and every one in these folders, each with its path.
pub fn read_all(folders: &[PathBuf]) -> Result<Vec<(PathBuf, Part)>, MergeError> {
    let mut paths = Vec::new();
    for folder in folders {
        if folder.is_file() {
            paths.push(folder.clone());
            continue;
        }
        let before = paths.len();
        find(folder, DEPTH, &mut paths)
            .map_err(|cause| MergeError::UnreadableFolder { folder: folder.clone(), cause })?;
        if paths.len() == before {
            return Err(MergeError::NoJournal { folder: folder.clone() });
        }
    }
    paths.stable_sort();
    let mut sources = Vec::new();
    for path in paths {
        let part = journal::read(&path)?;
        sources.push((path, part));
    }
    Ok(sources)
}

fn find(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if kind.is_dir() && depth > 0 {
            find(&entry.path(), depth - 1, found)?;
        } else if kind.is_file() && name.starts_with("sweep") && name.ends_with(".jsonl") {
            found.push(entry.path());
        }
    }
    Ok(())
}

/// One sorted part for each scenario and its options.
pub fn join(sources: Vec<(PathBuf, Part)>) -> Result<Vec<Part>, MergeError> {
    let mut parts: Vec<(PathBuf, Part)> = Vec::new();
    for (path, part) in sources {
        let head = &part.head;
        for (known_path, known) in &parts {
            if let Some(difference) = known.head.difference(head) {
                return Err(MergeError::Different { one: known_path.clone(), other: path, difference });
            }
        }
        let is_same =
            |known: &Part| known.head.scenario == head.scenario && known.head.order.options() == head.order.options();
        let Some((_, known)) = parts.iter_mut().find(|(_, known)| is_same(known)) else {
            parts.push((path, part));
            continue;
        };
        known.head.order.seeds = known.head.order.seeds.union(&head.order.seeds)?;
        if head.canary.as_ref().is_some_and(Canary::is_silent) {
            known.head.canary.clone_from(&head.canary);
        }
        if known.head.situations.is_empty() {
            known.head.situations.clone_from(&head.situations);
        }
        known.records.extend(part.records);
    }
    let mut parts: Vec<Part> = parts.into_iter().map(|(_, part)| part).collect();
    for part in &mut parts {
        part.head.order.shard = None;
        part.sort();
        // A seed does not fix what a program does.
        let is_deterministic = part.head.order.command_places.is_none();
        part.records.dedup_by(|other, kept| is_repetition(other, kept, is_deterministic));
    }
    parts.stable_sort_by_key(|part| (part.head.order.options(), part.head.index, part.head.scenario.clone()));
    Ok(parts)
}

/// Whether two records are of one run. If so, `kept` becomes the worse of them. The traces of a deterministic run must
/// be the same.
fn is_repetition(other: &mut Record, kept: &mut Record, is_deterministic: bool) -> bool {
    if other.key() != kept.key() {
        return false;
    }
    if other.verdict > kept.verdict {
        std::mem::swap(other, kept);
    }
    if is_deterministic
        && !kept.mutated
        && !other.mutated
        && let Some(one) = &kept.line
        && let Some(two) = &other.line
        && one.trace != two.trace
    {
        kept.why = format!("two sweeps got different trace hashes for this seed: {} and {}", one.trace, two.trace);
        kept.verdict = SweepVerdict::Nondeterministic;
    }
    true
}

/// The first shards of which there is no journal.
pub fn missing_shards(sources: &[(PathBuf, Part)]) -> Vec<String> {
    let there = distinct(sources.iter().filter_map(|(_, part)| part.head.order.shard));
    let all = distinct(there.iter().map(|shard| shard.of))
        .into_iter()
        .flat_map(|of| (1..=of).map(move |number| Shard { number, of }));
    all.filter(|shard| !there.contains(shard)).take(20).map(|shard| shard.to_string()).collect()
}

/// The scenarios that a sweep was asked to run and of which there is no journal, in sentences.
pub fn absent_scenarios(sources: &[(PathBuf, Part)]) -> Vec<String> {
    let mut asked = SortedSet::new();
    let mut there = SortedSet::new();
    for (_, Part { head, .. }) in sources {
        let options = head.order.options();
        asked.extend(head.order.files.iter().map(|file| format!("{file}{options}")));
        there.extend(head.order.files.get(head.index).map(|file| format!("{file}{options}")));
    }
    asked.difference(&there).map(|file| format!("there are no results for {file}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_summary::RunSummary;
    use crate::sweep::part::tests::part;

    #[test]
    fn only_runs_of_programs_may_have_two_traces_for_a_seed() {
        for (commands, verdict) in [(None, SweepVerdict::Nondeterministic), (Some(" -- app"), SweepVerdict::Fail)] {
            let sources = ["a", "b"].map(|trace| {
                let mut part = part(vec![Some(RunSummary { trace: trace.to_owned(), ..RunSummary::default() })]);
                part.head.order.command_places = commands.map(str::to_owned);
                (PathBuf::new(), part)
            });
            assert_eq!(join(sources.into()).unwrap()[0].records[0].verdict, verdict);
        }
    }
}
