//! Rejects the keys and values of a file that are not valid UTF-8. Malformed bytes in comments and titles are harmless.

use std::char::REPLACEMENT_CHARACTER;
use std::ops::Range;

use problem::{Decoded, NOT_UTF8, SAVE_AS_UTF8};

use crate::syntax::diagnostic::{Problems, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue};
use crate::syntax::yaml::{Node, Value};

pub(crate) fn reject(span: Range<usize>, problems: &mut Problems) {
    problems.error(code::NOT_UTF8, span, NOT_UTF8).label(SAVE_AS_UTF8);
}

/// Checks a TOML document. Its title, `about`, only gets a warning.
pub(crate) fn check_toml(entries: &[Entry], decoded: &Decoded, problems: &mut Problems) {
    for entry in entries {
        if decoded.is_malformed(&entry.key) {
            reject(entry.key_span.clone(), problems);
        }

        match &entry.node.value {
            TomlValue::Text(title) if entry.key == "about" && decoded.is_malformed(title) => {
                problems.warning(code::NOT_UTF8, entry.node.span.clone(), NOT_UTF8).label(SAVE_AS_UTF8);
            }
            _ => check_toml_value(&entry.node, decoded, problems),
        }
    }
}

fn check_toml_value(node: &TomlNode, decoded: &Decoded, problems: &mut Problems) {
    match &node.value {
        TomlValue::Text(text) if decoded.is_malformed(text) => reject(node.span.clone(), problems),
        TomlValue::List(items) => {
            for item in items {
                check_toml_value(item, decoded, problems);
            }
        }
        TomlValue::Table(entries) => check_toml(entries, decoded, problems),
        _ => {}
    }
}

/// Checks a YAML document. Its top-level `name` is a title.
pub(crate) fn check_yaml(document: &Node, decoded: &Decoded, problems: &mut Problems) {
    for (_, node) in document.entries().iter().filter(|(key, _)| key.value != "name") {
        check_yaml_value(node, decoded, problems);
    }
}

fn check_yaml_value(node: &Node, decoded: &Decoded, problems: &mut Problems) {
    match &node.value {
        Value::Null => {}
        Value::Scalar { text, .. } => {
            // A scalar of several lines may be a script or a properties file, with comments of its own.
            let is_comment = |line: &str| text.contains('\n') && line.trim_start().starts_with('#');
            if text.lines().any(|line| decoded.is_malformed(line) && !is_comment(line)) {
                reject(node.span.clone(), problems);
            }
        }
        Value::List(items) => {
            for item in items {
                check_yaml_value(item, decoded, problems);
            }
        }
        Value::Map(entries) => {
            for (key, value) in entries {
                if decoded.is_malformed(&key.value) {
                    reject(key.span.clone(), problems);
                }
                check_yaml_value(value, decoded, problems);
            }
        }
    }
}

/// Checks a table of numbers, whose columns may have any title. A malformed byte between two digits is usually a
/// non-breaking space that groups thousands.
pub(crate) fn check_numbers(decoded: &Decoded, problems: &mut Problems) {
    let text = &decoded.text;
    let is_digit = |letter: char| letter.is_ascii_digit();
    let in_number = find_replacements(text)
        .find(|span| text[..span.start].ends_with(is_digit) && text[span.end..].starts_with(is_digit));
    if let Some(span) = in_number {
        reject(span, problems);
    }
}

/// Checks a file that has neither comments nor titles.
pub(crate) fn check_data(decoded: &Decoded, problems: &mut Problems) {
    if let Some(span) = find_replacements(&decoded.text).next() {
        reject(span, problems);
    }
}

fn find_replacements(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(REPLACEMENT_CHARACTER).map(|(start, found)| start..start + found.len())
}
