//! Sorts the runs of a nightly sweep that did not pass by their fingerprints, and says whether the nightly sweep is
//! green.

use std::cmp::Reverse;

use collections::{SortedMap, StableSort};
use report::Fingerprint;

use super::known::{Entry, FailureStatus, KnownFailures, Scope};
use super::policy::Policy;
use super::trend::{PastSweep, Recurrence, Trend};
use super::triage::{RedReason, Triage};
use crate::shrink::Shrunk;
use crate::sweep::groups::Member;
use crate::sweep::part::Part;
use crate::sweep::record::Record;
use crate::sweep::totals::worse;
use crate::token::digest;

/// The first three make a nightly sweep red.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Status {
    /// No entry covers it.
    New,
    /// Its entry has more runs than its ceiling allows.
    Above,
    /// Its entry is past its last day.
    Expired,
    /// It has no entry, but is rare and violates no critical rule.
    Suspect,
    Known,
    /// It has an entry or came in the nightly sweep before, and has no run now.
    Gone,
}

impl Status {
    pub const ALL: [Self; 6] = [Self::New, Self::Above, Self::Expired, Self::Suspect, Self::Known, Self::Gone];

    pub const fn word(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Above => "above",
            Self::Expired => "expired",
            Self::Suspect => "suspect",
            Self::Known => "known",
            Self::Gone => "gone",
        }
    }

    pub(crate) fn is_red(self) -> bool {
        self < Self::Suspect
    }
}

/// The runs that an entry covers: in the whole sweep, or in the scenario in which they are too many.
#[derive(Clone, Copy, Debug)]
pub struct Share<'a> {
    pub runs: usize,
    pub of: usize,
    pub allowed: usize,
    /// `None` for the whole sweep.
    pub scenario: Option<&'a str>,
}

/// The runs with one fingerprint, or an entry without runs.
pub struct FailureGroup<'a> {
    pub status: Status,
    pub scope: Scope,
    pub members: Vec<Member<'a>>,
    pub entry: Option<(&'a Entry, Share<'a>)>,
    /// New failures with the same number, from 1 on, probably have one cause. It is 0 for the others.
    pub cause: usize,
    pub shrunk: Option<Shrunk>,
    /// In a sweep with suspects: the run that is red for the most serious reason, with that reason.
    pub red: Option<(Member<'a>, RedReason)>,
    /// Only counted for a suspect.
    pub recurrence: Recurrence,
}

impl<'a> FailureGroup<'a> {
    fn new(status: Status, scope: Scope, members: Vec<Member<'a>>) -> Self {
        let recurrence = Recurrence::default();
        Self { status, scope, members, entry: None, cause: 0, shrunk: None, red: None, recurrence }
    }

    pub(super) const fn fingerprint(&self) -> Option<&Fingerprint> {
        match &self.scope {
            Scope::Fingerprint(fingerprint) => Some(fingerprint),
            Scope::Check(_) => None,
        }
    }

    /// The run that stands for the group. Of equally serious ones it has the fewest faults before its first violation.
    pub fn simplest(&self) -> Option<Member<'a>> {
        match &self.red {
            Some((member, _)) => Some(*member),
            None => self.members.iter().copied().min_by_key(|member| member.faults().count()),
        }
    }

    /// The run to shrink, if the failure is red or a suspect, and is the first violation of that run.
    pub fn to_shrink(&self) -> Option<Member<'a>> {
        let member = self.simplest()?;
        let is_first = member.record.fingerprints().next() == self.fingerprint();
        (self.status <= Status::Suspect && is_first).then_some(member)
    }

    /// Whether it has the rule of the other, or one of its runs breaks that rule too.
    fn leads_to(&self, other: &Self) -> bool {
        let Some(wanted) = other.fingerprint() else { return false };
        let mut all = self.members.iter().flat_map(|member| member.record.fingerprints()).chain(self.fingerprint());
        all.any(|fingerprint| fingerprint.is_like(wanted))
    }
}

