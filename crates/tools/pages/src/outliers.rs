//! Chooses the loads and groups that pages and plots show. Of many similar ones, those are the outliers and the worst
//! of the others.

use std::cmp::Reverse;

use collections::SortedSet;
use report::families::{Family, fold};
use report::measure::{Bin, GroupRow, Measured};

/// The bins of each chosen producing load, the busiest first.
pub fn busiest_loads(bins: &[Bin]) -> Vec<&[Bin]> {
    let mut loads: Vec<&[Bin]> = bins.chunk_by(|one, next| one.load == next.load).collect();
    loads.retain(|bins| bins.iter().any(|bin| bin.offered > 0));

    let worst_p99 = |bins: &&[Bin]| bins.iter().map(|bin| bin.latency.p99_us).max().unwrap_or(0);
    let errors = |bins: &&[Bin]| bins.iter().map(|bin| bin.errors).sum();
    let mut loads = Vec::from_iter(fold(loads, |bins| &bins[0].load, &[&worst_p99, &errors]).iter().map(Family::worst));
    loads.sort_by_cached_key(|bins| Reverse(bins.iter().map(|bin| bin.offered).sum::<u64>()));
    loads
}

/// The chosen groups, those with the highest lag first.
pub fn slowest_groups(groups: &[GroupRow]) -> Vec<&GroupRow> {
    let families = fold(Vec::from_iter(groups), |row| &row.group, &[&|row| row.lag_max()]);
    let mut groups = Vec::from_iter(families.iter().map(Family::worst));
    groups.sort_by_cached_key(|row| Reverse(row.lag_max()));
    groups
}

/// The names of the producing loads and of the groups that are not chosen.
pub fn left_out(Measured { bins, groups, .. }: &Measured) -> [SortedSet<&str>; 2] {
    let mut other_loads = SortedSet::from_iter(bins.iter().filter(|bin| bin.offered > 0).map(|bin| bin.load.as_str()));
    for bins in busiest_loads(bins) {
        other_loads.remove(bins[0].load.as_str());
    }

    let mut other_groups = SortedSet::from_iter(groups.iter().map(|row| row.group.as_str()));
    for row in slowest_groups(groups) {
        other_groups.remove(row.group.as_str());
    }
    [other_loads, other_groups]
}
