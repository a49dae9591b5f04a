//! The entries of a file of known failures, and the runs that each covers.

use std::fmt;
use std::path::{Path, PathBuf};

use chrono::NaiveDate;
use report::rules;
use report::{Fingerprint, Mark};
use sim::catalog::{NamedRule, Tag};

use super::ceiling::MaxFailureRate;
use crate::sweep::record::Record;

/// The most entries of a file.
pub(super) const ENTRIES_MAX: usize = 20;
/// The most days from today to the last day of an entry.
pub(super) const DAYS_MAX: u64 = 30;

/// Whether a path is named like a file of known failures, `NAME.known.toml`, or like the folder of its plans,
/// `NAME.known`.
pub fn is_known_path(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name.to_string_lossy().to_lowercase().trim_end_matches(".toml").ends_with(".known"))
}

/// What an entry is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Scope {
    Fingerprint(Fingerprint),
    /// All rules of the check with this slug.
    Check(String),
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fingerprint(fingerprint) => fingerprint.fmt(f),
            Self::Check(slug) => f.write_str(slug),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub scope: Scope,
    /// A scenario that reproduces the failure with `seed`.
    pub plan: PathBuf,
    pub seed: u64,
    /// What is known.
    pub about: String,
    pub ceiling: MaxFailureRate,
    /// The last day on which it holds.
    pub until: NaiveDate,
}

/// A file of known failures, as it holds on one day.
#[derive(Clone, Debug)]
pub struct KnownFailures {
    /// `None` if the sweep has no such file.
    pub file: Option<PathBuf>,
    pub today: NaiveDate,
    pub entries: Vec<Entry>,
}

/// How a run that did not pass counts.
pub struct FailureStatus {
    pub fingerprint: Fingerprint,
    /// The index of the entry that covers it.
    pub entry: Option<usize>,
}

impl KnownFailures {
    pub const fn none(today: NaiveDate) -> Self {
        Self { file: None, today, entries: Vec::new() }
    }

    /// An entry of the fingerprint comes before one of its whole check.
    pub(super) fn entry_of(&self, fingerprint: &Fingerprint) -> Option<usize> {
        if why_never_known(fingerprint).is_some() {
            return None;
        }
        let position = |scope: Scope| self.entries.iter().position(|entry| entry.scope == scope);
        let check = NamedRule::find(&fingerprint.rule)?.check();
        position(Scope::Fingerprint(fingerprint.clone())).or_else(|| position(Scope::Check(check.to_owned())))
    }

    /// `None` if the run has passed. If a known failure is followed by a failure that no entry may cover, the run
    /// counts as that failure. The same holds for an SLO or a doubt without an entry, since these follow from no step.
    pub fn standing(&self, record: &Record) -> Option<FailureStatus> {
        let fingerprint = record.fingerprint()?;
        let entry = self.entry_of(&fingerprint);
        if entry.is_some() {
            for later in record.fingerprints() {
                if why_never_known(later).is_some() {
                    return Some(FailureStatus { fingerprint: later.clone(), entry: None });
                }
            }
            let slos = record.fingerprints().filter(|it| it.rule == rules::MISSED.name);
            for other in slos.chain(record.line.iter().flat_map(|line| &line.doubts)) {
                if self.entry_of(other).is_none() {
                    return Some(FailureStatus { fingerprint: other.clone(), entry: None });
                }
            }
        }
        Some(FailureStatus { fingerprint, entry })
    }

    pub(super) fn has_expired(&self, entry: &Entry) -> bool {
        entry.until < self.today
    }
}

/// What the failure is, if no entry may cover it.
pub(super) fn why_never_known(fingerprint: &Fingerprint) -> Option<&'static str> {
    // Stored fingerprints use `CHECK/unnamed` for any rule that their release could not identify.
    match NamedRule::find(&fingerprint.rule).filter(|rule| !rule.name.ends_with("/unnamed")) {
        None => Some("a violation of an unnamed rule"),
        Some(rule) if rule.name == rules::PANIC.name => Some("a panic"),
        Some(rule) if rule.check() == "run" => Some("a run without a reliable result"),
        Some(rule) if rule.has_tag(Tag::DataLoss) && fingerprint.mark != Some(Mark::LossEvent) => {
            Some("a lost, changed or invented record without a permitted data-loss event")
        }
        Some(_) => None,
    }
}

/// The highest ceiling that an entry may have.
pub(super) fn highest_ceiling(scope: &Scope) -> MaxFailureRate {
    match scope {
        Scope::Fingerprint(it) if NamedRule::find(&it.rule).is_some_and(NamedRule::is_of_user) => {
            MaxFailureRate::OF_USER
        }
        _ => MaxFailureRate::OF_CLUSTER,
    }
}
