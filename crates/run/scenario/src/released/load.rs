//! A load with the released kinds of work.

use crate::model::load_options::LoadOptions;
use crate::model::{self as current, Pace, Produce};
use crate::released::group::Group;
use crate::syntax::diagnostic::Spanned;

/// `[load.NAME]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Load {
    pub name: Spanned<String>,
    pub clients: u32,
    pub work: Work,
    pub habits: LoadOptions,
}

/// What a load does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Work {
    Produce(Produce),
    Consume { topic: Spanned<String>, group: Option<Group> },
    Echo { from: Spanned<String>, to: Spanned<String>, pace: Pace, timeout: u64 },
}

impl Load {
    /// `None` for a newer kind of work, or a newer assignor.
    pub(super) fn of(load: current::Load) -> Option<Self> {
        if load.queue().is_some() {
            return None;
        }
        let work = match load.work {
            current::Work::Produce(produce) => Work::Produce(produce),
            current::Work::Consume { topic, group: None } => Work::Consume { topic, group: None },
            current::Work::Consume { topic, group: Some(group) } => {
                Work::Consume { topic, group: Some(Group::of(group)?) }
            }
            current::Work::Echo { from, to, pace, timeout } => Work::Echo { from, to, pace, timeout },
            _ => return None,
        };
        Some(Self { name: load.name, clients: load.clients, work, habits: load.options })
    }

    pub(super) fn current(self) -> current::Load {
        let work = match self.work {
            Work::Produce(produce) => current::Work::Produce(produce),
            Work::Consume { topic, group } => current::Work::Consume { topic, group: group.map(Group::current) },
            Work::Echo { from, to, pace, timeout } => current::Work::Echo { from, to, pace, timeout },
        };
        current::Load { name: self.name, clients: self.clients, work, options: self.habits }
    }

    /// The topic that it writes to.
    pub const fn written(&self) -> Option<&Spanned<String>> {
        match &self.work {
            Work::Produce(produce) => Some(&produce.topic),
            _ => self.habits.copies_to.as_ref(),
        }
    }

    /// The group of its clients.
    pub const fn group(&self) -> Option<&Group> {
        match &self.work {
            Work::Consume { group, .. } => group.as_ref(),
            _ => None,
        }
    }
}
