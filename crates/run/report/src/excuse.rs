//! Items that a check did not judge, because an observed event explains them.

use serde::{Deserialize, Serialize, Serializer};

/// The items of one check that one kind of event excuses. It is stored as an array of its fields.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Excuse {
    /// That of the check.
    pub slug: String,
    pub items: u64,
    /// The event, as the end of a sentence.
    pub why: String,
}

impl Excuse {
    pub fn new(slug: &str, items: u64, why: &str) -> Self {
        Self { slug: slug.to_owned(), items, why: why.to_owned() }
    }
}

impl Serialize for Excuse {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.slug, self.items, &self.why).serialize(serializer)
    }
}
