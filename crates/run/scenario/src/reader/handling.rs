//! Reads what the clients of a load do with their records, and how many of them there are.

use std::ops::Range;

use crate::diagnostic::{Spanned, code};
use crate::document::{Fields, duration};
use crate::formula::{self, short_time};
use crate::model::Load;
use crate::model::autoscale::Autoscale;
use crate::model::handling::{GiveUp, Handling, OffsetReset, Poison, SlowRecord, ThreadOrder, Threads};
use crate::reader::context::Context;
use crate::units;

pub(super) const KEYS: [&str; 9] =
    ["process", "slow_record", "members", "autoscale", "threads", "order", "poison", "startup", "reset"];

/// The keys that need a group, and those of them that a pipeline cannot have.
const OF_GROUPS: [&str; 7] = ["members", "autoscale", "threads", "order", "poison", "startup", "reset"];
const NOT_OF_PIPELINES: [&str; 2] = ["poison", "reset"];

/// `clients` is that key, if the load has it.
pub(super) fn read(fields: &mut Fields<'_>, load: &mut Load, clients: Option<Spanned<i64>>, cx: &mut Context<'_>) {
    let time = fields.read("process", cx.problems, cx.source, |text| formula::distribution(text, short_time));
    let mut handling = Handling {
        time: time.map(|found| found.value),
        slow: slow_record(fields, cx),
        autoscale: autoscale(fields, clients.as_ref().map(|found| found.value as u32), cx),
        threads: threads(fields, cx),
        poison: poison(fields, cx),
        startup: fields.read("startup", cx.problems, cx.source, short_time).map(|found| found.value),
        reset: fields.word("reset", &OffsetReset::WORDS, &[], cx.problems).map(|found| found.value).unwrap_or_default(),
        ..load.options.shape.handling.clone()
    };
    if let Some(autoscale) = handling.autoscale {
        load.clients = autoscale.max;
    }
    if let Some(members) = fields.read("members", cx.problems, cx.source, formula::members) {
        load.clients = members.value.iter().map(|(_, count)| *count).max().unwrap_or(1);
        if handling.autoscale.is_some() {
            let title = "`members` and `autoscale` both decide the number of members";
            cx.problems.error(code::NOT_TOGETHER, members.span, title).label("take one of them out");
        } else if let Some(clients) =
            clients.filter(|it| load.group_name().is_some() && it.value != i64::from(load.clients))
        {
            let title = format!("`members` decides the number of clients: {}", load.clients);
            cx.problems.error(code::NOT_TOGETHER, clients.span, title).label("take `clients` or `members` out");
        }
        handling.members = members.value;
    }
    load.options.shape.handling = handling;
    for key in OF_GROUPS {
        let Some(span) = fields.place_of(key) else { continue };
        if load.group_name().is_none() {
            cx.problems.error(code::NOT_TOGETHER, span, format!("`{key}` is about a group")).label("name the `group`");
        } else if load.options.copies_to.is_some() && NOT_OF_PIPELINES.contains(&key) {
            let title = format!("a pipeline cannot have `{key}`");
            cx.problems.error(code::NOT_TOGETHER, span, title).label("it must copy every record exactly once");
        }
    }
}

