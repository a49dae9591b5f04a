//! Reads a TOML file with a user's commands. No message shows a line of it, since it may have secrets.

use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use problem::{DecodeError, Decoded, NOT_UTF8, SAVE_AS_UTF8};
use scenario::{Problems, Source, code};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// How long a command may take unless the file says otherwise.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// A larger file is none of commands.
const SIZE_MAX: u64 = 1 << 20;

/// Why a file of commands cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CommandFileError {
    #[error("failed to read {path}: {error}")]
    Read { path: String, error: io::Error },
    #[error("failed to read {path}: it does not exist\n  A broker is `apache-kafka`, a Kafka folder or a broker file.")]
    NoBroker { path: String },
    #[error("{path} is larger than 1MiB, the limit for a command file")]
    TooLarge { path: String },
    #[error("{path}: {error}")]
    Decode { path: String, error: DecodeError },
    /// Each mistake begins with its place.
    #[error("{}", mistakes.join("\n       "))]
    Invalid { mistakes: Vec<String> },
}

#[derive(Debug, thiserror::Error)]
#[error("`timeout` must be a duration, like \"2min\"")]
pub struct BadTimeout;

pub fn read(path: &Path) -> Result<Source, CommandFileError> {
    let name = path.display().to_string();
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(SIZE_MAX).read_to_end(&mut bytes));
    match read {
        Err(error) => return Err(CommandFileError::Read { path: name, error }),
        Ok(size) if size as u64 == SIZE_MAX => return Err(CommandFileError::TooLarge { path: name }),
        Ok(_) => {}
    }

    let mut decoded =
        problem::decode_text(&bytes).map_err(|error| CommandFileError::Decode { path: name.clone(), error })?;
    // A shell takes a carriage return for a part of a word.
    decoded.text = decoded.text.replace("\r\n", "\n");
    let source = Source { path: name, sets_from: decoded.text.len(), text: decoded.text.clone() };

    if decoded.has_malformed_bytes {
        parse(&source, |table, problems| reject_malformed_entries(table, &decoded, problems))?;
    }
    Ok(source)
}

/// Reports each key and value that is not valid UTF-8. Comments do not matter.
fn reject_malformed_entries(table: &DeTable<'_>, decoded: &Decoded, problems: &mut Problems) {
    for (key, value) in table {
        reject_malformed_text(key.get_ref(), key.span(), decoded, problems);
        reject_malformed_value(value, decoded, problems);
    }
}

fn reject_malformed_value(value: &Spanned<DeValue<'_>>, decoded: &Decoded, problems: &mut Problems) {
    match value.get_ref() {
        DeValue::String(text) => reject_malformed_text(text, value.span(), decoded, problems),
        DeValue::Array(items) => {
            for item in items {
                reject_malformed_value(item, decoded, problems);
            }
        }
        DeValue::Table(table) => reject_malformed_entries(table, decoded, problems),
        _ => {}
    }
}

fn reject_malformed_text(text: &str, span: Range<usize>, decoded: &Decoded, problems: &mut Problems) {
    if decoded.is_malformed(text) {
        problems.error(code::NOT_UTF8, span, format!("{NOT_UTF8}; {SAVE_AS_UTF8}"));
    }
}

/// Gives the top table to `interpret`, which notes its mistakes.
pub fn parse<T>(
    source: &Source,
    interpret: impl FnOnce(&DeTable<'_>, &mut Problems) -> T,
) -> Result<T, CommandFileError> {
    let mut problems = Problems::default();
    match DeTable::parse(&source.text) {
        Ok(table) => {
            let value = interpret(table.get_ref(), &mut problems);
            if !problems.has_errors() {
                return Ok(value);
            }
        }
        Err(error) => _ = problems.error(code::SYNTAX, error.span().unwrap_or(0..0), error.message()),
    }
    problems.sort();
    let mut mistakes = Vec::new();
    for problem in &problems.list {
        let (line, column) = source.line_and_column(problem.place.as_ref().map_or(0, |place| place.start()));
        mistakes.push(format!("{}:{line}:{column}: {}", source.path, problem.title));
    }
    Err(CommandFileError::Invalid { mistakes })
}

/// The value of the key `timeout`.
pub fn timeout(value: &DeValue<'_>) -> Result<Duration, BadTimeout> {
    match value.as_str().map(scenario::units::duration) {
        Some(Ok(nanos @ 1..)) => Ok(Duration::from_nanos(nanos)),
        _ => Err(BadTimeout),
    }
}
