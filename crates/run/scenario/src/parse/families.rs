//! Expands the families of a document: topics with a `count`, and the loads on them.
//!
//! The topic `orders` with `count = 2` becomes `orders-1` and `orders-2`. A load on `orders` is repeated in the same
//! way, and so is its group. Each member keeps the positions of the table that the user wrote, and no later step knows
//! that it was generated.

use std::ops::Range;

use collections::{SortedMap, SortedSet};

use crate::parse::reader::cluster::{COUNT, MAX_COUNT};
use crate::parse::reader::limits::MAX_TABLES;
use crate::parse::set::Change;
use crate::syntax::diagnostic::{Problems, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue};
use crate::syntax::tree;

/// Where a load names a single topic.
const TOPIC_PATHS: [&[&str]; 5] =
    [&["produce"], &["consume"], &["transact", "from"], &["transact", "to"], &["poison", "dead_letter"]];
/// Where a load names its group.
const GROUP_PATHS: [&[&str]; 2] = [&["group"], &["config", "group.id"]];
/// The tables whose values are lists of hosts and loads.
const LOAD_LISTS: [&[&str]; 3] = [&["cluster", "racks"], &["hardware", "hosts"], &["security", "users"]];

/// The number of members, by the name of the family.
type Counts = SortedMap<String, usize>;

#[derive(Default)]
pub(crate) struct Families {
    topics: Counts,
    loads: Counts,
    /// The topics, loads and groups that an SLO or an event can name.
    scopes: Counts,
}

/// Replaces each family by its members, in the document and in the values of the command line.
pub(crate) fn expand(root: &mut Vec<Entry>, changes: &mut Vec<Change>, problems: &mut Problems) -> Families {
    let families = Families::find(root, problems);
    if families.topics.is_empty() || problems.has_errors() {
        return families;
    }

    for name in families.topics.keys() {
        tree::remove(root, &["topics", name, COUNT]);
    }
    families.expand_changes(root, changes);
    families.expand_tables(root);
    for theme in tree::table_mut(root, &["themes"]).into_iter().flatten() {
        if let TomlValue::Table(values) = &mut theme.node.value {
            families.expand_tables(values);
        }
    }
    families
}

impl Families {
    fn find(root: &[Entry], problems: &mut Problems) -> Self {
        let mut families = Self::default();
        let topics = tree::table(root, &["topics"]).unwrap_or_default();
        for topic in topics {
            // The reader reports an invalid count.
            if let Some(TomlValue::Integer(count @ 1..=MAX_COUNT)) = value_of(topic, &[COUNT]) {
                families.topics.insert(topic.key.clone(), *count as usize);
            }
        }

        let loads = tree::table(root, &["load"]).unwrap_or_default();
        for load in loads {
            let Some(count) = families.count_of_load(load, problems) else { continue };
            families.loads.insert(load.key.clone(), count);
            for path in GROUP_PATHS {
                if let Some(TomlValue::Text(group)) = value_of(load, path) {
                    let largest = families.scopes.entry(group.clone()).or_default();
                    *largest = count.max(*largest);
                }
            }
        }
        check_members("topics", topics, &families.topics, problems);
        check_members("loads", loads, &families.loads, problems);

        // As in an SLO, a topic comes before a load or a group of the same name.
        for (entries, counts) in [(loads, &families.loads), (topics, &families.topics)] {
            for entry in entries {
                match counts.get(&entry.key) {
                    Some(count) => families.scopes.insert(entry.key.clone(), *count),
                    None => families.scopes.remove(&entry.key),
                };
            }
        }
        families
    }

    /// How often a load is repeated. `None` if it names no family.
    fn count_of_load(&self, load: &Entry, problems: &mut Problems) -> Option<usize> {
        let mut first = None;
        for path in TOPIC_PATHS {
            let Some(TomlValue::Text(topic)) = value_of(load, path) else { continue };
            let Some(count) = self.topics.get(topic).copied() else { continue };
            let (first_topic, first_count) = *first.get_or_insert((topic, count));
            if count != first_count {
                let title =
                    format!("this load pairs {first_count} topics `{first_topic}` with {count} topics `{topic}`");
                problems.error(code::NOT_TOGETHER, load.key_span.clone(), title).label("give both the same `count`");
            }
        }
        first.map(|(_, count)| count)
    }

