//! Reads `config` tables, which hold Kafka's properties of nodes and topics.

use std::collections::BTreeMap;

use crate::parse::property::{self, PropertyOf, PropertyProblem};
use crate::syntax::diagnostic::{self, Problems, code};
use crate::syntax::document::{Entry, Fields, TomlValue};

pub(crate) fn properties(fields: &mut Fields<'_>, of: PropertyOf, problems: &mut Problems) -> BTreeMap<String, String> {
    match fields.table("config", problems) {
        Some((_, entries)) => read_properties(entries, of, problems),
        None => BTreeMap::new(),
    }
}

/// The properties that a fault sets on running brokers.
pub(crate) fn dynamic_properties(fields: &mut Fields<'_>, problems: &mut Problems) -> BTreeMap<String, String> {
    match fields.table("config", problems) {
        Some((_, entries)) => read_checked(entries, PropertyOf::Node, &property::check_dynamic, problems),
        None => BTreeMap::new(),
    }
}

pub(crate) fn read_properties(entries: &[Entry], of: PropertyOf, problems: &mut Problems) -> BTreeMap<String, String> {
    read_checked(entries, of, &|name, value| property::check(of, name, value), problems)
}

/// The properties for another broker, which checks the values itself.
pub(crate) fn portable_properties(entries: &[Entry], problems: &mut Problems) -> BTreeMap<String, String> {
    let check = |name: &str, _: &str| if property::is_portable(name) { Ok(()) } else { Err(PropertyProblem::Name) };
    read_checked(entries, PropertyOf::Node, &check, problems)
}

fn read_checked(
    entries: &[Entry],
    of: PropertyOf,
    check: &dyn Fn(&str, &str) -> Result<(), PropertyProblem>,
    problems: &mut Problems,
) -> BTreeMap<String, String> {
    let mut out = BTreeMap::new();
    for entry in entries {
        let (name, value) = match (entry.node.value.as_property(), &entry.node.value) {
            (Some(value), _) => (&entry.key, value),
            (None, TomlValue::Table(_)) => {
                problems
                    .error(
                        code::WRONG_TYPE,
                        entry.key_span.clone(),
                        format!("`{}` is parsed as a TOML table, not as a property", entry.key),
                    )
                    .label("put property names that contain dots in quotes");
                continue;
            }
            (None, other) => {
                problems
                    .error(
                        code::WRONG_TYPE,
                        entry.node.span.clone(),
                        format!("`{}` must be a string, a number or a boolean", entry.key),
                    )
                    .label(format!("this is {}", other.kind()));
                continue;
            }
        };
        match check(name, &value) {
            Ok(()) => {
                out.insert(name.clone(), value);
            }
            Err(PropertyProblem::Name) => {
                let whose = if of == PropertyOf::Node { "a node" } else { "a topic" };
                let title = format!("`{name}` is not a supported property of {whose}");
                let known = property::names(of);
                let best = diagnostic::closest(name, &known);
                let problem = problems.error(code::UNKNOWN_PROPERTY, entry.key_span.clone(), title);
                match best {
                    Some(best) => {
                        problem.label(format!("did you mean `{best}`?"));
                    }
                    None => {
                        problem.note("`simctl check --properties` lists the supported ones");
                    }
                }
            }
            Err(PropertyProblem::Ours) => {
                problems
                    .error(
                        code::UNKNOWN_PROPERTY,
                        entry.key_span.clone(),
                        format!("`{name}` is set automatically from the scenario"),
                    )
                    .label("remove this line");
            }
            Err(PropertyProblem::Idle(why)) => {
                let title = format!("`{name}` has no effect");
                problems.warning(code::UNKNOWN_PROPERTY, entry.key_span.clone(), title).label(why);
            }
            Err(PropertyProblem::Value(wanted)) => {
                // A long list would fill the screen.
                let shown = if value.len() > 200 { "this value".to_owned() } else { format!("`{value}`") };
                problems
                    .error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("`{name}` cannot be {shown}"))
                    .label(wanted);
            }
        }
    }
    out
}
