//! Reads and writes durations, rates, sizes and shares in the form that people use.
//!
//! A [`ParseError`] says which bytes of the text are wrong, and why; the caller knows where the text is.

use std::fmt;
use std::ops::Range;

use crate::syntax::diagnostic::{closest, code};

/// Why a text was refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ParseError {
    /// A code of [`code`].
    pub code: &'static str,
    /// Bytes of the text.
    pub at: Range<usize>,
    /// What is wrong.
    pub title: String,
    /// What to do about it.
    pub label: Option<String>,
    /// Further lines.
    pub notes: Vec<String>,
}

impl ParseError {
    pub fn new(code: &'static str, at: Range<usize>, title: impl Into<String>) -> Self {
        Self { code, at, title: title.into(), label: None, notes: Vec::new() }
    }

    /// Sets what to do about the problem.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = Some(label.into());
        self
    }

    /// Names the word that was probably meant, and lists the known words.
    #[must_use]
    pub fn suggest(mut self, word: &str, heading: &str, known: &[&str]) -> Self {
        if let Some(best) = closest(word, known) {
            self.label = Some(format!("did you mean `{best}`?"));
        }
        self.notes.push(format!("{heading}: {}", if known.is_empty() { "none".to_owned() } else { known.join(", ") }));
        self
    }

    /// The error for a longer text, in which the refused one begins at `by`.
    #[must_use]
    pub fn shifted(mut self, by: usize) -> Self {
        self.at = self.at.start + by..self.at.end + by;
        self
    }
}

