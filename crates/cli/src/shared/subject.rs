//! Finds the run that a command such as `replay` or `shrink` works on. The user names the run by its folder, by its
//! token, or by a scenario and a seed.

use std::path::{Path, PathBuf};

use clap::Args;
use explain::checkpoints;
use explain::journal::{Journal, run_name};
use explain::played::{PlayError, RecordedRun, RecordingOptions};
use local_machine::folder;
use local_machine::program::build;
use report::times::exact_time;
use report::{StoredResult, TracedBroker, command_options, shell_word};
use scenario::traced::is_broker_set;
use scenario::{Rejection, Scenario};
use seed_search::token::{PREFIX, Token, build_name, digest};
use sim::Checkpoint;

use super::estimate::in_parallel;
use super::load::{load_any, load_of_token, load_stored, simulation_options};
use super::named_brokers;
use crate::arguments::cluster::ClusterOptions;
use crate::arguments::values::set;

/// Names one run.
#[derive(Args, Clone, Debug, Default)]
pub struct SubjectArguments {
    /// A run's folder or token, or a scenario with --seed
    #[arg(value_name = "RUN")]
    pub run: PathBuf,
    /// The seed, if RUN is a scenario
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Override a Kafka property on all nodes, or a scenario key
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Inject a bug into the broker; `simctl list --plants` names them
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
}

