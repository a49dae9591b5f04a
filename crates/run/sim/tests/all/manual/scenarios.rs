//! The pages about scenarios and the reader of scenarios.
//!
//! The reader is asked as a user would ask it: its refusal of a key or word that cannot be names all that can.

use report::{Build, Verdict};
use scenario::{
    FaultKind, Files, Problems, ReachKind, Reading, Setting, Source, Spanned, code, fault_words, read, read_with, units,
};
use sim::{Extras, Options, run};
use toml::{Table, Value};

use crate::manual::page::{Section, assert_same, codes, first_column, section, sections};

const PAGE: &str = concat!(
    include_str!("../../../../../../docs/reference/scenarios.md"),
    include_str!("../../../../../../docs/reference/faults.md"),
    include_str!("../../../../../../docs/reference/random-faults.md"),
    include_str!("../../../../../../docs/internals/cost-model.md"),
    include_str!("../../../../../../docs/guides/zones.md"),
    include_str!("../../../../../../docs/guides/consumers.md"),
);

/// What stands around an example that is a part of a scenario.
const REST: &str = r#"
schema = 2
name = "example"
about = "What stands around a part of a scenario."
[cluster]
brokers = 3
racks = { east = ["b1"] }
[topics.orders]
partitions = 2
replicas = 3
[load.writers]
produce = "orders"
rate = "50/s"
[load.readers]
consume = "orders"
[load.members]
consume = "orders"
group = "billing"
[timeline]
phases = [{ name = "steady", for = "30s" }, { name = "after", for = "5s" }]
[expect]
"#;

/// Keys that every fault takes.
const OF_EVERY_FAULT: &[&str] = &["at", "label", "within_budget", "generated", "on", "skip", "times", "wait"];

const IMPOSSIBLE: &str = "no_such_thing";

fn toml(text: &str) -> Table {
    text.parse().unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Puts a part over a scenario; lists are replaced.
fn merge(scenario: &mut Table, part: &Table) {
    for (key, value) in part {
        match (scenario.get_mut(key).and_then(Value::as_table_mut), value.as_table()) {
            (Some(old), Some(new)) => merge(old, new),
            _ => {
                scenario.insert(key.clone(), value.clone());
            }
        }
    }
}

/// Whether an example can be run as it stands.
fn is_whole(example: &Table) -> bool {
    ["name", "cluster", "timeline", "expect"].iter().all(|key| example.contains_key(*key))
}

/// The text of an example, with the rest of a scenario around a part.
fn whole(example: &Table) -> String {
    if is_whole(example) {
        return example.to_string();
    }
    let mut scenario = toml(REST);
    let loads = example.get("load").and_then(Value::as_table);
    if loads.is_some_and(|loads| loads.contains_key("ping")) {
        // Echoes need no cluster.
        scenario.remove("topics");
        scenario.remove("load");
    }
    merge(&mut scenario, example);
    scenario.to_string()
}

/// The files that examples name. All have the same rates and properties.
struct Named;

impl Files for Named {
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), scenario::FileError> {
        Ok((name.to_owned(), b"0,100\n66,100".to_vec()))
    }

    fn settings(&self, file: &Source, _: &mut Problems) -> Vec<Setting> {
        let setting = if file.path.starts_with("client") { ["acks", "all"] } else { ["node.id", "1"] };
        vec![setting.map(|text| Spanned::new(text.to_owned(), 0..0)).into()]
    }
}

fn good(example: &Table) -> Reading {
    read_with("example.toml", whole(example).as_bytes(), &[], Some(&Named))
        .unwrap_or_else(|refused| panic!("{}\n{example}", refused.problems.render(&refused.source, false)))
}

/// The words that the reader lists below `heading` when it refuses an example; nothing if it does not.
fn named(example: &Table, heading: &str) -> Option<Vec<String>> {
    let refused = read("example.toml", whole(example).as_bytes(), &[]).err()?;
    let mut notes = refused.problems.list.iter().flat_map(|problem| &problem.notes);
    let list = notes.find_map(|note| note.strip_prefix(heading)?.strip_prefix(": "))?;
    // A comma in brackets belongs to its word.
    let mut depth = 0;
    let ends_word = |letter: char| {
        depth += i32::from(letter == '(') - i32::from(letter == ')');
        letter == ',' && depth == 0
    };
    Some(list.split(ends_word).map(|word| word.trim().to_owned()).collect())
}

