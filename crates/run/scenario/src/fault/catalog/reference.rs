//! Generates `docs/reference/generated/faults.md` from the fault definitions.

use runtime::effect::EFFECTS;

use super::FAMILIES;
use super::spec::{FaultLine, FaultSpec, TargetKind, read};
use crate::syntax::asked::Listener;
use crate::syntax::diagnostic::{Problems, Source};
use crate::syntax::document::{self, TomlValue};
use crate::syntax::tree::entry;

const INTRODUCTION: &str = "# Fault catalog

[Faults](docs/reference/faults.md) explains how to schedule a fault and how to name its target.
[Fault keys](docs/reference/faults.md#fault-keys) explains the keys. Each example is one entry of `timeline.faults`.
";

/// The manual's reference of all faults, as Markdown.
pub fn fault_reference() -> String {
    let mut page = INTRODUCTION.to_owned();
    for family in FAMILIES {
        page += &format!("\n## {}\n\n| fault | target | keys | what happens |\n|---|---|---|---|\n", family.title);
        page.extend(family.faults.iter().map(table_row));

        page += "\n```toml\n";
        for spec in family.faults {
            page += &format!("{},\n", example_line(spec));
        }
        page += "```\n";
    }

    page += "\n## Effects for `crash_at`\n\n| effect | what happens |\n|---|---|\n";
    for effect in EFFECTS {
        page += &format!("| `{}` | {} |\n", effect.name, effect.about);
    }
    page
}

fn table_row(spec: &FaultSpec) -> String {
    let target = match spec.traits.target {
        TargetKind::Other(name) => name.to_owned(),
        kind => format!("{kind:?}").to_lowercase(),
    };
    let (_, common_keys) = parse("{}");
    let (_, mut keys) = parse(&example_line(spec));
    keys.retain(|key| *key != spec.kind.word() && !common_keys.contains(key));

    let keys: Vec<String> = keys.iter().map(|key| format!(" `{key}`")).collect();
    format!("| `{}` | {target} |{} | {} |\n", spec.kind.word(), keys.join(","), spec.help)
}

pub(super) fn example_line(spec: &FaultSpec) -> String {
    format!(r#"{{ at = "steady", {} }}"#, spec.example)
}

/// Reads an inline table as a fault. Also returns the keys that the reader asks for.
pub(super) fn parse(table: &str) -> (Option<FaultLine>, Vec<&'static str>) {
    let source = Source { path: String::new(), text: format!("fault = {table}"), sets_from: 0 };
    let mut node = document::parse_piece(&source.text, 0, &mut Problems::default()).remove(0).node;
    let listener = Listener::default();
    if let TomlValue::Table(entries) = &mut node.value {
        entries.push(entry("", TomlValue::Listener(listener.clone())));
    }

    let line = read(&node, &mut Problems::default(), &source);
    (line, listener.take().keys.into_iter().map(|(key, _)| key).collect())
}
