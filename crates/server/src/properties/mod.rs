//! Reads properties from a file, with their places.
//!
//! There are two formats: [Java's properties](java), which Kafka reads, and [TOML](table) with the same names as dotted
//! keys. Values may have [`placeholders`].

pub mod java;
pub mod placeholders;
mod property;
pub mod table;

use broker::config::names::{self, Standing};
use problem::secret::{HIDDEN, Secrets, hide, is_secret};

use crate::problems::Problems;

pub(crate) use property::DIRECTORIES;
pub use property::{Backslashes, Property};

/// Reads a file in the format of its extension: `.toml` is TOML, and everything else is Java's format. [`HIDDEN`]
/// takes the place of each secret, so that none can reach a message or a report later.
pub fn read(path: &str, text: &str, source: usize, problems: &mut Problems) -> Vec<Property> {
    let mut properties = read_with_secrets(path, text, source, problems);
    let secrets = Secrets::of(text);
    for property in &mut properties {
        // If a secret of several lines lacks a backslash, its rest is read as a property.
        let is_in_secret = property.name_at.span.as_ref().is_some_and(|span| secrets.within(span).next().is_some());
        let is_rest = is_in_secret && names::of_node(&property.name) == Standing::Unknown;
        if is_rest {
            property.name = HIDDEN.to_owned();
        }
        if is_rest || is_secret(&property.name) {
            property.value = HIDDEN.to_owned();
            property.backslashes = None;
        } else if names::of_node(&property.name) != Standing::Acted && property.value.contains("://") {
            property.value = hide(&property.value);
        }
    }
    properties
}

pub(crate) fn read_with_secrets(path: &str, text: &str, source: usize, problems: &mut Problems) -> Vec<Property> {
    if let Some(kind) = yaml_kind(text) {
        problems
            .error(None, format!("{path} is {kind} in YAML, but a properties file is needed here"))
            .note("only simulated clusters can be read from Docker Compose files and Strimzi resources");
        return Vec::new();
    }

    let toml = path.rsplit_once('.').is_some_and(|(_, extension)| extension.eq_ignore_ascii_case("toml"));
    if toml { table::read(text, source, problems) } else { java::read(text, source, problems) }
}

/// Recognizes the YAML files in which Kafka's settings are often kept. Each of their lines would be a wrong property.
fn yaml_kind(text: &str) -> Option<&'static str> {
    text.lines().find_map(|line| match line.split_once(':')?.0 {
        "services" => Some("a Docker Compose file"),
        "apiVersion" => Some("a Kubernetes or Strimzi resource"),
        "spring" => Some("a Spring configuration"),
        _ => None,
    })
}
