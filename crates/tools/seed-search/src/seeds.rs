//! Reads seeds: `42`, `1..51`, `5,9,12..20`. Where many seeds are needed, a single number such as `100` is their count.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The most seeds at a time. More would take years.
const MAX_SEEDS: u64 = 10_000_000;

const FORMS: &str = "a range like `1..101` (end excluded), or a list like `5,9,12..20`";

/// Why a text names no seeds.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum SeedsError {
    #[error("`{text}` is not a seed: expected a non-negative integer, {FORMS}")]
    NoSeed { text: String },
    #[error("the range is empty: A..B excludes B, so B must be greater than A")]
    EmptyRange,
    #[error("{count} seeds are too many; one command runs at most {MAX_SEEDS}")]
    TooMany { count: u64 },
    #[error("0 seeds: there is nothing to run")]
    ZeroCount,
    /// The text is neither a count nor a list.
    #[error("{cause}; a single number is the number of seeds")]
    NoCount { cause: Box<SeedsError> },
}

/// Sorted seeds without repetition. Invariant: there is at least one seed, and at most [`MAX_SEEDS`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Seeds(Vec<Range<u64>>);

impl Seeds {
    /// A single seed.
    pub fn one(seed: u64) -> Self {
        let range = seed..seed.saturating_add(1);
        Self(vec![range])
    }

    /// Reads seeds. A single number is a seed.
    pub fn read(text: &str) -> Result<Self, SeedsError> {
        let ranges = text.split(',').map(|part| read_range(part.trim())).collect::<Result<_, _>>()?;
        Self::of_ranges(ranges)
    }

    /// Reads seeds. A single number is the count of seeds from 1 on.
    pub fn read_many(text: &str) -> Result<Self, SeedsError> {
        match text.trim().parse::<u64>() {
            Ok(0) => Err(SeedsError::ZeroCount),
            Ok(count) => Self::read(&format!("1..{}", count.saturating_add(1))),
            Err(_) => Self::read(text).map_err(|cause| SeedsError::NoCount { cause: Box::new(cause) }),
        }
    }

    /// The seeds of both.
    pub(crate) fn union(&self, other: &Self) -> Result<Self, SeedsError> {
        Self::of_ranges(self.0.iter().chain(&other.0).cloned().collect())
    }

    fn of_ranges(mut ranges: Vec<Range<u64>>) -> Result<Self, SeedsError> {
        ranges.sort_unstable_by_key(|range| range.start);
        let mut merged: Vec<Range<u64>> = Vec::new();
        for range in ranges {
            match merged.last_mut() {
                Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
                _ => merged.push(range),
            }
        }
        // The ranges do not overlap, so the sum does not overflow.
        let count = merged.iter().map(|range| range.end - range.start).sum();
        if count > MAX_SEEDS {
            return Err(SeedsError::TooMany { count });
        }
        Ok(Self(merged))
    }

    /// The seed, if there is only one.
    pub fn only(&self) -> Option<u64> {
        match &self.0[..] {
            [range] if range.end == range.start + 1 => Some(range.start),
            _ => None,
        }
    }

    /// The seeds in words, with inclusive ranges: `seeds 1 to 6`.
    pub fn describe(&self) -> String {
        let mut ranges = Vec::new();
        for &Range { start, end } in &self.0 {
            ranges.push(if end == start + 1 { start.to_string() } else { format!("{start} to {}", end - 1) });
        }
        format!("{} {}", if self.only().is_some() { "seed" } else { "seeds" }, ranges.join(", "))
    }

    pub fn contains(&self, seed: u64) -> bool {
        let index = self.0.partition_point(|range| range.end <= seed);
        self.0.get(index).is_some_and(|range| range.contains(&seed))
    }

    pub fn iter(&self) -> impl Iterator<Item = u64> {
        self.0.iter().flat_map(Range::clone)
    }
}

fn read_seed(text: &str) -> Result<u64, SeedsError> {
    match text.trim().replace('_', "").parse() {
        Ok(seed) if seed < u64::MAX => Ok(seed),
        _ => Err(SeedsError::NoSeed { text: text.to_owned() }),
    }
}

