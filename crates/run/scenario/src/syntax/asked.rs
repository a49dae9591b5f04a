//! What the reader of a table asks it for. The JSON schema is made of this, so it has every key that is read.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// The value that a reader expects of a key.
#[derive(Clone, PartialEq, Debug)]
pub enum Expected {
    /// The reader looks at the type itself.
    Any,
    Text,
    Word(Vec<&'static str>),
    Integer(RangeInclusive<i64>),
    Boolean,
    List,
    Table,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Asked {
    /// Each key once, with what was expected first.
    pub keys: Vec<(&'static str, Expected)>,
    /// Whether the reader also takes keys by their form, like the names of hosts.
    pub takes_more: bool,
}

/// A value that no file has. The reader of a table with such a value notes in it what it asks for.
pub type Listener = Rc<RefCell<Asked>>;

impl Asked {
    pub fn add(&mut self, key: &'static str, expected: Expected) {
        if self.keys.iter().all(|(known, _)| *known != key) {
            self.keys.push((key, expected));
        }
    }
}
