//! The keys of `[chaos]`.

use collections::StableSort;
use history::Keep;

use crate::fault;
use crate::fault::FaultKind;
use crate::fault::catalog::spec::Random;
use crate::model::chaos::Chaos;
use crate::model::focus::Focus;
use crate::parse::key::context::Context;
use crate::parse::key::declaration::field;
use crate::parse::key::format::{self, boolean, custom, integer, parsed, share, string};
use crate::parse::key::table::keys;
use crate::parse::reader::common::KEEP_WORDS;
use crate::syntax::diagnostic::{Problems, Suggest, code};
use crate::syntax::document::{self, Entry, Fields, TomlValue};
use crate::syntax::toml_text;
use crate::syntax::units;

/// The words that `menu` may have.
pub(crate) fn words() -> impl Iterator<Item = &'static str> {
    FaultKind::random().map(FaultKind::word)
}

keys! {
    static CHAOS: Chaos = "Chaos";

    /// The phase in which faults are injected. It must not have an `until`.
    "window": string().spanned() => field!(window), required, hint("phase");
    /// The time between two faults: fixed (`"2s"`), random with a mean (`"exp(2s)"`), or random within limits
    /// (`"uniform(1s..3s)"`).
    "every": parsed("time", units::distribution, |every| every.to_string()) => field!(every), required, hint("mean");
    /// The one thing that [all faults meet](docs/reference/random-faults.md#focus): `"log(orders/0)"`,
    /// `"group(billing)"`, `"transaction(LOAD)"`, `"share-partition(workers, jobs/0)"` or `"metadata"`.
    "focus": parsed("text", |text| text.parse::<Focus>(), |focus| focus.to_string()).spanned().optional()
        => field!(focus), unset("the whole cluster");
    /// Each seed omits each fault of the menu with probability one half. It also scales `every` up or down by a factor
    /// of up to three, and each weight by up to four. With `focus`, a seed uses only three to six kinds of fault.
    "swarm": boolean() => field!(swarm), default(false), always;
    /// The percentage of faults that wait for a random [event](docs/reference/faults.md#faults-that-follow-an-event).
    /// With `swarm`, half of the seeds have no such faults.
    "on_event": share() => field!(on_event), default("0%"), always;
    /// The percentage of generated faults that are [chains](docs/reference/random-faults.md#chains).
    "chains": share() => field!(chains), default("0%"), always;
    /// The percentage of generated admin operations that may be
    /// [repeated, reversed or overlapped](docs/reference/random-faults.md#follow-ups-of-admin-operations). Real targets
    /// ignore it.
    "follow_ups": share() => field!(follow_ups), default("0%");
    /// The percentage of seeds in which the cluster
    /// [must serve during the faults](docs/reference/random-faults.md#availability-seeds).
    "service": share() => field!(service), default("0%"), always;
    /// How many generated faults can be active at a time.
    "max_concurrent": integer(1..=99) => field!(max_concurrent), default(2), always;
    /// The fault budget, as in [`[expect]`](#expect). Set it in only one of the two tables.
    "keep": format::words(KEEP_WORDS), default("committed");
    /// Whether all faults are healed when the window ends, before the next phase.
    "heal_at_end": boolean() => field!(heal_at_end), default(true), always;
    /// Faults with their weights. With `{ kill = 4, cut = 5 }`, four of nine faults are kills. Every
    /// [fault](docs/reference/faults.md#faults) except `heal` is allowed.
    "menu": custom("table", |fields, key, cx| Some(menu(fields.get(key)?, cx.problems)), show_menu) => field!(menu),
        required, hint("faults");
}

/// Reads `[chaos]` and its `keep`, which belongs to the scenario.
pub(super) fn read(mut fields: Fields<'_>, cx: &mut Context<'_>) -> (Option<Chaos>, Option<Keep>) {
    let mut chaos = Chaos::default();
    CHAOS.read(&mut chaos, &mut fields, cx);
    fields.finish(cx.problems);
    chaos.menu.stable_sort_by_key(|(word, _)| word.is_of_security());

    // The window can be linted even without a menu.
    let is_usable = fields.valid("window").is_some() && fields.valid("every").is_some();
    (is_usable.then_some(chaos), KEEP_WORDS.iter().find(|it| it.0 == fields.peek("keep")).map(|it| it.1))
}

fn show_menu(menu: Vec<(FaultKind, u32)>) -> String {
    toml_text::table(&Vec::from_iter(menu.iter().map(|(word, weight)| format!("{} = {weight}", word.word()))))
}

/// Reads `{ kill = 4, cut = 5 }`: words with weights.
pub(crate) fn menu(entry: &Entry, problems: &mut Problems) -> Vec<(FaultKind, u32)> {
    let form = "expected faults with weights, like menu = { kill = 4, cut = 5 }";
    let TomlValue::Table(entries) = &entry.node.value else {
        problems
            .error(
                code::WRONG_TYPE,
                entry.node.span.clone(),
                format!("`menu` must be a table, but it is {}", entry.node.value.kind()),
            )
            .label(form);
        return Vec::new();
    };
    if entries.is_empty() {
        problems
            .error(code::OUT_OF_RANGE, entry.node.span.clone(), "`menu` is empty, so no faults can be generated")
            .label(form);
    }
    entries.iter().filter_map(|entry| menu_line(entry, problems)).collect()
}

fn menu_line(entry: &Entry, problems: &mut Problems) -> Option<(FaultKind, u32)> {
    let key = entry.key.as_str();
    let Some(word) = FaultKind::random().find(|kind| kind.word() == key) else {
        let span = entry.key_span.clone();
        if let Some(Random::Never(why)) = FaultKind::named(key).map(|kind| &kind.spec().random) {
            problems.error(code::UNKNOWN_WORD, span, format!("`{key}` cannot be used as a random fault")).label(*why);
        } else if fault::words().any(|word| word == key) {
            document::comes_later(problems, span, &format!("the fault `{key}`"));
        } else {
            problems.error(code::UNKNOWN_WORD, span, format!("unknown fault `{key}`")).suggest(
                key,
                "available faults",
                words(),
            );
        }
        return None;
    };
    let problem = match entry.node.value {
        TomlValue::Integer(weight @ 1..=1_000) => return Some((word, u32::try_from(weight).expect("at most 1,000"))),
        TomlValue::Integer(0) => problems
            .error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("`{key}` has weight 0 and is never injected"))
            .label("remove it from the menu"),
        TomlValue::Integer(_) => {
            problems.error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("the weight of `{key}`"))
        }
        ref other => problems.error(
            code::WRONG_TYPE,
            entry.node.span.clone(),
            format!("the weight of `{key}` must be an integer, but it is {}", other.kind()),
        ),
    };
    if problem.label.is_none() {
        problem.label("from 1 to 1000: the frequency relative to the other faults");
    }
    None
}
