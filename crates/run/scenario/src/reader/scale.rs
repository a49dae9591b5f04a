//! Reads `[scale]`.

use crate::diagnostic::code;
use crate::document::{Entry, Fields};
use crate::model::scale::Scale;
use crate::reader::context::Context;

pub(super) fn read(entry: &Entry, entries: &[Entry], has_programs: bool, cx: &mut Context<'_>) -> Scale {
    let mut fields = Fields::new("[scale]", entry.key_span.clone(), entries);
    let mut scale = Scale::default();
    if let Some(records) = fields.integer("records", 1..=1_000_000, cx.problems) {
        scale.records = records.value.cast_unsigned();
    }
    if let Some(brokers) = fields.integer("brokers", 1..=1_000, cx.problems) {
        scale.brokers = brokers.value.cast_unsigned();
    }
    fields.finish(cx.problems);
    if has_programs && !scale.is_full() {
        cx.problems
            .error(code::NOT_TOGETHER, entry.key_span.clone(), "a scenario with a program cannot be scaled down")
            .label("a program works on real records: take [scale] out, and lower the rates");
    }
    scale
}
