//! Reads `[swarm]`: lists and ranges, whose values are checked like the value that they replace.

use std::ops::RangeInclusive;

use crate::diagnostic::{Problems, Source, Suggest, closest, code};
use crate::document::{Entry, TomlNode, TomlValue, read_at};
use crate::model::swarm::{Choice, Drawn, Key, Kind, PLACES, SwarmLine};
use crate::property::{self, PropertyProblem};
use crate::units::{self, ParseError};

/// Reads `[swarm]`.
pub(super) fn read(entries: &[Entry], problems: &mut Problems, source: &Source) -> Vec<SwarmLine> {
    let mut lines = Vec::new();
    walk(entries, &mut Vec::new(), &mut lines, problems, source);
    lines
}

fn walk(
    entries: &[Entry],
    path: &mut Vec<String>,
    lines: &mut Vec<SwarmLine>,
    problems: &mut Problems,
    source: &Source,
) {
    for entry in entries {
        path.push(entry.key.clone());
        let found = PLACES.iter().find(|(pattern, _)| pattern.len() == path.len() && begins(pattern, path));
        match (&entry.node.value, found) {
            (_, Some((_, key))) => {
                let choice = Reader { key: *key, name: &entry.key, problems, source }.choice(&entry.node);
                lines.extend(choice.map(|choice| SwarmLine {
                    path: path.clone(),
                    key: *key,
                    choice,
                    span: entry.node.span.clone(),
                }));
            }
            (TomlValue::Table(inner), None) if PLACES.iter().any(|(pattern, _)| begins(pattern, path)) => {
                walk(inner, path, lines, problems, source);
            }
            _ => {
                let depth = path.len() - 1;
                let near = PLACES.iter().filter(|(pattern, _)| begins(pattern, &path[..depth]));
                let mut known: Vec<&str> = near.filter_map(|(pattern, _)| pattern.get(depth).copied()).collect();
                known.dedup();
                known.retain(|word| *word != "*");
                let what = path.join(".");
                problems
                    .error(code::UNKNOWN_KEY, entry.key_span.clone(), format!("`{what}` cannot be drawn by a seed"))
                    .suggest(&entry.key, "what can be drawn here", known);
            }
        }
        path.pop();
    }
}

/// Whether a pattern of [`PLACES`] begins with these keys.
fn begins(pattern: &[&str], keys: &[String]) -> bool {
    keys.len() <= pattern.len() && keys.iter().zip(pattern).all(|(key, want)| *want == "*" || key == want)
}

struct Reader<'a> {
    key: Key,
    /// The last key of the path, which may be the name of a property.
    name: &'a str,
    problems: &'a mut Problems,
    source: &'a Source,
}

impl Reader<'_> {
    fn choice(&mut self, node: &TomlNode) -> Option<Choice> {
        match &node.value {
            TomlValue::List(list) if !list.is_empty() => {
                let values: Vec<Drawn> = list.iter().filter_map(|item| self.one(item)).collect();
                (values.len() == list.len()).then_some(Choice::OneOf(values))
            }
            TomlValue::Text(text) if text.contains("..") => {
                let key = self.key;
                let name = self.name;
                read_at(text, node.span.clone(), self.problems, self.source, |text| range(text, key, name))
                    .map(|found| found.value)
            }
            TomlValue::Table(_) if matches!(self.key.kind(), Kind::Property(_)) => {
                self.problems
                    .error(code::WRONG_TYPE, node.span.clone(), format!("`{}` is a table here", self.name))
                    .label("a property's name has dots: write it in quotes");
                None
            }
            other => {
                let example = match self.key.kind() {
                    Kind::Duration => "[\"1ms\", \"5ms\"], \"1ms..5ms\" or \"log(100us..10ms)\"",
                    Kind::Rate => "[\"10/s\", \"50/s\"], \"10/s..50/s\" or \"log(10/s..1k/s)\"",
                    Kind::Size(_) => "[\"1KiB\", \"4KiB\"], \"1KiB..4KiB\" or \"log(64B..64KiB)\"",
                    Kind::Share => "[\"0%\", \"10%\"] or \"1%..20%\"",
                    Kind::Text | Kind::Word(_) => "a list of words",
                    Kind::Count(_) | Kind::Property(_) => "[1, 3, 5], \"1..5\" or \"log(1..100)\"",
                };
                let kind = if matches!(other, TomlValue::List(_)) { "an empty list" } else { other.kind() };
                self.problems
                    .error(
                        code::WRONG_TYPE,
                        node.span.clone(),
                        format!("`{}` leaves a seed no choice: this is {kind}", self.name),
                    )
                    .label(format!("what to draw from: {example}"));
                None
            }
        }
    }

    /// One value of a list.
    fn one(&mut self, node: &TomlNode) -> Option<Drawn> {
        let text = match &node.value {
            TomlValue::Text(text) => text.clone(),
            TomlValue::Integer(number) => number.to_string(),
            TomlValue::Boolean(value) => value.to_string(),
            other => {
                let kind = other.kind();
                self.problems.error(code::WRONG_TYPE, node.span.clone(), format!("{kind} is nothing to draw"));
                return None;
            }
        };
        let key = self.key;
        let name = self.name;
        read_at(&text, node.span.clone(), self.problems, self.source, |text| value(text, key, name))
            .map(|found| found.value)
    }
}

