//! The versions of each API that one end of a connection supports.

use protocol::ApiKey;

/// The first and the last version of an API.
pub type VersionRange = (i16, i16);

/// The versions that one end of a connection supports, by API.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct ApiRanges(
    /// Invariant: the keys rise.
    Vec<(i16, VersionRange)>,
);

impl ApiRanges {
    /// No APIs at all.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// The stable versions of all APIs whose messages this build has.
    pub fn stable() -> Self {
        ApiKey::ALL.iter().map(|key| (*key, (*key.versions().start(), *key.versions().end()))).collect()
    }

    /// Sets the range of an API, which this build need not know. An empty range removes the API.
    pub fn set(&mut self, key: i16, range: VersionRange) {
        match (self.place(key), range.0 <= range.1) {
            (Ok(at), true) => self.0[at].1 = range,
            (Ok(at), false) => drop(self.0.remove(at)),
            (Err(at), true) => self.0.insert(at, (key, range)),
            (Err(_), false) => {}
        }
    }

    /// Where an API is, or where it belongs.
    fn place(&self, key: i16) -> Result<usize, usize> {
        self.0.binary_search_by_key(&key, |(key, _)| *key)
    }

    /// The range of an API, if it is supported.
    pub fn get(&self, key: ApiKey) -> Option<VersionRange> {
        self.place(key.code()).ok().map(|at| self.0[at].1)
    }

    /// Whether this version of the API is supported.
    pub fn contains(&self, key: ApiKey, version: i16) -> bool {
        self.get(key).is_some_and(|(first, last)| (first..=last).contains(&version))
    }

    /// The versions that both ends support.
    #[must_use]
    pub fn intersect(&self, other: &Self) -> Self {
        let mut both = Self::new();
        for (key, (first, last)) in &self.0 {
            if let Ok((other_first, other_last)) = other.place(*key).map(|at| &other.0[at].1) {
                both.set(*key, (*first.max(other_first), *last.min(other_last)));
            }
        }
        both
    }

    /// All ranges by key.
    pub fn iter(&self) -> impl Iterator<Item = (i16, VersionRange)> {
        self.0.iter().map(|(key, range)| (*key, *range))
    }
}

impl FromIterator<(ApiKey, VersionRange)> for ApiRanges {
    fn from_iter<I: IntoIterator<Item = (ApiKey, VersionRange)>>(ranges: I) -> Self {
        let mut out = Self::new();
        for (key, range) in ranges {
            out.set(key.code(), range);
        }
        out
    }
}

impl std::fmt::Debug for ApiRanges {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.0.iter().map(|(key, (first, last))| (key, format!("{first}-{last}")))).finish()
    }
}
