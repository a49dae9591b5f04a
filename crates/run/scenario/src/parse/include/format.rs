//! The formats of the files that a scenario names.

use problem::Decoded;

use super::deployment::is_yaml;
use super::files::Files;
use crate::syntax::diagnostic::{Problems, Source};
use crate::syntax::{document, encoding, yaml};

/// The format of a file, which decides where it may have bytes that are not valid UTF-8.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Toml,
    Yaml,
    Properties,
    /// The properties of a broker, or the YAML of a deployment.
    Cluster,
    Rates,
    /// Records, or their schema.
    Data,
}

impl Format {
    /// Reports the keys and values that contain malformed bytes.
    pub(super) fn check_encoding(self, source: &Source, decoded: &Decoded, files: &dyn Files, problems: &mut Problems) {
        if !decoded.has_malformed_bytes {
            return;
        }

        // The reader of the file reports its syntax errors.
        let ignored = &mut Problems::default();
        match self {
            Self::Toml => encoding::check_toml(&document::parse(source, ignored), decoded, problems),
            Self::Yaml => {
                for document in yaml::parse(&source.text, ignored).unwrap_or_default() {
                    encoding::check_yaml(&document, decoded, problems);
                }
            }
            Self::Properties => {
                for text in files.settings(source, ignored).into_iter().flat_map(|(name, value)| [name, value]) {
                    if decoded.is_malformed(&text.value) {
                        encoding::reject(text.span, problems);
                    }
                }
            }
            Self::Cluster => {
                let format = if is_yaml(source) { Self::Yaml } else { Self::Properties };
                format.check_encoding(source, decoded, files, problems);
            }
            Self::Rates => encoding::check_numbers(decoded, problems),
            Self::Data => encoding::check_data(decoded, problems),
        }
    }
}
