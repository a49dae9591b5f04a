//! Chooses the loads and groups that pages and plots show. Of many similar ones, those are the outliers and the worst
//! of the others.

use std::cmp::Reverse;

use collections::SortedSet;
use report::families::{Family, fold};
use report::measure::{Bin, GroupRow, PhaseRow};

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

/// The phases and loads of the rows that a worse row represents.
pub fn similar_rows(rows: &[PhaseRow]) -> Vec<[&str; 2]> {
    let families = PhaseRow::fold(&Vec::from_iter(rows.iter().filter(|row| row.latency.samples > 0)), |row| row);
    families.iter().flat_map(Family::others).map(|row| [row.phase.as_str(), row.load.as_str()]).collect()
}

/// The names of the groups that are not chosen.
pub fn similar_groups(groups: &[GroupRow]) -> SortedSet<&str> {
    let mut names = SortedSet::from_iter(groups.iter().map(|row| row.group.as_str()));
    for row in slowest_groups(groups) {
        names.remove(row.group.as_str());
    }
    names
}
