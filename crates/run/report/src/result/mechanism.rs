//! A mechanism that turned a fault or a workload into harm. The crate `explain` finds them.

use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MechanismRow {
    /// A stable identifier, such as `isr-wait`.
    pub kind: String,
    /// The settings that govern the mechanism, each as `key` or `key=value`.
    pub settings: Vec<String>,
    pub text: String,
    /// The missed SLOs that the mechanism explains, as they are written in the scenario.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slos: Vec<String>,
}

impl MechanismRow {
    /// The `kind` of the row for missed SLOs whose cause was not observed.
    pub const UNKNOWN: &str = "unknown";

    pub fn new(kind: &str, settings: Vec<String>, text: String) -> Self {
        Self { kind: kind.to_owned(), settings, text, slos: Vec::new() }
    }
}
