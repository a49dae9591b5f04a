//! What the checks have found of one program.

use collections::SortedMap;
use history::Seconds;
use history_checks::{StoryLine, Violation};
use report::{AffectedInput, ProgramRow};
use wording::counted;

use crate::view::ProgramView;

/// The most inputs that are listed for one check.
const MAX_AFFECTED: usize = 1_000;

use crate::progress::library::is_library_bug;

/// What one check has found.
#[derive(Default)]
pub(crate) struct Entry {
    pub judged: u64,
    affected: usize,
    /// The first one.
    pub violation: Option<Violation>,
    /// Why it had nothing to check.
    pub why_idle: Option<String>,
}

#[derive(Default)]
pub(crate) struct Findings {
    pub row: ProgramRow,
    /// By slug.
    pub entries: SortedMap<&'static str, Entry>,
    /// What keeps the run from passing, although nothing is proved against the program.
    pub obstacles: Vec<String>,
    /// Whether an obstacle is that the cluster could not keep pace with the wall clock.
    pub was_machine_busy: bool,
    /// Whether the cluster has lost its records. Then nothing else is checked.
    pub blames_cluster: bool,
    /// How many of the inputs that the program has finished have no effect yet.
    pub missing_effects: usize,
}

impl Findings {
    pub fn count_checked(&mut self, slug: &'static str, items: usize) {
        self.entries.entry(slug).or_default().judged += items as u64;
    }

    pub fn report(&mut self, slug: &'static str, violation: Violation) {
        match &mut self.entries.entry(slug).or_default().violation {
            Some(first) if is_library_bug(first) && !is_library_bug(&violation) => *first = violation,
            Some(first) => first.count += violation.count,
            none => *none = Some(violation),
        }
    }

    /// Lists one of the inputs that a violation counts.
    pub fn add_affected(&mut self, view: ProgramView<'_>, slug: &'static str, input: String, story: Vec<StoryLine>) {
        let entry = self.entries.entry(slug).or_default();
        if entry.affected == MAX_AFFECTED {
            return;
        }
        entry.affected += 1;

        let mut row = AffectedInput { check: slug.to_owned(), input, ..AffectedInput::default() };
        for line in view.with_incidents(story) {
            row.timeline.push(format!("{}  {:<8}  {}", Seconds(line.at_ns), line.host, line.text));
        }
        self.row.affected.push(row);
    }

    /// Something that the user may expect to be checked was not.
    pub fn unchecked(&mut self, slug: &'static str, why: impl Into<String>) {
        let why = why.into();
        let text = format!("{slug}: {why}");
        if !self.row.unjudged.contains(&text) {
            self.row.unjudged.push(text);
        }
        self.entries.entry(slug).or_default().why_idle.get_or_insert(why);
    }

    /// A guarantee that the scenario makes could not be checked, so the run cannot pass.
    pub fn mark_inconclusive(&mut self, slug: &'static str, why: String) {
        if !self.obstacles.contains(&why) {
            self.obstacles.push(why.clone());
        }
        self.entries.entry(slug).or_default().why_idle.get_or_insert(why);
    }

    /// Notes finished inputs without an effect. Returns whether they are lost, rather than possibly late.
    pub fn confirm_missing(&mut self, view: ProgramView<'_>, slug: &'static str, missing: usize) -> bool {
        self.missing_effects += missing;
        if missing > 0 && view.late_programs.iter().any(|name| name == view.name()) {
            let why = format!("{} was still {} behind; raise `patience`", view.name(), counted(missing, "effect"));
            self.mark_inconclusive(slug, why);
            return false;
        }
        true
    }

    pub fn warn(&mut self, text: String) {
        if !self.row.warnings.contains(&text) {
            self.row.warnings.push(text);
        }
    }

    pub fn count(&mut self, what: &str, number: usize) {
        match self.row.counts.iter_mut().find(|(known, _)| known == what) {
            Some((_, sum)) => *sum += number as u64,
            None if number > 0 => self.row.counts.push((what.to_owned(), number as u64)),
            None => {}
        }
    }

    pub fn is_broken(&self, slug: &str) -> bool {
        self.entries.get(slug).is_some_and(|entry| entry.violation.is_some())
    }
}
