//! Finds the sends or reads of some loads, or of one partition, without visiting the others.

use std::ops::Range;

/// By key: its runs of consecutive rows. A history with one load needs a single run.
#[derive(Clone)]
pub(crate) struct RowIndex(Vec<Vec<Range<u32>>>);

impl RowIndex {
    /// Takes the key of each row, which is the index of its load or of its partition.
    pub(crate) fn new(keys: impl Iterator<Item = usize>) -> Self {
        let mut runs: Vec<Vec<Range<u32>>> = Vec::new();
        for (key, row) in keys.zip(0u32..) {
            if runs.len() <= key {
                runs.resize_with(key + 1, Vec::new);
            }
            match runs[key].last_mut() {
                Some(last) if last.end == row => last.end += 1,
                _ => runs[key].push(row..row + 1),
            }
        }
        Self(runs)
    }

    /// The rows with this key, in order.
    pub(crate) fn rows_of(&self, key: usize) -> impl Iterator<Item = usize> {
        self.0.get(key).into_iter().flatten().flat_map(Range::clone).map(|row| row as usize)
    }

    /// The rows of the wanted loads, in order.
    pub(crate) fn rows(&self, is_wanted: &dyn Fn(u16) -> bool) -> impl Iterator<Item = usize> + use<> {
        let mut wanted: Vec<Range<u32>> = Vec::new();
        for (runs, load) in self.0.iter().zip(0..=u16::MAX) {
            if !runs.is_empty() && is_wanted(load) {
                wanted.extend_from_slice(runs);
            }
        }
        wanted.sort_unstable_by_key(|run| run.start);
        wanted.into_iter().flatten().map(|row| row as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rows_of_several_loads_keep_their_order() {
        let index = RowIndex::new([3, 3, 0, 1, 3, 0].into_iter());
        assert_eq!(Vec::from_iter(index.rows(&|load| load != 1)), [0, 1, 2, 4, 5]);
        assert_eq!(index.rows(&|load| load == 2).count(), 0);
        assert_eq!(Vec::from_iter(index.rows_of(3)), [0, 1, 4]);
        assert_eq!(index.rows_of(9).count(), 0);
    }
}
