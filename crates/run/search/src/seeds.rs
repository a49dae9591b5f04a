//! Reads seeds: `42`, `1..51`, `5,9,12..20`. Where many seeds are needed, a single number such as `100` is their count.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The most seeds at a time. More would take years.
const MOST: u64 = 10_000_000;

const FORMS: &str = "`1..101` (without the 101), or a list like `5,9,12..20`";

/// Sorted seeds without repetition, as ranges without their ends. Invariant: there is at least one seed, and at most
/// [`MOST`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Seeds(Vec<(u64, u64)>);

impl Seeds {
    /// A single seed.
    pub fn one(seed: u64) -> Self {
        Self(vec![(seed, seed.saturating_add(1))])
    }

    /// Reads seeds. A single number is a seed.
    pub fn read(text: &str) -> Result<Self, String> {
        let mut ranges = text.split(',').map(|part| range(part.trim())).collect::<Result<Vec<_>, _>>()?;
        ranges.sort_unstable();
        let mut merged: Vec<(u64, u64)> = Vec::new();
        for (from, to) in ranges {
            match merged.last_mut() {
                Some((_, end)) if from <= *end => *end = to.max(*end),
                _ => merged.push((from, to)),
            }
        }
        let count = merged.iter().fold(0u64, |count, (from, to)| count.saturating_add(to - from));
        if count > MOST {
            return Err(format!("{count} seeds are too many; one command runs at most {MOST}"));
        }
        Ok(Self(merged))
    }

    /// Reads seeds. A single number is the count of seeds from 1 on.
    pub fn read_many(text: &str) -> Result<Self, String> {
        match text.trim().parse::<u64>() {
            Ok(0) => Err("0 seeds: there is nothing to run".to_owned()),
            Ok(count) => Self::read(&format!("1..{}", count.saturating_add(1))),
            Err(_) => Self::read(text).map_err(|why| format!("{why}; a single number is the number of seeds")),
        }
    }

    /// The seed, if there is only one.
    pub fn only(&self) -> Option<u64> {
        match self.0[..] {
            [(from, to)] if to == from + 1 => Some(from),
            _ => None,
        }
    }

    pub fn contains(&self, seed: u64) -> bool {
        self.0.get(self.0.partition_point(|(_, to)| *to <= seed)).is_some_and(|(from, _)| *from <= seed)
    }

    pub fn iter(&self) -> impl Iterator<Item = u64> {
        self.0.iter().flat_map(|(from, to)| *from..*to)
    }
}

/// Reads `5`, `12..20` or `12..=20`.
fn range(text: &str) -> Result<(u64, u64), String> {
    let number = |text: &str| {
        let known = text.trim().replace('_', "").parse::<u64>().ok().filter(|seed| *seed < u64::MAX);
        known.ok_or_else(|| format!("`{text}` is no seed: a whole number from 0 on, {FORMS}"))
    };
    let Some((from, to)) = text.split_once("..") else {
        return number(text).map(|seed| (seed, seed + 1));
    };
    let (from, to) = match to.strip_prefix('=') {
        Some(last) => (number(from)?, number(last)? + 1),
        None => (number(from)?, number(to)?),
    };
    if from < to { Ok((from, to)) } else { Err("the range is empty: A..B is from A up to, and without, B".to_owned()) }
}

/// Prints seeds so that [`Seeds::read`] and [`Seeds::read_many`] read them back.
impl fmt::Display for Seeds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let several = self.0.len() > 1;
        let parts = self
            .0
            .iter()
            .map(|(from, to)| if several && *to == from + 1 { from.to_string() } else { format!("{from}..{to}") });
        f.write_str(&parts.collect::<Vec<_>>().join(","))
    }
}

impl From<Seeds> for String {
    fn from(seeds: Seeds) -> Self {
        seeds.to_string()
    }
}

impl TryFrom<String> for Seeds {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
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

impl Shard {
    /// Reads `2/8`.
    pub fn read(text: &str) -> Result<Self, String> {
        let shard = text
            .split_once('/')
            .and_then(|(m, n)| Some(Self { number: m.trim().parse().ok()?, of: n.trim().parse().ok()? }));
        shard
            .filter(|it| (1..=it.of).contains(&it.number))
            .ok_or_else(|| "the form is M/N with M from 1 to N, like 2/8".to_owned())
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
            ("x", "`x` is no seed"),
            ("1,,2", "`` is no seed"),
            ("1-5", "1..101"),
        ] {
            assert!(Seeds::read(text).unwrap_err().contains(why), "{text}");
        }
        assert!(Seeds::read("0..18446744073709551614").unwrap_err().contains("runs at most"));
        assert!(Seeds::read("18446744073709551615").is_err());
    }

    #[test]
    fn a_single_number_can_be_a_count() {
        assert_eq!(Seeds::read_many("100"), Seeds::read("1..101"));
        assert_eq!(Seeds::read_many("7..8").unwrap().only(), Some(7));
        assert_eq!(Seeds::read_many("5,7").unwrap().iter().collect::<Vec<_>>(), [5, 7]);
        assert!(Seeds::read_many("0").is_err() && Seeds::read_many("-5").is_err());
        assert!(Seeds::read_many("many").unwrap_err().contains("the number of seeds"));
    }

    #[test]
    fn what_is_shown_reads_back_in_both_places() {
        for text in ["1..101", "7..8", "5,9,12..20"] {
            assert_eq!(Seeds::read(text).unwrap().to_string(), text);
            assert_eq!(Seeds::read_many(text), Seeds::read(text));
        }
    }
}
