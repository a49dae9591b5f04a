//! Patterns of file names.

/// A pattern of file names. `*` matches any number of characters except `/`, and `?` matches one. A pattern with n
/// components is matched against the last n components of a path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Glob(String);

impl Glob {
    /// Makes a pattern.
    pub fn new(pattern: impl Into<String>) -> Self {
        Self(pattern.into())
    }

    /// The pattern as it was given.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the path matches.
    pub fn matches(&self, path: &str) -> bool {
        let separator = path.rmatch_indices('/').nth(self.0.matches('/').count());
        let text = separator.map_or(path, |(index, _)| &path[index + 1..]);
        matches(self.0.as_bytes(), text.as_bytes())
    }
}

fn matches(pattern: &[u8], text: &[u8]) -> bool {
    match (pattern.split_first(), text.split_first()) {
        (None, None) => true,
        (Some((b'*', rest)), Some((first, more))) => matches(rest, text) || (*first != b'/' && matches(pattern, more)),
        (Some((b'*', rest)), None) => matches(rest, text),
        (Some((b'?', rest)), Some((first, more))) => *first != b'/' && matches(rest, more),
        (Some((wanted, rest)), Some((first, more))) => wanted == first && matches(rest, more),
        (None, Some(_)) | (Some(_), None) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn glob_is_matched_against_the_last_components_of_a_path() {
        let all =
            ["orders-0/00000000000000000000.log", "__cluster_metadata-0/00000000000000000000.log", "meta.properties"];
        let which = |pattern: &str| all.map(|path| Glob::new(pattern).matches(path));
        assert_eq!(which("*.log"), [true, true, false]);
        assert_eq!(which("orders-*/*.log"), [true, false, false]);
        assert_eq!(which("*"), [true, true, true]);
        assert_eq!(which("meta.?roperties"), [false, false, true]);
        assert_eq!(which("*/*"), [true, true, false]);
        assert!(Glob::new("orders-0/*.log").matches("disk1/orders-0/0.log"));
        assert_eq!(which("log"), [false, false, false]);
    }
}