/// Names of units, and how many of the smallest unit each is.
type Units = &'static [(&'static [&'static str], u64)];

/// Upper and lower case are equal, except in a lone `M`.
const DURATIONS: Units = &[
    (&["ns", "nanosecond", "nanoseconds"], 1),
    (&["us", "µs", "μs", "usec", "microsecond", "microseconds"], 1_000),
    (&["ms", "msec", "millis", "millisecond", "milliseconds"], 1_000_000),
    (&["s", "sec", "secs", "second", "seconds"], 1_000_000_000),
    (&["min", "m", "mins", "minute", "minutes"], 60_000_000_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000_000_000),
    (&["d", "day", "days"], 86_400_000_000_000),
];

/// Upper and lower case are equal, except in `Kb` and similar units.
const SIZES: Units = &[
    (&["b", "byte", "bytes"], 1),
    (&["kib", "ki"], 1 << 10),
    (&["mib", "mi"], 1 << 20),
    (&["gib", "gi"], 1 << 30),
    (&["tib", "ti"], 1 << 40),
    (&["kb"], 1_000),
    (&["mb"], 1_000_000),
    (&["gb"], 1_000_000_000),
    (&["tb"], 1_000_000_000_000),
];

fn factor(units: Units, unit: &str) -> Option<u64> {
    let unit = unit.to_lowercase();
    units.iter().find(|(names, _)| names.contains(&unit.as_str())).map(|(_, factor)| *factor)
}

/// `5s`, `1.5ms`, `200 µs`, `10min` in ns.
pub fn duration(text: &str) -> Result<u64, ParseError> {
    let written = Quantity::new(text);
    let refuse = |at: Range<usize>, title: String| {
        Err(ParseError::new(code::BAD_DURATION, at, title)
            .label("a duration is a number and a unit: ns, us, ms, s, min, h"))
    };
    let Quantity { number, unit, .. } = written;
    if number.is_empty() {
        return refuse(0..text.len(), format!("`{text}` is not a valid duration"));
    }
    if unit == "M" {
        return Err(ParseError::new(code::BAD_DURATION, written.unit_at(), "`M` could mean minutes or months")
            .label("write `min`"));
    }
    let Some(factor) = factor(DURATIONS, unit) else {
        return refuse(written.unit_at(), written.unknown("time"));
    };
    match scaled(number, factor) {
        Some(nanos) => Ok(nanos),
        None => {
            refuse(written.number_at(), format!("`{number}` is not a number, or is more precise than a nanosecond"))
        }
    }
}

/// `2k/s`, `500/s`, `1.5M/s` in thousandths of an operation per second.
pub fn rate(text: &str) -> Result<u64, ParseError> {
    let written = Quantity::new(text);
    let refuse = |at: Range<usize>, title: String| {
        let counts_bytes = written.unit.ends_with('B');
        let label = if counts_bytes {
            "a rate of bytes ends in /s, such as 40MB/s"
        } else {
            "a rate is a number and a unit: /s, k/s, M/s"
        };
        Err(ParseError::new(code::BAD_RATE, at, title).label(label))
    };
    let Quantity { number, unit, .. } = written;
    let (scale, each) = unit.split_once('/').map_or((unit, ""), |(scale, each)| (scale.trim(), each.trim()));
    let factor = match scale {
        _ if factor(DURATIONS, each) != Some(1_000_000_000) => None,
        "" => Some(1_000),
        "k" | "K" => Some(1_000_000),
        "M" => Some(1_000_000_000),
        "m" => {
            return Err(ParseError::new(code::BAD_RATE, written.unit_at(), "`m` could mean thousandths or millions")
                .label("write `M/s` for millions per second"));
        }
        _ if size(&format!("1{scale}")).is_ok() => {
            return Err(ParseError::new(code::BAD_RATE, written.unit_at(), "this rate counts records, not bytes")
                .label("divide it by the record size: 24 MB/s of 1 kB records is `24k/s`"));
        }
        _ => None,
    };
    let Some(factor) = factor else {
        return refuse(written.unit_at(), written.comma().unwrap_or_else(|| format!("`{text}` is not a valid rate")));
    };
    match scaled(number, factor) {
        Some(0) => refuse(written.number_at(), "the rate must be greater than zero".to_owned()),
        Some(rate) => Ok(rate),
        None => refuse(written.number_at(), format!("`{number}` is not a valid number of operations per second")),
    }
}

/// The size by which a rate in bytes is divided.
#[derive(Clone, Copy)]
pub(crate) enum RecordSize {
    Mean(f64),
    /// The command line has set it, so it also replaces the sizes of steps.
    Forced(f64),
    /// Why there is no single size.
    Unknown(&'static str),
}

impl RecordSize {
    /// For checking the syntax of a rate before the size is known.
    pub const PROVISIONAL: Self = Self::Mean(1.0);

    pub const fn mean(self) -> Option<f64> {
        match self {
            Self::Mean(bytes) | Self::Forced(bytes) => Some(bytes),
            Self::Unknown(_) => None,
        }
    }
}

/// A [`rate`], or `30MB/s` of records of this size.
pub(crate) fn record_rate(text: &str, record: RecordSize) -> Result<u64, ParseError> {
    let Some((amount, each)) = text.rsplit_once('/') else { return rate(text) };
    let is_size = Quantity::new(amount).unit.to_lowercase().ends_with(['b', 'i']) || size(amount).is_ok();
    if !is_size || factor(DURATIONS, each.trim()) != Some(1_000_000_000) {
        return rate(text);
    }

    let refuse = |title: &str| ParseError::new(code::BAD_RATE, 0..text.len(), title);
    match (size(amount)?, record) {
        (0, _) => Err(refuse("the rate must be greater than zero")),
        (bytes, RecordSize::Mean(mean) | RecordSize::Forced(mean)) => {
            Ok(((bytes as f64 * 1e3 / mean).round() as u64).max(1))
        }
        (_, RecordSize::Unknown(why)) => {
            let mut error =
                refuse("a rate in bytes needs one record size").label("write records per second, like `2k/s`");
            error.notes.push(why.to_owned());
            Err(error)
        }
    }
}

/// `1KiB`, `64B`, `1MB` in bytes.
pub fn size(text: &str) -> Result<u64, ParseError> {
    let written = Quantity::new(text);
    let refuse = |at: Range<usize>, title: String| {
        Err(ParseError::new(code::BAD_SIZE, at, title)
            .label("a size is a number and a unit: B, KiB, MiB, GiB, TiB, kB, MB, GB, TB"))
    };
    let Quantity { number, unit, .. } = written;
    let mistake = match unit {
        "k" | "K" | "m" | "M" | "g" | "G" => Some(format!("`{unit}` could mean powers of 1000 or of 1024")),
        "Kb" | "Mb" | "Gb" | "Tb" => Some(format!("`{unit}` could mean bits or bytes")),
        _ => None,
    };
    if let Some(title) = mistake {
        let letter = unit[..1].to_uppercase();
        let decimal = if letter == "K" { "kB".to_owned() } else { format!("{letter}B") };
        let mut label = format!("write `{decimal}` for powers of 1000, `{letter}iB` for powers of 1024");
        if unit.ends_with('b') {
            label += "; divide bits by 8";
        }
        return Err(ParseError::new(code::BAD_SIZE, written.unit_at(), title).label(label));
    }
    let Some(factor) = factor(SIZES, unit) else {
        return refuse(written.unit_at(), written.unknown("size"));
    };
    match scaled(number, factor) {
        Some(bytes) => Ok(bytes),
        None => refuse(written.number_at(), format!("`{number}` is not a whole number of bytes")),
    }
}

/// `98%` in hundredths of a percent.
pub fn percent(text: &str) -> Option<u64> {
    scaled(text.strip_suffix('%')?.trim(), 100)
}

/// The time from one event to the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Distribution {
    /// Always the same, in ns.
    Fixed(u64),
    /// Exponentially distributed with this mean in ns: the events are independent.
    Exp(u64),
    /// Uniformly distributed between the two, in ns.
    Uniform(u64, u64),
}

impl Default for Distribution {
    fn default() -> Self {
        Self::Fixed(0)
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(nanos) => f.write_str(&show_duration(*nanos)),
            Self::Exp(mean) => write!(f, "exp({})", show_duration(*mean)),
            Self::Uniform(from, to) => write!(f, "uniform({}..{})", show_duration(*from), show_duration(*to)),
        }
    }
}

