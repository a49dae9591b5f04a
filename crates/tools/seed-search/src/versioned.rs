//! JSON files that carry the version of their format as `schema_version`, so that one build can read what another
//! has written. A file without the key has the first version.

use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FIRST_VERSION: u32 = 1;

/// Why such a file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    #[error("{} is damaged: {cause}", file.display())]
    Damaged { file: PathBuf, cause: serde_json::Error },
    #[error(
        "{} has schema_version {version}, and this build reads up to {newest}; use the simctl that wrote it, or a \
         later one",
        file.display()
    )]
    LaterVersion { file: PathBuf, version: u32, newest: u32 },
}

/// The keys of `content`, which is a struct, after `schema_version`.
pub fn to_json(content: &impl Serialize, version: u32) -> serde_json::Result<Vec<u8>> {
    #[derive(Serialize)]
    struct Versioned<'a, T> {
        schema_version: u32,
        #[serde(flatten)]
        content: &'a T,
    }
    serde_json::to_vec(&Versioned { schema_version: version, content })
}

/// Reads the `text` of a file whose version is at most `newest`. `file` only names it in errors.
pub fn from_json<T: DeserializeOwned>(file: &Path, text: &str, newest: u32) -> Result<T, FormatError> {
    #[derive(Deserialize)]
    #[serde(expecting = "an object")]
    struct Version {
        schema_version: Option<u32>,
    }
    let damaged = |cause| FormatError::Damaged { file: file.to_owned(), cause };
    // The version is read first, because a later one may have other keys.
    let Version { schema_version } = serde_json::from_str(text).map_err(damaged)?;
    let version = schema_version.unwrap_or(FIRST_VERSION);
    if version > newest {
        return Err(FormatError::LaterVersion { file: file.to_owned(), version, newest });
    }
    serde_json::from_str(text).map_err(damaged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
    struct Counts {
        acked: u64,
    }

    fn read(text: &str) -> Result<Counts, FormatError> {
        from_json(Path::new("shard.json"), text, 1)
    }

    #[test]
    fn a_file_reads_back_with_its_version_and_without_one() {
        let text = String::from_utf8(to_json(&Counts { acked: 7 }, 1).unwrap()).unwrap();
        assert_eq!(text, r#"{"schema_version":1,"acked":7}"#);
        assert_eq!(read(&text).unwrap(), Counts { acked: 7 });
        assert_eq!(read(r#"{"acked":7}"#).unwrap(), Counts { acked: 7 });
    }

    #[test]
    fn a_later_version_is_not_called_damaged() {
        assert_eq!(
            read(r#"{"schema_version":2,"acked":[7]}"#).unwrap_err().to_string(),
            "shard.json has schema_version 2, and this build reads up to 1; use the simctl that wrote it, or a \
             later one"
        );
    }

    #[test]
    fn what_cannot_be_read_is_an_error() {
        for text in ["", "{}", r#"{"acked":7"#, r#"{"schema_version":"1","acked":7}"#] {
            assert!(matches!(read(text), Err(FormatError::Damaged { .. })), "{text}");
        }
    }
}
