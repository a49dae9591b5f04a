//! The keys of `[expect]`.

use std::ops::Range;

use history::Keep;
use history_checks::NAMES;

use crate::derived::requirements::Requirement;
use crate::model::case::Case;
use crate::model::program_checks::{LIBRARY_BUGS, PROGRAM_CHECKS};
use crate::model::{Allow, Expect, Reach};
use crate::parse::key::context::Context;
use crate::parse::key::declaration::field;
use crate::parse::key::format::{custom, list_of, string, words};
use crate::parse::key::table::keys;
use crate::parse::reader::common::KEEP_WORDS;
use crate::parse::slo::{self, Slo};
use crate::syntax::diagnostic::{Spanned, Suggest, closest, code};
use crate::syntax::document::{self, Fields, TomlNode, TomlValue, read_at, text};
use crate::syntax::reach::{self, EventTerm};
use crate::syntax::toml_text::{list, quoted};

keys! {
    static EXPECT: Expect = "Expect";

    /// The [checks](docs/internals/checks.md) that run. A violation fails the run.
    "safety": custom("`\"all\"` or a list", read_safety, show_safety) => field!(safety), derived("`\"all\"`");
    /// [SLOs](docs/reference/scenarios.md#slos) for latency, throughput and availability. A missed SLO fails the
    /// run.
    "slo": list_of(read_slo, |slo| quoted(&slo.text.value)) => field!(slo);
    /// The fault budget: what the faults must leave intact. `"committed"` preserves acknowledged records. With
    /// `"service"`, every acknowledgement also arrives within a bound that the report prints. With `"nothing"`,
    /// acknowledged records may be lost where Kafka allows it, and are counted.
    "keep": words(KEEP_WORDS) => field!(keep), default("committed"), always;
    /// [Events](docs/reference/scenarios.md#events-to-reach) that must happen. Otherwise the run is inconclusive,
    /// because it did not test what it was written for.
    "reach": list_of(read_reach, |reach| quoted(&reach.text.value)) => field!(reach);
    /// [Expectations that may be missed](#allow).
    "allow": list_of(read_allow, |mut allow| ALLOW.write_inline(&mut allow)) => field!(allow);
}

keys! {
    static ALLOW: Allow = "Allow";

    /// The name of a check, `"slo"`, `"quorum-loss"` (a majority of the controllers is down at some time),
    /// `"work(NAME)"` of a load or program, `"effect(LABEL)"` of a fault, or the rule of a known library bug. See
    /// [work](docs/reference/reports.md#work). The name of a [case](docs/reference/generated/cases.md) leaves that case
    /// out.
    "what": custom("text", read_allowed, |what| quoted(&what)) => field!(what), required;
    /// Why the expectation may be missed.
    "why": string() => field!(why), required;
}

/// `chaos_keep` is the `keep` of `[chaos]`.
pub(super) fn read(mut fields: Fields<'_>, chaos_keep: Option<Keep>, cx: &mut Context<'_>) -> Expect {
    let mut expect = EXPECT.read_all(Expect::default(), &mut fields, cx).unwrap_or_default();
    match (fields.valid("keep"), chaos_keep) {
        (Some(span), Some(keep)) if keep != expect.keep => {
            cx.conflict(
                span,
                format!("[chaos] already sets `keep = \"{keep}\"`"),
                "set `keep` in either [chaos] or [expect]",
            );
        }
        (None, Some(keep)) => expect.keep = keep,
        _ => {}
    }
    expect
}

/// An empty list means all checks.
fn read_safety(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<Vec<String>> {
    let node = &fields.get(key)?.node;
    let nodes = match &node.value {
        TomlValue::Text(text) if text == "all" => &[],
        TomlValue::List(nodes) => &nodes[..],
        _ => std::slice::from_ref(node),
    };
    let read = |node| text(node, key, cx.problems).and_then(|name| check_name(name.value, name.span, cx));
    Some(nodes.iter().filter_map(read).collect())
}

fn show_safety(checks: Vec<String>) -> String {
    if checks.is_empty() { quoted("all") } else { list(checks.iter().map(|check| quoted(check))) }
}

fn check_name(word: &str, span: Range<usize>, cx: &mut Context<'_>) -> Option<String> {
    let names = || NAMES.iter().copied().chain(PROGRAM_CHECKS.iter().map(|check| (check.id, check.slug)));
    let known = names().find(|(id, slug)| *id == word || *slug == word);
    if known.is_none() {
        cx.problems.error(code::NOT_A_CHECK, span, format!("unknown check `{word}`")).suggest(
            word,
            "checks",
            names().map(|(_, slug)| slug),
        );
    }
    known.map(|(_, slug)| slug.to_owned())
}

fn read_slo(node: &TomlNode, key: &str, cx: &mut Context<'_>) -> Option<Slo> {
    let found = text(node, key, cx.problems)?;
    let mut slo = read_at(found.value, found.span.clone(), cx.problems, cx.source, slo::read)?.value;
    slo.text.span = found.span;
    Some(slo)
}

fn read_reach(node: &TomlNode, key: &str, cx: &mut Context<'_>) -> Option<Reach> {
    let Spanned { value, span } = text(node, key, cx.problems)?;
    let EventTerm { kind, topic, partition } = read_at(value, span.clone(), cx.problems, cx.source, reach::read)?.value;
    Some(Reach { text: Spanned::new(value.to_owned(), span), kind, topic, partition })
}

fn read_allow(node: &TomlNode, key: &str, cx: &mut Context<'_>) -> Option<Allow> {
    let mut fields = Fields::new("an `allow` entry", node.span.clone(), document::table(node, key, cx.problems)?);
    ALLOW.read_all(Allow::default(), &mut fields, cx)
}

fn read_allowed(fields: &mut Fields<'_>, key: &'static str, cx: &mut Context<'_>) -> Option<String> {
    let what = fields.text(key, cx.problems)?;
    if matches!(what.value, "quorum-loss" | "slo")
        || LIBRARY_BUGS.contains(&what.value)
        || Requirement::read(what.value).is_some()
        || Case::read(what.value).is_ok()
    {
        return Some(what.value.to_owned());
    }

    if let Some((word, name)) = what.value.split_once('(') {
        let name = name.trim_end_matches(')');
        let label = match closest(word.trim(), &["work", "effect"]) {
            Some(meant) => format!("did you mean `{meant}({name})`?"),
            None => format!("write `{}` or `{}`", Requirement::Work(name), Requirement::Effect(name)),
        };
        cx.problems
            .error(code::NOT_A_CHECK, what.span, format!("`{}` is not valid in `allow`", what.value))
            .label(label);
        return None;
    }

    let check = check_name(what.value, what.span, cx);
    if check.is_none() {
        cx.problems
            .list
            .last_mut()?
            .note("`allow` also accepts `slo`, `quorum-loss`, `work(NAME)`, `effect(LABEL)` and test cases");
    }
    check
}
