//! The iterators of maps and sets. All of them run in key order, from either end.

use std::{ops, slice, vec};

use crate::blocks::{Blocks, Position};

/// Walks over a run of blocks. Unlike `Flatten`, it can start and end within a block, and is little code.
#[derive(Clone, Default)]
pub(crate) struct Walk<Outer, Inner> {
    front: Inner,
    middle: Outer,
    back: Inner,
    /// The number of entries left. A range does not count its entries.
    left: Option<usize>,
}

pub(crate) type Shared<'a, K, V> = Walk<slice::Iter<'a, Vec<(K, V)>>, slice::Iter<'a, (K, V)>>;
pub(crate) type Mutable<'a, K, V> = Walk<slice::IterMut<'a, Vec<(K, V)>>, slice::IterMut<'a, (K, V)>>;
pub(crate) type Owned<K, V> = Walk<vec::IntoIter<Vec<(K, V)>>, vec::IntoIter<(K, V)>>;

impl<Outer, Inner> Walk<Outer, Inner>
where
    Outer: DoubleEndedIterator<Item: IntoIterator<IntoIter = Inner>>,
    Inner: DoubleEndedIterator + Default,
{
    pub fn whole(blocks: Outer, len: usize) -> Self {
        Self { front: Inner::default(), middle: blocks, back: Inner::default(), left: Some(len) }
    }

    fn next(&mut self) -> Option<Inner::Item> {
        count_down(&mut self.left);
        match self.front.next() {
            None => self.enter_next_block(),
            entry => entry,
        }
    }

    // Otherwise this would be copied into every loop over a map.
    #[inline(never)]
    fn enter_next_block(&mut self) -> Option<Inner::Item> {
        let Some(block) = self.middle.next() else { return self.back.next() };
        self.front = block.into_iter();
        self.front.next()
    }

    fn next_back(&mut self) -> Option<Inner::Item> {
        count_down(&mut self.left);
        if let Some(entry) = self.back.next_back() {
            return Some(entry);
        }

        let Some(block) = self.middle.next_back() else { return self.front.next_back() };
        self.back = block.into_iter();
        self.back.next_back()
    }
}

#[inline]
fn count_down(left: &mut Option<usize>) {
    if let Some(left @ 1..) = left {
        *left -= 1;
    }
}

impl<'a, K, V> Shared<'a, K, V> {
    #[inline(never)]
    pub fn range(blocks: &'a Blocks<K, V>, ops::Range { start, end }: ops::Range<Position>) -> Self {
        let mut walk = Self::default();
        if start < end {
            match &blocks.list[start.block..end.block + 1] {
                [] => {}
                [only] => walk.front = only[start.index..end.index].iter(),
                [first, middle @ .., last] => {
                    walk.front = first[start.index..].iter();
                    walk.middle = middle.iter();
                    walk.back = last[0..end.index].iter();
                }
            }
        }
        walk
    }
}

impl<'a, K, V> Mutable<'a, K, V> {
    pub fn range_mut(blocks: &'a mut Blocks<K, V>, ops::Range { start, end }: ops::Range<Position>) -> Self {
        let mut walk = Self::default();
        if start < end {
            match &mut blocks.list[start.block..end.block + 1] {
                [] => {}
                [only] => walk.front = only[start.index..end.index].iter_mut(),
                [first, middle @ .., last] => {
                    walk.front = first[start.index..].iter_mut();
                    walk.middle = middle.iter_mut();
                    walk.back = last[0..end.index].iter_mut();
                }
            }
        }
        walk
    }
}

/// Declares an iterator that yields a part of each entry of a walk.
macro_rules! iterator {
    ($name:ident$(<$a:lifetime>)?, $walk:ident, |$entry:pat_param| -> $item:ty $part:block) => {
        pub struct $name<$($a,)? K, V>(pub(crate) $walk<$($a,)? K, V>);

        impl<$($a,)? K, V> Iterator for $name<$($a,)? K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                match self.0.next() {
                    Some($entry) => Some($part),
                    None => None,
                }
            }

            // `join_all` chooses its polling order by the upper bound, so traces depend on it.
            fn size_hint(&self) -> (usize, Option<usize>) {
                (self.0.left.unwrap_or(0), self.0.left)
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }
        }

        impl<$($a,)? K, V> DoubleEndedIterator for $name<$($a,)? K, V> {
            fn next_back(&mut self) -> Option<$item> {
                match self.0.next_back() {
                    Some($entry) => Some($part),
                    None => None,
                }
            }
        }
    };
}

iterator!(Iter<'a>, Shared, |(key, value)| -> (&'a K, &'a V) { (key, value) });
iterator!(Keys<'a>, Shared, |(key, _)| -> &'a K { key });
iterator!(Values<'a>, Shared, |(_, value)| -> &'a V { value });
iterator!(IterMut<'a>, Mutable, |(key, value)| -> (&'a K, &'a mut V) { (key, value) });
iterator!(ValuesMut<'a>, Mutable, |(_, value)| -> &'a mut V { value });
iterator!(IntoIter, Owned, |entry| -> (K, V) { entry });
iterator!(IntoKeys, Owned, |(key, _)| -> K { key });
iterator!(IntoValues, Owned, |(_, value)| -> V { value });

// A derived `Clone` would require it of the keys and values.
impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K, V> Clone for Keys<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K, V> Clone for Values<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}
