//! Reads and writes one line of `faults`: the keys that all faults share, around those of the fault itself.

use std::ops::Range;

use crate::fault::action::{Action, FaultKind};
use crate::fault::details::Details;
use crate::fault::families::Target;
use crate::fault::keys::{KeyWriter, Keys};
use crate::fault::origin::FaultOrigin;
use crate::fault::traits::StopsProcess;
use crate::fault::trigger::{self, Trigger};
use crate::syntax::diagnostic::{Problems, Source, Spanned, Suggest, code};
use crate::syntax::document::{self, Fields, TomlNode, comes_later};
use crate::syntax::toml_text::{list, quoted, table};
use crate::syntax::units::{self, show_duration};

/// The names of the world's vocabulary and the reserved `run`.
fn first_words() -> impl Iterator<Item = &'static str> {
    world::VOCABULARY.iter().map(|word| word.word).chain(["heal", "run"])
}

/// Every fault name, including reserved ones. The columns of a sweep have this order, so new faults come last.
pub fn words() -> impl Iterator<Item = &'static str> {
    let kinds = FaultKind::ALL.iter().map(|kind| kind.word());
    first_words().chain(kinds.filter(|word| first_words().all(|known| known != *word)))
}

/// Whether this version supports a fault name.
pub fn is_here(word: &str) -> bool {
    FaultKind::named(word).is_some()
}

/// One line of `faults`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultLine {
    pub at: Spanned<At>,
    /// `on`: the fault does not strike at that time, but follows an event after it.
    pub on: Option<Trigger>,
    pub action: Action,
    pub details: Details,
    /// The duration in ns. `None` means until the end of the run, or for ever if the fault has no end.
    pub lasts: Option<u64>,
    /// After how many ns a stopped host is started again.
    pub restart_after: Option<u64>,
    /// `within_budget`: the fault is left out if the fault budget (`keep`) or `max_concurrent` forbids it when its
    /// time comes, or if it would hit no host. Lines that a seed draws have this.
    pub within_budget: bool,
    pub origin: FaultOrigin,
    /// The name in SLOs and reports: as given, or the word.
    pub label: String,
    /// The place of the whole line.
    pub span: Range<usize>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum At {
    /// ns after the start of the first phase.
    Absolute(u64),
    /// ns after the start of a phase.
    Phase(String, u64),
}

impl FaultLine {
    /// Whether a seed generated this fault, so that a run may pass although the fault had no effect.
    pub fn is_generated(&self) -> bool {
        self.within_budget && self.origin != FaultOrigin::Written
    }

    /// A fault that stands in no file, and has no further keys.
    pub fn new(at: At, action: Action, label: String) -> Self {
        Self {
            at: Spanned::new(at, 0..0),
            on: None,
            action,
            details: Details::default(),
            lasts: None,
            restart_after: None,
            within_budget: false,
            origin: FaultOrigin::from_label(&label),
            label,
            span: 0..0,
        }
    }

    /// The line as an inline table that reads back to the same fault.
    pub(crate) fn to_toml(&self) -> String {
        let mut out = KeyWriter::default();
        match &self.at.value {
            At::Absolute(at) => out.text("at", show_duration(*at)),
            At::Phase(name, 0) => out.text("at", name),
            At::Phase(name, offset) => out.text("at", format!("{name}+{}", show_duration(*offset))),
        }
        if let Some(trigger) = &self.on {
            trigger.write(&mut out);
        }
        out.plain(self.action.word(), self.action.target_to_toml());

        // Digests are taken of this text, so the order of the keys must not change.
        if let Action::ForceError(_) = self.action {
            self.details.write(&mut out);
            out.0.extend(self.action.keys());
        } else {
            out.0.extend(self.action.keys());
            self.details.write(&mut out);
        }

        out.optional_text("for", self.lasts.map(show_duration));
        out.optional_text("restart_after", self.restart_after.map(show_duration));
        out.optional_plain("generated", (self.origin == FaultOrigin::DeclaredGenerated).then_some(true));
        out.optional_plain("within_budget", self.within_budget.then_some(true));
        out.text("label", &self.label);
        table(&out.assignments())
    }
}

impl Action {
    /// The value of the fault's name: its hosts, its link, or whatever else it acts on.
    pub(crate) fn target_to_toml(&self) -> String {
        match self.at_worst().target() {
            Target::Hosts([host]) if !matches!(self, Self::Process(_) | Self::Security(_)) => {
                quoted(&host.value.to_string())
            }
            Target::Hosts(hosts) => list(hosts.iter().map(|host| quoted(&host.value.to_string()))),
            Target::Link(link) => quoted(&format!("{}{}", self.before_link(), link.value)),
            Target::Nobody => quoted(&self.subject().expect("a fault without hosts has an arm in `Action::subject`")),
        }
    }
}

