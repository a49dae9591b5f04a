//! Parses a YAML file of keys with plain values into entries that have their places.

use saphyr_parser::{Event, Parser, ScalarStyle};

use crate::diagnostic::{Problems, code};
use crate::document::{Entry, TomlNode, TomlValue};

const FORM: &str = "a workload has lines like `producerRate: 50000`";

/// Stops at the first error. A key without a value is left out.
pub(super) fn parse(text: &str, problems: &mut Problems) -> Vec<Entry> {
    // The parser counts characters.
    let bytes: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
    let byte = |index: usize| bytes.get(index).copied().unwrap_or(text.len());
    let mut entries: Vec<Entry> = Vec::new();
    let mut key = None;
    let mut has_begun = false;
    for event in Parser::new_from_str(text) {
        let (event, span) = match event {
            Ok((event, span)) => (event, byte(span.start.index())..byte(span.end.index().max(span.start.index()))),
            Err(error) => {
                let at = error.marker().index();
                problems
                    .error(code::SYNTAX, byte(at)..byte(at + 1), format!("this is no YAML: {}", error.info()))
                    .note(FORM);
                break;
            }
        };
        match event {
            Event::MappingStart(..) if !has_begun => has_begun = true,
            Event::Scalar(word, style, ..) if has_begun => match key.take() {
                None if entries.iter().any(|entry| entry.key == word) => {
                    problems.error(code::NAMED_TWICE, span, format!("`{word}` is there twice")).label("remove one");
                    break;
                }
                None => key = Some((word.into_owned(), span)),
                Some(_) if style == ScalarStyle::Plain && ["", "~", "null"].contains(&&*word) => {}
                Some((key, key_span)) => {
                    let value =
                        if style == ScalarStyle::Plain { plain(&word) } else { TomlValue::Text(word.into_owned()) };
                    entries.push(Entry { key, key_span, node: TomlNode { span, value } });
                }
            },
            Event::Scalar(..) | Event::MappingStart(..) | Event::SequenceStart(..) | Event::Alias(_) => {
                problems.error(code::WRONG_TYPE, span, "this is no key with a number, a word or a text").label(FORM);
                break;
            }
            _ => {}
        }
    }
    entries
}

/// A value without quotation marks.
pub(super) fn plain(word: &str) -> TomlValue {
    let digits = word.replace('_', "");
    let whole = digits.parse().ok().map(TomlValue::Integer);
    let fraction = || digits.parse().ok().filter(|number: &f64| number.is_finite()).map(TomlValue::Float);
    let truth = || word.to_lowercase().parse().ok().map(TomlValue::Boolean);
    whole.or_else(fraction).or_else(truth).unwrap_or_else(|| TomlValue::Text(word.to_owned()))
}
