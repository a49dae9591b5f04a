//! One property with its places in the text.

use std::ops::Range;

use problem::Place;

/// Properties whose values are directories.
pub(crate) const DIRECTORIES: &[&str] = &["log.dir", "log.dirs", "metadata.log.dir"];

/// A property of a file or of the command line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Property {
    pub name: String,
    /// The value as Kafka reads it: the elements of a list are separated by commas.
    pub value: String,
    /// The place of the name.
    pub name_at: Place,
    /// The place of the value.
    pub value_at: Place,
    /// Set if the value, in Java's format, contains backslashes that may have been meant literally.
    pub backslashes: Option<Backslashes>,
}

/// Backslashes that Java drops or reads as control characters, but that may have been meant literally.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Backslashes {
    /// The value if they are meant literally.
    pub meant: String,
    /// Whether Java drops one of them.
    pub dropped: bool,
}

/// Makes a property from its name and value with their places in a source.
pub fn property(source: usize, name: (String, Range<usize>), value: (String, Range<usize>)) -> Property {
    let name_at = Place::at(source, name.1);
    let value_at = Place::at(source, value.1);
    Property { name: name.0, value: value.0, name_at, value_at, backslashes: None }
}
