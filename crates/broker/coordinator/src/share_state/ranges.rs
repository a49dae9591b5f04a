//! Combines ranges of offsets that may overlap.

use collections::{SortedSet, StableSort};
use protocol::messages::share_snapshot_value::StateBatch;

/// The fewest ascending ranges that say the same about the offsets from `start` on. Where ranges overlap, the higher
/// delivery count wins, and then the higher state. So the order of two writes does not matter.
pub fn combine(mut ranges: Vec<StateBatch>, start: i64) -> Vec<StateBatch> {
    ranges.retain(|range| range.last_offset >= range.first_offset.max(start));
    ranges.stable_sort_by_key(|range| (range.delivery_count, range.delivery_state));
    // Each range has two borders, which name it by its rank.
    let mut borders = Vec::with_capacity(2 * ranges.len());
    for (rank, range) in ranges.iter().enumerate() {
        borders.push((range.first_offset.max(start), rank));
        borders.push((range.last_offset.saturating_add(1), rank));
    }
    borders.stable_sort();
    let mut combined = Vec::new();
    let mut open = SortedSet::<usize>::new();
    let mut from = start;
    for (border, rank) in borders {
        if let Some(winner) = open.last()
            && from < border
        {
            push(&mut combined, StateBatch { first_offset: from, last_offset: border - 1, ..ranges[*winner].clone() });
        }
        from = border;
        if !open.remove(&rank) {
            open.insert(rank);
        }
    }
    combined
}

fn push(ranges: &mut Vec<StateBatch>, next: StateBatch) {
    if let Some(last) = ranges.last_mut()
        && last.last_offset + 1 == next.first_offset
        && last.delivery_count == next.delivery_count
        && last.delivery_state == next.delivery_state
    {
        last.last_offset = next.last_offset;
    } else {
        ranges.push(next);
    }
}

/// The ranges of one message as those of another: each message has its own type for them.
macro_rules! converted {
    ($ranges:expr, $to:ident) => {
        $ranges.iter().map(|range| $to {
            first_offset: range.first_offset,
            last_offset: range.last_offset,
            delivery_state: range.delivery_state,
            delivery_count: range.delivery_count,
            ..Default::default()
        })
    };
}
pub(super) use converted;
