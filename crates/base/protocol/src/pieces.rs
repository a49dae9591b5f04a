//! The list of pieces in a rope.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::spare;

/// Pieces in order, none of them empty. The first two have fields of their own: most ropes have no more, because a
/// batch in a log is a prefix of its own and the shared rest. They then need no list on the heap.
#[derive(Default)]
pub(crate) struct Pieces {
    /// Invariant: `None` only if there are no pieces.
    first: Option<Bytes>,
    /// Invariant: `None` only if there are no others.
    second: Option<Bytes>,
    others: Option<spare::List>,
}

impl Clone for Pieces {
    fn clone(&self) -> Self {
        let others = self.others.as_ref().filter(|others| !others.is_empty()).map(|others| {
            let mut list = spare::list();
            list.extend(others.iter().cloned());
            list
        });
        Self { first: self.first.clone(), second: self.second.clone(), others }
    }
}

impl Drop for Pieces {
    #[inline]
    fn drop(&mut self) {
        if let Some(list) = self.others.take() {
            spare::keep_list(list);
        }
    }
}

impl Pieces {
    #[inline]
    pub const fn new() -> Self {
        Self { first: None, second: None, others: None }
    }

    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    #[inline]
    pub fn len(&self) -> usize {
        let others = self.others.as_ref().map_or(0, |others| others.len());
        usize::from(self.first.is_some()) + usize::from(self.second.is_some()) + others
    }

    #[inline]
    pub fn push_back(&mut self, piece: Bytes) {
        match self {
            Self { first: place @ None, .. } | Self { second: place @ None, .. } => *place = Some(piece),
            _ => self.push_other(piece),
        }
    }

    fn push_other(&mut self, piece: Bytes) {
        self.others.get_or_insert_with(spare::list).push_back(piece);
    }

    #[inline]
    pub fn pop_front(&mut self) -> Option<Bytes> {
        if self.second.is_none() {
            return self.first.take();
        }
        let third = self.others.as_mut().and_then(|others| others.pop_front());
        let second = std::mem::replace(&mut self.second, third);
        std::mem::replace(&mut self.first, second)
    }

    #[inline]
    pub const fn front_mut(&mut self) -> Option<&mut Bytes> {
        self.first.as_mut()
    }

    #[inline]
    fn get(&self, index: usize) -> Option<&Bytes> {
        match index {
            0 => self.first.as_ref(),
            1 => self.second.as_ref(),
            _ => self.others.as_ref()?.get(index - 2),
        }
    }

    pub fn append(&mut self, mut other: Self) {
        if self.is_empty() {
            *self = other;
        } else {
            while let Some(piece) = other.pop_front() {
                self.push_back(piece);
            }
        }
    }

    pub fn reserve(&mut self, pieces: usize) {
        let others = (self.len() + pieces).saturating_sub(2);
        if others > 0 {
            let list = self.others.get_or_insert_with(spare::list);
            list.reserve_exact(others - list.len());
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Bytes> {
        (0..).map_while(|index| self.get(index))
    }

    pub fn into_list(self) -> VecDeque<Bytes> {
        self.into_iter().collect()
    }
}

/// Takes the pieces out of a list.
pub struct IntoPieces(Pieces);

impl Iterator for IntoPieces {
    type Item = Bytes;

    #[inline]
    fn next(&mut self) -> Option<Bytes> {
        self.0.pop_front()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.0.len(), Some(self.0.len()))
    }
}

impl IntoIterator for Pieces {
    type Item = Bytes;
    type IntoIter = IntoPieces;

    fn into_iter(self) -> IntoPieces {
        IntoPieces(self)
    }
}
