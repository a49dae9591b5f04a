//! What clients of loads do by themselves.

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::{Target, hosts};
use crate::term::NodeTerm;

pub(super) const WORDS: &[&str] = &["rest"];

/// What clients do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientAction {
    /// Clients stop their work for a while. A member leaves its group meanwhile.
    Rest(Vec<Spanned<NodeTerm>>),
}

impl ClientAction {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Rest(_) => "rest",
        }
    }

    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Rest(clients) => Target::Hosts(clients),
        }
    }

    pub(crate) const fn has_length(&self) -> bool {
        match self {
            Self::Rest(_) => true,
        }
    }
}

pub(super) fn read(
    name: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<ClientAction> {
    match name {
        "rest" => hosts(name, fields, problems, source).map(ClientAction::Rest),
        _ => None,
    }
}