/// A part of a scenario: a table header, and there `key = value`, if any.
fn part(place: &str, key: &str, value: &str) -> Table {
    let mut lines: Vec<String> =
        place.lines().filter(|line| !line.starts_with(&format!("{key} ="))).map(str::to_owned).collect();
    if !key.is_empty() {
        lines.push(format!("{key} = {value}"));
    }
    toml(&lines.join("\n"))
}

fn examples(page: &[Section]) -> Vec<Table> {
    page.iter().flat_map(|section| &section.examples).map(|text| toml(text)).collect()
}

/// Every fault line of the examples, starting with those of the fault catalog.
fn fault_lines(page: &[Section]) -> Vec<Table> {
    let mut lines = Vec::new();
    for kind in FaultKind::ALL {
        let line = toml(&format!("fault = {{ at = \"steady\", {} }}", kind.spec().example));
        lines.extend(line["fault"].as_table().cloned());
    }
    for example in examples(page) {
        let faults = example.get("timeline").and_then(|timeline| timeline.get("faults")).and_then(Value::as_array);
        lines.extend(faults.into_iter().flatten().filter_map(Value::as_table).cloned());
    }
    lines
}

/// The fault word of a line: of a `roll`, `pause` is a key.
fn word_of(line: &Table) -> &'static str {
    let is_it = |word: &&str| line.contains_key(*word) && (*word != "pause" || !line.contains_key("roll"));
    fault_words().find(is_it).unwrap_or_else(|| panic!("no fault in {line}"))
}

/// A part of a scenario with one fault, and one that it may heal.
fn with_fault(line: &Table) -> Table {
    let split = "{ at = \"steady\", cut = \"b1 | b2\", label = \"to-heal\" }";
    let voters = "cluster.config.'wavetank.world.voters' = 3";
    let hosts = "cluster.brokers = 4\ncluster.controllers = 3\ncluster.racks.west = ['b2', 'b3', 'b4']";
    let mut part = toml(&format!("{hosts}\n{voters}\ntimeline.faults = [{split}]"));
    let faults = part["timeline"]["faults"].as_array_mut().expect("a list");
    faults.push(changed(line, "at", Some("\"steady\"")).into());
    part
}

/// A line with another value, or without the key.
fn changed(line: &Table, key: &str, value: Option<&str>) -> Table {
    let mut line = line.clone();
    line.remove(key);
    if let Some(value) = value {
        merge(&mut line, &part("", key, value));
    }
    line
}

struct KeyRow<'a> {
    keys: Vec<&'a str>,
    values: &'a str,
    default: &'a str,
}

fn key_rows(page: &[Section]) -> Vec<KeyRow<'_>> {
    let table = &section(page, "Fault keys").tables[0];
    assert_eq!(table.head, ["key", "value", "default", "meaning"]);
    table.rows.iter().map(|row| KeyRow { keys: codes(&row[0]), values: &row[1], default: &row[2] }).collect()
}

/// A default that is a value, not a sentence.
fn literal(cell: &str) -> Option<&str> {
    cell.strip_prefix('`')?.strip_suffix('`').filter(|value| !value.contains('`'))
}

/// The words among the values of a cell: `"all"`.
fn words(cell: &str) -> impl Iterator<Item = &str> {
    codes(cell).into_iter().filter_map(|code| code.strip_prefix('"')?.strip_suffix('"'))
}

/// What is built and done, every default spelt out.
fn meaning(part: &Table) -> String {
    good(part).scenario.resolved()
}

/// Compares the values and the default of one row with the reader's. `with` gives the scenario where the key has this
/// value.
fn assert_row(key: &str, values: &str, default: &str, with: &dyn Fn(Option<&str>) -> Table) {
    let nonsense = with(Some(&format!("{IMPOSSIBLE:?}")));
    if let Some(known) = named(&nonsense, "valid values") {
        assert_same(key, words(values), known.iter().map(String::as_str));
    }
    if let Some(default) = literal(default) {
        assert_eq!(meaning(&with(Some(default))), meaning(&with(None)), "`{key}` is not {default} by default");
    }
}

#[test]
fn every_example_is_good() {
    let examples = examples(&sections(PAGE));
    assert!(examples.len() >= 20, "{} examples", examples.len());
    for example in examples {
        let problems = good(&example).problems.list;
        // The rest of a scenario says nothing of hardware, so that the page's defaults can be seen.
        let warnings = problems.iter().filter(|problem| problem.code != code::IDEAL_HARDWARE);
        let warnings: Vec<&String> = warnings.map(|problem| &problem.title).collect();
        assert!(warnings.is_empty(), "{warnings:?}\n{example}");
    }
}

