//! Access to one key of a map without a second search, as with `btree_map::Entry`.

use crate::blocks::{Blocks, Position};

pub enum Entry<'a, K, V> {
    Occupied(OccupiedEntry<'a, K, V>),
    Vacant(VacantEntry<'a, K, V>),
}

pub struct OccupiedEntry<'a, K, V> {
    pub(crate) blocks: &'a mut Blocks<K, V>,
    pub(crate) at: Position,
}

pub struct VacantEntry<'a, K, V> {
    pub(crate) blocks: &'a mut Blocks<K, V>,
    pub(crate) at: Position,
    pub(crate) key: K,
}

impl<'a, K, V> Entry<'a, K, V> {
    pub fn or_insert(self, value: V) -> &'a mut V {
        match self {
            Self::Occupied(entry) => entry.into_mut(),
            Self::Vacant(entry) => entry.insert(value),
        }
    }

    pub fn or_insert_with(self, create: impl FnOnce() -> V) -> &'a mut V {
        match self {
            Self::Occupied(entry) => entry.into_mut(),
            Self::Vacant(entry) => entry.insert(create()),
        }
    }

    pub fn or_insert_with_key(self, create: impl FnOnce(&K) -> V) -> &'a mut V {
        match self {
            Self::Occupied(entry) => entry.into_mut(),
            Self::Vacant(entry) => {
                let value = create(&entry.key);
                entry.insert(value)
            }
        }
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        match self {
            Self::Occupied(entry) => entry.into_mut(),
            Self::Vacant(entry) => entry.insert(V::default()),
        }
    }

    pub fn and_modify(mut self, modify: impl FnOnce(&mut V)) -> Self {
        if let Self::Occupied(entry) = &mut self {
            modify(entry.get_mut());
        }
        self
    }
}

impl<'a, K, V> OccupiedEntry<'a, K, V> {
    pub fn key(&self) -> &K {
        &self.blocks.get(self.at).0
    }

    pub fn get(&self) -> &V {
        &self.blocks.get(self.at).1
    }

    pub fn get_mut(&mut self) -> &mut V {
        &mut self.blocks.get_mut(self.at).1
    }

    pub fn into_mut(self) -> &'a mut V {
        &mut self.blocks.get_mut(self.at).1
    }

    pub fn remove(self) -> V {
        self.remove_entry().1
    }

    pub fn remove_entry(self) -> (K, V) {
        self.blocks.remove(self.at)
    }
}

impl<'a, K, V> VacantEntry<'a, K, V> {
    pub fn insert(self, value: V) -> &'a mut V {
        self.blocks.insert(self.at, self.key, value)
    }
}
