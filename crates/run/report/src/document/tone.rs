//! The colour of a verdict or of a table's cell.

use serde::Serialize;

/// The pages use the serialized names as CSS classes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    #[default]
    #[serde(rename = "")]
    Plain,
    Good,
    Warn,
    Bad,
    Dim,
}

impl Tone {
    pub(super) fn is_plain(&self) -> bool {
        *self == Self::Plain
    }
}
