//! What a user can change to shorten a wait.

/// A property, a key or a length in a scenario.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Setting {
    /// A property of all nodes.
    Node { property: &'static str },
    /// A client property or a key of this load.
    Load { load: String, key: &'static str },
    /// The length of the fault with this label.
    Fault { label: String },
}