/// Reads one line of `faults`.
pub fn read(node: &TomlNode, problems: &mut Problems, source: &Source) -> Option<FaultLine> {
    let entries = document::table(node, "faults", problems)?;
    let mut keys = Keys { name: "", fields: Fields::new("a fault", node.span.clone(), entries), problems, source };
    let at = keys.spanned("at", read_at_term);
    let at = keys.require("at", at);
    let on = trigger::read(keys.fields.has(FaultKind::ForceError.word()), &mut keys);
    let label = keys.text("label");
    let within_budget = keys.flag("within_budget");
    let is_generated = keys.flag("generated");

    let spec = find_kind(entries, &keys.fields, keys.problems)?.spec();
    keys.name = spec.kind.word();
    let action = (spec.parse)(&mut keys);
    let details = Details::parse(&mut keys, spec.traits.details, action.as_ref().and_then(Action::messages));

    // An invalid fault takes both keys, so that its error is not followed by a second one.
    let has_duration = action.is_none() || spec.traits.has_duration;
    let restarts = action.is_none() || spec.traits.stops_process != StopsProcess::Never;
    let lasts = if has_duration && !details.for_good { keys.optional("for", units::duration) } else { None };
    let restart_after = if restarts { keys.optional("restart_after", units::duration) } else { None };

    let Keys { name, mut fields, problems, .. } = keys;
    fields.hint("duration", if has_duration { "for" } else { "restart_after" });
    fields.hint("for", "restart_after");
    fields.hint("restart_after", "for");
    fields.title = format!("the fault `{name}`");
    fields.finish(problems);

    let label = label.map_or(name.to_owned(), |label| label.value);
    let origin = if is_generated { FaultOrigin::DeclaredGenerated } else { FaultOrigin::from_label(&label) };
    let span = node.span.clone();
    Some(FaultLine { at: at?, on, action: action?, details, lasts, restart_after, within_budget, origin, label, span })
}

/// Finds the one key of a line that names a fault.
fn find_kind(entries: &[document::Entry], fields: &Fields<'_>, problems: &mut Problems) -> Option<FaultKind> {
    // `pause` is a fault, but also the time that a `roll` waits between two hosts.
    let is_like_roll =
        |key: &str| crate::syntax::diagnostic::closest(key, &["roll"]).is_some() || key.starts_with("roll");
    let waits = units::duration(fields.peek("pause")).is_ok();
    let rolls = entries.iter().any(|entry| entry.key == "roll" || waits && is_like_roll(&entry.key));
    let is_word = |key: &str| (is_here(key) || first_words().any(|word| word == key)) && !(rolls && key == "pause");

    let mut found = entries.iter().filter(|entry| is_word(&entry.key));
    let Some(word) = found.next() else {
        if let Some(entry) = fields.rest(|key| !["for", "restart_after", "pause"].contains(&key)).first() {
            problems
                .error(code::UNKNOWN_WORD, entry.key_span.clone(), format!("unknown fault `{}`", entry.key))
                .suggest(&entry.key, "faults", words().filter(|word| is_here(word)));
            return None;
        }
        problems
            .error(code::MISSING_KEY, fields.span.clone(), "this fault has no type")
            .label("add a key such as kill, cut or pause");
        return None;
    };
    if let Some(second) = found.next() {
        let title = format!("`{}` and `{}` cannot be combined in one fault", word.key, second.key);
        problems
            .error(code::NOT_TOGETHER, second.key_span.clone(), title)
            .label("write each fault as a separate entry");
        return None;
    }

    let kind = FaultKind::named(&word.key);
    if kind.is_none() {
        comes_later(problems, word.key_span.clone(), &format!("the fault `{}`", word.key));
    }
    kind
}

fn read_at_term(text: &str) -> Result<At, units::ParseError> {
    if text.starts_with(|c: char| c.is_ascii_digit()) {
        return units::duration(text).map(At::Absolute);
    }
    let (phase, offset) = match text.split_once('+') {
        Some((phase, rest)) => {
            let offset =
                units::duration(rest.trim()).map_err(|error| error.shifted(text.len() - rest.trim_start().len()))?;
            (phase.trim_end(), offset)
        }
        None => (text.trim(), 0),
    };
    Ok(At::Phase(phase.to_owned(), offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_absolute_or_counts_from_a_phase() {
        assert_eq!(read_at_term("20s"), Ok(At::Absolute(20_000_000_000)));
        assert_eq!(read_at_term("failover"), Ok(At::Phase("failover".into(), 0)));
        assert_eq!(read_at_term("failover + 2s"), Ok(At::Phase("failover".into(), 2_000_000_000)));
        assert_eq!(read_at_term("failover+2x").unwrap_err().at, 10..11);
    }
}
