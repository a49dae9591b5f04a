//! The room that brokers have for replicas. Requests that would give a broker more are refused.
//!
//! The limits are soft state: for a broker without a session the controller knows none.

use collections::SortedMap;
use protocol::{ErrorCode, NodeId};

use super::Work;
use super::replica_limit::ReplicaLimit;

/// The brokers with a limit, and their replicas including those of the request so far.
pub(super) struct Room(SortedMap<NodeId, (ReplicaLimit, usize)>);

impl Work<'_> {
    pub(super) fn room(&self) -> Room {
        let sessions = self.active.sessions.iter();
        let mut room: SortedMap<_, _> = sessions.filter_map(|(id, session)| Some((*id, (session.limit?, 0)))).collect();
        if !room.is_empty() {
            for id in self.state.partitions.iter().flat_map(|(_, partition)| partition.replicas.iter()) {
                room.entry(*id).and_modify(|(_, replicas)| *replicas += 1);
            }
        }
        Room(room)
    }
}

impl Room {
    /// Takes room for one replica on each of `brokers`, or for none.
    pub(super) fn take<'a>(
        &mut self,
        brokers: impl IntoIterator<Item = &'a NodeId>,
    ) -> Result<(), (ErrorCode, String)> {
        let mut more = SortedMap::<NodeId, usize>::new();
        for id in brokers.into_iter().filter(|id| self.0.contains_key(id)) {
            *more.entry(*id).or_default() += 1;
        }
        for (id, more) in &more {
            let (ReplicaLimit { replicas: most, open_files }, present) = self.0[id];
            if present + more > most as usize {
                let why = format!(
                    "broker {id} has {present} replicas and no room for {more} more: its limit of {open_files} open files \
                     allows {most}. Raise the limit (`ulimit -Hn`, `LimitNOFILE`) and restart the broker, or delete topics"
                );
                return Err((ErrorCode::PolicyViolation, why));
            }
        }
        for (id, more) in more {
            self.0.entry(id).and_modify(|(_, replicas)| *replicas += more);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_takes_room_for_all_of_its_replicas_or_for_none() {
        let broker = NodeId(1);
        let mut room = Room([(broker, (ReplicaLimit { replicas: 3, open_files: 100 }, 1))].into());
        let fits = [3, 2, 1].map(|count| room.take(&vec![broker; count]).is_ok());
        assert_eq!(fits, [false, true, false]);
    }
}
