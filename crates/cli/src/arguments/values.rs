//! Reads the values of options.

use std::time::Duration;

use chrono::{Datelike, NaiveDate};
use scenario::units::ParseError;

/// Why the value of an option cannot be read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    #[error("expected a percentage from 0% to 100%, like 5%")]
    Share,
    #[error("expected a positive integer or `all`")]
    AtMost,
    #[error("expected a positive integer")]
    AtLeastOne,
    #[error("expected a positive duration, like 90s")]
    ZeroTime,
    #[error("{}", .0.title)]
    Time(ParseError),
    #[error("{}; expected a time like 20.114s", .0.title)]
    Instant(ParseError),
    #[error("{}; expected a size like 64GiB", .0.title)]
    Size(ParseError),
    #[error("expected TOPIC/PARTITION@OFFSET, like orders/0@1500")]
    Record,
    #[error("expected a date like 2027-01-30")]
    Day,
    #[error("expected a date from 2000 to 2200")]
    Year,
    #[error("expected A..B")]
    Window,
    #[error(transparent)]
    Number(#[from] std::num::ParseIntError),
    #[error("expected trace:HASH, with 8 to 32 hexadecimal digits")]
    Trace,
    #[error("expected KEY=VALUE, like load.writers.rate=4k/s")]
    Set,
    #[error("expected sim, local or kafka:HOST:PORT, like kafka:localhost:9092")]
    Target,
    #[error("expected kafka:HOST:PORT, like kafka:localhost:9092")]
    Cluster,
    #[error("expected a duration from 1s to 1h, like 1m")]
    Watch,
    #[error("expected 1 to 40 letters and digits, like night7")]
    RunId,
    #[error("expected 1 to 100 letters, digits, `.`, `_` and `-`, like team-a.")]
    Prefix,
    #[error("expected a duration from 100ms to 10min")]
    Interval,
    #[error("expected an address like 127.0.0.1:9404, or 0.0.0.0:9404 for all interfaces")]
    Address,
    #[error("expected a timestamp like 2027-01-05T09:30:00Z, or Unix time in seconds")]
    Date,
}

/// A share in millionths: `5%` or `0.05`.
pub fn share(text: &str) -> Result<u32, ValueError> {
    let (number, scale) = match text.trim().strip_suffix('%') {
        Some(number) => (number.trim(), 10_000.0),
        None => (text.trim(), 1_000_000.0),
    };
    match number.parse::<f64>() {
        Ok(value) if (0.0..=1_000_000.0).contains(&(value * scale)) => Ok((value * scale).round() as u32),
        _ => Err(ValueError::Share),
    }
}

/// A limit; `None` for no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AtMost(pub Option<usize>);

pub fn at_most(text: &str) -> Result<AtMost, ValueError> {
    match (text, text.parse::<usize>()) {
        ("all", _) => Ok(AtMost(None)),
        (_, Ok(number)) if number > 0 => Ok(AtMost(Some(number))),
        _ => Err(ValueError::AtMost),
    }
}

/// A time: `90s`, `2m`.
pub fn time(text: &str) -> Result<Duration, ValueError> {
    match scenario::units::duration(text) {
        Ok(nanos) if nanos > 0 => Ok(Duration::from_nanos(nanos)),
        Ok(_) => Err(ValueError::ZeroTime),
        Err(error) => Err(ValueError::Time(error)),
    }
}

/// Parses a point in simulated time, such as `20.114s`, into nanoseconds since the start of the run.
pub fn instant(text: &str) -> Result<u64, ValueError> {
    scenario::units::duration(text).map_err(ValueError::Instant)
}

/// A partition and an offset: `orders/0@1500`.
pub fn record(text: &str) -> Result<(String, i64), ValueError> {
    let (partition, offset) = text.rsplit_once('@').ok_or(ValueError::Record)?;
    if !partition.contains('/') {
        return Err(ValueError::Record);
    }
    let offset = offset.replace([' ', '_'], "").parse().map_err(|_| ValueError::Record)?;
    Ok((partition.to_owned(), offset))
}

