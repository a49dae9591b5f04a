//! Reads `result.json`. A missing or malformed value is an error. Keys that this release does not know are ignored.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::result::identity::SCHEMA_VERSION;
use crate::stored::result::StoredResult;

/// Why a stored result cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The text is not valid JSON, or a top-level key is missing.
    #[error("{} is damaged: {cause}", file.display())]
    Damaged { file: PathBuf, cause: serde_json::Error },
    /// A nested value is malformed. `place` is its path, such as `measured.phases[0].latency`.
    #[error("{} is damaged: {place}: {cause}", file.display())]
    DamagedAt { file: PathBuf, place: String, cause: serde_json::Error },
    #[error("{} has schema_version {version}, and this release reads {SCHEMA_VERSION}", file.display())]
    UnknownVersion { file: PathBuf, version: u32 },
}

/// Parses the `text` of a `result.json` of this or an earlier release. `file` is used only in error messages.
pub fn read_result(file: &Path, text: &str) -> Result<StoredResult, ReadError> {
    #[derive(Deserialize)]
    #[serde(expecting = "the result of a run")]
    struct Version {
        schema_version: u32,
    }

    // Skip a byte order mark. Read the version first, because the other keys may differ in another version.
    let text = text.trim_start_matches('\u{feff}');
    let Version { schema_version: version } = parse(file, text)?;
    if version != SCHEMA_VERSION {
        return Err(ReadError::UnknownVersion { file: file.to_owned(), version });
    }

    let mut result: StoredResult = parse(file, text)?;
    if let Some(delivery) = result.usage.as_ref().and_then(|usage| usage.delivery.as_ref()) {
        delivery.complete_rows(&mut result.measured);
    }
    Ok(result)
}

fn parse<T: DeserializeOwned>(file: &Path, text: &str) -> Result<T, ReadError> {
    let file = file.to_owned();
    let mut deserializer = serde_json::Deserializer::from_str(text);
    match serde_path_to_error::deserialize(&mut deserializer) {
        Ok(value) => match deserializer.end() {
            Ok(()) => Ok(value),
            Err(cause) => Err(ReadError::Damaged { file, cause }),
        },
        Err(error) if error.inner().is_data() && error.path().iter().next().is_some() => {
            Err(ReadError::DamagedAt { file, place: error.path().to_string(), cause: error.into_inner() })
        }
        Err(error) => Err(ReadError::Damaged { file, cause: error.into_inner() }),
    }
}
