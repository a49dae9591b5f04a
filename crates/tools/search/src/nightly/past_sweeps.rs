//! Sorts the runs of a nightly sweep that did not pass by their fingerprints, and says whether the nightly sweep is
//! green.

use collections::{SortedMap, StableSort};
use report::Fingerprint;

use super::known::{Entry, FailureStatus, KnownFailures, Scope};
use super::trend::{PastSweep, Trend};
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
    Known,
    /// It has an entry or came in the nightly sweep before, and has no run now.
    Gone,
}

impl Status {
    pub const ALL: [Self; 5] = [Self::New, Self::Above, Self::Expired, Self::Known, Self::Gone];

    pub const fn word(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Above => "above",
            Self::Expired => "expired",
            Self::Known => "known",
            Self::Gone => "gone",
        }
    }

    pub fn is_red(self) -> bool {
        self < Self::Known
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
}

impl<'a> FailureGroup<'a> {
    pub(super) const fn fingerprint(&self) -> Option<&Fingerprint> {
        match &self.scope {
            Scope::Fingerprint(fingerprint) => Some(fingerprint),
            Scope::Check(_) => None,
        }
    }

    /// The run with the fewest faults before its first violation.
    pub fn simplest(&self) -> Option<Member<'a>> {
        self.members.iter().copied().min_by_key(|member| member.faults().count())
    }

    /// The run to shrink, if the failure makes the nightly sweep red and is the first violation of that run.
    pub fn to_shrink(&self) -> Option<Member<'a>> {
        let member = self.simplest()?;
        let is_first = member.record.fingerprints().next() == self.fingerprint();
        (self.status.is_red() && is_first).then_some(member)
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
    /// In the order of their status. New ones are in the order of their causes.
    pub alarms: Vec<FailureGroup<'a>>,
    pub runs: usize,
    /// Whether no run is missing, and the canary has not been silent.
    pub is_whole: bool,
    /// This nightly sweep is its last.
    pub trend: Trend,
}

impl<'a> NightlySweep<'a> {
    /// `parts` are sorted, and there is at least one. `lacks_parts`: whether the sweep should have more.
    pub fn of(known: &'a KnownFailures, parts: &'a [Part], lacks_parts: bool, trend: Trend) -> Self {
        let mut by_fingerprint: SortedMap<Fingerprint, Vec<Member<'a>>> = SortedMap::new();
        let mut by_entry = vec![vec![0; parts.len()]; known.entries.len()];
        for (index, part) in parts.iter().enumerate() {
            for record in &part.records {
                let Some(FailureStatus { fingerprint, entry }) = known.standing(record) else { continue };
                by_fingerprint.entry(fingerprint).or_default().push(Member { part, record });
                if let Some(entry) = entry {
                    by_entry[entry][index] += 1;
                }
            }
        }
        let runs = parts.iter().map(|part| part.records.len()).sum();
        let is_whole = runs > 0 && !lacks_parts && parts.iter().all(|part| part.gaps().is_empty());
        let mut nightly = Self { known, alarms: Vec::new(), runs, is_whole, trend };
        let shares: Vec<Share<'a>> =
            known.entries.iter().zip(&by_entry).map(|(it, runs)| share(it, parts, runs)).collect();
        let counts = by_fingerprint.iter().map(|(fingerprint, members)| (fingerprint.clone(), members.len())).collect();
        for (fingerprint, members) in by_fingerprint {
            let entry = known.entry_of(&fingerprint).map(|index| (&known.entries[index], shares[index]));
            nightly.add(Scope::Fingerprint(fingerprint), members, entry);
        }
        for (entry, share) in known.entries.iter().zip(shares).filter(|(_, share)| share.runs == 0) {
            nightly.add(entry.scope.clone(), Vec::new(), Some((entry, share)));
        }
        nightly.add_to_trend(parts, counts);
        nightly.alarms.stable_sort_by_key(|failure| (failure.status, std::cmp::Reverse(failure.members.len())));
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
        self.alarms.push(FailureGroup { status, scope, members, entry, cause: 0, shrunk: None });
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

    /// The entry by which a run that did not pass leaves the nightly sweep green.
    pub fn entry_of(&self, record: &Record) -> Option<&'a Entry> {
        let FailureStatus { fingerprint, .. } = self.known.standing(record)?;
        let failure = self.alarms.iter().find(|failure| failure.fingerprint() == Some(&fingerprint))?;
        if failure.status == Status::Known { failure.entry.map(|(entry, _)| entry) } else { None }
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