    /// A `--set` for a family applies to each member, and overrides what the file says of a single one.
    fn expand_changes(&self, root: &mut Vec<Entry>, changes: &mut Vec<Change>) {
        let set_paths = SortedSet::from_iter(changes.iter().map(|change| change.path.clone()));
        for change in std::mem::take(changes) {
            let name_at = if change.path[0] == "swarm" { 2 } else { 1 };
            let count = match &change.path[name_at - 1..] {
                [table, name, ..] if table == "topics" => self.topics.get(name),
                [table, name, ..] if table == "load" => self.loads.get(name),
                _ => None,
            };
            let Some(count) = count else {
                changes.push(change);
                continue;
            };

            for number in 1..=*count {
                let mut path = change.path.clone();
                path[name_at] = member(&path[name_at], number);
                if !set_paths.contains(&path) {
                    tree::remove(root, &Vec::from_iter(path.iter().map(String::as_str)));
                    changes.push(Change { path, span: change.span.clone(), ..change });
                }
            }
        }
    }

    /// Expands a scenario, or a theme.
    fn expand_tables(&self, root: &mut Vec<Entry>) {
        for (path, counts) in [
            (&["topics"][..], &self.topics),
            (&["swarm", "topics"][..], &self.topics),
            (&["swarm", "load"][..], &self.loads),
            (&["security", "quotas"][..], &self.loads),
        ] {
            if let Some(table) = tree::table_mut(root, path) {
                repeat_entries(table, counts, &|_, _| {});
            }
        }

        if let Some(loads) = tree::table_mut(root, &["load"]) {
            repeat_entries(loads, &self.loads, &|load, number| self.specialize_load(load, number));
            for load in loads {
                repeat_names(node_mut(&mut load.node, &["consume"]), &self.topics);
            }
        }
        for path in LOAD_LISTS {
            for list in tree::table_mut(root, path).into_iter().flatten() {
                repeat_names(Some(&mut list.node), &self.loads);
            }
        }

        for table in root {
            match table.key.as_str() {
                "timeline" => self.expand_timeline(&mut table.node),
                "expect" => self.expand_expectations(&mut table.node),
                _ => {}
            }
        }
    }

    /// Gives a copy of a load the topics and the group of this number.
    fn specialize_load(&self, load: &mut TomlNode, number: usize) {
        for path in TOPIC_PATHS {
            if let Some(topic) = text_mut(load, path).filter(|topic| self.topics.contains_key(&**topic)) {
                *topic = member(topic, number);
            }
        }
        for path in GROUP_PATHS {
            if let Some(group) = text_mut(load, path).filter(|group| !group.is_empty()) {
                *group = member(group, number);
            }
        }
    }

    fn expand_timeline(&self, timeline: &mut TomlNode) {
        for phase in list_mut(node_mut(timeline, &["phases"])).into_iter().flatten() {
            repeat_names(node_mut(phase, &["pause"]), &self.loads);
            repeat_names(node_mut(phase, &["resume"]), &self.loads);
        }
    }

    /// An expectation with a family in its parentheses applies to each member.
    fn expand_expectations(&self, expect: &mut TomlNode) {
        for (key, path, counts) in
            [("slo", &[][..], &self.scopes), ("reach", &[][..], &self.topics), ("allow", &["what"][..], &self.loads)]
        {
            repeat_items(node_mut(expect, &[key]), path, counts, |text| {
                let start = text.find('(')? + 1;
                Some(start..start + text[start..].find([')', '/'])?)
            });
        }
    }

    /// Keeps only the first of the problems that members have in common. Those differ only in their numbers.
    pub fn remove_repeated(&self, problems: &mut Problems) {
        if self.topics.is_empty() {
            return;
        }

        let mut seen = SortedSet::new();
        problems.list.retain(|problem| {
            let start = problem.span().map(|span| span.start);
            seen.insert((start, problem.title.replace(|letter: char| letter.is_ascii_digit(), "")))
        });
    }
}

fn member(family: &str, number: usize) -> String {
    format!("{family}-{number}")
}

/// Whether a table of this name describes a member of one of these families.
fn is_member(name: &str, counts: &Counts) -> bool {
    let Some((family, number)) = name.rsplit_once('-') else { return false };
    let count = counts.get(family).copied().unwrap_or(0);
    number.parse::<usize>().is_ok_and(|number| (1..=count).contains(&number) && member(family, number) == name)
}