/// Reads `5`, `12..20` or `12..=20`.
fn read_range(text: &str) -> Result<Range<u64>, SeedsError> {
    let Some((from, to)) = text.split_once("..") else {
        let seed = read_seed(text)?;
        return Ok(seed..seed + 1);
    };
    let start = read_seed(from)?;
    let end = match to.strip_prefix('=') {
        Some(last) => read_seed(last)? + 1,
        None => read_seed(to)?,
    };
    if start < end { Ok(start..end) } else { Err(SeedsError::EmptyRange) }
}

/// Prints seeds so that [`Seeds::read`] and [`Seeds::read_many`] read them back.
impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_list = self.0.len() > 1;
        for (index, Range { start, end }) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str(",")?;
            }
            if is_list && *end == start + 1 {
                write!(f, "{start}")?;
            } else {
                write!(f, "{start}..{end}")?;
            }
        }
        Ok(())
    }
}

impl From<Seeds> for String {
    fn from(seeds: Seeds) -> Self {
        seeds.to_string()
    }
}

impl TryFrom<String> for Seeds {
    type Error = SeedsError;

    fn try_from(text: String) -> Result<Self, SeedsError> {
        Self::read(&text)
    }
}

/// One of several equal parts of all seeds. A seed's shard does not depend on the other seeds of a sweep.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Shard {
    /// From 1 to `of`.
    pub number: u64,
    pub of: u64,
}

/// A text names no shard.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("the form is M/N with M from 1 to N, like 2/8")]
pub struct InvalidShard;

impl Shard {
    /// Reads `2/8`.
    pub fn read(text: &str) -> Result<Self, InvalidShard> {
        let (number, of) = text.split_once('/').ok_or(InvalidShard)?;
        match (number.trim().parse(), of.trim().parse()) {
            (Ok(number), Ok(of)) if (1..=of).contains(&number) => Ok(Self { number, of }),
            _ => Err(InvalidShard),
        }
    }

    pub fn has(self, seed: u64) -> bool {
        seed.checked_rem(self.of) == self.number.checked_rem(self.of)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_one_a_range_or_a_list() {
        let list = |text: &str| Seeds::read(text).unwrap().iter().collect::<Vec<_>>();
        assert_eq!(Seeds::read("42").unwrap().only(), Some(42));
        assert_eq!(list("1..4"), [1, 2, 3]);
        assert_eq!(list("5,9, 12..=14,13,5"), [5, 9, 12, 13, 14]);
        for (text, why) in [
            ("5..5", "empty"),
            ("9..2", "empty"),
            ("x", "`x` is not a seed"),
            ("1,,2", "`` is not a seed"),
            ("1-5", "1..101"),
        ] {
            assert!(Seeds::read(text).unwrap_err().to_string().contains(why), "{text}");
        }
        assert!(Seeds::read("0..18446744073709551614").unwrap_err().to_string().contains("runs at most"));
        assert!(Seeds::read("18446744073709551615").is_err());
    }

    #[test]
    fn a_single_number_can_be_a_count() {
        assert_eq!(Seeds::read_many("100"), Seeds::read("1..101"));
        assert_eq!(Seeds::read_many("6").unwrap().describe(), "seeds 1 to 6");
        assert_eq!(Seeds::read_many("7..8").unwrap().only(), Some(7));
        assert_eq!(Seeds::read_many("5,7").unwrap().iter().collect::<Vec<_>>(), [5, 7]);
        assert!(Seeds::read_many("0").is_err() && Seeds::read_many("-5").is_err());
        assert!(Seeds::read_many("many").unwrap_err().to_string().contains("the number of seeds"));
    }

    #[test]
    fn what_is_shown_reads_back_in_both_places() {
        for text in ["1..101", "7..8", "5,9,12..20"] {
            assert_eq!(Seeds::read(text).unwrap().to_string(), text);
            assert_eq!(Seeds::read_many(text), Seeds::read(text));
        }
    }
}
