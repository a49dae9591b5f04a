//! Compares the collections and the sort with those of the standard library.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;

use crate::{SortedMap, SortedSet, StableSort};

#[derive(Clone, Debug)]
enum Operation {
    Insert(u16, u8),
    Count(u16),
    RemoveRun(u16, u16),
    PopFirst,
    PopLast,
    RemoveMost(u16, u16),
    KeepBelow(u16),
    KeepFrom(u16),
    SplitAndAppend(u16),
    Range(Bound<u16>, Bound<u16>),
}

fn bound(kind: u8, key: u16) -> Bound<u16> {
    match kind {
        0 => Bound::Unbounded,
        1 | 2 => Bound::Included(key),
        _ => Bound::Excluded(key),
    }
}

fn operation() -> impl Strategy<Value = Operation> {
    let key = || 0..400_u16;
    prop_oneof![
        6 => (key(), any::<u8>()).prop_map(|(key, value)| Operation::Insert(key, value)),
        6 => key().prop_map(Operation::Count),
        4 => (key(), 1..60_u16).prop_map(|(start, len)| Operation::RemoveRun(start, start + len)),
        3 => Just(Operation::PopFirst),
        3 => Just(Operation::PopLast),
        2 => (key(), key()).prop_map(|(start, end)| Operation::RemoveMost(start, end)),
        1 => key().prop_map(Operation::KeepBelow),
        1 => key().prop_map(Operation::KeepFrom),
        3 => key().prop_map(Operation::SplitAndAppend),
        9 => (0..5_u8, key(), 0..5_u8, 1..150_u16)
            .prop_map(|(first, start, second, len)| Operation::Range(bound(first, start), bound(second, start + len))),
    ]
}

fn apply(operation: Operation, ours: &mut SortedMap<u16, u8>, theirs: &mut BTreeMap<u16, u8>) {
    match operation {
        Operation::Insert(key, value) => assert_eq!(ours.insert(key, value), theirs.insert(key, value)),
        Operation::Count(key) => {
            let flip = |value: &mut u8| *value ^= 1;
            assert_eq!(ours.entry(key).and_modify(flip).or_insert(7), theirs.entry(key).and_modify(flip).or_insert(7));
        }
        Operation::RemoveRun(start, end) => {
            for key in start..end {
                assert_eq!(ours.get(&key), theirs.get(&key));
                assert_eq!(ours.remove(&key), theirs.remove(&key));
            }
        }
        Operation::PopFirst => assert_eq!(ours.pop_first(), theirs.pop_first()),
        Operation::PopLast => assert_eq!(ours.pop_last(), theirs.pop_last()),
        Operation::RemoveMost(start, end) => {
            let keep = |key: &u16, value: &mut u8| !(start..end).contains(key) || *value < 20;
            ours.retain(keep);
            theirs.retain(keep);
        }
        Operation::KeepBelow(key) => assert_same(&ours.split_off(&key), &theirs.split_off(&key)),
        Operation::KeepFrom(key) => {
            ours.remove_below(&key);
            *theirs = theirs.split_off(&key);
        }
        Operation::SplitAndAppend(key) => {
            let mut upper = ours.split_off(&key);
            ours.append(&mut upper);
            assert!(upper.is_empty());
        }
        Operation::Range(start, end) => {
            assert!(ours.range_mut((start, end)).eq(theirs.range_mut((start, end))));
            assert!(ours.range((start, end)).rev().eq(theirs.range((start, end)).rev()));

            // Both ends meet in the middle.
            let mut range = ours.range((start, end));
            let mut expected = theirs.range((start, end));
            while let Some(entry) = expected.next() {
                assert_eq!(range.next(), Some(entry));
                assert_eq!(range.next_back(), expected.next_back());
            }
            assert_eq!((range.next(), range.next_back()), (None, None));
        }
    }
}

fn assert_same(ours: &SortedMap<u16, u8>, theirs: &BTreeMap<u16, u8>) {
    assert_eq!(ours.len(), theirs.len());
    assert!(ours.iter().eq(theirs));
    let mut entries = ours.iter();
    let mut expected = theirs.iter();
    assert_eq!((entries.next(), entries.next_back()), (expected.next(), expected.next_back()));
    assert_eq!(entries.size_hint(), expected.size_hint());
    assert_eq!(ours.first_key_value(), theirs.first_key_value());
    assert_eq!(ours.last_key_value(), theirs.last_key_value());
    assert!(ours.blocks.list.len() <= 1 || !ours.blocks.list.iter().any(Vec::is_empty));
}

proptest! {
    #[test]
    fn a_map_behaves_like_a_btree_map(entries in vec((0..400_u16, any::<u8>()), 0..600), steps in vec(operation(), 60)) {
        let mut ours = SortedMap::from_iter(entries.clone());
        let mut theirs = BTreeMap::from_iter(entries);
        for step in steps {
            apply(step, &mut ours, &mut theirs);
            assert_same(&ours, &theirs);
        }

        let json = serde_json::to_string(&theirs).unwrap();
        assert_eq!(serde_json::to_string(&ours).unwrap(), json);
        assert_eq!(ours, serde_json::from_str(&json).unwrap());
        assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
        assert!(ours.into_iter().eq(theirs));
    }

    #[test]
    fn a_set_behaves_like_a_btree_set(left in btree_set(0..9_u8, 0..6), right in btree_set(0..9_u8, 0..6)) {
        let convert = |set: &BTreeSet<u8>| SortedSet::from_iter(set.iter().copied());
        let ours = convert(&left);
        let other = convert(&right);

        assert!(ours.difference(&other).eq(left.difference(&right)));
        assert!(ours.intersection(&other).eq(left.intersection(&right)));
        assert!(ours.union(&other).eq(left.union(&right)));
        assert_eq!(ours.is_subset(&other), left.is_subset(&right));
        assert_eq!(ours.is_disjoint(&other), left.is_disjoint(&right));
        assert_eq!(ours.cmp(&other), left.cmp(&right));
        assert_eq!(format!("{ours:?}"), format!("{left:?}"));

        let json = serde_json::to_string(&left).unwrap();
        assert_eq!(serde_json::to_string(&ours).unwrap(), json);
        assert_eq!(ours, serde_json::from_str(&json).unwrap());
    }

    #[test]
    fn sorting_keeps_the_order_of_equal_keys(mut items in vec((0..8_u8, any::<u8>()), 0..80)) {
        let mut expected = items.clone();
        expected.sort_by_key(|(key, _)| *key);

        items.stable_sort_by_key(|(key, _)| *key);
        assert_eq!(items, expected);
    }
}

#[test]
fn a_large_map_has_short_blocks_and_merges_them_when_it_shrinks() {
    let keys = || (0..100_000_u32).map(|index| index.wrapping_mul(2_654_435_761));
    let mut map = SortedMap::from_iter(keys().map(|key| (key, ())));
    assert!(map.keys().is_sorted());
    assert!(map.blocks.list.iter().all(|block| block.len() <= 64));

    for key in keys().skip(1_000) {
        assert_eq!(map.remove(&key), Some(()));
    }
    assert!(map.blocks.list.len() < 200, "{} blocks", map.blocks.list.len());
}
