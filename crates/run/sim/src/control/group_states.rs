//! The states of a group for which a command can wait.

use crate::control::messages::{Error, ErrorKind, GroupStatus};

const STABLE: &str = "stable";
const CAUGHT_UP: &str = "caught_up";

/// Both states as a user writes them, for a suggestion.
pub(super) const WORDS: [&str; 2] = [STABLE, CAUGHT_UP];

pub(super) enum GroupState {
    /// `stable(billing)` or `stable(billing, 2)`: no rebalance runs, and it has members, or exactly so many.
    Stable { group: String, members: Option<u32> },
    /// `caught_up(billing)`: it has committed, and its lag is 0.
    CaughtUp { group: String },
}

impl GroupState {
    /// `None` if the text names no such state.
    pub fn read(text: &str) -> Option<Result<Self, Error>> {
        let (word, rest) = text.split_once('(').unwrap_or((text, ""));
        let group = rest.strip_suffix(')').map(str::trim).filter(|group| !group.is_empty());
        let state = match word.trim() {
            STABLE => {
                group.map(|group| match group.rsplit_once(',').map(|(name, count)| (name, count.trim().parse())) {
                    Some((name, Ok(members))) => Self::Stable { group: name.trim().to_owned(), members: Some(members) },
                    _ => Self::Stable { group: group.to_owned(), members: None },
                })
            }
            CAUGHT_UP => group.map(|group| Self::CaughtUp { group: group.to_owned() }),
            _ => return None,
        };
        Some(state.ok_or_else(|| ErrorKind::Invalid.because(format!("`{word}` needs a group: `{word}(billing)`"))))
    }

    fn group(&self) -> &str {
        let (Self::Stable { group, .. } | Self::CaughtUp { group }) = self;
        group
    }

    pub fn holds(&self, groups: &[GroupStatus]) -> bool {
        let Some(status) = groups.iter().find(|status| status.name == self.group()) else { return false };
        match self {
            Self::Stable { members, .. } => status.state == "Stable" && members.is_none_or(|it| it == status.members),
            Self::CaughtUp { .. } => status.lag == Some(0),
        }
    }

    /// What the group is like instead.
    pub fn instead(&self, groups: &[GroupStatus]) -> String {
        let Some(GroupStatus { state, members, lag, .. }) = groups.iter().find(|it| it.name == self.group()) else {
            let names = Vec::from_iter(groups.iter().map(|status| status.name.as_str()));
            return format!("there is no such group, and these are known: [{}]", names.join(", "));
        };
        let lag = lag.map_or("no commit".to_owned(), |lag| format!("a lag of {lag}"));
        format!("it is {state}, with {} and {lag}", history::counted(*members, "member"))
    }
}
