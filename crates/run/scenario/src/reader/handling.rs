//! Reads what the clients of a load do with their records: `process`, `slow_record` and `members`.

use crate::diagnostic::{Spanned, code};
use crate::document::Fields;
use crate::formula::{self, short_time};
use crate::model::Load;
use crate::model::handling::SlowRecord;
use crate::reader::context::Context;
use crate::units;

pub(super) const KEYS: [&str; 3] = ["process", "slow_record", "members"];

/// `clients` is that key, if the load has it.
pub(super) fn read(fields: &mut Fields<'_>, load: &mut Load, clients: Option<Spanned<i64>>, cx: &mut Context<'_>) {
    let has_group = load.group().is_some();
    let handling = &mut load.options.shape.handling;
    let time = fields.read("process", cx.problems, cx.source, |text| formula::distribution(text, short_time));
    handling.time = time.map(|found| found.value);
    handling.slow = slow_record(fields, cx);
    let Some(members) = fields.read("members", cx.problems, cx.source, formula::members) else { return };
    load.clients = members.value.iter().map(|(_, count)| *count).max().unwrap_or(1);
    if !has_group {
        cx.problems.error(code::NOT_TOGETHER, members.span, "`members` is about a group").label("name the `group`");
    } else if let Some(clients) = clients.filter(|clients| clients.value != i64::from(load.clients)) {
        let title = format!("`members` decides the number of clients: {}", load.clients);
        cx.problems.error(code::NOT_TOGETHER, clients.span, title).label("take `clients` or `members` out");
    }
    handling.members = members.value;
}

/// `{ takes = "6min", at = "20s" }`, or with `every = 10000`.
fn slow_record(fields: &mut Fields<'_>, cx: &mut Context<'_>) -> Option<(SlowRecord, u64)> {
    let (entry, entries) = fields.table("slow_record", cx.problems)?;
    let mut fields = Fields::new("`slow_record`", entry.key_span.clone(), entries);
    let takes = fields.read("takes", cx.problems, cx.source, short_time);
    let takes = fields.require("takes", takes, cx.problems);
    let at = fields.read("at", cx.problems, cx.source, units::duration);
    let every = fields.integer("every", 1..=1_000_000_000, cx.problems);
    if fields.has("at") == fields.has("every") {
        cx.problems
            .error(code::NOT_TOGETHER, entry.node.span.clone(), "`slow_record` needs either `at` or `every`")
            .label("like `{ takes = \"6min\", at = \"20s\" }` or `{ takes = \"2s\", every = 10000 }`");
    }
    fields.finish(cx.problems);
    let every = every.map(|found| SlowRecord::Every(found.value.cast_unsigned()));
    at.map(|found| SlowRecord::At(found.value)).or(every).zip(takes.map(|found| found.value))
}
