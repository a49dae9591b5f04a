//! The values of `share.auto.offset.reset`.

use std::time::Duration;

/// Where a share group begins in a partition for which it has no start offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetReset {
    Latest,
    Earliest,
    /// At the first record that is not older than this.
    ByDuration(Duration),
}

impl OffsetReset {
    /// Reads `latest`, `earliest` or `by_duration:PnDTnHnMn.nS`.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "latest" => Some(Self::Latest),
            "earliest" => Some(Self::Earliest),
            _ => duration(text.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

/// Reads a duration of ISO 8601 that has no unit above days.
fn duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase().replace(',', ".");
    let text = text.strip_prefix('P')?;
    if text.is_empty() || text.ends_with('T') {
        return None;
    }
    let (days, mut time) = text.split_once('T').unwrap_or((text, ""));
    let mut seconds = 0;
    if !days.is_empty() {
        seconds = days.strip_suffix('D')?.parse::<u64>().ok()?.checked_mul(86_400)?;
    }
    for (unit, length) in [('H', 3_600), ('M', 60)] {
        if let Some((count, rest)) = time.split_once(unit) {
            seconds = count.parse::<u64>().ok()?.checked_mul(length)?.checked_add(seconds)?;
            time = rest;
        }
    }
    if time.is_empty() {
        return Some(Duration::from_secs(seconds));
    }
    let number = time.strip_suffix('S')?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.len() > 9 || fraction.starts_with('+') {
        return None;
    }
    Some(Duration::new(seconds.checked_add(whole.parse().ok()?)?, format!("{fraction:0<9}").parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_days_hours_minutes_and_seconds() {
        for (text, ms) in [("P2D", 172_800_000), ("PT1H", 3_600_000), ("p1dt1h1m1.5s", 90_061_500), ("PT0S", 0)] {
            assert_eq!(duration(text), Some(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "P", "PT", "P1DT", "P1M", "PT1", "PT1M1H", "-PT1H", "PT-1H", "P999999999999999999D"] {
            assert_eq!(duration(text), None, "{text}");
        }
    }
}
