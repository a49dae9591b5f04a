//! Lines that keep a metric from being misread: warnings, and records that no consumer gets.

use history::{counted, grouped};

use crate::render::terminal::page::{Style, WIDTH, push};
use crate::result::RunResult;
use crate::text::format::{words_of, wrap};
use crate::verdict::reason::Verdict;

pub(super) fn say(out: &mut String, head: &str, text: &str) {
    let words = words_of(text);
    // The digit groups of a number stay in one line.
    let is_digits = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    let words: Vec<String> =
        words.chunk_by(|one, next| is_digits(one) && is_digits(next)).map(|it| it.join(" ")).collect();
    for line in wrap(head, &words, " ", WIDTH) {
        push(out, &line);
    }
}

/// How many warnings are shown without `-v`.
const WARNINGS: usize = 4;

pub(super) fn warnings(out: &mut String, warnings: &[String], style: Style) {
    let shown = if style.verbose { warnings.len() } else { warnings.len().min(WARNINGS) };
    for text in &warnings[..shown] {
        say(out, "  warning  ", text);
    }
    if shown < warnings.len() {
        push(out, &format!("           and {} more (-v)", warnings.len() - shown));
    }
}

/// The acknowledged records that a reader will never get.
pub(super) fn unread(out: &mut String, result: &RunResult) {
    for row in &result.delivery.readers {
        let unread = row.unread().into_iter().filter(|(records, _)| *records > 0);
        let mut terms: Vec<(u64, &str)> = unread.collect();
        if terms.is_empty() {
            continue;
        }
        terms.extend([(row.read, "read"), (row.lag, "still to be read")]);
        let terms: Vec<String> =
            terms.iter().map(|(it, what)| format!("{} {what}", grouped(it.cast_signed()))).collect();
        let text =
            format!("{}: of {} in {}, {}", row.reader, counted(row.acked, "record"), row.topic, terms.join(", "));
        say(out, if row.expired > 0 { "  expired  " } else { "  unread   " }, &text);
    }
}

/// How many data-loss events are shown without `-v`.
const LOSS_EVENTS_SHOWN: usize = 3;

/// The first data-loss events, and how many follow.
pub(super) fn loss_events(out: &mut String, result: &RunResult, style: Style) {
    let all = result.borders.as_deref().unwrap_or_default();
    let shown = if style.verbose { all.len() } else { all.len().min(LOSS_EVENTS_SHOWN) };
    for loss_event in &all[..shown] {
        say(out, "  border   ", &loss_event.to_string());
    }
    if shown < all.len() {
        say(out, "  border   ", &format!("and {} more; -v shows all", all.len() - shown));
    }
}

/// The acknowledged records that are gone, and then the copies that replicas lost.
pub(super) fn losses(out: &mut String, result: &RunResult) {
    if result.losses.is_empty() && result.measured.lost == 0 {
        return;
    }
    let mut text = format!("{} of the acknowledged records", grouped(result.measured.lost.cast_signed()));
    if result.keep == "nothing" && result.measured.lost > 0 && result.verdict != Verdict::Safety {
        text.push_str(" (allowed by keep = \"nothing\")");
    }
    if !result.losses.is_empty() {
        let copies = grouped(result.losses.iter().map(|loss| loss.to - loss.from).sum());
        text.push_str(&format!("; replicas lost {copies} record copies to power failures or corruption"));
    }
    say(out, "  lost     ", &text);
}