/// A range of event numbers.
pub fn window(text: &str) -> Result<std::ops::Range<u64>, ValueError> {
    let (from, to) = text.split_once("..").ok_or(ValueError::Window)?;
    Ok(from.parse()?..to.parse()?)
}

pub(crate) fn trace_prefix(text: &str) -> Result<String, ValueError> {
    let digits = text.strip_prefix("trace:").unwrap_or(text).to_lowercase();
    if digits.len() < 8 || digits.len() > 32 || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(ValueError::Trace);
    }
    Ok(digits)
}

/// Parses `KEY=VALUE`. A simulated cluster needs no secrets, so a secret value is hidden here, before it can reach
/// reports, tokens or child processes.
pub fn set(text: &str) -> Result<String, ValueError> {
    match text.split_once('=') {
        Some((key, _)) if !key.trim().is_empty() => Ok(problem::secret::hide_setting(text)),
        _ => Err(ValueError::Set),
    }
}

/// Splits a value at the commas outside of brackets and quotation marks.
pub(crate) fn split_list(text: &str) -> Vec<&str> {
    let mut depth = 0;
    let mut quote = None;
    let parts = text.split(|letter| {
        match (quote, letter) {
            (None, '"' | '\'') => quote = Some(letter),
            (None, '(' | '[' | '{') => depth += 1,
            (None, ')' | ']' | '}') => depth -= 1,
            _ => quote = quote.filter(|quote| *quote != letter),
        }
        letter == ',' && depth == 0 && quote.is_none()
    });
    parts.map(str::trim).filter(|part| !part.is_empty()).collect()
}

pub(crate) fn at_least_one(text: &str) -> Result<usize, ValueError> {
    text.parse::<usize>().ok().filter(|number| *number > 0).ok_or(ValueError::AtLeastOne)
}

pub fn size(text: &str) -> Result<u64, ValueError> {
    scenario::units::size(text).map_err(ValueError::Size)
}

/// Reads a date.
pub fn day(text: &str) -> Result<NaiveDate, ValueError> {
    seed_search::nightly::read::read_day(text).ok_or(ValueError::Day)
}

/// The keys of these `--set KEY=VALUE` options.
pub(crate) fn keys_of_sets(sets: &[String]) -> impl Iterator<Item = &str> {
    sets.iter().filter_map(|set| Some(set.split_once('=')?.0.trim()))
}

/// A day that the clocks of programs can show. They count nanoseconds since 1970 in 64 bits.
pub(crate) fn simulated_day(text: &str) -> Result<NaiveDate, ValueError> {
    let day = day(text)?;
    if (2000..=2200).contains(&day.year()) { Ok(day) } else { Err(ValueError::Year) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_and_limits_are_read() {
        assert_eq!(share("5%"), Ok(50_000));
        assert_eq!(share("0.05"), Ok(50_000));
        assert_eq!(share("100 %"), Ok(1_000_000));
        assert!(share("101%").is_err() && share("-1%").is_err() && share("x").is_err());
        assert_eq!(at_most("all"), Ok(AtMost(None)));
        assert_eq!(at_most("20"), Ok(AtMost(Some(20))));
        assert!(at_most("0").is_err());
        assert_eq!(time("90s"), Ok(Duration::from_secs(90)));
        assert!(time("0s").is_err() && time("soon").is_err());
    }

    #[test]
    fn commas_within_a_value_do_not_split_it() {
        assert_eq!(split_list(r#"1k/s, zipf(9, 1),"a,'b",[1, 2],"#), ["1k/s", "zipf(9, 1)", r#""a,'b""#, "[1, 2]"]);
    }

    #[test]
    fn a_trace_needs_at_least_eight_digits() {
        assert_eq!(trace_prefix("trace:9C3F81D2"), Ok("9c3f81d2".to_owned()));
        assert!(trace_prefix("trace:9c3f81").is_err());
        assert!(trace_prefix("trace:9c3f81dx").is_err());
    }
}
