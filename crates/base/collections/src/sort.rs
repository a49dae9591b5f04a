//! A stable sort whose algorithm is compiled once: it sorts indexes, and reaches the items through a trait object.

use std::cmp::Ordering;

/// Up to this length, insertion sort is fast enough, and allocates nothing.
const SHORT_LEN: usize = 20;

/// The stable sorts of slices, with little code per call. A long, unsorted slice takes a few times as long as with the
/// standard library, so prefer that for an item per record.
pub trait StableSort<T> {
    fn stable_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn stable_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.stable_sort_by(|left, right| key(left).cmp(&key(right)));
    }

    fn stable_sort(&mut self)
    where
        T: Ord,
    {
        self.stable_sort_by(T::cmp);
    }
}

impl<T> StableSort<T> for [T] {
    fn stable_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
        sort(self.len(), &mut Slice { items: self, compare });
    }
}

trait Sortable {
    fn compare(&mut self, left: usize, right: usize) -> Ordering;
    fn swap(&mut self, left: usize, right: usize);
}

struct Slice<'a, T, F> {
    items: &'a mut [T],
    compare: F,
}

impl<T, F: FnMut(&T, &T) -> Ordering> Sortable for Slice<'_, T, F> {
    fn compare(&mut self, left: usize, right: usize) -> Ordering {
        (self.compare)(&self.items[left], &self.items[right])
    }

    fn swap(&mut self, left: usize, right: usize) {
        self.items.swap(left, right);
    }
}

#[inline(never)]
fn sort(len: usize, items: &mut dyn Sortable) {
    if len <= SHORT_LEN {
        for mut index in 1..len {
            while index > 0 && items.compare(index, index - 1).is_lt() {
                items.swap(index, index - 1);
                index -= 1;
            }
        }
        return;
    }
    if (1..len).all(|index| items.compare(index, index - 1).is_ge()) {
        return;
    }

    // `sources[i]` is the current index of the item that belongs at `i`.
    let mut sources = Vec::from_iter(0..len);
    sources.sort_by(|left, right| items.compare(*left, *right));

    // Follow each cycle of that permutation. A finished index becomes its own source.
    for start in 0..len {
        let mut index = start;
        loop {
            let source = std::mem::replace(&mut sources[index], index);
            if source == start {
                break;
            }
            items.swap(index, source);
            index = source;
        }
    }
}