/// `2s`, `exp(2s)`, `uniform(1s..3s)`.
pub fn distribution(text: &str) -> Result<Distribution, ParseError> {
    let forms = "`2s` (fixed), `exp(2s)` (random with this mean) or `uniform(1s..3s)`";
    let positive = |text: &str, at: usize| match duration(text.trim()) {
        Ok(0) => {
            Err(ParseError::new(code::OUT_OF_RANGE, at..at + text.len(), "the interval must be greater than zero"))
        }
        Ok(nanos) => Ok(nanos),
        Err(error) => Err(error.shifted(at + (text.len() - text.trim_start().len())).label(forms)),
    };
    let Some((word, rest)) = text.split_once('(') else { return positive(text, 0).map(Distribution::Fixed) };
    let inner_at = word.len() + 1;
    let Some(inner) = rest.strip_suffix(')') else {
        return Err(ParseError::new(code::BAD_DURATION, 0..text.len(), format!("`{text}` lacks a `)`")).label(forms));
    };
    match word.trim() {
        "exp" => positive(inner, inner_at).map(Distribution::Exp),
        "uniform" => {
            let Some((from, to)) = inner.split_once("..") else {
                return Err(ParseError::new(
                    code::BAD_DURATION,
                    inner_at..inner_at + inner.len(),
                    "a range needs a lower and an upper bound",
                )
                .label("for example `uniform(1s..3s)`"));
            };
            let to_at = inner_at + from.len() + 2;
            let from = positive(from, inner_at)?;
            let to = positive(to, to_at)?;
            if from > to {
                return Err(ParseError::new(
                    code::OUT_OF_RANGE,
                    inner_at..text.len() - 1,
                    "the range ends before it begins",
                ));
            }
            Ok(Distribution::Uniform(from, to))
        }
        other => {
            Err(ParseError::new(code::BAD_DURATION, 0..word.len(), format!("`{other}` is not a valid distribution"))
                .label(forms))
        }
    }
}

/// `5%`, `0.01%`, `100%` in parts per million; never 0.
pub fn share(text: &str) -> Result<u32, ParseError> {
    let label = "expected a percentage above 0% and up to 100%, like `5%` or `0.1%`";
    match text.strip_suffix('%').and_then(|number| scaled(number.trim(), 10_000)) {
        Some(share @ 1..=1_000_000) => Ok(u32::try_from(share).expect("at most a million")),
        Some(_) => {
            Err(ParseError::new(code::OUT_OF_RANGE, 0..text.len(), format!("`{text}` is not a valid percentage"))
                .label(label))
        }
        None => {
            Err(ParseError::new(code::BAD_SHARE, 0..text.len(), format!("`{text}` is not a valid percentage"))
                .label(label))
        }
    }
}

/// Like [`share`], or `0%`.
pub(crate) fn share_or_none(text: &str) -> Result<u32, ParseError> {
    if percent(text) == Some(0) { Ok(0) } else { share(text) }
}

