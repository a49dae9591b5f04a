//! Lines that keep a figure from being misread: values that come from another phase, and records that no consumer gets.

use history::grouped;

use crate::format::{duration, words_of, wrap};
use crate::measure::{PhaseRow, Spill, late_after};
use crate::result::{RunResult, Verdict};
use crate::terminal::page::{WIDTH, push};

fn say(out: &mut String, head: &str, text: &str) {
    let words = words_of(text);
    // The digit groups of a number stay in one line.
    let is_digits = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    let words: Vec<String> =
        words.chunk_by(|one, next| is_digits(one) && is_digits(next)).map(|it| it.join(" ")).collect();
    wrap(head, &words, " ", WIDTH).iter().for_each(|line| push(out, line));
}

/// The figures of measured phases that come from an earlier or a later phase. `several`: whether to name the loads.
pub(super) fn phases(out: &mut String, result: &RunResult, several: bool) {
    let rows = result.measured.phases.iter().zip(&result.usage.delivery.phases);
    for (row, more) in rows.filter(|(row, _)| row.measured && row.offered > 0) {
        let head = if several { format!("  {}, {}: ", row.phase, row.load) } else { format!("  {}: ", row.phase) };
        if let Some(backlog) = more.notable_backlog(row) {
            let records = grouped(backlog.cast_signed());
            say(out, &head, &format!("the throughput includes a backlog of {records} records of earlier phases"));
        }
        if let Some(text) = more.spill.as_ref().and_then(|spill| spilled(row, spill)) {
            say(out, &head, &text);
        }
    }
}

fn spilled(row: &PhaseRow, spill: &Spill) -> Option<String> {
    let own = spill.own_max_us;
    let own_e2e = spill.own_e2e_max_us;
    let columns = [
        ("p50", row.latency.p50_us, own),
        ("p99", row.latency.p99_us, own),
        ("p99.9", row.latency.p999_us, own),
        ("max", row.latency.max_us, own),
        ("e2e p50", row.e2e.p50_us, own_e2e),
        ("e2e p99", row.e2e.p99_us, own_e2e),
    ];
    let raised = columns.iter().filter(|(_, value, own)| value * 1_000 > late_after(own * 1_000));
    let names: Vec<&str> = (spill.errors > 0).then_some("errors").into_iter().chain(raised.map(|it| it.0)).collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} raised by the fault {} of a later phase, which caught {} on the way; max until then {}",
            names.join(", "),
            spill.fault,
            records(spill.records),
            duration(own * 1_000)
        )
    })
}

fn records(number: u64) -> String {
    format!("{} record{}", grouped(number.cast_signed()), if number == 1 { "" } else { "s" })
}

/// The acknowledged records that a reader will never get.
pub(super) fn unread(out: &mut String, result: &RunResult) {
    for row in &result.usage.delivery.readers {
        let unread = row.unread().into_iter().filter(|(records, _)| *records > 0);
        let mut terms: Vec<(u64, &str)> = unread.collect();
        if terms.is_empty() {
            continue;
        }
        terms.extend([(row.read, "read"), (row.lag, "still to be read")]);
        let terms: Vec<String> =
            terms.iter().map(|(it, what)| format!("{} {what}", grouped(it.cast_signed()))).collect();
        let text = format!("{}: of {} of {}, {}", row.reader, records(row.acked), row.topic, terms.join(", "));
        say(out, if row.expired > 0 { "  expired  " } else { "  unread   " }, &text);
    }
}

/// The acknowledged records that are gone, and then the copies that replicas lost.
pub(super) fn losses(out: &mut String, result: &RunResult) {
    if result.losses.is_empty() && result.measured.lost == 0 {
        return;
    }
    let mut text = format!("{} of the acknowledged records", grouped(result.measured.lost.cast_signed()));
    if result.keep == "nothing" && result.measured.lost > 0 && result.verdict != Verdict::Safety {
        text.push_str(" (legal here: keep = \"nothing\")");
    }
    if !result.losses.is_empty() {
        let copies = grouped(result.losses.iter().map(|loss| loss.to - loss.from).sum());
        text.push_str(&format!("; power failures or damage took {copies} copies from the logs of replicas"));
    }
    say(out, "  lost     ", &text);
}