/// Reports families that are too large together, before they take any memory, and names with two meanings.
fn check_members(noun: &str, entries: &[Entry], counts: &Counts, problems: &mut Problems) {
    let mut total = 0;
    for entry in entries {
        let Some(count) = counts.get(&entry.key) else { continue };
        if is_member(&entry.key, counts) {
            let title = format!("`{}` is repeated, but is also the name of one of other repeated {noun}", entry.key);
            problems.error(code::NAMED_TWICE, entry.key_span.clone(), title).label("use another name");
        }

        total += count;
        if total > MAX_TABLES {
            problems
                .error(code::OUT_OF_RANGE, entry.key_span.clone(), format!("`count` gives at least {total} {noun}"))
                .label(format!("at most {MAX_TABLES}; use a lower `count` with more `partitions` and `clients`"));
            return;
        }
    }
}

/// Replaces the entry of each family by an entry for each member. An entry with a member's name overrides its values.
fn repeat_entries(table: &mut Vec<Entry>, counts: &Counts, specialize: &dyn Fn(&mut TomlNode, usize)) {
    let mut written = Vec::new();
    let mut overrides = SortedMap::new();
    for entry in std::mem::take(table) {
        if is_member(&entry.key, counts) {
            overrides.insert(entry.key.clone(), entry);
        } else {
            written.push(entry);
        }
    }

    for entry in written {
        let Some(count) = counts.get(&entry.key) else {
            table.push(entry);
            continue;
        };
        for number in 1..=*count {
            let key = member(&entry.key, number);
            let own = overrides.remove(&key);
            let mut merged = vec![Entry { key, ..entry.clone() }];
            specialize(&mut merged[0].node, number);
            tree::merge(&mut merged, Vec::from_iter(own));
            table.extend(merged);
        }
    }
    table.extend(overrides.into_values());
}

/// In a list of names, a family stands for all of its members.
fn repeat_names(list: Option<&mut TomlNode>, counts: &Counts) {
    repeat_items(list, &[], counts, |text| Some(0..text.len()));
}

/// Repeats each item of a list whose text at `path` names a family. `find_name` locates the name in the text.
fn repeat_items(
    list: Option<&mut TomlNode>,
    path: &[&str],
    counts: &Counts,
    find_name: fn(&str) -> Option<Range<usize>>,
) {
    let Some(items) = list_mut(list) else { return };
    for mut item in std::mem::take(items) {
        let text = text_mut(&mut item, path).cloned().unwrap_or_default();
        let Some((name, count)) = find_name(&text).and_then(|at| Some((at.clone(), *counts.get(&text[at])?))) else {
            items.push(item);
            continue;
        };
        for number in 1..=count {
            if let Some(own) = text_mut(&mut item, path) {
                *own = member(&text[..name.end], number) + &text[name.end..];
            }
            items.push(item.clone());
        }
    }
}

fn value_of<'a>(table: &'a Entry, path: &[&str]) -> Option<&'a TomlValue> {
    let TomlValue::Table(entries) = &table.node.value else { return None };
    Some(&tree::find(entries, path)?.node.value)
}

fn node_mut<'a>(mut node: &'a mut TomlNode, path: &[&str]) -> Option<&'a mut TomlNode> {
    for key in path {
        let TomlValue::Table(entries) = &mut node.value else { return None };
        node = &mut entries.iter_mut().find(|entry| entry.key == *key)?.node;
    }
    Some(node)
}

fn text_mut<'a>(node: &'a mut TomlNode, path: &[&str]) -> Option<&'a mut String> {
    if let TomlValue::Text(text) = &mut node_mut(node, path)?.value { Some(text) } else { None }
}

fn list_mut(node: Option<&mut TomlNode>) -> Option<&mut Vec<TomlNode>> {
    if let TomlValue::List(items) = &mut node?.value { Some(items) } else { None }
}

#[cfg(test)]
mod tests {
    use crate::{Scenario, good, read};

