//! The assignor of share groups, which clients know as `simple`.

use collections::{SortedMap, SortedSet};
use protocol::TopicIdPartition;

use super::record::Partitions;

/// Shares out partitions among members that are subscribed to all of them. `previous` has an entry for each member,
/// and so has the result.
///
/// Each partition gets ⌈members / partitions⌉ members, and the members' numbers of partitions differ by at most one.
/// Within these rules members keep what they had.
pub fn assign(partitions: &Partitions, previous: &[&Partitions]) -> Vec<Partitions> {
    let members = previous.len();
    let mut assigned = vec![Partitions::new(); members];
    if members == 0 || partitions.is_empty() {
        return assigned;
    }
    let sharing = members.div_ceil(partitions.len());
    let places = sharing * partitions.len();
    let mut room: SortedMap<TopicIdPartition, usize> = partitions.iter().map(|id| (*id, sharing)).collect();

    let least = places / members;
    for (own, previous) in assigned.iter_mut().zip(previous) {
        keep(own, previous, least, &mut room);
    }
    let mut spare = places % members;
    for (own, previous) in assigned.iter_mut().zip(previous) {
        if spare > 0 {
            keep(own, previous, least + 1, &mut room);
            spare -= own.len().saturating_sub(least);
        }
    }

    let mut by_load: SortedSet<(usize, usize)> = assigned.iter().map(Partitions::len).zip(0..).collect();
    for (id, free) in room {
        for _ in 0..free {
            let lightest = by_load.iter().find(|(_, member)| !assigned[*member].contains(&id));
            let (load, member) = *lightest.expect("a partition has no more places than there are members");
            by_load.remove(&(load, member));
            by_load.insert((load + 1, member));
            assigned[member].insert(id);
        }
    }
    assigned
}

/// Gives a member its previous partitions that have room, until it has `limit`.
fn keep(own: &mut Partitions, previous: &Partitions, limit: usize, room: &mut SortedMap<TopicIdPartition, usize>) {
    for id in previous {
        if own.len() == limit {
            return;
        }
        if let Some(free) = room.get_mut(id)
            && *free > 0
            && own.insert(*id)
        {
            *free -= 1;
        }
    }
}