pub struct NightlySweep<'a> {
    pub known: &'a KnownFailures,
    pub has_suspects: bool,
    /// In the order of their status. New ones are in the order of their causes, and suspects that recur come first.
    pub alarms: Vec<FailureGroup<'a>>,
    pub runs: usize,
    /// Whether no run is missing, and the canary has not been silent.
    pub is_whole: bool,
    /// This nightly sweep is its last.
    pub trend: Trend,
}

impl<'a> NightlySweep<'a> {
    /// `parts` are sorted, and there is at least one. `lacks_parts`: whether the sweep should have more.
    pub fn of(policy: &'a Policy, parts: &'a [Part], lacks_parts: bool, trend: Trend) -> Self {
        let Policy { known, has_suspects } = policy;
        let triage = has_suspects.then(|| Triage::of_results(known, parts));
        let mut by_fingerprint: SortedMap<Fingerprint, Vec<Member<'a>>> = SortedMap::new();
        let mut by_entry = vec![vec![0; parts.len()]; known.entries.len()];
        for (index, part) in parts.iter().enumerate() {
            for record in &part.records {
                let run = Member { part, record };
                let standing = triage.as_ref().map_or_else(|| known.standing(record), |triage| triage.standing(run));
                let Some(FailureStatus { fingerprint, entry }) = standing else { continue };
                by_fingerprint.entry(fingerprint).or_default().push(run);
                if let Some(entry) = entry {
                    by_entry[entry][index] += 1;
                }
            }
        }

        let runs = parts.iter().map(|part| part.records.len()).sum();
        let is_whole = runs > 0 && !lacks_parts && parts.iter().all(|part| part.gaps().is_empty());
        let mut nightly = Self { known, has_suspects: *has_suspects, alarms: Vec::new(), runs, is_whole, trend };
        let shares: Vec<Share<'a>> =
            known.entries.iter().zip(&by_entry).map(|(it, runs)| share(it, parts, runs)).collect();
        let counts = by_fingerprint.iter().map(|(fingerprint, members)| (fingerprint.clone(), members.len())).collect();
        for (fingerprint, members) in by_fingerprint {
            let entry = known.entry_of(&fingerprint).map(|index| (&known.entries[index], shares[index]));
            match &triage {
                Some(triage) if entry.is_none() => nightly.add_triaged(triage, &fingerprint, members),
                _ => nightly.add(Scope::Fingerprint(fingerprint), members, entry),
            }
        }
        for (entry, share) in known.entries.iter().zip(shares).filter(|(_, share)| share.runs == 0) {
            nightly.add(entry.scope.clone(), Vec::new(), Some((entry, share)));
        }
        nightly.add_to_trend(parts, counts);
        for failure in nightly.alarms.iter_mut().filter(|failure| failure.status == Status::Suspect) {
            failure.recurrence = failure.fingerprint().map(|it| nightly.trend.recurrence(it)).unwrap_or_default();
        }
        nightly.alarms.stable_sort_by_key(|it| (it.status, Reverse((it.recurrence, it.members.len()))));
        nightly.number_causes();
        nightly
    }

    fn add(&mut self, scope: Scope, members: Vec<Member<'a>>, entry: Option<(&'a Entry, Share<'a>)>) {
        let status = match entry {
            Some((entry, _)) if self.known.has_expired(entry) => Status::Expired,
            _ if members.is_empty() => Status::Gone,
            Some((_, share)) if share.runs > share.allowed => Status::Above,
            Some(_) => Status::Known,
            None => Status::New,
        };
        self.alarms.push(FailureGroup { entry, ..FailureGroup::new(status, scope, members) });
    }

    /// Adds the runs of a fingerprint without an entry: the red ones as a new failure, and the others as a suspect.
    fn add_triaged(&mut self, triage: &Triage<'_>, fingerprint: &Fingerprint, members: Vec<Member<'a>>) {
        let mut red = Vec::new();
        let mut suspects = Vec::new();
        for member in members {
            match triage.why_red(member) {
                Some(reason) => red.push((member, reason)),
                None => suspects.push(member),
            }
        }

        let group = |status, members| FailureGroup::new(status, Scope::Fingerprint(fingerprint.clone()), members);
        if !red.is_empty() {
            let members = red.iter().map(|(member, _)| *member).collect();
            let red = red.into_iter().min_by_key(|(member, reason)| (reason.rank(), member.faults().count()));
            self.alarms.push(FailureGroup { red, ..group(Status::New, members) });
        }
        if !suspects.is_empty() {
            self.alarms.push(group(Status::Suspect, suspects));
        }
    }

