//! Formats numbers for people to read, with about three digits and a suitable unit.

use collections::StableSort;
use history::Seconds;
use textwrap::core::Fragment;
use textwrap::wrap_algorithms::wrap_first_fit;
use unicode_width::UnicodeWidthStr;
use wording::grouped;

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
    format!("{}/s", with_suffix(per_second))
}

/// Divides a count by a time in seconds. The rate over an empty period is 0.
pub(crate) fn per_second(count: u64, seconds: f64) -> f64 {
    if seconds > 0.0 { count as f64 / seconds } else { 0.0 }
}

/// A share: `99.95%`. It is rounded down, so that only a full share reads `100%`.
pub fn percent(share: f64) -> String {
    let text = format!("{:.3}", libm::floor(share * 100_000.0 + 1e-6) / 1_000.0);
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}

/// A count in a narrow column: `950`, `16.2k`, `1.25M`.
pub fn count(number: u64) -> String {
    if number < 10_000 { grouped(i64::try_from(number).unwrap_or(i64::MAX)) } else { with_suffix(number as f64) }
}

/// Formats a number with the suffix `k` or `M` if it is large. The limits are where rounding would add a digit.
fn with_suffix(number: f64) -> String {
    match number.abs() {
        0.0 => "0".to_owned(),
        ..9.95 => format!("{number:.1}"),
        ..999.5 => format!("{number:.0}"),
        ..999_950.0 => format!("{:.1}k", number / 1e3),
        _ => format!("{:.2}M", number / 1e6),
    }
}

/// An amount of memory or data: `180 MB`.
pub fn bytes(bytes: u64) -> String {
    match bytes {
        0..10_000 => format!("{bytes} B"),
        10_000..10_000_000 => format!("{:.0} kB", bytes as f64 / 1e3),
        10_000_000..10_000_000_000 => format!("{:.0} MB", bytes as f64 / 1e6),
        10_000_000_000..1_000_000_000_000 => format!("{:.1} GB", bytes as f64 / 1e9),
        1_000_000_000_000..10_000_000_000_000 => format!("{:.2} TB", bytes as f64 / 1e12),
        _ => format!("{:.1} TB", bytes as f64 / 1e12),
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

/// Draws values as at most `width` block characters, whose heights are relative to the largest value.
pub(crate) fn sparkline(values: &[f64], width: usize) -> String {
    const BLOCKS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let width = width.min(values.len());
    let max = values.iter().copied().fold(0.0, f64::max);
    let mut line = String::new();
    for column in 0..width {
        // A column shows the mean of its values. That can hide a short dip, which is acceptable at this size.
        let slice = &values[column * values.len() / width..(column + 1) * values.len() / width];
        let mean = slice.iter().sum::<f64>() / slice.len() as f64;
        let level = if max > 0.0 { (mean / max * 7.0).round() as usize } else { 0 };
        line.push(BLOCKS[level.min(7)]);
    }
    line
}

/// Splits a text into words for [`wrap`].
pub fn words_of(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}

/// Puts words into lines of at most `width` columns. The first line begins with `head`, the others are indented by
/// its width.
pub fn wrap(head: &str, words: &[String], separator: &str, width: usize) -> Vec<String> {
    let words = Vec::from_iter(words.iter().map(|text| Word { text, separator }));
    let lines = wrap_first_fit(&words, &[width as f64 - head.width() as f64]);
    let indent = " ".repeat(head.width());

    let mut wrapped = Vec::new();
    for (index, words) in lines.iter().enumerate() {
        let start = if index == 0 { head } else { &indent };
        let line = start.to_owned() + &Vec::from_iter(words.iter().map(|word| word.text)).join(separator);
        let is_last = index + 1 == lines.len();
        wrapped.push(if is_last { line } else { (line + separator).trim_end().to_owned() });
    }
    wrapped
}

/// A word or a phrase that [`wrap`] keeps in one line.
#[derive(Debug)]
struct Word<'a> {
    text: &'a str,
    separator: &'a str,
}

impl Fragment for Word<'_> {
    fn width(&self) -> f64 {
        self.text.width() as f64
    }

    fn whitespace_width(&self) -> f64 {
        self.separator.width() as f64
    }

    /// Where a line is broken, it ends with the visible part of the separator, such as a comma.
    fn penalty_width(&self) -> f64 {
        self.separator.trim_end().width() as f64
    }
}

/// Returns the rate at which to cut off an axis whose `peak` is far above the usual offered rate, or `None` if the axis
/// can show the peak. The usual rate is the 95th percentile of `offered`, so rare bursts do not affect it.
pub(crate) fn burst_cutoff(peak: f64, offered: impl Iterator<Item = f64>) -> Option<f64> {
    let mut offered: Vec<f64> = offered.filter(|rate| *rate > 0.0).collect();
    offered.stable_sort_by(f64::total_cmp);
    let usual = *offered.get(offered.len() * 19 / 20)?;
    (peak > 1.5 * usual).then_some(1.25 * usual)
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
    fn rates_counts_shares_and_sizes_are_rounded_and_get_a_suffix() {
        assert_eq!(rate(20_000.0), "20.0k/s");
        assert_eq!(rate(950.0), "950/s");
        assert_eq!(count(1_234), "1 234");
        assert_eq!([1.0, 0.999_999, 0.9995, 0.61, 0.0].map(percent), ["100%", "99.999%", "99.95%", "61%", "0%"]);
        assert_eq!(count(16_200), "16.2k");
        assert_eq!(bytes(180_000_000), "180 MB");
        assert_eq!([0.0, 80.0, 4e4, 2.048e6, 1.25e8].map(megabytes), ["0", "<0.001", "0.040", "2.05", "125"]);
    }

    #[test]
    fn an_axis_cuts_off_rare_bursts_of_the_offered_rate_but_not_frequent_ones() {
        let offered = |bursts| std::iter::repeat_n(400.0, 100).chain(std::iter::repeat_n(20_000.0, bursts));
        assert_eq!(burst_cutoff(20_000.0, offered(3)), Some(500.0));
        assert_eq!(burst_cutoff(20_000.0, offered(30)), None);
        assert_eq!(burst_cutoff(20_000.0, [0.0].into_iter()), None);
    }

    #[test]
    fn wrapped_words_are_indented() {
        let words: Vec<String> = ["alpha", "beta", "gamma"].map(str::to_owned).to_vec();
        assert_eq!(wrap("  x ", &words, "  ", 16), ["  x alpha  beta", "    gamma"]);
        assert_eq!(wrap("x ", &words, ", ", 14), ["x alpha, beta,", "  gamma"]);
        assert_eq!(wrap("x ", &words, ", ", 13), ["x alpha,", "  beta,", "  gamma"]);
        assert_eq!(wrap("x ", &[], ", ", 1), ["x "]);
    }
}