#[test]
fn whole_examples_run_and_pass() {
    let page = sections(PAGE);
    let examples: Vec<Table> = examples(&page).into_iter().filter(is_whole).collect();
    assert!(!examples.is_empty(), "the page has no whole scenario");
    for example in examples {
        let build = Build { version: String::new(), commit: String::new(), profile: "test".to_owned() };
        let options =
            Options { path: "example.toml".to_owned(), sets: Vec::new(), seed: 1, trace: None, build, record: None };
        let result = run(&good(&example).scenario, &options, Extras::default(), &mut |_| ()).expect("a run").result;
        assert!(result.verdict() == Verdict::Pass, "{:?} {:?}\n{example}", result.verdict(), result.why());
    }
}

#[test]
fn words_and_defaults_of_keys_are_the_readers() {
    let page = sections(PAGE);
    let lines = fault_lines(&page);
    for KeyRow { keys, values, default } in key_rows(&page) {
        for key in keys {
            let has_key = |line: &&Table| line.contains_key(key) && word_of(line) != key;
            let line = lines.iter().find(has_key).unwrap_or_else(|| panic!("no example with `{key}`"));
            assert_row(key, values, default, &|value| with_fault(&changed(line, key, value)));
        }
    }
}

#[test]
fn every_key_of_a_fault_is_explained() {
    let page = sections(PAGE);
    let catalog = sections(&scenario::fault_reference());
    let tables = catalog.iter().flat_map(|section| &section.tables).filter(|table| table.head[0] == "fault");
    let of_some = tables.flat_map(|table| &table.rows).flat_map(|row| codes(&row[2]));
    let explained = key_rows(&page).into_iter().flat_map(|row| row.keys);
    assert_same("keys of faults", explained, of_some.chain(OF_EVERY_FAULT.iter().copied()));
}

#[test]
fn hosts_and_links_are_read_as_the_page_says() {
    let page = sections(PAGE);
    let tables = &section(&page, "Hosts and links").tables;
    for (table, word) in tables.iter().zip(["isolate", "cut", "lost_message"]) {
        for term in first_column(table) {
            good(&with_fault(&toml(&format!("at = \"steady\"\n{word} = \"{term}\""))));
        }
    }
    let nonsense = with_fault(&toml(&format!("at = \"steady\"\nisolate = \"{IMPOSSIBLE}\"")));
    let known = named(&nonsense, "host selectors").expect("the reader names the terms");
    // The word of a term that is no host's name: `leader` of `leader(orders/0)`.
    let word = |term: &&str| !term.ends_with(|last: char| last.is_ascii_digit());
    let listed = first_column(&tables[0]).into_iter().filter(word).map(|term| term.split('(').next().unwrap_or(term));
    let known = known.iter().map(String::as_str).filter(word).map(|term| term.split('(').next().unwrap_or(term));
    assert_same("host selectors", listed, known);
}

#[test]
fn units_are_read_as_the_page_says() {
    let page = sections(PAGE);
    let table = &section(&page, "Units").tables[0];
    for row in &table.rows {
        let read = |text: &str| match row[0].as_str() {
            "time" => units::duration(text).map(|_| ()),
            "rate" => units::rate(text).map(|_| ()),
            "size" => units::size(text).map(|_| ()),
            "share" => units::share(text).map(|_| ()),
            other => panic!("no quantity `{other}`"),
        };
        let listed = codes(&row[1]);
        for text in listed.iter().map(|unit| format!("1{unit}")).chain(words(&row[2]).map(str::to_owned)) {
            assert_eq!(read(&text), Ok(()), "{text}");
        }
        let refusal = read("1 no such unit").expect_err("no unit");
        let known =
            refusal.label.as_deref().and_then(|label| label.split_once("a unit: ")).map_or("", |(_, list)| list);
        let missing: Vec<&str> = known.split(", ").filter(|unit| !unit.is_empty() && !listed.contains(unit)).collect();
        assert!(missing.is_empty(), "{}: the page lacks {missing:?}", row[0]);
    }
}

#[test]
fn events_are_the_readers() {
    let page = sections(PAGE);
    let events = first_column(&section(&page, "Events to reach").tables[0]);
    assert_same("events", events, ReachKind::ALL.iter().map(|(word, _)| *word));
}
