//! Parses YAML into a tree whose values have their positions. Aliases and merge keys (`<<`) are resolved.

use std::ops::Range;

use collections::{SortedMap, SortedSet};
use granit_parser::{Event, Parser, ScalarStyle};

use crate::syntax::diagnostic::{Problems, Spanned, code};

const MAX_DEPTH: usize = 64;
/// The most memory that anchors and aliases may copy, because nested aliases grow exponentially.
const MAX_COPIED_BYTES: usize = 32 << 20;

/// `T` is the text of a scalar.
#[derive(Clone)]
pub struct Node<T = String> {
    /// Of a list or a map, only its beginning.
    pub span: Range<usize>,
    pub value: Value<T>,
    /// The name in a tag such as `!reset`.
    pub tag: Option<String>,
}

#[derive(Clone)]
pub enum Value<T = String> {
    Null,
    /// `is_plain`: it has no quotes, so it may mean a number or a boolean.
    Scalar {
        text: T,
        is_plain: bool,
    },
    List(Vec<Node<T>>),
    Map(Vec<(Spanned<String>, Node<T>)>),
}

impl<T: AsRef<str>> Node<T> {
    /// The value at a path of keys.
    pub fn get(&self, path: &[&str]) -> Option<&Self> {
        let mut node = self;
        for key in path {
            node = &node.entries().iter().find(|(name, _)| name.value == *key)?.1;
        }
        Some(node)
    }

    /// The scalar at a path of keys.
    pub fn scalar(&self, path: &[&str]) -> Option<&T> {
        if let Value::Scalar { text, .. } = &self.get(path)?.value { Some(text) } else { None }
    }

    pub fn text(&self, path: &[&str]) -> Option<&str> {
        self.scalar(path).map(T::as_ref)
    }

    /// The items of the list at a path of keys; none if there is no such list.
    pub fn items(&self, path: &[&str]) -> &[Self] {
        if let Some(Self { value: Value::List(items), .. }) = self.get(path) { items } else { &[] }
    }

    /// The items of the list at a path of keys, or else the single value there.
    pub fn one_or_more(&self, path: &[&str]) -> &[Self] {
        match self.get(path) {
            None | Some(Self { value: Value::Null, .. }) => &[],
            Some(Self { value: Value::List(items), .. }) => items,
            Some(single) => std::slice::from_ref(single),
        }
    }

    /// None unless this is a map.
    pub fn entries(&self) -> &[(Spanned<String>, Self)] {
        if let Value::Map(entries) = &self.value { entries } else { &[] }
    }

    fn children(&self) -> impl Iterator<Item = &Self> {
        self.items(&[]).iter().chain(self.entries().iter().map(|(_, node)| node))
    }

    /// The memory that the tree takes.
    pub fn bytes(&self) -> usize {
        let keys: usize = self.entries().iter().map(|(key, _)| key.value.len()).sum();
        size_of::<Self>()
            + keys
            + self.tag.as_ref().map_or(0, String::len)
            + self.text(&[]).map_or(0, str::len)
            + self.children().map(Self::bytes).sum::<usize>()
    }

    fn depth(&self) -> usize {
        1 + self.children().map(Self::depth).max().unwrap_or(0)
    }
}

/// A list or a map whose end has not been read yet. A map's keys and values alternate.
struct Open {
    span: Range<usize>,
    anchor: usize,
    tag: Option<String>,
    children: Vec<Node>,
}

/// The documents of a file. `None` after the first error.
pub fn parse(text: &str, problems: &mut Problems) -> Option<Vec<Node>> {
    // The parser counts characters.
    let bytes: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
    let byte = |index: usize| bytes.get(index).copied().unwrap_or(text.len());
    let mut stack = vec![Open { span: 0..0, anchor: 0, tag: None, children: Vec::new() }];
    let mut anchors: SortedMap<usize, Node> = SortedMap::new();
    let mut copied_bytes = 0;
    let mut depth = 0;

    for event in Parser::new_from_str(text) {
        let (event, span) = match event {
            Ok((event, span)) => (event, byte(span.start.index())..byte(span.end.index().max(span.start.index()))),
            Err(error) => {
                let at = error.marker().index();
                problems.error(code::SYNTAX, byte(at)..byte(at + 1), format!("invalid YAML: {}", error.info()));
                return None;
            }
        };
        if depth.max(stack.len()) > MAX_DEPTH || copied_bytes > MAX_COPIED_BYTES {
            problems.error(code::SYNTAX, span, "this YAML is nested too deeply, or its aliases make it too large");
            return None;
        }

        let (node, anchor) = match event {
            Event::MappingStart { anchor_id, tag, .. } | Event::SequenceStart { anchor_id, tag, .. } => {
                let tag = tag.map(|tag| tag.suffix().to_owned());
                stack.push(Open { span, anchor: anchor_id, tag, children: Vec::new() });
                continue;
            }
            Event::MappingEnd { .. } => {
                let Open { span, anchor, tag, children } = stack.pop()?;
                (Node { span, value: map_of(children, problems)?, tag }, anchor)
            }
            Event::SequenceEnd { .. } => {
                let Open { span, anchor, tag, children } = stack.pop()?;
                (Node { span, value: Value::List(children), tag }, anchor)
            }
            Event::Scalar { value: text, style, anchor_id, tag, .. } => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let is_null = is_plain && ["", "~", "null"].contains(&&*text);
                let value = if is_null { Value::Null } else { Value::Scalar { text: text.into_owned(), is_plain } };
                (Node { span, value, tag: tag.map(|tag| tag.suffix().to_owned()) }, anchor_id)
            }
            Event::Alias { anchor_id, .. } => {
                let Some(node) = anchors.get(&anchor_id) else {
                    problems.error(code::SYNTAX, span, "this YAML alias is a part of its own anchor");
                    return None;
                };
                copied_bytes += node.bytes();
                depth = stack.len() + node.depth();
                (node.clone(), 0)
            }
            _ => continue,
        };

        if anchor != 0 {
            copied_bytes += node.bytes();
            anchors.insert(anchor, node.clone());
        }
        stack.last_mut()?.children.push(node);
    }
    Some(stack.pop()?.children)
}

/// A map's own keys win over merged ones, and an earlier merged map wins over a later one.
fn map_of(children: Vec<Node>, problems: &mut Problems) -> Option<Value> {
    let mut names = SortedSet::new();
    let mut entries = Vec::new();
    let mut merged = Vec::new();
    let mut children = children.into_iter();
    while let Some((key, node)) = children.next().zip(children.next()) {
        let Some(name) = key.text(&[]) else {
            problems
                .error(code::WRONG_TYPE, key.span, "expected a plain YAML key")
                .label("if this is a template, render it first");
            return None;
        };
        if name == "<<" {
            merged.extend(node.items(&[]).iter().chain([&node]).flat_map(Node::entries).cloned());
        } else if names.insert(name.to_owned()) {
            entries.push((Spanned::new(name.to_owned(), key.span.clone()), node));
        } else {
            problems.error(code::NAMED_TWICE, key.span.clone(), format!("duplicate key `{name}`")).label("remove one");
            return None;
        }
    }

    entries.extend(merged.into_iter().filter(|(key, _)| names.insert(key.value.clone())));
    Some(Value::Map(entries))
}
