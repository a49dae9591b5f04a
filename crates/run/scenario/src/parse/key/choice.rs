//! Parses the values and ranges from which `[swarm]` chooses.

use std::ops::RangeInclusive;

use crate::model::swarm::{Choice, GeneratedValue, Kind};
use crate::parse::property::{self, PropertyProblem};
use crate::syntax::diagnostic::{closest, code};
use crate::syntax::units::{self, ParseError};

/// `1..5`, `log(1KiB..1MiB)`.
pub(crate) fn range(text: &str, kind: &Kind, name: &str) -> Result<Choice, ParseError> {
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
        match value(trimmed, kind, name) {
            Ok(GeneratedValue::Number(number)) => Ok(number),
            Ok(GeneratedValue::Word(word)) => Err(ParseError::new(
                code::OUT_OF_RANGE,
                at..at + text.len(),
                format!("`{word}` cannot be a range bound"),
            )
            .label("list the choices instead: [\"one\", \"two\"]")),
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
            .label("start at a small positive value, or remove `log(…)`"));
    }
    Ok(if log { Choice::Log(from, to) } else { Choice::Even(from, to) })
}

/// One value of a key.
pub(crate) fn value(text: &str, kind: &Kind, name: &str) -> Result<GeneratedValue, ParseError> {
    let whole = || 0..text.len();
    let within =
        |number: u64, range: &RangeInclusive<u64>| {
            if range.contains(&number) {
                return Ok(GeneratedValue::Number(number));
            }
            Err(ParseError::new(code::OUT_OF_RANGE, whole(), format!("`{name}` = {text} is out of range"))
                .label(format!("from {} to {}", range.start(), range.end())))
        };
    match kind.clone() {
        Kind::Count(range) => match text.parse() {
            Ok(number) => within(number, &range),
            Err(_) => Err(ParseError::new(code::WRONG_TYPE, whole(), format!("`{text}` is not an integer"))),
        },
        Kind::Duration => units::duration(text).map(GeneratedValue::Number),
        Kind::Share => units::share_or_none(text).map(|share| GeneratedValue::Number(share.into())),
        Kind::Text => Ok(GeneratedValue::Word(text.to_owned())),
        Kind::Boolean => value(text, &Kind::Word(&["true", "false"]), name),
        Kind::Rate => units::rate(text).map(GeneratedValue::Number),
        Kind::Size(range) => within(units::size(text)?, &range),
        Kind::Word(words) if words.contains(&text) => Ok(GeneratedValue::Word(text.to_owned())),
        Kind::Word(words) => Err(ParseError::new(code::UNKNOWN_WORD, whole(), format!("`{name}` cannot be `{text}`"))
            .suggest(text, "valid values", words)),
        Kind::Property(of) => {
            let number = if text.parse::<i64>().is_err() && name.ends_with(".bytes") {
                Some(units::size(text)?)
            } else if text.parse::<i64>().is_err() && name.ends_with(".ms") {
                Some(units::duration(text)? / 1_000_000)
            } else {
                text.parse::<u64>().ok()
            };
            let drawn = number.map_or_else(|| GeneratedValue::Word(text.to_owned()), GeneratedValue::Number);
            let plain = number.map_or_else(|| text.to_owned(), |number| number.to_string());
            match property::check(of, name, &plain) {
                Ok(()) => Ok(drawn),
                Err(PropertyProblem::Name) => {
                    let known = property::names(of);
                    let mut error = ParseError::new(
                        code::UNKNOWN_PROPERTY,
                        whole(),
                        format!("`{name}` is not a supported property"),
                    );
                    if let Some(best) = closest(name, &known) {
                        error = error.label(format!("did you mean `{best}`?"));
                    } else {
                        error.notes.push("`simctl check --properties` lists the supported ones".to_owned());
                    }
                    Err(error)
                }
                Err(PropertyProblem::Ours) => Err(ParseError::new(
                    code::UNKNOWN_PROPERTY,
                    whole(),
                    format!("`{name}` is set automatically from the scenario"),
                )
                .label("remove this line")),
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
