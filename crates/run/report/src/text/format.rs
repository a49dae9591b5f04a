//! Numbers for people: three digits and a suitable unit.

use collections::StableSort;
use history::{Seconds, grouped};
use unicode_width::UnicodeWidthStr;

/// A time: `850us`, `1.9ms`, `250ms`, `2.31s`, `12.5s`.
pub fn duration(nanos: u64) -> String {
    let n = nanos as f64;
    match nanos {
        0 => "0".to_owned(),
        1..1_000 => format!("{nanos}ns"),
        1_000..999_500 => format!("{:.0}us", n / 1e3),
        999_500..99_950_000 => format!("{:.1}ms", n / 1e6),
        99_950_000..999_500_000 => format!("{:.0}ms", n / 1e6),
        999_500_000..9_995_000_000 => format!("{:.2}", Seconds(nanos)),
        9_995_000_000..999_950_000_000 => format!("{:.1}", Seconds(nanos)),
        _ => format!("{:.0}", Seconds(nanos)),
    }
}

/// A rate: `950/s`, `20.0k/s`, `1.25M/s`.
pub fn rate(per_second: f64) -> String {
    format!("{}/s", scaled(per_second))
}

/// A share: `99.95%`. It is rounded down, so that only a full share reads `100%`.
pub fn percent(share: f64) -> String {
    let text = format!("{:.3}", libm::floor(share * 100_000.0 + 1e-6) / 1_000.0);
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}

/// A count in a narrow column: `950`, `16.2k`, `1.25M`.
pub fn count(number: u64) -> String {
    if number < 10_000 { grouped(i64::try_from(number).unwrap_or(i64::MAX)) } else { scaled(number as f64) }
}

fn scaled(number: f64) -> String {
    let n = number.abs();
    if n == 0.0 {
        "0".to_owned()
    } else if n < 9.95 {
        format!("{number:.1}")
    } else if n < 999.5 {
        format!("{number:.0}")
    } else if n < 999_950.0 {
        format!("{:.1}k", number / 1e3)
    } else {
        format!("{:.2}M", number / 1e6)
    }
}

/// An amount of memory or data: `180 MB`.
pub fn bytes(bytes: u64) -> String {
    match bytes {
        0..10_000 => format!("{bytes} B"),
        10_000..10_000_000 => format!("{:.0} kB", bytes as f64 / 1e3),
        10_000_000..10_000_000_000 => format!("{:.0} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}

/// Bytes as a number of MB, which are a million bytes each: `0.040`, `2.05`, `125`.
pub(crate) fn megabytes(bytes: f64) -> String {
    match bytes / 1e6 {
        0.0 => "0".to_owned(),
        ..0.0005 => "<0.001".to_owned(),
        number @ ..0.0995 => format!("{number:.3}"),
        number @ ..9.995 => format!("{number:.2}"),
        number @ ..99.95 => format!("{number:.1}"),
        number => format!("{number:.0}"),
    }
}

/// A row of blocks, scaled to the largest value.
pub(crate) fn sparkline(values: &[f64], width: usize) -> String {
    const BLOCKS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    if values.is_empty() {
        return String::new();
    }
    let width = width.min(values.len());
    let max = values.iter().copied().fold(0.0, f64::max);
    (0..width)
        .map(|column| {
            let from = column * values.len() / width;
            let to = ((column + 1) * values.len() / width).max(1);
            let slice = &values[from..to.max(from + 1)];
            // The mean hides a dip of a single bin, which is acceptable at this size.
            let value = slice.iter().sum::<f64>() / slice.len() as f64;
            let level = if max > 0.0 { (value / max * 7.0).round() as usize } else { 0 };
            BLOCKS[level.min(7)]
        })
        .collect()
}

/// Splits a text into words for [`wrap`].
pub fn words_of(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}

/// Puts words into lines of at most `width` columns. The first line begins with `head`, the others are indented by
/// its width.
pub fn wrap(head: &str, words: &[String], separator: &str, width: usize) -> Vec<String> {
    let indent = " ".repeat(head.width());
    let mut lines = vec![head.to_owned()];
    let mut empty = true;
    for word in words {
        let last = lines.last_mut().expect("never empty");
        let room = width.saturating_sub(last.width() + separator.trim_end().width());
        let wanted = word.width() + if empty { 0 } else { separator.width() };
        if !empty && wanted > room {
            let trimmed = format!("{last}{}", separator.trim_end()).trim_end().to_owned();
            *last = trimmed;
            lines.push(format!("{indent}{word}"));
        } else {
            if !empty {
                last.push_str(separator);
            }
            last.push_str(word);
        }
        empty = false;
    }
    lines
}

/// The end of an axis of rates whose highest value is far above the usual `offered` ones, of which a twentieth may be
/// bursts. `None` if the axis can show every value.
pub(crate) fn beyond(most: f64, offered: impl Iterator<Item = f64>) -> Option<f64> {
    let mut offered: Vec<f64> = offered.filter(|rate| *rate > 0.0).collect();
    offered.stable_sort_by(f64::total_cmp);
    let usual = *offered.get(offered.len() * 19 / 20)?;
    (most > 1.5 * usual).then_some(1.25 * usual)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_three_digits_and_a_unit() {
        let table = [
            (0, "0"),
            (850_000, "850us"),
            (1_900_000, "1.9ms"),
            (25_000_000, "25.0ms"),
            (250_000_000, "250ms"),
            (999_999_999, "1.00s"),
            (2_310_000_000, "2.31s"),
            (12_500_000_000, "12.5s"),
        ];
        for (nanos, text) in table {
            assert_eq!(duration(nanos), text);
        }
    }

    #[test]
    fn rates_and_counts_are_short() {
        assert_eq!(rate(20_000.0), "20.0k/s");
        assert_eq!(rate(950.0), "950/s");
        assert_eq!(count(1_234), "1 234");
        assert_eq!([1.0, 0.999_999, 0.9995, 0.61, 0.0].map(percent), ["100%", "99.999%", "99.95%", "61%", "0%"]);
        assert_eq!(count(16_200), "16.2k");
        assert_eq!(bytes(180_000_000), "180 MB");
        assert_eq!([0.0, 80.0, 4e4, 2.048e6, 1.25e8].map(megabytes), ["0", "<0.001", "0.040", "2.05", "125"]);
    }

    #[test]
    fn a_rare_burst_leaves_the_axis_even_if_it_was_offered() {
        let offered = |bursts| std::iter::repeat_n(400.0, 100).chain(std::iter::repeat_n(20_000.0, bursts));
        assert_eq!(beyond(20_000.0, offered(3)), Some(500.0));
        assert_eq!(beyond(20_000.0, offered(30)), None);
        assert_eq!(beyond(20_000.0, [0.0].into_iter()), None);
    }

    #[test]
    fn wrapped_words_are_indented() {
        let words: Vec<String> = ["alpha", "beta", "gamma"].map(str::to_owned).to_vec();
        assert_eq!(wrap("  x ", &words, "  ", 16), ["  x alpha  beta", "    gamma"]);
    }
}
