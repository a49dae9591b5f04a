//! A consumer group with the released assignors.

use client::GroupProtocol;

use crate::model as current;

/// `group = "name"`: the clients of a load are members of a consumer group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Group {
    pub name: String,
    pub commit: u64,
    pub protocol: GroupProtocol,
    pub assignor: GroupAssignor,
    pub is_static: bool,
}

/// How a group shares out partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupAssignor {
    Range,
    CooperativeSticky,
    Uniform,
}

impl Group {
    pub const COMMIT: u64 = current::Group::COMMIT;

    /// `None` for a newer assignor.
    pub(super) fn of(group: current::Group) -> Option<Self> {
        let current::Group { name, commit, protocol, assignor, is_static } = group;
        let (_, assignor) = *GroupAssignor::WORDS.iter().find(|(_, known)| known.current() == assignor)?;
        Some(Self { name, commit, protocol, assignor, is_static })
    }

    pub(super) fn current(self) -> current::Group {
        let Self { name, commit, protocol, assignor, is_static } = self;
        current::Group { name, commit, protocol, assignor: assignor.current(), is_static }
    }
}

impl GroupAssignor {
    pub const WORDS: &'static [(&'static str, Self)] =
        &[("range", Self::Range), ("cooperative-sticky", Self::CooperativeSticky), ("uniform", Self::Uniform)];

    pub const fn word(self) -> &'static str {
        self.current().word()
    }

    pub const fn first(protocol: GroupProtocol) -> Self {
        match protocol {
            GroupProtocol::Classic => Self::Range,
            GroupProtocol::Consumer => Self::Uniform,
        }
    }

    pub const fn fits(self, protocol: GroupProtocol) -> bool {
        self.current().fits(protocol)
    }

    const fn current(self) -> current::GroupAssignor {
        match self {
            Self::Range => current::GroupAssignor::Range,
            Self::CooperativeSticky => current::GroupAssignor::CooperativeSticky,
            Self::Uniform => current::GroupAssignor::Uniform,
        }
    }
}
