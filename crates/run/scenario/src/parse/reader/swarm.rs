//! Reads `[swarm]`: lists and ranges, whose values are checked like the value that they replace.

use crate::model::swarm::{Choice, GeneratedValue, Kind, SwarmLine};
use crate::parse::key::choice::{range, value};
use crate::parse::reader::variation::{VARIABLES, Variable};
use crate::syntax::diagnostic::{Problems, Source, Suggest, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue, read_at};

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
        let found = VARIABLES.iter().find(|it| it.path.len() == path.len() && begins(&it.path, path));
        match (&entry.node.value, found) {
            (_, Some(&Variable { kind, lints_extremes, .. })) => {
                let choice = Reader { kind, name: &entry.key, problems, source }.choice(&entry.node);
                let span = entry.node.span.clone();
                lines.extend(choice.map(|choice| SwarmLine { path: path.clone(), kind, lints_extremes, choice, span }));
            }
            (TomlValue::Table(inner), None) if VARIABLES.iter().any(|it| begins(&it.path, path)) => {
                walk(inner, path, lines, problems, source);
            }
            _ => {
                let depth = path.len() - 1;
                let near = VARIABLES.iter().filter(|it| begins(&it.path, &path[..depth]));
                let mut known: Vec<&str> = near.filter_map(|it| it.path.get(depth).copied()).collect();
                known.dedup();
                known.retain(|word| *word != "*");
                let what = path.join(".");
                problems
                    .error(code::UNKNOWN_KEY, entry.key_span.clone(), format!("[swarm] cannot vary `{what}`"))
                    .suggest(&entry.key, "keys that can vary here", known);
            }
        }
        path.pop();
    }
}

/// Whether a pattern of [`VARIABLES`] begins with these keys.
fn begins(pattern: &[&str], keys: &[String]) -> bool {
    keys.len() <= pattern.len() && keys.iter().zip(pattern).all(|(key, want)| *want == "*" || key == want)
}

struct Reader<'a> {
    kind: &'static Kind,
    /// The last key of the path, which may be the name of a property.
    name: &'a str,
    problems: &'a mut Problems,
    source: &'a Source,
}

impl Reader<'_> {
    fn choice(&mut self, node: &TomlNode) -> Option<Choice> {
        match &node.value {
            TomlValue::List(list) if !list.is_empty() => {
                let values: Vec<GeneratedValue> = list.iter().filter_map(|item| self.one(item)).collect();
                (values.len() == list.len()).then_some(Choice::OneOf(values))
            }
            TomlValue::Text(text) if text.contains("..") => {
                read_at(text, node.span.clone(), self.problems, self.source, |text| range(text, self.kind, self.name))
                    .map(|found| found.value)
            }
            TomlValue::Table(_) if matches!(self.kind, Kind::Property(_)) => {
                self.problems
                    .error(
                        code::WRONG_TYPE,
                        node.span.clone(),
                        format!("`{}` is parsed as a TOML table, not as a property", self.name),
                    )
                    .label("put property names that contain dots in quotes");
                None
            }
            other => {
                let example = match self.kind {
                    Kind::Duration => "[\"1ms\", \"5ms\"], \"1ms..5ms\" or \"log(100us..10ms)\"",
                    Kind::Rate => "[\"10/s\", \"50/s\"], \"10/s..50/s\" or \"log(10/s..1k/s)\"",
                    Kind::Size(_) => "[\"1KiB\", \"4KiB\"], \"1KiB..4KiB\" or \"log(64B..64KiB)\"",
                    Kind::Share => "[\"0%\", \"10%\"] or \"1%..20%\"",
                    Kind::Text | Kind::Word(_) | Kind::Boolean => "a list of choices",
                    Kind::Count(_) | Kind::Property(_) => "[1, 3, 5], \"1..5\" or \"log(1..100)\"",
                };
                let kind = if matches!(other, TomlValue::List(_)) { "an empty list" } else { other.kind() };
                self.problems
                    .error(
                        code::WRONG_TYPE,
                        node.span.clone(),
                        format!("`{}` in [swarm] must be a list or a range, but it is {kind}", self.name),
                    )
                    .label(format!("expected {example}"));
                None
            }
        }
    }

    /// One value of a list.
    fn one(&mut self, node: &TomlNode) -> Option<GeneratedValue> {
        let text = match &node.value {
            TomlValue::Text(text) => text.clone(),
            TomlValue::Integer(number) => number.to_string(),
            TomlValue::Boolean(value) => value.to_string(),
            other => {
                let kind = other.kind();
                self.problems.error(
                    code::WRONG_TYPE,
                    node.span.clone(),
                    format!("{kind} is not a valid choice in [swarm]"),
                );
                return None;
            }
        };
        read_at(&text, node.span.clone(), self.problems, self.source, |text| value(text, self.kind, self.name))
            .map(|found| found.value)
    }
}