/// `5s`, `-250ms` in ns; never 0.
pub(crate) fn signed_duration(text: &str) -> Result<i64, ParseError> {
    let (back, rest) = text.strip_prefix(['-', '−']).map_or((false, text), |rest| (true, rest));
    let shift = text.len() - rest.len();
    let nanos = duration(rest).map_err(|error| error.shifted(shift))?;
    match i64::try_from(nanos) {
        Ok(nanos) if nanos > 0 => Ok(if back { -nanos } else { nanos }),
        _ => Err(ParseError::new(
            code::OUT_OF_RANGE,
            0..text.len(),
            format!("a shift of `{text}` does not change the clock"),
        )
        .label("forward like `5s` or back like `-5s`")),
    }
}

/// A number and its unit, without the blanks around them.
#[derive(Clone, Copy)]
struct Quantity<'a> {
    text: &'a str,
    number: &'a str,
    unit: &'a str,
}

impl<'a> Quantity<'a> {
    fn new(text: &'a str) -> Self {
        let plain = text.trim();
        let end = plain.find(|c: char| !c.is_ascii_digit() && c != '.' && c != '_').unwrap_or(plain.len());
        Self { text, number: &plain[..end], unit: plain[end..].trim_start() }
    }

    fn number_at(&self) -> Range<usize> {
        let start = self.text.len() - self.text.trim_start().len();
        start..start + self.number.len()
    }

    fn unit_at(&self) -> Range<usize> {
        let end = self.text.trim_end().len();
        end - self.unit.len()..end
    }

    /// The message about an unknown unit.
    fn unknown(&self, of: &str) -> String {
        match self.unit {
            "" => format!("`{}` has no unit", self.text),
            unit => self.comma().unwrap_or_else(|| format!("`{unit}` is not a valid unit of {of}")),
        }
    }

    /// Refuses a comma, which means a decimal point to some people and nothing to others.
    fn comma(&self) -> Option<String> {
        let is_one = self.unit.strip_prefix(',').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
        is_one.then(|| format!("unexpected comma in `{}`: use a decimal point and no thousands separator", self.text))
    }
}

/// A decimal number times `factor`. `None` if the result is not a whole number.
pub(crate) fn scaled(number: &str, factor: u64) -> Option<u64> {
    let number = number.replace('_', "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    if whole.is_empty() || fraction.len() > 18 || (number.contains('.') && fraction.is_empty()) {
        return None;
    }
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10u128.pow(u32::try_from(fraction.len()).ok()?);
    let product = digits.checked_mul(u128::from(factor))?;
    if product % divisor != 0 {
        return None;
    }
    u64::try_from(product / divisor).ok()
}

/// A duration in the form of a scenario: `5s`, `1500ms`, `200us`. It is exact.
pub fn show_duration(nanos: u64) -> String {
    match nanos {
        0 => "0s".to_owned(),
        n if n.is_multiple_of(60_000_000_000) => format!("{}min", n / 60_000_000_000),
        n if n.is_multiple_of(1_000_000_000) => format!("{}s", n / 1_000_000_000),
        n if n.is_multiple_of(1_000_000) => format!("{}ms", n / 1_000_000),
        n if n.is_multiple_of(1_000) => format!("{}us", n / 1_000),
        n => format!("{n}ns"),
    }
}

/// A share in the form of a scenario. It is exact.
pub fn show_share(parts_per_million: u32) -> String {
    let whole = parts_per_million / 10_000;
    let rest = parts_per_million % 10_000;
    if rest == 0 {
        return format!("{whole}%");
    }
    format!("{}%", format!("{whole}.{rest:04}").trim_end_matches('0'))
}

/// A positive or negative duration in the form of a scenario. It is exact.
pub(crate) fn show_signed_duration(nanos: i64) -> String {
    format!("{}{}", if nanos < 0 { "-" } else { "" }, show_duration(nanos.unsigned_abs()))
}

/// A rate in the form of a scenario. It is exact.
pub fn show_rate(thousandths: u64) -> String {
    match thousandths {
        n if n.is_multiple_of(1_000_000_000) => format!("{}M/s", n / 1_000_000_000),
        n if n.is_multiple_of(1_000_000) => format!("{}k/s", n / 1_000_000),
        n if n.is_multiple_of(1_000) => format!("{}/s", n / 1_000),
        n => format!("{}.{:03}/s", n / 1_000, n % 1_000),
    }
}

