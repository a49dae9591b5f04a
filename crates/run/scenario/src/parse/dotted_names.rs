//! Suggests quotes for a name with dots.
//!
//! TOML reads `[topics.orders.v1]` as the topic `orders` with a table `v1`. The reader reports that as an unknown key
//! or a wrong type. This module adds the probable cause to those errors, and never rejects a file itself.

use std::ops::Range;

use crate::syntax::diagnostic::{Problems, Severity, code};
use crate::syntax::document::{Entry, TomlValue};
use crate::syntax::toml_text::{self, quoted};

/// What a user-chosen name refers to.
#[derive(Clone, Copy)]
enum Named {
    /// A table, which is recognized by one of these keys.
    Table(&'static [&'static str]),
    Value,
}

/// What the keys of the table at `path` refer to, if users choose them.
fn named_at(path: &[&str]) -> Option<Named> {
    const LOAD: &[&str] = &["produce", "consume", "transact", "echo", "unusual", "rate", "clients"];
    const PROGRAM: &[&str] = &["instances", "once", "at_start", "at_end", "env", "group", "copies", "says"];
    const QUOTAS: &[&str] =
        &["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];

    match path {
        ["swarm", rest @ ..] => named_at(rest),
        ["topics"] => Some(Named::Table(&["partitions", "replicas", "config"])),
        ["load"] => Some(Named::Table(LOAD)),
        ["program"] => Some(Named::Table(PROGRAM)),
        ["security", "quotas"] => Some(Named::Table(QUOTAS)),
        ["cluster", "racks"] | ["hardware", "hosts"] | ["security", "users"] => Some(Named::Value),
        ["topics" | "load", _, "config" | "headers"] => Some(Named::Value),
        ["cluster", key] if key.starts_with("config") => Some(Named::Value),
        _ => None,
    }
}

/// Labels the errors that unquoted names have caused in the table at `path` and below.
pub(super) fn suggest_quotes(entries: &[Entry], path: &[&str], problems: &mut Problems) {
    for entry in entries {
        let TomlValue::Table(children) = &entry.node.value else { continue };
        suggest_quotes(children, &[path, &[entry.key.as_str()]].concat(), problems);

        let Some(named) = named_at(path) else { continue };
        for child in children {
            let Some(rest) = rest_of_name(child, named) else { continue };
            let mut keys: Vec<String> = path.iter().map(|key| toml_text::key(key)).collect();
            let name = quoted(&format!("{}.{rest}", entry.key));
            let suggestion = match named {
                Named::Value => name,
                Named::Table(_) => {
                    keys.push(name);
                    keys.join(".")
                }
            };
            label_errors([&child.key_span, &entry.key_span, &entry.node.span], &suggestion, problems);
        }
    }
}

/// The part of a name after its first dot, if `entry` looks like such a part.
fn rest_of_name(entry: &Entry, named: Named) -> Option<String> {
    let children = match (&entry.node.value, named) {
        (_, Named::Table(keys)) if keys.contains(&entry.key.as_str()) => return None,
        (TomlValue::Table(children), _) => children,
        (_, Named::Value) => return Some(entry.key.clone()),
        (_, Named::Table(_)) => return None,
    };

    if let Named::Table(keys) = named
        && (children.is_empty() || children.iter().any(|child| keys.contains(&child.key.as_str())))
    {
        return Some(entry.key.clone());
    }
    Some(format!("{}.{}", entry.key, rest_of_name(children.first()?, named)?))
}

fn label_errors(spans: [&Range<usize>; 3], suggestion: &str, problems: &mut Problems) {
    for problem in &mut problems.list {
        if problem.severity == Severity::Error
            && matches!(problem.code, code::UNKNOWN_KEY | code::MISSING_KEY | code::WRONG_TYPE)
            && problem.span().is_some_and(|span| spans.contains(&&span))
        {
            problem.label(format!("did you mean `{suggestion}`?"));
            problem.notes.clear();
            problem.note("in TOML, a name that contains dots must be quoted");
        }
    }
}