/// `{ takes = "6min", at = "20s" }`, or with `every = 10000`.
fn slow_record(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<(SlowRecord, u64)> {
    const FORMS: &str = "like `{ takes = \"6min\", at = \"20s\" }` or `{ takes = \"2s\", every = 10000 }`";
    let (entry, entries) = fields.table("slow_record", cx.problems)?;
    let mut fields = Fields::new("`slow_record`", entry.key_span.clone(), entries);
    let takes = fields.read("takes", cx.problems, cx.source, short_time);
    let takes = fields.require("takes", takes, cx.problems);
    let which = which_records(&mut fields, "slow_record", entry.node.span.clone(), FORMS, cx);
    fields.finish(cx.problems);
    which.zip(takes.map(|found| found.value))
}

/// Reads `at` or `every` of the table `key`.
fn which_records(
    fields: &mut Fields<'_>,
    key: &str,
    span: Range<usize>,
    forms: &str,
    cx: &mut Context<'_>,
) -> Option<SlowRecord> {
    let at = fields.read("at", cx.problems, cx.source, units::duration);
    let every = fields.integer("every", 1..=1_000_000_000, cx.problems);
    if fields.has("at") == fields.has("every") {
        cx.problems.error(code::NOT_TOGETHER, span, format!("`{key}` needs either `at` or `every`")).label(forms);
    }
    let every = every.map(|found| SlowRecord::Every(found.value.cast_unsigned()));
    at.map(|found| SlowRecord::At(found.value)).or(every)
}

fn threads(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Threads> {
    fields.hint("concurrency", "threads");
    let order = fields.word("order", &ThreadOrder::WORDS, &[], cx.problems);
    let count = fields.integer("threads", 1..=10_000, cx.problems).filter(|found| found.value > 1)?;
    Some(Threads { count: count.value as u32, order: order.map_or(ThreadOrder::None, |found| found.value) })
}

/// `{ at = "20s", retries = 3, dead_letter = "failed" }`.
fn poison(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<Poison> {
    const FORMS: &str = "like `{ at = \"20s\" }` or `{ every = 10000, retries = 3, dead_letter = \"failed\" }`";
    let (entry, entries) = fields.table("poison", cx.problems)?;
    let mut fields = Fields::new("`poison`", entry.key_span.clone(), entries);
    fields.hint("dlq", "dead_letter");
    let which = which_records(&mut fields, "poison", entry.node.span.clone(), FORMS, cx);
    let retries = fields.integer("retries", 0..=1_000_000, cx.problems);
    let backoff = fields.read("backoff", cx.problems, cx.source, short_time);
    let skips = fields.word("then", &[("crash", false), ("skip", true)], &[], cx.problems);
    let dead_letter = fields.text("dead_letter", cx.problems);
    let restart_after = fields.read("restart_after", cx.problems, cx.source, formula::interval);
    fields.finish(cx.problems);
    let then = match (skips, dead_letter) {
        (Some(skips), dead_letter) => {
            if let Some(topic) = dead_letter {
                cx.problems.warning(code::IN_VAIN, topic.span, "no record goes there").label("`then` wins");
            }
            if skips.value { GiveUp::Skip } else { GiveUp::Crash }
        }
        (None, Some(topic)) => GiveUp::DeadLetter(Spanned::new(topic.value.to_owned(), topic.span)),
        (None, None) => GiveUp::Crash,
    };
    Some(Poison {
        which: which?,
        retries: retries.map_or(0, |found| found.value as u32),
        backoff: backoff.map_or(1_000_000_000, |found| found.value),
        then,
        restart_after: restart_after.map(|found| found.value),
    })
}

/// `{ lag = 1000, max = 12 }`. `clients` is that key of the load, which stands for `initial`.
fn autoscale(fields: &mut Fields<'_>, clients: Option<u32>, cx: &mut Context<'_>) -> Option<Autoscale> {
    let (entry, entries) = fields.table("autoscale", cx.problems)?;
    let mut fields = Fields::new("`autoscale`", entry.key_span.clone(), entries);
    for (of_keda, key) in [
        ("lagThreshold", "lag"),
        ("minReplicaCount", "min"),
        ("maxReplicaCount", "max"),
        ("pollingInterval", "poll"),
        ("cooldownPeriod", "cooldown"),
        ("activationLagThreshold", "activation"),
        ("allowIdleConsumers", "idle_members"),
        ("stabilizationWindowSeconds", "stabilize"),
    ] {
        fields.hint(of_keda, key);
    }
    let lag = fields.integer("lag", 1..=1_000_000_000_000, cx.problems);
    let lag = fields.require("lag", lag, cx.problems);
    let max = fields.integer("max", 1..=1_000, cx.problems);
    let max = fields.require("max", max, cx.problems);
    let min = fields.integer("min", 0..=1_000, cx.problems);
    let initial = fields.integer("initial", 0..=1_000, cx.problems);
    let every = fields.read("every", cx.problems, cx.source, formula::interval);
    let poll = fields.read("poll", cx.problems, cx.source, formula::interval);
    let stabilize = duration(&mut fields, "stabilize", cx.problems, cx.source);
    let cooldown = duration(&mut fields, "cooldown", cx.problems, cx.source);
    let activation = fields.integer("activation", 0..=1_000_000_000_000, cx.problems);
    let allows_idle = fields.boolean("idle_members", cx.problems);
    fields.finish(cx.problems);

    let usual = Autoscale::new(lag?.value.cast_unsigned(), max?.value as u32);
    for (key, found) in [("min", &min), ("initial", &initial)] {
        if let Some(found) = found.as_ref().filter(|found| found.value > i64::from(usual.max)) {
            let title = format!("`{key}` is more than `max`");
            cx.problems.error(code::OUT_OF_RANGE, found.span.clone(), title).label(format!("at most {}", usual.max));
        }
    }
    let min = min.map_or(usual.min, |found| found.value as u32).min(usual.max);
    Some(Autoscale {
        min,
        initial: initial.map(|found| found.value as u32).or(clients).unwrap_or(min).clamp(min, usual.max),
        every: every.map_or(usual.every, |found| found.value),
        stabilize: stabilize.map_or(usual.stabilize, |found| found.value),
        poll: poll.map_or(usual.poll, |found| found.value),
        cooldown: cooldown.map_or(usual.cooldown, |found| found.value),
        activation: activation.map_or(usual.activation, |found| found.value.cast_unsigned()),
        allows_idle: allows_idle.is_some_and(|found| found.value),
        ..usual
    })
}
