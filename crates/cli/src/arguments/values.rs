//! Reads the values of options.

use std::time::Duration;

/// A share in millionths: `5%` or `0.05`.
pub fn share(text: &str) -> Result<u32, String> {
    let (number, scale) = match text.trim().strip_suffix('%') {
        Some(number) => (number.trim(), 10_000.0),
        None => (text.trim(), 1_000_000.0),
    };
    match number.parse::<f64>() {
        Ok(value) if (0.0..=1_000_000.0).contains(&(value * scale)) => Ok((value * scale).round() as u32),
        _ => Err("a share is from 0% to 100%, like 5%".to_owned()),
    }
}

/// `5%`, `p99=10%` or `events=any`: a figure or all of them, and the share by which it may get worse.
pub fn allowance(text: &str) -> Result<(Option<String>, f64), String> {
    let (key, amount) = text
        .split_once('=')
        .map_or((None, text), |(key, amount)| (Some(search::figures::key_of(key.trim()).to_owned()), amount));
    let known: Vec<String> = search::figures::kinds().map(|kind| kind.key).collect();
    if let Some(key) = key.as_ref().filter(|key| !known.contains(key)) {
        return Err(format!("there is no figure `{key}`; figures: {}", known.join(", ")));
    }
    match (amount.trim(), scenario::units::percent(amount.trim())) {
        ("any", _) => Ok((key, f64::INFINITY)),
        (_, Some(hundredths)) => Ok((key, hundredths as f64 / 1e4)),
        _ => Err("the form is 5%, FIGURE=5% or FIGURE=any".to_owned()),
    }
}

/// A limit; `None` for no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AtMost(pub Option<usize>);

pub fn at_most(text: &str) -> Result<AtMost, String> {
    match (text, text.parse::<usize>()) {
        ("all", _) => Ok(AtMost(None)),
        (_, Ok(number)) if number > 0 => Ok(AtMost(Some(number))),
        _ => Err("a number from 1 on, or `all`".to_owned()),
    }
}

/// A time: `90s`, `2m`.
pub fn time(text: &str) -> Result<Duration, String> {
    match scenario::units::duration(text) {
        Ok(nanos) if nanos > 0 => Ok(Duration::from_nanos(nanos)),
        Ok(_) => Err("a time longer than 0, like 90s".to_owned()),
        Err(why) => Err(why.title),
    }
}

/// A time of a run in ns: `20.114s`.
pub fn instant(text: &str) -> Result<u64, String> {
    scenario::units::duration(text).map_err(|why| format!("{}; a time is like 20.114s", why.title))
}

/// A partition and an offset: `orders/0@1500`.
pub fn record(text: &str) -> Result<(String, i64), String> {
    let place = text.rsplit_once('@').filter(|(partition, _)| partition.contains('/'));
    let place = place
        .and_then(|(partition, offset)| Some((partition.to_owned(), offset.replace([' ', '_'], "").parse().ok()?)));
    place.ok_or_else(|| "the form is TOPIC/PARTITION@OFFSET, like orders/0@1500".to_owned())
}

/// A range of event numbers.
pub fn window(text: &str) -> Result<std::ops::Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or("the form is A..B")?;
    let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
    Ok(number(from)?..number(to)?)
}

pub fn trace_prefix(text: &str) -> Result<String, String> {
    let digits = text.strip_prefix("trace:").unwrap_or(text).to_lowercase();
    if digits.len() < 8 || digits.len() > 32 || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err("the form is trace:HASH, 8 to 32 hexadecimal digits".to_owned());
    }
    Ok(digits)
}

/// A simulated cluster uses no secret, so one is dropped here, before reports, tokens and child processes get it.
pub fn set(text: &str) -> Result<String, String> {
    match text.split_once('=') {
        Some((key, _)) if !key.trim().is_empty() => Ok(server::secret::hide_setting(text)),
        _ => Err("the form is KEY=VALUE, like load.writers.rate=4k/s".to_owned()),
    }
}

pub fn at_least_one(text: &str) -> Result<usize, String> {
    text.parse::<usize>().ok().filter(|number| *number > 0).ok_or_else(|| "a number from 1 on".to_owned())
}

pub fn size(text: &str) -> Result<u64, String> {
    scenario::units::size(text).map_err(|why| format!("{}; a size is like 64GiB", why.title))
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
    fn a_trace_needs_at_least_eight_digits() {
        assert_eq!(trace_prefix("trace:9C3F81D2"), Ok("9c3f81d2".to_owned()));
        assert!(trace_prefix("trace:9c3f81").is_err());
        assert!(trace_prefix("trace:9c3f81dx").is_err());
    }
}
