//! Items that a check did not evaluate, because an observed event explains them.

use serde::{Deserialize, Serialize, Serializer};

/// The number of items that one check skipped for one reason. It is serialized as an array of its fields.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Exemption {
    /// The slug of the check, such as `acked-durable`.
    pub slug: String,
    pub items: u64,
    /// The reason, as the words that follow "because".
    pub why: String,
}

impl Exemption {
    pub fn new(slug: &str, items: u64, why: &str) -> Self {
        Self { slug: slug.to_owned(), items, why: why.to_owned() }
    }

    /// Adds the items to the row with the same check and reason, or as a new row.
    #[doc(hidden)]
    pub fn add_to(self, rows: &mut Vec<Self>) {
        match rows.iter_mut().find(|row| row.slug == self.slug && row.why == self.why) {
            Some(row) => row.items += self.items,
            None => rows.push(self),
        }
    }
}

impl Serialize for Exemption {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.slug, self.items, &self.why).serialize(serializer)
    }
}
