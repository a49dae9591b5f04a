//! How a rule ends before it has judged: it has no item, or it cannot know.
//!
//! A rule returns a [`Ruling`], so `?` needs one of the methods of [`OrSkip`] on each `Option`. The caller gives the
//! result to [`Judge::count`].

use check::Reason;

use crate::rules::judge::{Judge, Promise};
use crate::rules::model::limits::Limits;
use crate::rules::model::lineage::View;
use crate::rules::model::log::Log;
use crate::rules::model::replica::Replica;

pub type Ruling<T = ()> = Result<T, Skip>;

#[derive(Clone, Copy, Debug)]
pub enum Skip {
    /// The rule does not apply.
    NoItem,
    /// It applies, and needs something that the model lacks. This check counts one item as unjudged.
    Unjudged(Promise, Unknown),
}

/// What the model lacks.
#[derive(Clone, Copy, Debug)]
pub enum Unknown {
    Log,
    Damage,
    Change,
    Unwritten,
    Marker,
    Phase,
    Session,
    Topic,
    Past,
    Message,
    Limits,
    Superseded,
    Outcome,
}

impl From<Unknown> for Reason {
    fn from(unknown: Unknown) -> Self {
        Self::unjudged(match unknown {
            Unknown::Log => "it is not known which batches the log had there",
            Unknown::Damage => "the replica had derived its state from damaged bytes",
            Unknown::Change => "a role, a log, a protocol or a quota changed during the step",
            Unknown::Unwritten => "no record of the group or the producer had been written",
            Unknown::Marker => "the replica has no marker of the transaction",
            Unknown::Phase => "the phase of the classic group is not known",
            Unknown::Session => "requests of the fetch session overlapped, or one got no response",
            Unknown::Topic => "it is not known which topic the message means",
            Unknown::Past => "the step on which the rule rests was not observed",
            Unknown::Message => "the message or the record cannot be decoded",
            Unknown::Limits => "the properties of the node are not known",
            Unknown::Superseded => "another process had taken the node's id",
            Unknown::Outcome => "the response does not tell whether the request has acted",
        })
    }
}

/// Says what `None` means.
pub trait OrSkip<T>: Sized {
    fn or_no_item(self) -> Ruling<T>;

    fn or_unjudged(self, promise: Promise, unknown: Unknown) -> Ruling<T>;

    /// For a message or a record that was decoded.
    fn or_undecoded(self) -> Ruling<T> {
        self.or_unjudged(Promise::Valid, Unknown::Message)
    }
}

impl<T> OrSkip<T> for Option<T> {
    fn or_no_item(self) -> Ruling<T> {
        self.ok_or(Skip::NoItem)
    }

    fn or_unjudged(self, promise: Promise, unknown: Unknown) -> Ruling<T> {
        self.ok_or(Skip::Unjudged(promise, unknown))
    }
}

/// The value that a key has in a log, for a rule that needs one. `state` is `None` if it is not known.
pub fn stored<T>(promise: Promise, state: Option<Option<T>>) -> Ruling<T> {
    state.or_unjudged(promise, Unknown::Log)?.or_no_item()
}

impl<'a> Judge<'a> {
    /// Counts the item of a rule that could not judge it. Returns the value, if there is one.
    pub fn count<T>(&self, ruling: Ruling<T>) -> Option<T> {
        if let Err(Skip::Unjudged(promise, unknown)) = ruling {
            self.unjudged(promise, unknown);
        }
        ruling.ok()
    }

    pub fn unjudged(&self, promise: Promise, unknown: Unknown) {
        self.excuse(promise, Reason::from(unknown));
    }

    pub fn limits(&self, promise: Promise) -> Ruling<Limits> {
        self.node.limits.or_unjudged(promise, Unknown::Limits)
    }

    /// The log of a replica as it is now.
    pub fn log_of(&self, promise: Promise, replica: &Replica) -> Ruling<(&'a Log, View<'a>)> {
        let unknown = if replica.damage.has_misread_batches() { Unknown::Damage } else { Unknown::Log };
        self.cluster.log_of(replica).or_unjudged(promise, unknown)
    }
}
