//! An administrator changes the voters of the quorum (KIP-853).

use crate::diagnostic::{Problems, Source, Spanned};
use crate::document::Fields;
use crate::fault::target::hosts;
use crate::term::NodeTerm;

const ADD: &str = "add_voter";
const REMOVE: &str = "remove_voter";
const REPLACE: &str = "replace_voter";
pub(super) const WORDS: &[&str] = &[ADD, REMOVE, REPLACE];

/// The changes of several hosts are asked for at the same time.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct VoterFault {
    pub order: VoterOrder,
    pub hosts: Vec<Spanned<NodeTerm>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum VoterOrder {
    /// The controller becomes a voter, after a former directory of it is removed.
    Add,
    Remove,
    /// The controller loses its disk, and is added with an empty one.
    Replace,
}

impl VoterFault {
    pub(super) const fn word(&self) -> &'static str {
        match self.order {
            VoterOrder::Add => ADD,
            VoterOrder::Remove => REMOVE,
            VoterOrder::Replace => REPLACE,
        }
    }
}

pub(super) fn read(
    word: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<VoterFault> {
    let order = match word {
        ADD => VoterOrder::Add,
        REMOVE => VoterOrder::Remove,
        _ => VoterOrder::Replace,
    };
    Some(VoterFault { order, hosts: hosts(word, fields, problems, source)? })
}
