//! A fingerprint identifies a kind of failure across seeds and builds. Its text is `RULE`, `RULE+MARK` or `RULE:
//! DETAIL`.

use std::fmt;

use history_checks::Rule;
use serde::{Deserialize, Serialize};

/// The folders of crates in earlier releases, each with its present name. Stored fingerprints of panics have them.
const RENAMED_CRATES: [(&str, &str); 5] = [
    ("audit", "cluster-checks"),
    ("check", "history-checks"),
    ("computer", "local-machine"),
    ("player", "scenario-runner"),
    ("search", "seed-search"),
];

/// An earlier event that affected the partition, group or host of a violation. If several apply, the first variant
/// wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mark {
    /// Committed records were lost in a way that the scenario permits, such as an unclean leader election.
    LossEvent,
    /// A disk fault corrupted a file.
    Damaged,
    /// A second process ran with the same node id.
    Twinned,
}

impl Mark {
    pub const ALL: [Self; 3] = [Self::LossEvent, Self::Damaged, Self::Twinned];

    /// The mark's name in the text of a fingerprint.
    pub const fn word(self) -> &'static str {
        match self {
            Self::LossEvent => "border",
            Self::Damaged => "damaged",
            Self::Twinned => "twinned",
        }
    }
}

/// Identifies a kind of failure. It is serialized as its text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Fingerprint {
    /// The name of a [`Rule`].
    pub rule: String,
    pub mark: Option<Mark>,
    /// Distinguishes failures with the same rule, such as panics with different messages. It may be empty.
    pub detail: String,
}

impl Fingerprint {
    pub fn of_rule(rule: &Rule) -> Self {
        Self::with_detail(rule, "")
    }

    pub fn with_detail(rule: &Rule, detail: &str) -> Self {
        Self::named(rule.name, detail)
    }

    fn named(rule: &str, detail: &str) -> Self {
        Self { rule: rule.to_owned(), mark: None, detail: detail.trim().to_owned() }
    }

    /// Whether the two differ at most in their marks.
    pub fn is_like(&self, other: &Self) -> bool {
        self.rule == other.rule && self.detail == other.detail
    }

    /// Whether both are panics with the same message in the same crate. In two different builds that is probably the
    /// same panic, even if the source file or the crate's folder has moved.
    pub fn is_same_panic(&self, other: &Self) -> bool {
        self.rule == other.rule && self.crate_and_message().is_some_and(|own| Some(own) == other.crate_and_message())
    }

    /// The detail of a panic has the form `FOLDERS/CRATE/src/FILE.rs: MESSAGE`.
    fn crate_and_message(&self) -> Option<(&str, &str)> {
        let (file, message) = self.detail.split_once(".rs: ")?;
        let (folder, _) = file.split_once("/src/")?;
        let name = folder.rsplit('/').next()?;
        let renamed = RENAMED_CRATES.iter().find(|(former, _)| *former == name);
        Some((renamed.map_or(name, |(_, present)| present), message))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.rule)?;
        if let Some(mark) = self.mark {
            write!(f, "+{}", mark.word())?;
        }
        if !self.detail.is_empty() {
            write!(f, ": {}", self.detail)?;
        }
        Ok(())
    }
}

impl From<String> for Fingerprint {
    /// Parses the text of a fingerprint. A mark that this build does not know remains part of the rule name.
    fn from(text: String) -> Self {
        let (head, detail) = text.split_once(": ").unwrap_or((&text, ""));
        if let Some((rule, word)) = head.split_once('+')
            && let Some(mark) = Mark::ALL.into_iter().find(|mark| mark.word() == word)
        {
            return Self { mark: Some(mark), ..Self::named(rule, detail) };
        }
        Self::named(head, detail)
    }
}

impl From<Fingerprint> for String {
    fn from(fingerprint: Fingerprint) -> Self {
        fingerprint.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_reads_back_from_its_text() {
        for text in ["a/b", "a/b+border", "a/b+other", "crash/panic: x.rs: assertion failed: a+border"] {
            assert_eq!(Fingerprint::from(text.to_owned()).to_string(), text);
        }
        let marked = Fingerprint::from("a/b+twinned".to_owned());
        assert_eq!((marked.rule.as_str(), marked.mark), ("a/b", Some(Mark::Twinned)));
    }
}
