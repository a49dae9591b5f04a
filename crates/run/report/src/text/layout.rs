//! Wraps and clips text for a terminal of 100 columns.

use std::borrow::Borrow;

use unicode_width::UnicodeWidthChar;

use crate::text::format::{words_of, wrap};

/// The width of the terminal, in columns.
pub const WIDTH: usize = 100;

/// Wraps a text between its words. The first line begins with `head`, and the others are indented by its width.
pub fn paragraph(head: &str, text: &str) -> String {
    phrases(head, &words_of(text), " ")
}

/// Like [`paragraph`], but wraps only between phrases, which are joined by `separator`.
pub(crate) fn phrases(head: &str, phrases: &[String], separator: &str) -> String {
    wrap(head, phrases, separator, WIDTH).join("\n")
}

/// Splits a text into words, but keeps the digit groups of a number such as `12 500` together.
pub(crate) fn words_and_numbers(text: &str) -> Vec<String> {
    let is_digits = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    words_of(text).chunk_by(|one, next| is_digits(one) && is_digits(next)).map(|group| group.join(" ")).collect()
}

/// Keeps the first `max_lines` lines of a text, and adds an ellipsis if there were more.
pub(crate) fn first_lines(text: &str, max_lines: usize) -> String {
    let mut lines = text.trim_end().lines();
    let kept = Vec::from_iter(lines.by_ref().take(max_lines)).join("\n");
    if lines.next().is_some() { kept + " …" } else { kept }
}

/// The first `max` names, and the number of the others: `a, b and 3 more`.
pub fn first_names(names: &[impl Borrow<str>], max: usize) -> String {
    if names.len() <= max {
        return names.join(", ");
    }
    format!("{} and {} more", names[..max].join(", "), names.len() - max)
}

/// Replaces the phrases after the first `max` by one that counts them.
pub(crate) fn first_phrases(phrases: impl IntoIterator<Item = String>, max: usize) -> Vec<String> {
    let mut phrases = Vec::from_iter(phrases);
    if phrases.len() > max {
        let more = phrases.split_off(max).len();
        phrases.push(format!("and {more} more"));
    }
    phrases
}

/// The characters of a line that are not part of a colour code, each with its byte offset.
fn visible_chars(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_in_code = false;
    line.char_indices().filter(move |(_, letter)| {
        let is_hidden = is_in_code || *letter == '\u{1b}';
        is_in_code = is_hidden && *letter != 'm';
        !is_hidden
    })
}

/// Truncates a line that is wider than `max_width` columns, and ends it with an ellipsis.
pub fn clip(line: &str, max_width: usize) -> String {
    let mut width = 0;
    let mut end = 0;
    for (offset, letter) in visible_chars(line) {
        if width < max_width {
            end = offset;
        }
        width += letter.width().unwrap_or(0);
        if width > max_width {
            let colour_reset = if line.contains('\u{1b}') { "\u{1b}[0m" } else { "" };
            return format!("{}…{colour_reset}", &line[..end]);
        }
    }
    line.to_owned()
}
