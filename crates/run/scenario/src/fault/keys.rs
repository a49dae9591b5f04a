//! Reads and writes the keys of one fault.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::slice;

use crate::syntax::diagnostic::{Problems, Source, Spanned, code};
use crate::syntax::document::{Fields, TomlValue, read_at, text};
use crate::syntax::term::{self, LinkTerm, NodeTerm};
use crate::syntax::toml_text::quoted;
use crate::syntax::units::{self, ParseError};

/// The keys of one line of `faults`.
///
/// Each method reports an invalid value and returns `None` for it. The schema and the manual list the keys that a
/// parser asks for, so ask for all of them before the first `?`.
pub(super) struct Keys<'a> {
    /// The name of the fault, which is also the key of its target.
    pub name: &'static str,
    pub fields: Fields<'a>,
    pub problems: &'a mut Problems,
    pub source: &'a Source,
}

/// Parses the text of a value, like `units::duration`.
type Parser<T> = fn(&str) -> Result<T, ParseError>;

impl Keys<'_> {
    /// An optional value with its position in the file.
    pub(crate) fn spanned<T>(&mut self, key: &'static str, parse: Parser<T>) -> Option<Spanned<T>> {
        self.fields.read(key, self.problems, self.source, parse)
    }

    pub fn optional<T>(&mut self, key: &'static str, parse: Parser<T>) -> Option<T> {
        Some(self.spanned(key, parse)?.value)
    }

    pub fn required<T>(&mut self, key: &'static str, parse: Parser<T>) -> Option<T> {
        let value = self.optional(key, parse);
        self.require(key, value)
    }

    /// Reports the key as missing if the line does not have it.
    pub fn require<T>(&mut self, key: &str, value: Option<T>) -> Option<T> {
        self.fields.require(key, value, self.problems)
    }

    pub(crate) fn integer<T: TryFrom<i64>>(&mut self, key: &'static str, range: RangeInclusive<i64>) -> Option<T> {
        self.fields.integer(key, range, self.problems)?.value.try_into().ok()
    }

    pub fn choice<T: Copy>(&mut self, key: &'static str, choices: &[(&'static str, T)]) -> Option<T> {
        Some(self.fields.word(key, choices, &[], self.problems)?.value)
    }

    /// A boolean that is false by default.
    pub fn flag(&mut self, key: &'static str) -> bool {
        self.fields.boolean(key, self.problems).is_some_and(|found| found.value)
    }

    pub fn text(&mut self, key: &'static str) -> Option<Spanned<String>> {
        let found = self.fields.text(key, self.problems)?;
        Some(Spanned::new(found.value.to_owned(), found.span))
    }

    /// A required duration that is not zero, in ns.
    pub(crate) fn positive_duration(&mut self, key: &'static str) -> Option<u64> {
        let duration = self.required(key, units::duration)?;
        if duration == 0 {
            let title = format!("`{key}` of the fault `{}` must not be zero", self.name);
            return self.reject(key, code::OUT_OF_RANGE, &title, "a time like `500ms`");
        }
        Some(duration)
    }

    /// Reports an error at the value of a key, or at the whole line if the key is missing. Always returns `None`.
    pub fn reject<T>(&mut self, key: &str, code: &'static str, title: &str, help: &str) -> Option<T> {
        let span = self.fields.place_of(key).unwrap_or(self.fields.span.clone());
        self.problems.error(code, span, title).label(help);
        None
    }

    pub(crate) fn has_any(&self, keys: &[&str]) -> bool {
        keys.iter().any(|key| self.fields.has(key))
    }

    /// The target as a link.
    pub fn link(&mut self) -> Option<Spanned<LinkTerm>> {
        self.spanned(self.name, term::link)
    }

    /// The target as one host term.
    pub fn host(&mut self) -> Option<Spanned<NodeTerm>> {
        self.spanned(self.name, term::node)
    }

    /// The target as one host term or a list of them.
    pub fn hosts(&mut self) -> Option<Vec<Spanned<NodeTerm>>> {
        self.hosts_of(self.name)
    }

    /// An optional key with one host term or a list of them.
    pub fn hosts_of(&mut self, key: &'static str) -> Option<Vec<Spanned<NodeTerm>>> {
        let node = &self.fields.get(key)?.node;
        let list = if let TomlValue::List(list) = &node.value { list } else { slice::from_ref(node) };
        if list.is_empty() {
            self.problems.error(code::OUT_OF_RANGE, node.span.clone(), format!("`{key}` needs at least one host"));
            return None;
        }

        let mut terms = Vec::new();
        for item in list {
            if let Some(found) = text(item, key, self.problems) {
                terms.extend(read_at(found.value, found.span, self.problems, self.source, term::node));
            }
        }
        (terms.len() == list.len()).then_some(terms)
    }
}

/// Collects keys in the syntax of a scenario: `latency = "2ms"`.
#[derive(Default)]
pub(super) struct KeyWriter(pub Vec<(String, String)>);

impl KeyWriter {
    /// Each key with its value, as in `latency = "2ms"`.
    pub fn assignments(&self) -> Vec<String> {
        self.0.iter().map(|(key, value)| format!("{key} = {value}")).collect()
    }

    /// Writes a value without quotes, such as a number.
    pub fn plain(&mut self, key: &str, value: impl Display) {
        self.0.push((key.to_owned(), value.to_string()));
    }

    /// Writes a value in quotes.
    pub fn text(&mut self, key: &str, value: impl Display) {
        self.plain(key, quoted(&value.to_string()));
    }

    pub fn optional_plain(&mut self, key: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.plain(key, value);
        }
    }

    pub fn optional_text(&mut self, key: &str, value: Option<impl Display>) {
        self.optional_plain(key, value.map(|value| quoted(&value.to_string())));
    }
}