    /// Also adds the failures without an entry that only the nightly sweep before had.
    fn add_to_trend(&mut self, parts: &[Part], failures: SortedMap<Fingerprint, usize>) {
        let commands: String = parts.iter().map(|part| part.head.order.command()).collect();
        self.trend.add(PastSweep {
            day: self.known.today.to_string(),
            commit: parts[0].head.build.commit.clone(),
            sweep: digest(&commands),
            colour: self.colour().to_owned(),
            runs: self.runs,
            alarms: failures.clone(),
        });
        self.trend.follow_moved_panics();
        let before = self.trend.earlier().last().map(|nightly| nightly.alarms.clone()).unwrap_or_default();
        for fingerprint in before.into_keys() {
            if !failures.contains_key(&fingerprint) && self.known.entry_of(&fingerprint).is_none() {
                self.add(Scope::Fingerprint(fingerprint), Vec::new(), None);
            }
        }
    }

    /// Gives new failures that lead to each other one number. The failure with the most runs has the first.
    fn number_causes(&mut self) {
        let count = self.alarms.partition_point(|failure| failure.status == Status::New);
        let new = &mut self.alarms[..count];
        let mut cause = 0;
        while let Some(first) = new.iter().position(|failure| failure.cause == 0) {
            cause += 1;
            new[first].cause = cause;
            let mut open = vec![first];
            while let Some(one) = open.pop() {
                for other in 0..count {
                    if new[other].cause == 0 && (new[one].leads_to(&new[other]) || new[other].leads_to(&new[one])) {
                        new[other].cause = cause;
                        open.push(other);
                    }
                }
            }
        }
        new.stable_sort_by_key(|failure| failure.cause);
    }

    /// The exit code of the worst that makes the nightly sweep red; 0 if nothing does.
    pub fn worst(&self) -> u8 {
        let mut worst = 0;
        for failure in self.alarms.iter().filter(|failure| failure.status.is_red()) {
            if failure.members.is_empty() {
                worst = worse(worst, 1);
            }
            for member in &failure.members {
                worst = worse(worst, member.record.verdict.exit_code());
            }
        }
        worst
    }

    pub fn colour(&self) -> &'static str {
        if self.worst() != 0 {
            "red"
        } else if self.is_whole {
            "green"
        } else {
            "incomplete"
        }
    }

    /// The known failure or the suspect to which a run belongs.
    pub(crate) fn tolerated_failure(&self, record: &Record) -> Option<&FailureGroup<'a>> {
        let mut tolerated = self.alarms.iter().filter(|failure| !failure.status.is_red());
        tolerated.find(|failure| failure.members.iter().any(|member| std::ptr::eq(member.record, record)))
    }

    /// The number of runs that are suspects.
    pub fn suspect_runs(&self) -> usize {
        self.alarms.iter().filter(|it| it.status == Status::Suspect).map(|it| it.members.len()).sum()
    }

    /// A sentence for each entry that is past its last day.
    pub fn expired(&self) -> Vec<String> {
        let expired = self.known.entries.iter().filter(|entry| self.known.has_expired(entry));
        expired.map(|entry| format!("the known-failure entry for {} expired on {}", entry.scope, entry.until)).collect()
    }
}

/// A ceiling holds for the whole sweep and for each scenario, so that a large one does not hide a small one.
fn share<'a>(entry: &Entry, parts: &'a [Part], counts: &[usize]) -> Share<'a> {
    let share = |runs, of, scenario| Share { runs, of, allowed: entry.ceiling.allowed(of), scenario };
    let whole = share(counts.iter().sum(), parts.iter().map(|part| part.records.len()).sum(), None);
    if whole.runs <= whole.allowed {
        for (part, runs) in parts.iter().zip(counts) {
            let own = share(*runs, part.records.len(), Some(part.head.scenario.as_str()));
            if own.runs > own.allowed {
                return own;
            }
        }
    }
    whole
}
