//! The values that both kinds of files have: texts that may have an unknown part, and versions.

use scenario::deployed::Version;

/// A text after the substitution of variables.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Expanded {
    pub text: String,
    /// Whether only the running deployment knows a part of the text. A placeholder such as `${NAME}` stands for it.
    pub is_unresolved: bool,
}

impl Expanded {
    pub fn literal(text: &str) -> Self {
        Self { text: text.to_owned(), is_unresolved: false }
    }

    /// A value from a file that has placeholders such as `${NAME}`, and no way to escape them.
    pub(crate) fn with_placeholders(text: &str) -> Self {
        Self { text: text.to_owned(), is_unresolved: text.contains("${") }
    }

    /// A word of a command, in which a shell may give any `$` a meaning, as in `$1` or `$(hostname)`.
    pub fn shell_word(text: &str) -> Self {
        Self { text: text.to_owned(), is_unresolved: text.contains('$') }
    }

    /// A piece of this text. It is unresolved only if it can hold one of the placeholders.
    pub fn part(&self, text: &str) -> Self {
        if self.is_unresolved { Self::with_placeholders(text) } else { Self::literal(text) }
    }

    /// Whether Kafka itself replaces a part of the text, which looks like `${provider:key}`.
    pub(crate) fn uses_config_provider(&self) -> bool {
        let mut placeholders = self.text.split("${").skip(1).filter_map(|rest| rest.split_once('}'));
        placeholders.any(|(inner, _)| inner.contains(':'))
    }
}

impl AsRef<str> for Expanded {
    fn as_ref(&self) -> &str {
        &self.text
    }
}

/// The major and minor version in `3.9.1` or `3.8-IV0`.
pub(crate) fn parse_version(text: &str) -> Option<Version> {
    let mut numbers = text.split(['.', '-']).map(|part| part.parse().ok());
    numbers.next()?.zip(numbers.next().unwrap_or(Some(u32::MAX)))
}
