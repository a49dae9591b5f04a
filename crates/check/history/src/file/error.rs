//! Why a file is not a history.

/// Why a history could not be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The bytes could not be read.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// A line does not have the format.
    #[error("line {line}, column {column}: {problem}")]
    #[non_exhaustive]
    Invalid {
        /// From 1.
        line: u64,
        /// In characters, from 1.
        column: usize,
        /// What is wrong, and what may have been meant.
        problem: String,
    },
}

impl ReadError {
    pub(super) fn in_line(line: u64, problem: impl Into<String>) -> Self {
        Self::Invalid { line, column: 1, problem: problem.into() }
    }
}

/// A user's word in a message: short, and without control characters.
pub fn quoted(word: &str) -> String {
    const SHOWN: usize = 60;
    let short: String = word.chars().take(SHOWN).map(|letter| if letter.is_control() { '?' } else { letter }).collect();
    format!("`{short}{}`", if word.chars().nth(SHOWN).is_some() { "…" } else { "" })
}

/// The known word that is most like this one, or else the first of them all.
pub fn suggestion<'a>(word: &str, known: impl Iterator<Item = &'a str> + Clone) -> String {
    const LISTED: usize = 40;
    let word: String = word.chars().take(256).collect();
    match problem::most_like(&word, known.clone(), 0.8, |word| word.to_lowercase().replace(['_', '-'], "")) {
        Some(like) => format!("did you mean {}?", quoted(like)),
        None if known.clone().next().is_none() => "none has been declared yet".to_owned(),
        None => format!("expected one of {}", known.take(LISTED).map(quoted).collect::<Vec<_>>().join(", ")),
    }
}
