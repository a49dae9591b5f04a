//! Why the build script cannot generate code.

use std::io;
use std::path::{Path, PathBuf};

/// What is wrong with an input or an output of the build script.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    #[error(transparent)]
    Variable(#[from] std::env::VarError),
    #[error("{}: {error}", path.display())]
    File { path: PathBuf, error: io::Error },
    #[error(transparent)]
    FolderEntry(io::Error),
    #[error("{}: a file of an API is named NNN-Name.schema", path.display())]
    FileName { path: PathBuf },
    #[error("no schema for {}", apis.join(", "))]
    NoSchema { apis: Vec<&'static str> },
    /// `place` is `file:line`.
    #[error("{place}: {problem}")]
    Schema { place: String, problem: Problem },
    #[error("the request `{name}` is not named so")]
    RequestName { name: String },
    #[error("{table}: empty")]
    EmptyTable { table: String },
    #[error("{table}:{line}: not as many cells as the header has")]
    CellCount { table: String, line: usize },
    #[error("{table}:1: no column `{column}`")]
    NoColumn { table: String, column: String },
    #[error("{table}:{line}: `{text}` in column `{column}` is no number")]
    NoNumber { table: String, line: usize, column: String, text: String },
}

impl BuildError {
    pub fn file(path: &Path, error: io::Error) -> Self {
        Self::File { path: path.to_owned(), error }
    }
}

/// What is wrong with a line of a schema.
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    #[error("indented by {blanks} blanks, not by two a level")]
    OddIndent { blanks: usize },
    #[error("more than one blank between two tokens")]
    ExtraBlank,
    #[error("expected `message NAME kind=KIND …`")]
    NoMessage,
    #[error("unknown kind `{value}`")]
    UnknownKind { value: String },
    #[error("bad key `{value}`")]
    BadKey { value: String },
    #[error("unknown attribute `{attribute}` of a message")]
    UnknownMessageAttribute { attribute: String },
    #[error("`{name}` has no valid=")]
    NoValidVersions { name: String },
    #[error("the valid versions of `{name}` have no end")]
    EndlessVersions { name: String },
    #[error("`{name}` has no kind=")]
    NoKind { name: String },
    #[error("`{name}` has no key=")]
    NoKey { name: String },
    #[error("deeper than its parent's fields")]
    TooDeep,
    #[error("expected `struct NAME v=VERSIONS`")]
    NoStruct,
    #[error("a named struct stands at the first level")]
    NestedStruct,
    #[error("expected v= instead of `{range}`")]
    NoStructVersions { range: String },
    #[error("struct `{name}` has fields already")]
    DuplicateStruct { name: String },
    #[error("expected `NAME TYPE v=VERSIONS …`")]
    NoField,
    #[error("`{name}` is no name of a field")]
    BadFieldName { name: String },
    #[error("unknown type `{ty}`")]
    UnknownType { ty: String },
    #[error("bad tag `{value}`")]
    BadTag { value: String },
    #[error("unknown attribute `{attribute}` of a field")]
    UnknownFieldAttribute { attribute: String },
    #[error("`{name}` has no v=")]
    NoFieldVersions { name: String },
    #[error("`{name}` has tagged= without tag=, or the other way round")]
    HalfTagged { name: String },
    #[error("`{text}` is no range of versions")]
    BadVersions { text: String },
    #[error("fields below a field that is no struct")]
    FieldsOfPlainField,
    #[error("no struct `{name}` in `{message}`")]
    UnknownStruct { name: String, message: String },
    #[error("a second field `{name}`")]
    DuplicateField { name: String },
    #[error("`{name}` is tagged in a version that is not flexible")]
    TaggedButNotFlexible { name: String },
    #[error("`{name}` has a type that is never null")]
    TypeNeverNull { name: String },
    #[error("`{name}` is null by default and never nullable")]
    DefaultNeverNull { name: String },
    #[error("`{default}` cannot be the default of `{name}`")]
    BadDefault { default: String, name: String },
}

impl Problem {
    /// This problem at `file:line`.
    pub fn at(self, place: &str) -> BuildError {
        BuildError::Schema { place: place.to_owned(), problem: self }
    }
}
