//! What the readers of all tables need.

use crate::diagnostic::{Problems, Source, Spanned, code};
use crate::document::{Fields, TomlValue, text};
use crate::units::ParseError;

pub(super) struct Context<'a> {
    pub(super) problems: &'a mut Problems,
    pub(super) source: &'a Source,
}

/// Reads a name that is also a valid name of a folder.
pub(super) fn file_name(text: &str) -> Result<String, ParseError> {
    let good = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
    match text.char_indices().find(|(_, c)| !good(*c)) {
        None if !text.is_empty() && text.len() <= 80 => Ok(text.to_owned()),
        Some((at, c)) => Err(ParseError::new(code::OUT_OF_RANGE, at..at + c.len_utf8(), format!("`{c}` in a name"))
            .label("lower-case letters, digits, `-` and `_`")),
        None => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "a name has 1 to 80 characters")),
    }
}

/// Reads a table of lists in which each host may stand once: `{ east = ["b1", "b2"] }`.
pub(super) fn host_lists(
    fields: &mut Fields<'_>,
    key: &'static str,
    problems: &mut Problems,
) -> Vec<(String, Vec<Spanned<String>>)> {
    let mut lists: Vec<(String, Vec<Spanned<String>>)> = Vec::new();
    for entry in fields.table(key, problems).map_or(&[][..], |(_, entries)| entries) {
        let nodes =
            if let TomlValue::List(nodes) = &entry.node.value { nodes } else { std::slice::from_ref(&entry.node) };
        let mut hosts = Vec::new();
        for node in nodes {
            let Some(host) = text(node, &entry.key, problems) else { continue };
            if let Some((other, _)) = lists.iter().find(|(_, known)| known.iter().any(|it| it.value == host.value)) {
                problems.error(
                    code::NAMED_TWICE,
                    host.span.clone(),
                    format!("`{}` is in `{other}` already", host.value),
                );
            }
            hosts.push(Spanned::new(host.value.to_owned(), host.span));
        }
        lists.push((entry.key.clone(), hosts));
    }
    lists
}