/// Why a run cannot be found or repeated.
#[derive(Debug, thiserror::Error)]
pub enum SubjectError {
    #[error(
        "`{name}` is neither a run folder (results/runs/SCENARIO/SEED) nor a run token; for a scenario, add --seed N"
    )]
    NoSeed { name: String },
    #[error("the scenario cannot be read\n{}", .0.problems.render(&.0.source, false))]
    Scenario(Box<Rejection>),
    #[error("{name} ran on real brokers, and only simulated runs can be replayed; see its summary.txt for the results")]
    Real { name: String },
    #[error("{0}; specify the scenario and --seed N instead, or run it again")]
    NoToken(folder::ReadError),
    #[error(transparent)]
    Token(#[from] seed_search::token::TokenError),
    #[error(transparent)]
    Unreadable(#[from] folder::ReadError),
    #[error("the seed differs: the stored run used {own}, not {given}")]
    OtherSeed { own: u64, given: u64 },
    #[error("the options differ: the stored run used{}, not{given}", if own.is_empty() { " none" } else { own })]
    OtherOptions { own: String, given: String },
    #[error(
        "a run with a program is replayed from the journal in its folder, so specify that folder; `simctl test` \
         starts a new run"
    )]
    NeedsFolder,
    #[error(transparent)]
    Journal(#[from] explain::journal::UnusableJournal),
    #[error("{}\n       nothing was run; --force runs it anyway", differences.join("\n       "))]
    Differs { differences: Vec<String> },
    #[error(transparent)]
    Plant(#[from] injected_bugs::PlantError),
}

/// A run that can be repeated.
pub struct Subject {
    /// The scenario's file or name, as it was given to the run.
    pub path: String,
    pub seed: u64,
    pub sets: Vec<String>,
    pub plant: Option<String>,
    /// The scenario with `sets` applied, and with its random parts generated from the seed.
    pub plan: Scenario,
    /// The beginning of the trace hash, if the run was made before.
    pub trace: Option<String>,
    /// The run's folder, if the user named the run by its folder.
    pub folder: Option<PathBuf>,
    /// The result in that folder.
    pub stored: Option<StoredResult>,
    /// The name under which the journal of a run with programs must have recorded the run.
    journal_name: String,
    /// A sentence for each thing that has changed since the original run, such as the build or the scenario.
    pub differences: Vec<String>,
}

/// Whether a command-line argument names an existing run, by its token or its folder, rather than a scenario.
pub(crate) fn is_run(name: &Path) -> bool {
    name.to_string_lossy().starts_with(PREFIX) || name.join("result.json").is_file()
}

/// The result in a run's folder. An unreadable one is reported later, by the code that needs it.
fn read_stored(folder: &Path) -> Option<StoredResult> {
    let file = folder.join("result.json");
    report::read_result(&file, &folder::read(&file).ok()?).ok()
}

impl Subject {
    /// Finds the run. A seed or options that are given along with a stored run must match that run.
    pub fn find(arguments: &SubjectArguments) -> Result<Self, SubjectError> {
        let SubjectArguments { run, seed, sets, plant, .. } = arguments.clone();
        let name = run.display().to_string();
        if !is_run(&run) {
            let Some(seed) = seed else { return Err(SubjectError::NoSeed { name }) };
            let plan = load_any(&run, &sets).map_err(SubjectError::Scenario)?.scenario.derive(seed);
            return Ok(Self {
                path: name,
                seed,
                sets,
                plant,
                plan,
                trace: None,
                folder: None,
                stored: None,
                journal_name: String::new(),
                differences: Vec::new(),
            });
        }

        let folder = (!name.starts_with(PREFIX)).then_some(run);
        let stored = folder.as_deref().and_then(read_stored);
        if stored.as_ref().is_some_and(|result| result.real().is_some()) {
            return Err(SubjectError::Real { name });
        }
        let text = match &folder {
            Some(folder) => folder::read(&folder.join("token.txt")).map_err(SubjectError::NoToken)?,
            None => name,
        };
        let token = Token::read(&text)?;

        if let Some(given) = seed
            && given != token.seed
        {
            return Err(SubjectError::OtherSeed { own: token.seed, given });
        }

        // Another broker must be named again, so its options may be given without the others.
        let (brokers, others): (Vec<String>, Vec<String>) = sets.into_iter().partition(|set| is_broker_set(set));
        let stored_others = Vec::from_iter(token.sets.iter().filter(|set| !is_broker_set(set)).cloned());
        let given = command_options(&others, plant.as_deref());
        if !given.is_empty() && given != command_options(&stored_others, token.plant.as_deref()) {
            return Err(SubjectError::OtherOptions { own: token.options(), given });
        }
        Ok(Self { stored, ..Self::of_token(token, folder, &brokers)? })
    }

    /// `brokers` has the `--set` options of the command line that name a broker.
    fn of_token(token: Token, folder: Option<PathBuf>, brokers: &[String]) -> Result<Self, SubjectError> {
        if token.has_programs && folder.is_none() {
            return Err(SubjectError::NeedsFolder);
        }

        let Token { path, seed, mut sets, plant, .. } = token;
        let file = folder.as_ref().map_or_else(|| PathBuf::from(&path), |it| it.join("scenario.resolved.toml"));
        let reading = match folder {
            Some(_) => load_stored(&file, brokers),
            None => load_of_token(&file, &sets, brokers),
        };
        let plan = reading.map_err(SubjectError::Scenario)?.scenario.derive(seed);
        if !brokers.iter().all(|broker| sets.contains(broker)) {
            sets.extend_from_slice(brokers);
        }

        let mut differences = Vec::new();
        let old_build = &token.build;
        let this_build = build();
        let this_build = build_name(&this_build);
        if this_build != *old_build {
            differences
                .push(format!("the build differs: the run was recorded by {old_build}, but this is {this_build}"));
        }

        // This build may write the same plan with other keys than the build that stored it, so an unchanged file counts
        // as the same plan.
        let old_hash = &token.plan;
        let new_hash = digest(&plan.resolved());
        let is_file_unchanged = folder.is_some() && digest(&folder::read(&file)?) == *old_hash;
        if !is_file_unchanged && new_hash != *old_hash {
            let file = file.display();
            differences.push(format!(
                "the scenario differs: the stored run has the plan hash {old_hash}, but {file} now gives {new_hash}"
            ));
        }

        let journal_name = run_name(&token.build, seed, &token.plan);
        Ok(Self {
            path,
            seed,
            sets,
            plant,
            plan,
            trace: Some(token.trace),
            folder,
            stored: None,
            journal_name,
            differences,
        })
    }

    /// Finds the run, and activates its injected bug in this process. Unless `force` is set, fails if the build or the
    /// scenario has changed since the original run.
    pub(crate) fn find_for_rerun(arguments: &SubjectArguments, force: bool) -> Result<Self, SubjectError> {
        let subject = Self::find(arguments)?;
        if subject.folder.is_none() && !subject.plan.programs.is_empty() {
            return Err(SubjectError::NeedsFolder);
        }
        if let Some(journal) = subject.journal() {
            journal.check(&subject.journal_name)?;
        }
        if !force && !subject.differences.is_empty() {
            return Err(SubjectError::Differs { differences: subject.differences });
        }
        if let Some(plant) = &subject.plant {
            injected_bugs::choose_plant(plant)?;
        }
        Ok(subject)
    }

    /// The recording of the user's programs, which replaces them when the run is repeated. `None` without programs.
    pub fn journal(&self) -> Option<Journal> {
        if self.plan.programs.is_empty() {
            return None;
        }
        self.folder.as_deref().map(Journal::in_folder)
    }

    /// Where a repetition can stop that must have all events up to a time. `None` if it must be complete, because only
    /// the final trace hash is known.
    pub fn stop_after(&self, at_ns: u64) -> Option<Checkpoint> {
        let (Some(folder), Some(_)) = (&self.folder, &self.stored) else { return None };
        checkpoints::first_after(&checkpoints::read(&folder::read(&folder.join(checkpoints::FILE)).ok()?), at_ns)
    }

    /// Repeats the run in this process. `recording` says which events are kept.
    pub fn play(&self, recording: impl Into<RecordingOptions>) -> Result<RecordedRun, PlayError> {
        self.rerun(recording.into(), false)
    }

    /// Repeats the run in this process, and also records a transcript of its messages and log lines.
    pub fn transcribe(&self, recording: impl Into<RecordingOptions>) -> Result<RecordedRun, PlayError> {
        self.rerun(recording.into(), true)
    }

    fn rerun(&self, recording: RecordingOptions, transcribes: bool) -> Result<RecordedRun, PlayError> {
        let options = simulation_options(&self.path, &self.sets, self.seed);
        let recording = RecordingOptions { in_parallel: Some(in_parallel), ..recording };
        RecordedRun::again(&self.plan, options, self.journal().as_ref(), recording, transcribes)
    }

    /// Describes the mismatch if the repeated run has a different trace hash than the original run.
    pub(crate) fn describe_trace_mismatch(&self, played: &RecordedRun) -> Option<String> {
        let now = &played.result.identity.trace_hash[..8];
        let difference = match played.stop {
            Some(_) if played.has_reached_stop() => return None,
            Some(stop) => format!(" before {}", exact_time(stop.at)),
            None => format!(": expected {}, got {now}", self.trace.as_ref().filter(|before| *before != now)?),
        };

        let mut lines = vec![format!("the trace differs{difference}; the original run was not reproduced")];
        lines.extend(self.differences.iter().cloned());
        if let Some(broker) = played.result.identity.traced() {
            lines.extend(broker.describe_differences(self.stored_traced_broker()));
        }
        Some(lines.join("\n  "))
    }

    /// What the nodes of the original run ran. `None` without its folder.
    fn stored_traced_broker(&self) -> Option<&TracedBroker> {
        self.stored.as_ref()?.usage.as_ref()?.whose.as_ref()?.traced.as_ref()
    }

    /// The command-line arguments that name this run for commands such as `simctl replay`.
    pub fn words(&self) -> String {
        match &self.folder {
            Some(folder) => shell_word(&folder.display().to_string()) + &named_brokers::options_of(&self.plan),
            None => self.scenario_words(),
        }
    }

    /// The arguments of `simctl run` for the run.
    pub(crate) fn scenario_words(&self) -> String {
        format!("{} --seed {}{}", shell_word(&self.path), self.seed, command_options(&self.sets, self.plant.as_deref()))
    }
}
