//! The targets of faults: hosts or a link.

use std::slice;

use crate::diagnostic::{Problems, Source, Spanned, code};
use crate::document::{Fields, TomlValue, read_at, text};
use crate::term::{self, LinkTerm, NodeTerm};
use crate::units;

/// What a fault acts on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Target<'a> {
    Hosts(&'a [Spanned<NodeTerm>]),
    Link(&'a Spanned<LinkTerm>),
    /// The fault acts on other faults or on a topic.
    Nobody,
}

/// One host as a list.
pub(super) fn one(host: &Spanned<NodeTerm>) -> Target<'_> {
    Target::Hosts(slice::from_ref(host))
}

/// Reads one host term or a list of them.
pub(super) fn hosts(
    key: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<Vec<Spanned<NodeTerm>>> {
    let entry = fields.get(key)?;
    let list = match &entry.node.value {
        TomlValue::List(list) => list.as_slice(),
        _ => slice::from_ref(&entry.node),
    };
    let terms: Vec<_> = list
        .iter()
        .filter_map(|node| {
            let found = text(node, key, problems)?;
            read_at(found.value, found.span, problems, source, term::node)
        })
        .collect();
    if list.is_empty() {
        problems.error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("`{key}` names no host"));
    }
    (terms.len() == list.len() && !terms.is_empty()).then_some(terms)
}

/// Reads the required key `share`.
pub(super) fn share(fields: &mut Fields<'_>, problems: &mut Problems, source: &Source) -> Option<u32> {
    let share = fields.read("share", problems, source, units::share);
    fields.require("share", share, problems).map(|found| found.value)
}
