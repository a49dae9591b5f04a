//! Finds, adds and removes the entries of a document by their paths.

use crate::syntax::document::{Entry, TomlNode, TomlValue};

/// An entry that has no place.
pub fn entry(key: &str, value: TomlValue) -> Entry {
    Entry { key: key.to_owned(), key_span: 0..0, node: TomlNode { span: 0..0, value } }
}

pub fn table<'a>(root: &'a [Entry], path: &[&str]) -> Option<&'a [Entry]> {
    path.iter().try_fold(root, |entries, key| match &entries.iter().find(|entry| entry.key == *key)?.node.value {
        TomlValue::Table(inner) => Some(&inner[..]),
        _ => None,
    })
}

pub(crate) fn table_mut<'a>(root: &'a mut Vec<Entry>, path: &[&str]) -> Option<&'a mut Vec<Entry>> {
    path.iter().try_fold(root, |entries, key| {
        match &mut entries.iter_mut().find(|entry| entry.key == *key)?.node.value {
            TomlValue::Table(inner) => Some(inner),
            _ => None,
        }
    })
}

pub fn find<'a>(root: &'a [Entry], path: &[&str]) -> Option<&'a Entry> {
    let (last, path) = path.split_last()?;
    table(root, path)?.iter().find(|entry| entry.key == *last)
}

/// The text of a string, number or boolean.
pub fn scalar(root: &[Entry], path: &[&str]) -> Option<String> {
    find(root, path)?.node.value.as_property()
}

/// The keys of a table; none if there is no such table.
pub fn keys<'a>(root: &'a [Entry], path: &[&str]) -> Vec<&'a str> {
    table(root, path).unwrap_or_default().iter().map(|entry| entry.key.as_str()).collect()
}

/// The paths of all values that are no tables.
pub fn leaves(entries: &[Entry]) -> Vec<Vec<String>> {
    let of_entry = |entry: &Entry| {
        let below = if let TomlValue::Table(inner) = &entry.node.value { leaves(inner) } else { vec![Vec::new()] };
        below.into_iter().map(|path| [vec![entry.key.clone()], path].concat()).collect::<Vec<_>>()
    };
    entries.iter().flat_map(of_entry).collect()
}

pub fn remove(root: &mut Vec<Entry>, path: &[&str]) {
    if let Some((last, path)) = path.split_last()
        && let Some(entries) = table_mut(root, path)
    {
        entries.retain(|entry| entry.key != *last);
    }
}

/// The table in a list that has this `name`, like a phase, or this `label`, like a fault.
fn named<'a>(items: &'a mut [TomlNode], name: &str) -> Option<&'a mut Vec<Entry>> {
    items.iter_mut().find_map(|item| match &mut item.value {
        TomlValue::Table(entries) => {
            let own = find(entries, &["name"]).or_else(|| find(entries, &["label"]))?;
            let is_meant = own.node.value.as_property()? == name;
            is_meant.then_some(entries)
        }
        _ => None,
    })
}

/// Merges a table with one key into the item of a list that has this key as its name. Returns whether there is one.
fn merge_into_item(list: &mut TomlValue, new: &TomlValue) -> bool {
    let (TomlValue::List(items), TomlValue::Table(by_name)) = (list, new) else { return false };
    let [Entry { key, node: TomlNode { value: TomlValue::Table(more), .. }, .. }] = &by_name[..] else { return false };
    let Some(item) = named(items, key) else { return false };
    merge(item, more.clone());
    true
}

/// Merges `new` into `old`: tables are merged, also into named items of lists, and everything else is replaced.
pub fn merge(old: &mut Vec<Entry>, new: Vec<Entry>) {
    for entry in new {
        match old.iter_mut().find(|known| known.key == entry.key) {
            Some(known) => match (&mut known.node.value, entry.node.value) {
                (TomlValue::Table(inner), TomlValue::Table(more)) => merge(inner, more),
                (place, value) => {
                    if merge_into_item(place, &value) {
                        continue;
                    }
                    *place = value;
                    known.key_span = entry.key_span;
                    known.node.span = entry.node.span;
                }
            },
            None => old.push(entry),
        }
    }
}
