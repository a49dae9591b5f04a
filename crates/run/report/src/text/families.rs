//! Combines the rows of numbered loads or groups, such as `app-1` to `app-20`, and keeps their outliers apart.

use std::cmp::Reverse;

use collections::SortedMap;

/// A report with no more loads or groups than this shows each of them.
pub(crate) const MAX_UNCOMBINED: usize = 8;
const MIN_MEMBERS: usize = 3;
/// A member is an outlier if one of its measures exceeds the median of its family by this factor.
const OUTLIER_FACTOR: u64 = 2;
const MAX_OUTLIERS: usize = 2;

/// Rows that a report shows as one. It may have only one member.
#[derive(Debug)]
pub struct Family<Row> {
    /// The name of the only member, or one such as `app-* (20)`.
    pub name: String,
    /// The highest first, by the first measure.
    members: Vec<Row>,
}

impl<Row: Copy> Family<Row> {
    pub fn worst(&self) -> Row {
        self.members[0]
    }

    /// All members but the worst.
    pub fn others(&self) -> &[Row] {
        &self.members[1..]
    }

    pub(crate) fn worst_by(&self, measure: impl Fn(Row) -> u64) -> Row {
        *self.members.iter().max_by_key(|row| measure(**row)).expect("a family has members")
    }

    pub(crate) fn sum<Sum: std::iter::Sum>(&self, amount: impl Fn(Row) -> Sum) -> Sum {
        self.members.iter().copied().map(amount).sum()
    }

    pub(crate) const fn is_combined(&self) -> bool {
        self.members.len() > 1
    }
}

/// Returns the families in the order of their first rows, each after its outliers. Higher measures are worse.
pub fn fold<Row>(
    rows: Vec<Row>,
    name_of: impl Fn(&Row) -> &str,
    measures: &[&dyn Fn(&Row) -> u64],
) -> Vec<Family<Row>> {
    let alone = |row: Row| Family { name: name_of(&row).to_owned(), members: vec![row] };
    if rows.len() <= MAX_UNCOMBINED {
        return rows.into_iter().map(alone).collect();
    }

    let mut places = SortedMap::new();
    let mut by_stem: Vec<(String, Vec<Row>)> = Vec::new();
    for row in rows {
        let stem = stem_of(name_of(&row));
        let place = *places.entry(stem.clone()).or_insert(by_stem.len());
        if place == by_stem.len() {
            by_stem.push((stem, Vec::new()));
        }
        by_stem[place].1.push(row);
    }

    let mut families = Vec::new();
    for (stem, mut members) in by_stem {
        if members.len() < MIN_MEMBERS {
            families.extend(members.into_iter().map(alone));
            continue;
        }
        families.extend(take_outliers(&mut members, measures).into_iter().map(alone));
        members.sort_by_cached_key(|row| Reverse(measures[0](row)));
        let name =
            if let [only] = &members[..] { name_of(only).to_owned() } else { format!("{stem} ({})", members.len()) };
        families.push(Family { name, members });
    }
    families
}

/// `app-*` for `app-7`, and `w*` for `w07`. Other names stay as they are.
fn stem_of(name: &str) -> String {
    let stem = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    if stem.len() < name.len() { format!("{stem}*") } else { name.to_owned() }
}

/// Removes the members that exceed a median by the largest factors.
fn take_outliers<Row>(members: &mut Vec<Row>, measures: &[&dyn Fn(&Row) -> u64]) -> Vec<Row> {
    let median = |measure: &&dyn Fn(&Row) -> u64| {
        let mut values = Vec::from_iter(members.iter().map(measure));
        *values.select_nth_unstable(members.len() / 2).1
    };
    let medians = Vec::from_iter(measures.iter().map(median));
    let percent_of_median = |row: &Row| {
        let percentages =
            measures.iter().zip(&medians).map(|(measure, median)| 100 * (measure(row) + 1) / (median + 1));
        percentages.max().unwrap_or(0)
    };

    members.sort_by_cached_key(|row| Reverse(percent_of_median(row)));
    let count = members.iter().take(MAX_OUTLIERS).filter(|row| percent_of_median(row) >= 100 * OUTLIER_FACTOR).count();
    members.drain(..count).collect()
}

#[test]
fn numbered_rows_are_combined_except_for_their_outliers() {
    let mut rows = Vec::from_iter((1..=9).map(|number| (format!("app-{number}"), 10 + number)));
    rows[3].1 = 500;
    rows.extend([("web-1".to_owned(), 5), ("billing".to_owned(), 7)]);
    let names = |rows: &[(String, u64)]| {
        let families = fold(Vec::from_iter(rows), |row| &row.0, &[&|row| row.1]);
        Vec::from_iter(families.iter().map(|family| format!("{}: {}", family.name, family.worst().1)))
    };

    assert_eq!(names(&rows), ["app-4: 500", "app-* (8): 19", "web-1: 5", "billing: 7"]);
    assert_eq!(names(&rows[..MAX_UNCOMBINED]).len(), MAX_UNCOMBINED);
    assert_eq!(names(&Vec::from_iter((0..12).map(|number| (format!("w{number:02}"), 1)))), ["w* (12): 1"]);
}
