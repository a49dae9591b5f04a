//! The states of a group for which a command can wait.

use collections::SortedSet;
use protocol::Str;

use crate::control::log::Log;
use crate::control::messages::{Error, ErrorKind};

const STABLE: &str = "stable";
const CAUGHT_UP: &str = "caught_up";

/// Both states as a user writes them, for a suggestion.
pub(super) const WORDS: [&str; 2] = [STABLE, CAUGHT_UP];

pub(super) enum GroupState {
    /// `stable(billing)` or `stable(billing, 2)`: no rebalance runs, and it has members, or exactly so many.
    Stable { group: String, members: Option<u32> },
    /// `caught_up(billing)`: it has committed the last record of each partition of its topics.
    CaughtUp { group: String },
}

impl GroupState {
    /// `None` if the text names no such state.
    pub fn read(text: &str) -> Result<Option<Self>, Error> {
        let (word, rest) = text.split_once('(').unwrap_or((text, ""));
        let word = word.trim();
        if !WORDS.contains(&word) {
            return Ok(None);
        }
        let Some(group) = rest.strip_suffix(')').map(str::trim).filter(|group| !group.is_empty()) else {
            return Err(ErrorKind::Invalid.because(format!("`{word}` needs a group: `{word}(billing)`")));
        };
        if word == CAUGHT_UP {
            return Ok(Some(Self::CaughtUp { group: group.to_owned() }));
        }
        if let Some((name, count)) = group.rsplit_once(',')
            && let Ok(members) = count.trim().parse()
        {
            return Ok(Some(Self::Stable { group: name.trim().to_owned(), members: Some(members) }));
        }
        // A group's name may have a comma, but hardly a blank behind it.
        if let Some((name, count)) = group.rsplit_once(", ") {
            return Err(ErrorKind::Invalid
                .because(format!("`{count}` is not a member count; for example: `{word}({name}, 2)`")));
        }
        Ok(Some(Self::Stable { group: group.to_owned(), members: None }))
    }

    fn group(&self) -> &str {
        let (Self::Stable { group, .. } | Self::CaughtUp { group }) = self;
        group
    }

    pub fn holds(&self, log: &Log) -> bool {
        match (self, log.groups.get(self.group())) {
            (Self::Stable { members: Some(0), .. }, Some(&(_, members))) => members == 0,
            (Self::Stable { members: wanted, .. }, Some(&(state, members))) => {
                state == protocol::GroupState::Stable && wanted.is_none_or(|wanted| wanted == members)
            }
            (Self::Stable { .. }, None) => false,
            (Self::CaughtUp { group }, _) => behind(log, group).is_some_and(|partitions| partitions.is_empty()),
        }
    }

    /// What the group is like instead.
    pub fn instead(&self, log: &Log) -> String {
        match (self, behind(log, self.group()), log.groups.get(self.group())) {
            (Self::CaughtUp { .. }, Some(partitions), _) => {
                format!("the group has not committed the last records of {}", partitions.join(", "))
            }
            (Self::CaughtUp { .. }, None, Some(_)) => "the group has not committed anything".to_owned(),
            (_, _, Some((state, members))) => {
                format!("the group is {state}, with {}", wording::counted(*members, "member"))
            }
            (_, _, None) => {
                let names = Vec::from_iter(log.groups.keys().map(|name| name.as_str()));
                format!("there is no such group; known groups: [{}]", names.join(", "))
            }
        }
    }
}

/// The partitions with records beyond a group's commits, in all topics for which it has one. `None` if it has none.
fn behind(log: &Log, group: &str) -> Option<Vec<String>> {
    let committed = log.offsets.committed.get(group)?;
    let topics: SortedSet<&Str> = committed.keys().map(|partition| &partition.topic).collect();
    let mut partitions = Vec::new();
    for (partition, traffic) in log.traffic.iter().filter(|(partition, _)| topics.contains(&partition.topic)) {
        if committed.get(partition).copied().unwrap_or(0) < traffic.records_end.min(traffic.high_watermark) {
            partitions.push(partition.to_string());
        }
    }
    Some(partitions)
}
