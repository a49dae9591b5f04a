//! Reads `[timeline]` and `[expect]`: phases, faults and expectations.

use std::ops::Range;

use check::NAMES;
use history::Keep;

use crate::diagnostic::{Spanned, Suggest, closest, code};
use crate::document::{Entry, Fields, TomlNode, TomlValue, read_at, table, text};
use crate::model::case::{Case, Cases};
use crate::model::program_checks::PROGRAM_CHECKS;
use crate::model::shape::Pacing;
use crate::model::{Allow, Expect, Phase, Reach};
use crate::owed::Owed;
use crate::reach::{self, EventTerm};
use crate::reader::context::{Context, file_name};
use crate::units::{self, ParseError};
use crate::{fault, formula, slo};

#[derive(Default)]
pub(super) struct Timeline {
    pub phases: Vec<Phase>,
    pub faults: Vec<fault::FaultLine>,
    pub max_concurrent: Option<u32>,
    pub core_first: bool,
    pub early_end: bool,
    pub fail_fast: bool,
}

/// The words of [`Keep`].
pub(super) const KEEP_WORDS: &[(&str, Keep)] =
    &[("committed", Keep::Committed), ("service", Keep::Service), ("nothing", Keep::Nothing)];

pub(super) fn timeline(entry: &Entry, entries: &[Entry], cx: &mut Context<'_>) -> Timeline {
    let mut fields = Fields::new("[timeline]", entry.key_span.clone(), entries);
    let list = fields.list("phases", cx.problems);
    let list = fields.require("phases", list, cx.problems).unwrap_or_default();
    let phases: Vec<Phase> = list.iter().filter_map(|node| phase(node, cx)).collect();
    if list.is_empty() && fields.has("phases") {
        cx.problems
            .error(code::OUT_OF_RANGE, entry.key_span.clone(), "there is no phase")
            .label("at least one is needed");
    }
    let list = fields.list("faults", cx.problems).unwrap_or_default();
    let mut faults: Vec<_> = list.iter().filter_map(|node| fault::read(node, cx.problems, cx.source)).collect();
    let max_concurrent = fields.integer("max_concurrent", 1..=99, cx.problems);
    let core_first = fields.boolean("core_first", cx.problems);
    let early_end = fields.boolean("early_end", cx.problems);
    let fail_fast = fields.boolean("fail_fast", cx.problems);
    fields.finish(cx.problems);
    number_labels(&mut faults);
    Timeline {
        phases,
        faults,
        max_concurrent: max_concurrent.and_then(|found| u32::try_from(found.value).ok()),
        core_first: core_first.is_some_and(|found| found.value),
        early_end: early_end.is_some_and(|found| found.value),
        fail_fast: fail_fast.is_some_and(|found| found.value),
    }
}

/// Numbers faults without a label: the second `kill` is called `kill-2`.
fn number_labels(faults: &mut [fault::FaultLine]) {
    for index in 0..faults.len() {
        let word = faults[index].action.word();
        if faults[index].label == word {
            let before = faults[..index].iter().filter(|fault| fault.action.word() == word).count();
            if before > 0 && faults[..index].iter().any(|fault| fault.label == word) {
                faults[index].label = format!("{word}-{}", before + 1);
            }
        }
    }
}

/// `until` of a phase.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PhaseEnd {
    Lag(u64),
    Working,
    Rolled,
}

fn cases(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Cases> {
    let node = &fields.get("cases")?.node;
    let names = match &node.value {
        TomlValue::Text(word) if word == "all" => return Some(Cases::All),
        TomlValue::Text(word) if word == "random" => return Some(Cases::Random),
        TomlValue::List(names) if !names.is_empty() => names,
        _ => {
            cx.problems
                .error(code::OUT_OF_RANGE, node.span.clone(), "these are no cases")
                .label(r#"`"all"`, `"random"`, or names like `["lost-leader", "Produce-late"]`"#);
            return None;
        }
    };
    let mut cases = Vec::new();
    for name in names {
        if let Some(name) = text(name, "cases", cx.problems)
            && let Some(case) = read_at(name.value, name.span, cx.problems, cx.source, Case::read)
        {
            cases.push(case.value);
        }
    }
    Some(Cases::Named(cases))
}

fn phase(node: &TomlNode, cx: &mut Context<'_>) -> Option<Phase> {
    let entries = table(node, "phases", cx.problems)?;
    let mut fields = Fields::new("a phase", node.span.clone(), entries);

    let name = fields.read("name", cx.problems, cx.source, file_name);
    let name = fields.require("name", name, cx.problems);
    let length = fields.read("for", cx.problems, cx.source, |text| match units::duration(text)? {
        0 => Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), "a phase of no length")),
        length => Ok(length),
    });
    let length = fields.require("for", length, cx.problems);
    let measure = fields.boolean("measure", cx.problems);
    let pause = fields.texts("pause", cx.problems);
    let resume = fields.texts("resume", cx.problems);
    let until = fields.read("until", cx.problems, cx.source, |text| {
        match text.trim() {
            "working" => return Ok(PhaseEnd::Working),
            "rolled" => return Ok(PhaseEnd::Rolled),
            _ => {}
        }
        let plain = text.replace([' ', '_'], "");
        let limit = |head: &str| plain.strip_prefix(head)?.parse::<u64>().ok();
        let most =
            limit("lag==").filter(|lag| *lag == 0).or_else(|| limit("lag<=")).or_else(|| limit("lag<")?.checked_sub(1));
        most.map(PhaseEnd::Lag).ok_or_else(|| {
            ParseError::new(code::UNKNOWN_WORD, 0..text.len(), format!("no such end of a phase: `{text}`"))
                .label("`lag == 0`, `lag < 1000`, `rolled`, or for a program `working`")
        })
    });
    let until = until.map(|found| found.value);
    let pacing = Pacing {
        rate: fields.read("rate", cx.problems, cx.source, formula::phase_rate),
        stops_when_saturated: fields.word("stop_when", &[("saturated", ())], &[], cx.problems).is_some(),
        lag_max: if let Some(PhaseEnd::Lag(most)) = until { most } else { 0 },
        until_working: until == Some(PhaseEnd::Working),
        until_rolled: until == Some(PhaseEnd::Rolled),
        cases: cases(&mut fields, cx),
    };
    fields.finish(cx.problems);
    Some(Phase {
        name: name?,
        length: length?.value,
        measure: measure.is_none_or(|measure| measure.value),
        pause,
        resume,
        until_no_lag: matches!(until, Some(PhaseEnd::Lag(_))),
        pacing,
    })
}

