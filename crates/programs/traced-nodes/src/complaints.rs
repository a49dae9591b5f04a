//! Picks the warnings and errors of the nodes that an operator should read.

use collections::{SortedSet, StableSort};
use scenario::Scenario;
use wording::counted;

use crate::output::{Level, LogEntry};

const MAX_SHOWN: usize = 4;
/// The first words of a message tell its kind. Later ones often name a partition or an exception.
const KIND_WORDS: usize = 8;

/// What the nodes think of the user's properties, and what is new in the next release.
pub struct Complaints {
    /// One sentence for the first screen. `None` if there is nothing to say.
    pub summary: Option<String>,
    /// The first message of each kind that names one of the properties, or that only the next release has logged.
    pub messages: Vec<String>,
}

/// `removed` are the user's properties that one of the releases no longer knows. Kafka ignores them in silence.
pub(crate) fn describe(entries: &[LogEntry], plan: &Scenario, removed: &[&str]) -> Complaints {
    let complaints = Vec::from_iter(entries.iter().filter(|entry| entry.level > Level::Info));
    let of_first = SortedSet::from_iter(complaints.iter().filter(|it| !it.is_of_next).map(|it| kind_of(&it.text)));
    let properties = || plan.cluster.broker_config.keys().map(String::as_str);
    let names_property = |entry: &LogEntry| properties().any(|name| entry.text.contains(name));

    let mut notable = complaints.clone();
    let mut seen = SortedSet::new();
    notable.retain(|entry| {
        let kind = kind_of(&entry.text);
        (names_property(entry) || !of_first.contains(&kind)) && seen.insert(kind)
    });
    notable.stable_sort_by_key(|entry| (!names_property(entry), entry.level != Level::Error));

    let mut messages = Vec::new();
    for entry in notable.iter().take(MAX_SHOWN) {
        let release = if entry.is_of_next { " on the next release" } else { "" };
        messages.push(format!("{} logged{release}: {}", entry.host, entry.text));
    }
    if !notable.is_empty() || !complaints.is_empty() && !plan.cluster.broker_config.is_empty() {
        messages.push(format!("nodes.log has all {} warnings and errors", complaints.len()));
    }

    let is_named = |name: &&str| !removed.contains(name) && notable.iter().any(|entry| entry.text.contains(name));
    let new_kinds = notable.iter().filter(|entry| !names_property(entry)).count();
    Complaints { summary: summarize(removed, &Vec::from_iter(properties().filter(is_named)), new_kinds), messages }
}

fn summarize(removed: &[&str], named: &[&str], new_kinds: usize) -> Option<String> {
    let mut parts = Vec::new();
    if !removed.is_empty() {
        parts.push(format!("Kafka 4 no longer knows {}", removed.join(", ")));
    }
    if !named.is_empty() {
        parts.push(format!("the nodes complain of {}", named.join(", ")));
    }
    if new_kinds > 0 {
        parts.push(format!("only the next release logs {} of warnings and errors", counted(new_kinds, "kind")));
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// The first words of a message, except those with numbers, such as the names of threads and nodes.
fn kind_of(text: &str) -> Vec<&str> {
    let words = text.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    words.take(KIND_WORDS).collect()
}

#[cfg(test)]
mod tests {
    use protocol::run_time::Time;

    use super::*;

    #[test]
    fn a_message_is_shown_once_if_it_is_new_or_names_a_property() {
        let mut plan = scenario::read("t", include_bytes!("warm_up.toml"), &[]).unwrap().scenario;
        plan.cluster.broker_config.insert("num.partitions".to_owned(), "2".to_owned());
        let entries = [
            (false, "WARN node 1 is gone"),
            (false, "WARN num.partitions will be ignored"),
            (true, "WARN node 2 is gone"),
            (true, "WARN the log 1 is odd"),
            (true, "WARN the log 2 is odd"),
        ]
        .map(|(is_of_next, text)| LogEntry {
            at: Time::ZERO,
            host: "b1".to_owned(),
            level: Level::Warning,
            text: text.into(),
            is_of_next,
        });

        let complaints = describe(&entries, &plan, &["log.message.format.version"]);
        assert_eq!(
            complaints.summary.unwrap(),
            "Kafka 4 no longer knows log.message.format.version; the nodes complain of num.partitions; only the next \
             release logs 1 kind of warnings and errors"
        );
        assert_eq!(
            complaints.messages,
            [
                "b1 logged: WARN num.partitions will be ignored",
                "b1 logged on the next release: WARN the log 1 is odd",
                "nodes.log has all 5 warnings and errors"
            ]
        );
    }
}
