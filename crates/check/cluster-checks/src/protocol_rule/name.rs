//! The names that the violation of a protocol rule shows as evidence.

use history_checks::{Tag, Violation};

#[derive(Clone, Copy)]
pub enum Name<'a> {
    Group(&'a str),
    TransactionalId(&'a str),
    Member(&'a str),
    User(&'a str),
}

impl Name<'_> {
    /// Adds the name to the evidence and to the clues, unless it is empty.
    pub(crate) fn add_to(self, violation: Violation) -> Violation {
        match self {
            Self::Group("") | Self::TransactionalId("") | Self::Member("") | Self::User("") => violation,
            Self::Group(id) => violation.about_group(id).with("group", id),
            Self::TransactionalId(id) => violation.about_transactional_id(id).with("transactional id", id),
            Self::Member(id) => violation.tagged(Tag::Member).with("member", id),
            Self::User(name) => violation.with("user", name),
        }
    }
}