/// Reads `[expect]`. `chaos_keep` is the `keep` of `[chaos]`.
pub(super) fn expect(
    entry: &Entry,
    entries: &[Entry],
    chaos_keep: Option<&Spanned<Keep>>,
    cx: &mut Context<'_>,
) -> Expect {
    let mut fields = Fields::new("[expect]", entry.key_span.clone(), entries);
    let safety = safety(&mut fields, cx);
    let slo = fields.list("slo", cx.problems).unwrap_or_default();
    let slo = slo
        .iter()
        .filter_map(|node| {
            let found = text(node, "slo", cx.problems)?;
            let read = read_at(found.value, found.span.clone(), cx.problems, cx.source, slo::read)?;
            let mut slo = read.value;
            slo.text.span = found.span;
            Some(slo)
        })
        .collect();
    let keep = fields.word("keep", KEEP_WORDS, &[], cx.problems);
    if let (Some(here), Some(there)) = (&keep, chaos_keep)
        && here.value != there.value
    {
        cx.problems
            .error(code::NOT_TOGETHER, here.span.clone(), format!("[chaos] says `keep = \"{}\"`", there.value))
            .label("a scenario has one budget: say it once");
    }
    let keep = keep.or(chaos_keep.cloned());
    let reach = fields.list("reach", cx.problems).unwrap_or_default();
    let reach = reach.iter().filter_map(|node| reach_line(node, cx)).collect();
    let allow = fields.list("allow", cx.problems).unwrap_or_default();
    let allow = allow.iter().filter_map(|node| allow_line(node, cx)).collect();
    fields.finish(cx.problems);
    Expect { safety, slo, keep: keep.map_or(Keep::Committed, |keep| keep.value), reach, allow }
}

fn safety(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Vec<String> {
    let Some(entry) = fields.get("safety") else { return Vec::new() };
    let list: Vec<(&str, Range<usize>)> = match &entry.node.value {
        TomlValue::Text(text) if text == "all" => return Vec::new(),
        TomlValue::Text(text) => vec![(text, entry.node.span.clone())],
        TomlValue::List(list) => list
            .iter()
            .filter_map(|node| text(node, "safety", cx.problems).map(|found| (found.value, found.span)))
            .collect(),
        _ => {
            text(&entry.node, "safety", cx.problems);
            return Vec::new();
        }
    };
    list.into_iter().filter_map(|(word, span)| check_name(word, span, cx)).collect()
}

fn check_name(word: &str, span: Range<usize>, cx: &mut Context<'_>) -> Option<String> {
    let names = || NAMES.iter().copied().chain(PROGRAM_CHECKS.iter().map(|check| (check.id, check.slug)));
    let known = names().find(|(id, slug)| *id == word || *slug == word);
    if known.is_none() {
        cx.problems.error(code::NOT_A_CHECK, span, format!("no check is called `{word}`")).suggest(
            word,
            "checks",
            names().map(|(_, slug)| slug),
        );
    }
    known.map(|(_, slug)| slug.to_owned())
}

fn reach_line(node: &TomlNode, cx: &mut Context<'_>) -> Option<Reach> {
    let found = text(node, "reach", cx.problems)?;
    let span = found.span.clone();
    let read = read_at(found.value, found.span, cx.problems, cx.source, reach::read)?;
    let EventTerm { kind, topic, partition } = read.value;
    Some(Reach { text: Spanned::new(found.value.to_owned(), span), kind, topic, partition })
}

fn allow_line(node: &TomlNode, cx: &mut Context<'_>) -> Option<Allow> {
    let entries = table(node, "allow", cx.problems)?;
    let mut fields = Fields::new("an allowance", node.span.clone(), entries);
    let what = fields.text("what", cx.problems);
    let what = fields.require("what", what, cx.problems);
    let why = fields.text("why", cx.problems);
    let why = fields.require("why", why, cx.problems);
    fields.finish(cx.problems);
    let what = what?;
    let what = if matches!(what.value, "quorum-loss" | "slo") || Owed::read(what.value).is_some() {
        what.value.to_owned()
    } else if let Some((word, name)) = what.value.split_once('(') {
        let name = name.trim_end_matches(')');
        let label = match closest(word.trim(), &["work", "effect"]) {
            Some(meant) => format!("did you mean `{meant}({name})`?"),
            None => format!("write `{}` or `{}`", Owed::Work(name), Owed::Effect(name)),
        };
        cx.problems.error(code::NOT_A_CHECK, what.span, format!("`allow` does not take `{}`", what.value)).label(label);
        return None;
    } else {
        let slug = check_name(what.value, what.span, cx);
        if slug.is_none()
            && let Some(problem) = cx.problems.list.last_mut()
        {
            problem.note("`allow` also takes `slo`, `quorum-loss`, `work(NAME)` and `effect(LABEL)`");
        }
        slug?
    };
    Some(Allow { what, why: why?.value.to_owned() })
}
