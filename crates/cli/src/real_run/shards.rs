//! The file in which one shard of a run on real brokers stores its counts, and `simctl report merge` of such files.

use std::path::{Path, PathBuf};

use collections::{SortedSet, StableSort};
use explain::played::RecordedRun;
use local_machine::exit::UNFIT;
use local_machine::folder;
use local_machine::machine::Meter;
use local_machine::program::build;
use real_cluster::run::Share;
use report::RealTarget;
use report::RunIdentity;
use seed_search::plan::valid;
use seed_search::versioned;
use serde::{Deserialize, Serialize};

use super::shown::OutputOptions;
use crate::arguments::merge::MergeArguments;
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

pub const FILE: &str = "shard.json";

/// The version of the file's format. A new key does not change it.
pub const SCHEMA_VERSION: u32 = 1;

/// How many levels of folders are searched.
const DEPTH: usize = 5;

/// The facts that must be equal in all shards of a run.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub run: String,
    pub start_ms: i64,
    pub shards: u64,
    /// The whole plan, as a scenario.
    pub plan: String,
}

#[derive(Serialize, Deserialize)]
pub struct ShardFile {
    pub head: Head,
    pub shard: u64,
    pub path: String,
    pub sets: Vec<String>,
    pub seed: u64,
    pub options: String,
    pub notes: Vec<(String, String)>,
    /// Why the shard's clean-up failed, if it did.
    #[serde(default)]
    pub failed_clean_up: Option<String>,
    pub share: Share,
}

/// Finds the shard files at or below these paths.
pub fn files(paths: &[PathBuf]) -> SortedSet<PathBuf> {
    fn search(path: &Path, depth: usize, found: &mut SortedSet<PathBuf>) {
        found.extend(path.canonicalize().ok().filter(|path| path.ends_with(FILE)));
        if depth == 0 {
            return;
        }
        for entry in std::fs::read_dir(path).into_iter().flatten().flatten() {
            if !entry.path().is_symlink() {
                search(&entry.path(), depth - 1, found);
            }
        }
    }
    let mut found = SortedSet::new();
    for path in paths.iter() {
        search(path, DEPTH, &mut found);
    }
    found
}

/// Why some folders are not the shards of one run.
#[derive(Debug, thiserror::Error)]
enum ShardError {
    #[error("{} has no {FILE}; pass the --out folder of each shard", folder.display())]
    NoFile { folder: PathBuf },
    #[error(transparent)]
    Unreadable(#[from] folder::ReadError),
    #[error(transparent)]
    Format(#[from] versioned::FormatError),
    #[error("{} and {} are the same shard; pass the folders of a single run", first.display(), second.display())]
    SameShard { first: PathBuf, second: PathBuf },
    #[error(
        "{} and {} differ in --run, --start-at, shard count or scenario; pass the folders of a single run",
        first.display(), second.display()
    )]
    OtherRun { first: PathBuf, second: PathBuf },
}

/// Reads the shard files of one run, sorted by their shard numbers.
fn read(arguments: &MergeArguments) -> Result<Vec<ShardFile>, ShardError> {
    let mut shards: Vec<(PathBuf, ShardFile)> = Vec::new();
    let mut paths = Vec::new();
    for folder in &arguments.folders {
        let found = files(std::slice::from_ref(folder));
        if found.is_empty() {
            return Err(ShardError::NoFile { folder: folder.clone() });
        }
        paths.extend(found);
    }
    for path in paths {
        let shard: ShardFile = versioned::from_json(&path, &folder::read(&path)?, SCHEMA_VERSION)?;
        for (first, known) in &shards {
            if known.head != shard.head {
                return Err(ShardError::OtherRun { first: first.clone(), second: path });
            }
            if known.shard == shard.shard {
                return Err(ShardError::SameShard { first: first.clone(), second: path });
            }
        }
        shards.push((path, shard));
    }
    shards.stable_sort_by_key(|(_, file)| file.shard);
    Ok(shards.into_iter().map(|(_, file)| file).collect())
}

/// Runs `simctl report merge` for folders that contain shard files.
pub fn merge(arguments: &MergeArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if arguments.night.suspects || arguments.night.common.known.is_some() {
        return Err(CommandError::usage(
            "these are shards of one run on real brokers; --known and --suspects apply only to sweeps",
        ));
    }

    let meter = Meter::start();
    let mut shards = read(arguments).map_err(CommandError::usage)?.into_iter();
    let present: Vec<u64> = shards.as_slice().iter().map(|file| file.shard).collect();
    let mut failed_clean_ups = Vec::new();
    for file in shards.as_slice() {
        failed_clean_ups
            .extend(file.failed_clean_up.as_ref().map(|why| format!("failed in shard {}: {why}", file.shard)));
    }

    let Some(ShardFile { head, path, sets, seed, options, notes, mut share, .. }) = shards.next() else {
        return Err(CommandError::usage("no shard results were found"));
    };
    let Some(mut plan) = valid(&head.plan) else {
        return Err(CommandError::usage("this build cannot read the shards' scenario"));
    };
    for file in shards {
        share.add(file.share);
    }

    let missing: Vec<String> =
        (1..=head.shards).filter(|it| !present.contains(it)).map(|it| format!("{it}/{}", head.shards)).collect();
    let mut inconclusive_reasons = Vec::new();
    if !missing.is_empty() {
        plan.expect.slo.clear();
        inconclusive_reasons.push(format!("no SLO was checked, because shard {} is missing", missing.join(", ")));
    }

    let mut target =
        RealTarget { notes, options: options.replace("--shard 1/", "--shard K/"), ..RealTarget::default() };
    let note = format!("{} of {} merged; the notes above describe the first shard", present.len(), head.shards);
    target.notes.push(("shards".to_owned(), note));
    target.notes.extend(failed_clean_ups.iter().map(|why| ("clean-up".to_owned(), why.clone())));
    target.is_shard = !present.contains(&1);

    let identity = RunIdentity::new(&plan, &path, &sets, seed, &build()).on_real_brokers("kafka", target);
    let (result, milestones) = share.conclude(&plan, identity, inconclusive_reasons);
    let evidence = sim::Evidence { milestones, ..Default::default() };
    let name = format!("{}-kafka", head.run);
    let folder = folder::RunFolder::new(&arguments.out, &result.identity.scenario, &name, false);
    folder.remove_earlier_verdict();
    let shown = OutputOptions { folder, is_quiet: false, is_verbose: arguments.verbose };
    let code = shown.report(RecordedRun::of_real(plan, result, evidence), &meter, Vec::new(), terminal)?;
    for why in &failed_clean_ups {
        terminal.error(&format!("error: the clean-up {why}"));
    }
    Ok(if code == 0 && !failed_clean_ups.is_empty() { UNFIT } else { code })
}
