//! Faults of log directories.

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::{Target, one};
use crate::term::{self, NodeTerm};

pub(super) const FAIL: &str = "fail_disk";
pub(super) const MOVE: &str = "move_replicas";
pub(super) const BAD_START: &str = "bad_start";

/// What happens to the log directories of a broker. The keys `dir` and `of` say to which.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DirectoryFault {
    /// Every read and write in one directory fails. What was written before is kept.
    Fail(Spanned<NodeTerm>),
    /// An administrator moves replicas to other directories of their broker.
    Move(Spanned<NodeTerm>),
    /// An operator restarts the node with a mistake, and restarts it with the former disks when the fault ends.
    BadStart(Spanned<NodeTerm>, Mistake),
}

/// What is wrong with the directory `dir` of a bad start, or else with all directories of the node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Mistake {
    /// The node finds an empty mount point.
    Unmounted,
    /// The directory is not in `log.dirs`.
    Dropped,
    /// Nothing at first: the backup that is taken then is restored when the fault ends.
    OldCopy,
    ReadOnly,
    /// It has the `node.id` of another node: disks were swapped, or the id was changed.
    OtherNode,
    OtherCluster,
}

impl Mistake {
    pub(crate) const WORDS: &[(&str, Self)] = &[
        ("unmounted", Self::Unmounted),
        ("dropped", Self::Dropped),
        ("old_copy", Self::OldCopy),
        ("read_only", Self::ReadOnly),
        ("other_node", Self::OtherNode),
        ("other_cluster", Self::OtherCluster),
    ];

    pub fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(_, mistake)| *mistake == self).expect("every mistake has a word").0
    }

    /// Whether a process finds other logs than its predecessor has left.
    pub const fn changes_data(self) -> bool {
        matches!(self, Self::Unmounted | Self::Dropped | Self::OldCopy)
    }

    /// Whether a node refuses to start with it.
    pub const fn is_refused(self) -> bool {
        matches!(self, Self::OtherNode | Self::OtherCluster)
    }
}

impl DirectoryFault {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Fail(_) => FAIL,
            Self::Move(_) => MOVE,
            Self::BadStart(..) => BAD_START,
        }
    }

    pub const fn is_move(&self) -> bool {
        matches!(self, Self::Move(_))
    }

    pub const fn is_failure(&self) -> bool {
        matches!(self, Self::Fail(_))
    }

    pub(crate) fn target(&self) -> Target<'_> {
        let (Self::Fail(host) | Self::Move(host) | Self::BadStart(host, _)) = self;
        one(host)
    }
}

pub(super) fn read(
    word: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<DirectoryFault> {
    let host = fields.read(word, problems, source, term::node);
    if word == BAD_START {
        let mistake = fields.word("mistake", Mistake::WORDS, &[], problems);
        let mistake = fields.require("mistake", mistake, problems);
        return Some(DirectoryFault::BadStart(host?, mistake?.value));
    }
    let host = host?;
    Some(if word == FAIL { DirectoryFault::Fail(host) } else { DirectoryFault::Move(host) })
}
