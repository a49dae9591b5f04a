//! Reads `[chaos]`.

use collections::StableSort;
use history::Keep;

use crate::diagnostic::{Problems, Source, Spanned, Suggest, code};
use crate::document::{self, Entry, Fields, TomlValue};
use crate::fault::FaultKind;
use crate::fault::catalog::spec::Random;
use crate::model::chaos::Chaos;
use crate::reader::timeline::KEEP_WORDS;
use crate::{fault, units};

/// The words that `menu` may have.
pub fn words() -> impl Iterator<Item = &'static str> {
    FaultKind::random().map(FaultKind::word)
}

/// Reads `[chaos]` and its `keep`, which belongs to the scenario.
pub(super) fn read(
    entry: &Entry,
    entries: &[Entry],
    problems: &mut Problems,
    source: &Source,
) -> (Option<Chaos>, Option<Spanned<Keep>>) {
    let mut fields = Fields::new("[chaos]", entry.key_span.clone(), entries);
    fields.hint("faults", "menu");
    fields.hint("mean", "every");
    fields.hint("phase", "window");
    let window = fields.text("window", problems);
    let window = fields.require("window", window, problems);
    let every = fields.read("every", problems, source, units::distribution);
    let every = fields.require("every", every, problems);
    let menu = fields.get("menu").map(|entry| menu(entry, problems));
    let mut menu = fields.require("menu", menu, problems).unwrap_or_default();
    menu.stable_sort_by_key(|(word, _)| word.is_of_security());
    let swarm = fields.boolean("swarm", problems);
    let [on_event, chains, follow_ups, service] = ["on_event", "chains", "follow_ups", "service"]
        .map(|key| fields.read(key, problems, source, units::share_or_none).map_or(0, |share| share.value));
    let max_concurrent = fields.integer("max_concurrent", 1..=99, problems);
    let keep = fields.word("keep", KEEP_WORDS, &[], problems);
    let heal_at_end = fields.boolean("heal_at_end", problems);
    fields.finish(problems);
    let chaos = match (window, every) {
        (Some(window), Some(every)) => Some(Chaos {
            window: Spanned::new(window.value.to_owned(), window.span),
            every: every.value,
            menu,
            swarm: swarm.is_some_and(|swarm| swarm.value),
            on_event,
            chains,
            follow_ups,
            service,
            max_concurrent: max_concurrent.and_then(|found| u32::try_from(found.value).ok()).unwrap_or(2),
            heal_at_end: heal_at_end.is_none_or(|heal| heal.value),
        }),
        _ => None,
    };
    (chaos, keep)
}

/// Reads `{ kill = 4, cut = 5 }`: words with weights.
pub fn menu(entry: &Entry, problems: &mut Problems) -> Vec<(FaultKind, u32)> {
    let form = "a table of words and weights: menu = { kill = 4, cut = 5 }: of nine faults, four are kills";
    let TomlValue::Table(entries) = &entry.node.value else {
        problems
            .error(
                code::WRONG_TYPE,
                entry.node.span.clone(),
                format!("`menu` is {}, so no word has a weight", entry.node.value.kind()),
            )
            .label(form);
        return Vec::new();
    };
    if entries.is_empty() {
        problems.error(code::OUT_OF_RANGE, entry.node.span.clone(), "an empty menu: no fault can be drawn").label(form);
    }
    entries.iter().filter_map(|entry| menu_line(entry, problems)).collect()
}

fn menu_line(entry: &Entry, problems: &mut Problems) -> Option<(FaultKind, u32)> {
    let key = entry.key.as_str();
    let Some(word) = FaultKind::random().find(|kind| kind.word() == key) else {
        let span = entry.key_span.clone();
        if let Some(Random::Never(why)) = FaultKind::named(key).map(|kind| &kind.spec().random) {
            problems.error(code::UNKNOWN_WORD, span, format!("`{key}` cannot be drawn at random")).label(*why);
        } else if fault::words().any(|word| word == key) {
            document::comes_later(problems, span, &format!("the fault `{key}`"));
        } else {
            problems.error(code::UNKNOWN_WORD, span, format!("no fault is called `{key}`")).suggest(
                key,
                "what may strike",
                words(),
            );
        }
        return None;
    };
    let problem = match entry.node.value {
        TomlValue::Integer(weight @ 1..=1_000) => return Some((word, u32::try_from(weight).expect("at most 1,000"))),
        TomlValue::Integer(0) => problems
            .error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("`{key}` has weight 0 and is never drawn"))
            .label("take the word out"),
        TomlValue::Integer(_) => {
            problems.error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("the weight of `{key}`"))
        }
        ref other => problems.error(
            code::WRONG_TYPE,
            entry.node.span.clone(),
            format!("the weight of `{key}` must be a whole number, this is {}", other.kind()),
        ),
    };
    if problem.label.is_none() {
        problem.label("from 1 to 1000: the frequency relative to the other words");
    }
    None
}