/// A size in the form of a scenario. It is exact.
pub fn show_size(bytes: u64) -> String {
    match bytes {
        0 => "0B".to_owned(),
        n if n.is_multiple_of(1 << 30) => format!("{}GiB", n >> 30),
        n if n.is_multiple_of(1 << 20) => format!("{}MiB", n >> 20),
        n if n.is_multiple_of(1 << 10) => format!("{}KiB", n >> 10),
        n => format!("{n}B"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn durations_are_exact() {
        assert_eq!(duration("5s"), Ok(5_000_000_000));
        assert_eq!(duration("1.5ms"), Ok(1_500_000));
        assert_eq!(duration("10min"), Ok(600_000_000_000));
        assert_eq!(duration("1_000 us"), Ok(1_000_000));
        assert_eq!(duration("0.1ns").unwrap_err().code, code::BAD_DURATION);
        assert_eq!(duration("5 ticks").unwrap_err().at, 2..7);
        assert_eq!(duration("5").unwrap_err().title, "`5` has no unit");
        assert_eq!(duration("99999999999h").unwrap_err().code, code::BAD_DURATION);
    }

    #[test]
    fn units_have_several_names_and_spellings() {
        for text in ["200us", "200µs", "200\u{3bc}s", "200 US", " 200\u{a0}us ", "0.2 ms", "200 microseconds"] {
            assert_eq!(duration(text), Ok(200_000), "{text}");
        }
        for text in ["5k/s", "5K/s", "5 K/S", "5000/s", "5 k / sec"] {
            assert_eq!(rate(text), Ok(5_000_000), "{text}");
        }
        for (text, bytes) in [("1KB", 1_000), ("1kb", 1_000), ("1 kib", 1_024), ("1Ki", 1_024), ("7 bytes", 7)] {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
    }

    #[test]
    fn ambiguous_units_are_refused() {
        for (error, said) in [
            (duration("5M").unwrap_err(), "`M` could mean minutes or months"),
            (rate("5m/s").unwrap_err(), "`m` could mean thousandths or millions"),
            (size("1K").unwrap_err(), "`K` could mean powers of 1000 or of 1024"),
            (size("1Mb").unwrap_err(), "`Mb` could mean bits or bytes"),
            (duration("1,5s").unwrap_err(), "unexpected comma in `1,5s`"),
            (rate("1,000/s").unwrap_err(), "unexpected comma in `1,000/s`"),
        ] {
            assert!(error.title.starts_with(said), "{error:?}");
        }
    }

    #[test]
    fn rates_and_sizes_have_their_units() {
        assert_eq!(rate("2k/s"), Ok(2_000_000));
        assert_eq!(rate("0.5/s"), Ok(500));
        assert!(rate("0/s").is_err());
        assert!(rate("20").is_err());
        assert_eq!(size("1KiB"), Ok(1024));
        assert_eq!(size("1.5KiB"), Ok(1536));
        assert!(size("1.5B").is_err());
        assert_eq!(percent("98%"), Some(9_800));
        assert_eq!(percent("98"), None);
    }

    #[test]
    fn a_wrong_distribution_is_reported_at_its_place() {
        for text in ["2s", "exp(1500ms)", "uniform(1s..3s)"] {
            assert_eq!(distribution(text).unwrap().to_string(), text);
        }
        assert_eq!(distribution("exp(2)").unwrap_err().at, 5..5);
        assert_eq!(distribution("exp(0s)").unwrap_err().title, "the interval must be greater than zero");
        assert_eq!(distribution("poisson(2s)").unwrap_err().title, "`poisson` is not a valid distribution");
        assert_eq!(distribution("uniform(3s..1s)").unwrap_err().title, "the range ends before it begins");
        assert!(distribution("uniform(3s)").is_err());
        assert!(distribution("exp(2s").is_err());
    }

    proptest! {
        #[test]
        fn written_values_read_back(nanos in 0u64..10_000_000_000_000, thousandths in 1u64..10_000_000_000, bytes in 0u64..1 << 40) {
            prop_assert_eq!(duration(&show_duration(nanos)), Ok(nanos));
            prop_assert_eq!(rate(&show_rate(thousandths)), Ok(thousandths));
            prop_assert_eq!(size(&show_size(bytes)), Ok(bytes));
        }

        #[test]
        fn shares_read_back(millionths in 1u32..=1_000_000) {
            prop_assert_eq!(share(&show_share(millionths)), Ok(millionths));
        }

        #[test]
        fn no_text_makes_a_parser_panic(text in "\\PC{0,12}") {
            let _ = (duration(&text), rate(&text), size(&text), percent(&text), share(&text), distribution(&text));
        }
    }
}
