//! Why a pattern cannot be used.

/// What is wrong with a pattern, or what of it is not supported.
#[derive(Debug, thiserror::Error)]
pub enum PatternError {
    #[error("it has a `(` without its `)`")]
    UnclosedGroup,
    #[error("it has a `)` without its `(`")]
    UnopenedGroup,
    #[error("it has a `[` without its `]`")]
    UnclosedClass,
    /// A name or a repetition has no end.
    #[error("it lacks a `{end}`")]
    Unterminated { end: char },
    #[error(r"it has a `{{` that does not start a repetition; for a literal brace, write `\{{`")]
    NoRepetition,
    #[error("the flag `{flag}` is not supported; i, s, u, x and U are")]
    UnsupportedFlag { flag: char },
    #[error("its classes are nested too deeply")]
    NestedTooDeeply,
    #[error("a character range ends before it begins")]
    WrongRange,
    #[error("it ends with a backslash")]
    TrailingBackslash,
    #[error(r"`\{sign}` is wrong or not supported")]
    WrongEscape { sign: char },
    #[error("the property `{name}` is not supported; name a category or a script of Unicode")]
    UnsupportedProperty { name: String },
    /// The translated pattern cannot be parsed. There is no position, since it would be one in the translation.
    #[error("{0}")]
    Syntax(fancy_regex::ParseError),
    #[error("it has a wrong repetition or an unknown property, or it is too large")]
    NoAutomaton,
    /// The translated pattern cannot be compiled for another reason.
    #[error(transparent)]
    Compile(Box<fancy_regex::Error>),
}

/// A search was given up.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("its pattern needs more than a million backtracking steps for this text")]
pub struct TooCostly;
