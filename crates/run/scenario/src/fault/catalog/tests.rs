//! Checks the example of each fault, and generates the fault tables of `docs/reference/faults.md`.

use super::*;
use crate::syntax::asked::Listener;
use crate::syntax::diagnostic::{Problems, Source};
use crate::syntax::document::{self, TomlValue};
use crate::syntax::tree::entry;

const TABLE_HEAD: &str = "| fault | of | keys | what happens |\n|---|---|---|---|\n";

/// Reads an inline table as a fault. Also returns the keys that the reader asks for.
fn parse(table: &str) -> (Option<FaultLine>, Vec<&'static str>) {
    let source = Source { path: String::new(), text: format!("fault = {table}"), sets_from: 0 };
    let mut node = document::parse_piece(&source.text, 0, &mut Problems::default()).remove(0).node;
    let listener = Listener::default();
    if let TomlValue::Table(entries) = &mut node.value {
        entries.push(entry("", TomlValue::Listener(listener.clone())));
    }

    let line = read(&node, &mut Problems::default(), &source);
    (line, listener.take().keys.into_iter().map(|(key, _)| key).collect())
}

fn example_line(spec: &FaultSpec) -> String {
    format!(r#"{{ at = "steady", {} }}"#, spec.example)
}

#[test]
fn every_example_is_written_back_with_all_its_keys() {
    for kind in FaultKind::ALL {
        let example = example_line(kind.spec());
        let line = parse(&example).0.expect(&example);
        assert_eq!(line.action.kind(), *kind, "{example}");

        let written = line.to_toml();
        let (again, keys) = parse(&written);
        assert_eq!(again.expect(&written).to_toml(), written);
        for key in keys.iter().map(|key| format!(" {key} = ")) {
            assert!(written.contains(&key) || !example.contains(&key), "`write` omits{key}in {written}");
        }
    }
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

#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads and writes the project's own files")]
fn the_reference_of_faults_is_current() {
    let path = "../../../docs/reference/faults.md";
    let stored = std::fs::read_to_string(path).expect("the page exists");
    let find = |page: &str, from: usize, text: &str| from + page[from..].find(text).expect(text);

    let mut page = stored.clone();
    for family in FAMILIES {
        let section = find(&page, 0, &format!("\n## {}\n", family.title));
        let rows = find(&page, section, TABLE_HEAD) + TABLE_HEAD.len();
        page.replace_range(rows..=find(&page, rows, "\n\n"), &String::from_iter(family.faults.iter().map(table_row)));

        // The list below the table also has handwritten examples, so only the missing ones are added.
        for spec in family.faults {
            let end = find(&page, rows, "]\n```");
            if !page[rows..end].contains(spec.example) {
                page.insert_str(end, &format!("  {},\n", example_line(spec)));
            }
        }
    }

    if std::env::var_os("WAVETANK_WRITE_DOCS").is_some() {
        std::fs::write(path, page).expect("the page can be written");
    } else {
        assert!(page == stored, "docs/reference/faults.md is stale; run this test with WAVETANK_WRITE_DOCS=1");
    }
}