/// `1..5`, `log(1KiB..1MiB)`.
fn range(text: &str, key: Key, name: &str) -> Result<Choice, ParseError> {
    let whole = || 0..text.len();
    let (inner, at, log) = match text.strip_prefix("log(") {
        Some(rest) => match rest.strip_suffix(')') {
            Some(inner) => (inner, 4, true),
            None => return Err(ParseError::new(code::OUT_OF_RANGE, whole(), format!("`{text}` lacks a `)`"))),
        },
        None => (text, 0, false),
    };
    let (from, to) = inner.split_once("..").unwrap_or((inner, ""));
    let to_at = at + from.len() + 2;
    let end = |text: &str, at: usize| -> Result<u64, ParseError> {
        let trimmed = text.trim();
        match value(trimmed, key, name) {
            Ok(Drawn::Number(number)) => Ok(number),
            Ok(Drawn::Word(word)) => {
                Err(ParseError::new(code::OUT_OF_RANGE, at..at + text.len(), format!("`{word}` is no end of a range"))
                    .label("words stand in a list: [\"one\", \"two\"]"))
            }
            Err(error) => Err(error.shifted(at + (text.len() - text.trim_start().len()))),
        }
    };
    let from = end(from, at)?;
    let to = end(to, to_at)?;
    if from > to {
        return Err(ParseError::new(code::OUT_OF_RANGE, whole(), "the range ends before it begins"));
    }
    if log && from == 0 {
        return Err(ParseError::new(code::OUT_OF_RANGE, whole(), "a logarithmic range cannot begin at 0")
            .label("begin at the smallest that makes a difference, or take the log away"));
    }
    Ok(if log { Choice::Log(from, to) } else { Choice::Even(from, to) })
}

/// One value of a key.
pub(super) fn value(text: &str, key: Key, name: &str) -> Result<Drawn, ParseError> {
    let whole = || 0..text.len();
    let within =
        |number: u64, range: &RangeInclusive<u64>| {
            if range.contains(&number) {
                return Ok(Drawn::Number(number));
            }
            Err(ParseError::new(code::OUT_OF_RANGE, whole(), format!("`{name}` = {text} is out of range"))
                .label(format!("from {} to {}", range.start(), range.end())))
        };
    match key.kind() {
        Kind::Count(range) => match text.parse() {
            Ok(number) => within(number, &range),
            Err(_) => Err(ParseError::new(code::WRONG_TYPE, whole(), format!("`{text}` is no whole number"))),
        },
        Kind::Duration => units::duration(text).map(Drawn::Number),
        Kind::Share => units::share_or_none(text).map(|share| Drawn::Number(share.into())),
        Kind::Text => Ok(Drawn::Word(text.to_owned())),
        Kind::Rate => units::rate(text).map(Drawn::Number),
        Kind::Size(range) => within(units::size(text)?, &range),
        Kind::Word(words) if words.contains(&text) => Ok(Drawn::Word(text.to_owned())),
        Kind::Word(words) => Err(ParseError::new(code::UNKNOWN_WORD, whole(), format!("`{name}` cannot be `{text}`"))
            .suggest(text, "words here", words)),
        Kind::Property(of) => {
            let number = if text.parse::<i64>().is_err() && name.ends_with(".bytes") {
                Some(units::size(text)?)
            } else if text.parse::<i64>().is_err() && name.ends_with(".ms") {
                Some(units::duration(text)? / 1_000_000)
            } else {
                text.parse::<u64>().ok()
            };
            let drawn = number.map_or_else(|| Drawn::Word(text.to_owned()), Drawn::Number);
            let plain = number.map_or_else(|| text.to_owned(), |number| number.to_string());
            match property::check(of, name, &plain) {
                Ok(()) => Ok(drawn),
                Err(PropertyProblem::Name) => {
                    let known = property::names(of);
                    let mut error = ParseError::new(
                        code::UNKNOWN_PROPERTY,
                        whole(),
                        format!("`{name}` is no property that this version acts on"),
                    );
                    if let Some(best) = closest(name, &known) {
                        error = error.label(format!("did you mean `{best}`?"));
                    } else {
                        error.notes.push("`simctl check --properties` lists the supported ones".to_owned());
                    }
                    Err(error)
                }
                Err(PropertyProblem::Ours) => {
                    Err(ParseError::new(code::UNKNOWN_PROPERTY, whole(), format!("`{name}` follows from the scenario"))
                        .label("take this line out"))
                }
                Err(PropertyProblem::Idle(why)) => {
                    Err(ParseError::new(code::UNKNOWN_PROPERTY, whole(), format!("`{name}` has no effect")).label(why))
                }
                Err(PropertyProblem::Value(wanted)) => {
                    Err(ParseError::new(code::OUT_OF_RANGE, whole(), format!("`{name}` cannot be `{text}`"))
                        .label(wanted))
                }
            }
        }
    }
}
