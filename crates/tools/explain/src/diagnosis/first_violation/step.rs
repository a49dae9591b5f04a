//! A first violation with its reason.

use transcript::Written;

use crate::diagnosis::line::{Class, Line};

/// A step that contradicts what came before it.
pub struct FirstViolation {
    pub line: Line,
    /// A part of a sentence that begins with the host.
    pub why: String,
    /// What it contradicts.
    pub against: Option<Line>,
}

impl FirstViolation {
    pub fn new(line: Line, why: impl Into<String>, against: Option<&Written>) -> Self {
        Self { line, why: why.into(), against: against.map(|record| Line::of_written(record, Class::Pinned)) }
    }
}
