//! Which failed runs a nightly sweep tolerates.

use super::known::{FailureStatus, KnownFailures};
use super::triage::Triage;
use crate::sweep::groups::Member;
use crate::sweep::part::Part;

#[derive(Clone, Debug)]
pub struct Policy {
    pub known: KnownFailures,
    /// Whether a rare failure that is not critical is only listed.
    pub has_suspects: bool,
}

impl Policy {
    pub const fn new(known: KnownFailures, has_suspects: bool) -> Self {
        Self { known, has_suspects }
    }
}

/// Counts the tolerated failures of a sweep while it goes on.
pub(crate) struct Allowance<'a> {
    known: &'a KnownFailures,
    /// For each entry how many more runs it may cover.
    left: Vec<usize>,
    triage: Option<Triage<'a>>,
}

impl<'a> Allowance<'a> {
    pub fn new(policy: &'a Policy, parts: &[Part]) -> Self {
        let known = &policy.known;
        let all_runs = parts.iter().map(Part::planned_in_all_shards).sum();
        let mut left = Vec::new();
        for entry in &known.entries {
            left.push(if known.has_expired(entry) { 0 } else { entry.ceiling.allowed(all_runs) });
        }
        Self { known, left, triage: policy.has_suspects.then(|| Triage::of_plan(known, parts)) }
    }

    /// Whether this failed run is tolerated too.
    pub fn take(&mut self, run: Member<'_>) -> bool {
        let standing = match &mut self.triage {
            Some(triage) => {
                triage.add(run);
                triage.standing(run)
            }
            None => self.known.standing(run.record),
        };
        match standing {
            Some(FailureStatus { entry: Some(entry), .. }) if self.left[entry] > 0 => {
                self.left[entry] -= 1;
                true
            }
            Some(FailureStatus { entry: None, .. }) => self.triage.as_ref().is_some_and(|it| it.why_red(run).is_none()),
            _ => false,
        }
    }
}
