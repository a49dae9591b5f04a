//! Fits texts into the columns of a terminal, where a character may take none, one or two.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// The width of the widest text.
pub fn widest<'a>(texts: impl Iterator<Item = &'a str>) -> usize {
    texts.map(str::width).max().unwrap_or(0)
}

/// The text, with blanks behind it up to this width.
pub fn pad(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width.saturating_sub(text.width()))
}

/// The beginning of the text that fits into this width.
pub fn truncate(text: &str, width: usize) -> &str {
    let mut used = 0;
    let beyond = text.find(|c: char| {
        used += c.width().unwrap_or(0);
        used > width
    });
    &text[..beyond.unwrap_or(text.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_character_takes_two_columns_and_an_accent_none() {
        assert_eq!(widest(["abc", "注文"].into_iter()), 4);
        assert_eq!(pad("注文", 5), "注文 ");
        assert_eq!(pad("e\u{301}", 2), "e\u{301} ");
        assert_eq!(truncate("注文です", 5), "注文");
        assert_eq!(truncate("abc", 3), "abc");
    }
}
