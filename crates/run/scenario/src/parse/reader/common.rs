//! The formats that several tables share.

use history::Keep;
use world::Quantiles;

use crate::parse::key::format::{Format, custom, parsed};
use crate::syntax::diagnostic::{Problems, Spanned, code};
use crate::syntax::document::{Fields, TomlValue, text};
use crate::syntax::formula::{self, show_distribution};
use crate::syntax::toml_text::{self, list, quoted};
use crate::syntax::units::{ParseError, show_size};

pub(super) type HostLists = Vec<(String, Vec<Spanned<String>>)>;

/// A name that is also a valid folder name.
pub(super) fn folder_name() -> Format<String> {
    parsed("lower-case letters, digits, `-`, `_`", file_name, |name| name)
}

/// Reads a name that is also a valid name of a folder.
pub(super) fn file_name(text: &str) -> Result<String, ParseError> {
    let good = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
    match text.char_indices().find(|(_, c)| !good(*c)) {
        None if !text.is_empty() && text.len() <= 80 => Ok(text.to_owned()),
        Some((at, c)) => {
            Err(ParseError::new(code::OUT_OF_RANGE, at..at + c.len_utf8(), format!("`{c}` is not allowed in a name"))
                .label("lower-case letters, digits, `-` and `_`"))
        }
        None => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "a name must have 1 to 80 characters")),
    }
}

/// A table of lists in which each host appears at most once: `{ east = ["b1", "b2"] }`. `join` combines its lines.
pub(super) fn host_lists(join: fn(&[String]) -> String) -> Format<HostLists> {
    custom(
        "table of lists",
        |fields, key, cx| Some(read_host_lists(fields, key, cx.problems)),
        move |lists| {
            let lines =
                lists.into_iter().map(|(name, hosts)| format!("{} = {}", toml_text::key(&name), show_names(hosts)));
            join(&Vec::from_iter(lines))
        },
    )
}

fn read_host_lists(fields: &mut Fields<'_>, key: &'static str, problems: &mut Problems) -> HostLists {
    let mut lists = HostLists::new();
    for entry in fields.entries(key, problems) {
        let nodes =
            if let TomlValue::List(nodes) = &entry.node.value { nodes } else { std::slice::from_ref(&entry.node) };
        let mut hosts = Vec::new();
        for node in nodes {
            let Some(host) = text(node, &entry.key, problems) else { continue };
            if let Some((other, _)) = lists.iter().find(|(_, known)| known.iter().any(|it| it.value == host.value)) {
                problems.error(
                    code::NAMED_TWICE,
                    host.span.clone(),
                    format!("`{}` is already listed in `{other}`", host.value),
                );
            }
            hosts.push(Spanned::new(host.value.to_owned(), host.span));
        }
        lists.push((entry.key.clone(), hosts));
    }
    lists
}

pub(super) fn show_names(names: Vec<Spanned<String>>) -> String {
    list(names.iter().map(|name| quoted(&name.value)))
}

pub(super) fn size_distribution() -> Format<Quantiles> {
    let parse = |text: &str| formula::distribution(text, formula::record_size);
    parsed("size or distribution, 16 B to 64 MiB", parse, |sizes| show_distribution(&sizes, show_size))
}

pub(super) const KEEP_WORDS: &[(&str, Keep)] =
    &[("committed", Keep::Committed), ("service", Keep::Service), ("nothing", Keep::Nothing)];
