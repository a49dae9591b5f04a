//! Parses a YAML file of keys with plain values into entries that have their places.

use std::ops::Range;

use saphyr_parser::{Event, Parser, ScalarStyle};

use crate::syntax::diagnostic::{Problems, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue};

/// What a kind of file looks like.
#[derive(Clone, Copy)]
pub(super) struct Form {
    example: &'static str,
    /// The keys whose values are lists of words.
    lists: &'static [&'static str],
}

/// The keys with which Redpanda's fork names topics that exist already.
pub(super) const TOPIC_LISTS: [&str; 3] = ["existingTopicList", "existingProduceTopicList", "existingConsumeTopicList"];

pub(super) const OF_WORKLOAD: Form =
    Form { example: "a workload has lines like `producerRate: 50000`", lists: &TOPIC_LISTS };
pub(super) const OF_DRIVER: Form = Form {
    example: "a driver has lines like `replicationFactor: 3`, and texts behind `producerConfig: |`",
    lists: &[],
};

/// Stops at the first error. A key without a value is left out.
pub(super) fn parse(text: &str, form: Form, problems: &mut Problems) -> Vec<Entry> {
    // The parser counts characters.
    let bytes: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
    let byte = |index: usize| bytes.get(index).copied().unwrap_or(text.len());
    let mut entries: Vec<Entry> = Vec::new();
    let mut key: Option<(String, Range<usize>)> = None;
    let mut list: Option<TomlNode> = None;
    let mut has_begun = false;
    for event in Parser::new_from_str(text) {
        let (event, span) = match event {
            Ok((event, span)) => (event, byte(span.start.index())..byte(span.end.index().max(span.start.index()))),
            Err(error) => {
                let at = error.marker().index();
                problems
                    .error(code::SYNTAX, byte(at)..byte(at + 1), format!("invalid YAML: {}", error.info()))
                    .note(form.example);
                break;
            }
        };
        let takes_list = list.is_none() && key.as_ref().is_some_and(|(key, _)| form.lists.contains(&key.as_str()));
        match event {
            Event::MappingStart(..) if !has_begun => has_begun = true,
            Event::SequenceStart(..) if takes_list => {
                list = Some(TomlNode { span, value: TomlValue::List(Vec::new()) })
            }
            Event::Scalar(word, ..) if list.is_some() => {
                if let Some(TomlNode { value: TomlValue::List(words), .. }) = &mut list {
                    words.push(TomlNode { span, value: TomlValue::Text(word.into_owned()) });
                }
            }
            Event::SequenceEnd => {
                if let Some(((key, key_span), node)) = key.take().zip(list.take()) {
                    entries.push(Entry { key, key_span, node });
                }
            }
            Event::Scalar(word, style, ..) if has_begun => match key.take() {
                None if entries.iter().any(|entry| entry.key == word) => {
                    problems.error(code::NAMED_TWICE, span, format!("duplicate key `{word}`")).label("remove one");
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
                problems.error(code::WRONG_TYPE, span, "expected a key with a scalar value").label(form.example);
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