    const HEAD: &str = "schema = 2\nname = 'many'\nabout = 'Many topics.'\ncluster.brokers = 3\n";
    const SHORT: &str = r#"
topics.t = { count = 2, partitions = 3, replicas = 3 }
topics.t-2.partitions = 6
load.w = { produce = "t", rate = "10/s" }
load.r = { consume = "t", group = "g" }
load.audit = { consume = ["t"], group = "all" }
timeline.phases = [{ name = "run", for = "2s" }, { name = "drain", for = "2s", pause = ["w"] }]
timeline.faults = [{ at = "run", kill = "leader(t-2/5)", restart_after = "1s" }]
expect.slo = ["p99(t) <= 1s", "lag(g) <= 9", "lost(w-1) == 0"]
"#;
    const LONG: &str = r#"
topics.t-1 = { partitions = 3, replicas = 3 }
topics.t-2 = { partitions = 6, replicas = 3 }
load.w-1 = { produce = "t-1", rate = "10/s" }
load.w-2 = { produce = "t-2", rate = "10/s" }
load.r-1 = { consume = "t-1", group = "g-1" }
load.r-2 = { consume = "t-2", group = "g-2" }
load.audit = { consume = ["t-1", "t-2"], group = "all" }
timeline.phases = [{ name = "run", for = "2s" }, { name = "drain", for = "2s", pause = ["w-1", "w-2"] }]
timeline.faults = [{ at = "run", kill = "leader(t-2/5)", restart_after = "1s" }]
expect.slo = ["p99(t-1) <= 1s", "p99(t-2) <= 1s", "lag(g-1) <= 9", "lag(g-2) <= 9", "lost(w-1) == 0"]
"#;

    fn with_sets(sets: &[&str]) -> Scenario {
        let sets = Vec::from_iter(sets.iter().map(|set| (*set).to_owned()));
        let reading = read("many.toml", [HEAD, SHORT].concat().as_bytes(), &sets).expect("a valid scenario");
        assert!(reading.problems.list.is_empty(), "{:?}", reading.problems);
        reading.scenario
    }

    fn partitions(scenario: &Scenario) -> Vec<u32> {
        scenario.topics.iter().map(|topic| topic.partitions).collect()
    }

    /// The text at which each error points.
    fn marked(text: &str) -> Vec<String> {
        let text = [HEAD, text].concat();
        let rejection = read("many.toml", text.as_bytes(), &[]).expect_err("a mistake");
        let spans = rejection.problems.list.into_iter().filter_map(|problem| problem.place?.span);
        spans.map(|span| text[span].to_owned()).collect()
    }

    #[test]
    fn the_short_form_resolves_to_the_long_one() {
        assert_eq!(with_sets(&[]).resolved(), good(&[HEAD, LONG].concat()).resolved());
    }

    #[test]
    fn the_command_line_sets_a_family_or_a_member() {
        assert_eq!(partitions(&with_sets(&["topics.t.count=3"])), [3, 6, 3]);
        assert_eq!(partitions(&with_sets(&["topics.t.partitions=9"])), [9, 9]);
        assert_eq!(partitions(&with_sets(&["topics.t-1.partitions=1", "topics.t.partitions=9"])), [1, 9]);

        let scenario = with_sets(&["load.w.clients=4", "load.w-2.clients=5"]);
        assert_eq!([scenario.loads[0].clients, scenario.loads[1].clients], [4, 5]);
    }

    #[test]
    fn a_swarm_and_a_theme_vary_each_member() {
        let drawn = with_sets(&["swarm.load.w.clients=[7]"]).derive(1);
        assert_eq!([drawn.loads[0].clients, drawn.loads[1].clients], [7, 7]);

        let theme = "themes.wide = { share = '100%', topics.t.partitions = 8 }";
        assert_eq!(partitions(&good(&[HEAD, SHORT, theme].concat()).derive(1)), [8, 8]);
        assert_eq!(marked(&[SHORT, &theme.replace("partitions", "count")].concat()), ["8"]);
    }

    #[test]
    fn a_mistake_is_reported_once_where_it_was_written() {
        assert_eq!(marked(&SHORT.replace("rate = \"10/s\"", "rate = \"10/s\", lingr = \"1ms\"")), ["lingr"]);
        assert_eq!(marked(&SHORT.replace("replicas = 3", "replicas = 4")), ["4"]);
        assert_eq!(marked(&SHORT.replace("leader(t-2/5)", "leader(t/0)")).len(), 1);
        assert_eq!(marked(&SHORT.replace("count = 2", "count = 1001"))[0], "1001");
    }

    #[test]
    fn families_that_are_too_large_or_do_not_match_are_refused() {
        let loads = (1..=18).map(|number| format!("load.x{number} = {{ consume = 't' }}\n")).collect::<String>();
        let many = SHORT.replace("count = 2", "count = 1000") + &loads + "load.last = { consume = 't' }";
        assert_eq!(marked(&many), ["last"]);

        let pipeline = "topics.u.count = 3\nload.copy.transact = { from = 't', to = 'u' }";
        assert_eq!(marked(&[SHORT, pipeline].concat()), ["copy"]);
    }
}
