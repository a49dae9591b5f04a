//! The description of an injected bug.

/// A historical bug that can be injected. `simctl list --plants` lists the names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Plant {
    /// The switch, as typed after `--plant`.
    pub name: &'static str,
    /// The source of the bug: a KIP, a JIRA number or another project.
    pub source: &'static str,
    /// What goes wrong, in one sentence.
    pub about: &'static str,
}
