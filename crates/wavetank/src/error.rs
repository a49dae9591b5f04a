//! The errors of this crate.

use std::path::PathBuf;

use history::file::ReadError as HistoryError;
use report::Verdict;

/// Why something could not be done. A run that violates a guarantee is no error: see [`Report`](crate::Report).
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file could not be read or written.
    #[error("{}: {source}", path.display())]
    #[non_exhaustive]
    File {
        /// The file.
        path: PathBuf,
        /// What the operating system said.
        source: std::io::Error,
    },
    /// A scenario has mistakes: the text shows each at its place, as `simctl check` does. Or its programs lack
    /// functions.
    #[error("{0}")]
    Scenario(String),
    /// A text is not a history.
    #[error(transparent)]
    History(#[from] HistoryError),
    /// A node cannot start with these properties. The list has each problem.
    #[error("{}", .0.join("; "))]
    Properties(Vec<String>),
    /// A node could not start, go on, or stop cleanly.
    #[error(transparent)]
    Broker(Box<dyn std::error::Error + Send + Sync>),
    /// Nothing more could happen in the world before the run was over.
    #[error("the run did not end: {0}")]
    Stalled(String),
    /// A command of a test was not carried out, for this reason.
    #[error("{0}")]
    Command(String),
    /// A run violates no guarantee, and no process crashes in it. It may miss an SLO.
    #[error("there is nothing to explain in seed {seed}: it violates no invariant, and no process crashes")]
    #[non_exhaustive]
    NothingToExplain {
        /// The seed of the run.
        seed: u64,
        /// How it went.
        verdict: Verdict,
    },
    /// A run violates no guarantee and misses no SLO, and no process crashes in it.
    #[error("there is nothing to shrink in seed {seed}: it violates no invariant and misses no SLO")]
    #[non_exhaustive]
    NothingToShrink {
        /// The seed of the run.
        seed: u64,
        /// How it went.
        verdict: Verdict,
    },
    /// A run that had failed went another way when it was repeated. Something in it does not follow the seed.
    #[error("seed {seed} did not fail twice in the same way: the run is not deterministic")]
    #[non_exhaustive]
    NotRepeatable {
        /// The seed of the run.
        seed: u64,
    },
}

impl Error {
    pub(crate) fn of_file(path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::File { path: path.into(), source }
    }
}
