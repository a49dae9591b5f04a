//! The share sessions of a broker: which partitions each member fetches, and the order of its requests.

use collections::{SortedMap, SortedSet};
use protocol::{ErrorCode, Str, TopicIdPartition};

pub const OPENING_EPOCH: i32 = 0;
pub const CLOSING_EPOCH: i32 = -1;

/// A client may name partitions that do not exist, so the cluster does not bound a session.
const PARTITIONS_MAX: usize = 1 << 16;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Member {
    pub group: Str,
    pub id: Str,
}

impl Member {
    pub const fn new(group: Str, id: Str) -> Self {
        Self { group, id }
    }
}

#[derive(Debug)]
struct Session<C> {
    /// The one that opened it.
    connection: C,
    next_epoch: i32,
    fetches: usize,
    partitions: SortedSet<TopicIdPartition>,
}

/// `C` names a connection.
#[derive(Debug)]
pub struct Sessions<C> {
    capacity: usize,
    sessions: SortedMap<Member, Session<C>>,
}

impl<C: PartialEq> Sessions<C> {
    pub const fn new(capacity: usize) -> Self {
        Self { capacity, sessions: SortedMap::new() }
    }

    /// Opens a session. It replaces an earlier one of the member, whose records stay acquired.
    pub fn open(&mut self, member: &Member, connection: C) -> Result<(), ErrorCode> {
        if self.sessions.len() >= self.capacity && !self.sessions.contains_key(member) {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        let session = Session { connection, next_epoch: 1, fetches: 0, partitions: SortedSet::new() };
        self.sessions.insert(member.clone(), session);
        Ok(())
    }

    /// Counts a further request. [`CLOSING_EPOCH`] removes the session.
    pub fn advance(&mut self, member: &Member, epoch: i32) -> Result<(), ErrorCode> {
        if epoch == OPENING_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        let session = self.sessions.get_mut(member).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch == CLOSING_EPOCH {
            self.sessions.remove(member);
        } else if epoch == session.next_epoch {
            session.next_epoch = epoch.checked_add(1).unwrap_or(1);
        } else {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        Ok(())
    }

    /// Changes the partitions of a session, and returns them. Each fetch begins with another one, so none is starved.
    pub fn fetch(
        &mut self,
        member: &Member,
        added: impl Iterator<Item = TopicIdPartition>,
        forgotten: &[TopicIdPartition],
    ) -> Result<Vec<TopicIdPartition>, ErrorCode> {
        let Some(session) = self.sessions.get_mut(member) else { return Ok(Vec::new()) };
        session.partitions.extend(added);
        for partition in forgotten {
            session.partitions.remove(partition);
        }
        if session.partitions.len() > PARTITIONS_MAX {
            session.partitions.clear();
            return Err(ErrorCode::InvalidRequest);
        }
        let mut partitions: Vec<_> = session.partitions.iter().copied().collect();
        partitions.rotate_left(session.fetches % session.partitions.len().max(1));
        session.fetches = session.fetches.wrapping_add(1);
        Ok(partitions)
    }

    /// Removes the sessions that a connection has opened, and returns their members.
    pub fn disconnect(&mut self, connection: &C) -> Vec<Member> {
        let mut ended = Vec::new();
        self.sessions.retain(|member, session| {
            if session.connection == *connection {
                ended.push(member.clone());
            }
            session.connection != *connection
        });
        ended
    }

    pub fn has_group(&self, group: &Str) -> bool {
        let first = self.sessions.range(Member::new(group.clone(), Str::EMPTY)..).next();
        first.is_some_and(|(member, _)| member.group == *group)
    }

    pub fn clear(&mut self) {
        self.sessions.clear();
    }
}
