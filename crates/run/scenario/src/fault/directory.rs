//! Faults of one log directory among several.

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::{Target, one};
use crate::term::{self, NodeTerm};

pub(super) const FAIL: &str = "fail_disk";
pub(super) const MOVE: &str = "move_replicas";

/// What happens to the log directories of a broker. The keys `dir` and `of` say to which.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DirectoryFault {
    /// Every read and write in one directory fails. What was written before is kept.
    Fail(Spanned<NodeTerm>),
    /// An administrator moves replicas to other directories of their broker.
    Move(Spanned<NodeTerm>),
}

impl DirectoryFault {
    pub(crate) const fn word(&self) -> &'static str {
        if self.is_failure() { FAIL } else { MOVE }
    }

    pub const fn is_failure(&self) -> bool {
        matches!(self, Self::Fail(_))
    }

    pub(crate) fn target(&self) -> Target<'_> {
        let (Self::Fail(host) | Self::Move(host)) = self;
        one(host)
    }
}

pub(super) fn read(
    word: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<DirectoryFault> {
    let host = fields.read(word, problems, source, term::node)?;
    Some(if word == FAIL { DirectoryFault::Fail(host) } else { DirectoryFault::Move(host) })
}
