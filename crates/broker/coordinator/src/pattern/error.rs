//! Why a regular expression cannot be compiled.

/// What is wrong with an expression.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PatternError {
    #[error("it is too large: the limit is about 25,000 characters once repetitions are written out")]
    TooLarge,
    #[error("it has more than 200 groups and repetitions within each other")]
    TooDeep,
    #[error("it has an escape that does not exist")]
    WrongEscape,
    #[error("a `)` closes no group")]
    UnopenedGroup,
    #[error("a `)` is missing")]
    UnclosedGroup,
    #[error("a `]` is missing")]
    UnclosedClass,
    #[error("a repetition follows nothing, or another one")]
    NothingToRepeat,
    #[error("the bounds of a repetition must be in order and at most 1000")]
    WrongBounds,
    #[error("`(?<` needs a name and `>`; there is no look-behind")]
    WrongGroupName,
    #[error("two groups have the same name")]
    DuplicateGroupName,
    #[error("`(?` needs the flags i, m, s or U, and `)` or `:`; there is no look-ahead")]
    WrongFlags,
    #[error("a class `[:name:]` has an unknown name")]
    UnknownPosixClass,
    #[error(r"`\p` names no category and no script of Unicode")]
    UnknownUnicodeClass,
    #[error("a range ends before it begins")]
    ReversedRange,
}
