//! The TOML document as a tree with the place of every key and value, and a strict reader for tables.
//!
//! [`Fields`] returns values by key, remembers which keys were asked for, and reports all others. No key is ignored.

use std::ops::Range;

use collections::StableSort;
use problem::toml_error;
use toml::de::{DeTable, DeValue};

use crate::syntax::asked::{Asked, Expected, Listener};
use crate::syntax::diagnostic::{Problem, Problems, SHOWN_MAX, Source, Spanned, Suggest, code};
use crate::syntax::units::ParseError;

/// A value with its place.
#[derive(Clone, PartialEq, Debug)]
pub struct TomlNode {
    /// Bytes in the source.
    pub span: Range<usize>,
    pub value: TomlValue,
}

#[derive(Clone, PartialEq, Debug)]
pub enum TomlValue {
    Text(String),
    Integer(i64),
    Float(f64),
    Boolean(bool),
    List(Vec<TomlNode>),
    Table(Vec<Entry>),
    /// The TOML type of a value that no scenario uses (a date) or that has no representation (a number beyond 64
    /// bits).
    Other(&'static str),
    Listener(Listener),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    pub key: String,
    /// The place of the key.
    pub key_span: Range<usize>,
    pub node: TomlNode,
}

impl Entry {
    /// The key with its place.
    pub fn name(&self) -> Spanned<String> {
        Spanned::new(self.key.clone(), self.key_span.clone())
    }
}

impl TomlValue {
    /// The kind of the value in words, with an article.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Text(_) => "a string",
            Self::Integer(_) => "a whole number",
            Self::Float(_) => "a decimal number",
            Self::Boolean(_) => "true or false",
            Self::List(_) => "a list",
            Self::Table(_) => "a table",
            Self::Other(kind) => kind,
            Self::Listener(_) => "no value",
        }
    }

    /// The value as that of a property, if it can be one.
    pub(crate) fn as_property(&self) -> Option<String> {
        match self {
            Self::Text(text) => Some(text.clone()),
            Self::Integer(number) => Some(number.to_string()),
            Self::Float(number) => Some(format!("{number:?}")),
            Self::Boolean(value) => Some(value.to_string()),
            _ => None,
        }
    }
}

/// Parses the file, and reports every syntax error.
pub fn parse(source: &Source, problems: &mut Problems) -> Vec<Entry> {
    parse_piece(&source.text[..source.sets_from], 0, problems)
}

/// Parses a text that begins at `offset` of the source.
pub(crate) fn parse_piece(text: &str, offset: usize, problems: &mut Problems) -> Vec<Entry> {
    let (table, errors) = DeTable::parse_recoverable(text);
    // One more error than is shown lets the rendered text say that there are more.
    for error in errors.into_iter().take(SHOWN_MAX + 1) {
        let span = error.span().unwrap_or(0..0);
        let (title, hint) = toml_error(text, span.start, error.message());
        problems.error(code::SYNTAX, span.start + offset..span.end + offset, title).notes.extend(hint);
    }
    entries(table.into_inner(), offset)
}

fn entries(table: DeTable<'_>, offset: usize) -> Vec<Entry> {
    let mut list: Vec<Entry> = table
        .into_iter()
        .map(|(key, value)| Entry {
            key_span: key.span().start + offset..key.span().end + offset,
            key: key.into_inner().into_owned(),
            node: node(value, offset),
        })
        .collect();
    list.stable_sort_by_key(|entry| entry.key_span.start);
    list
}

fn node(value: toml::Spanned<DeValue<'_>>, offset: usize) -> TomlNode {
    let span = value.span().start + offset..value.span().end + offset;
    let value = match value.into_inner() {
        DeValue::String(text) => TomlValue::Text(text.into_owned()),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map_or(TomlValue::Other("a number that is too large"), TomlValue::Integer),
        DeValue::Float(number) => {
            number.as_str().parse().map_or(TomlValue::Other("a number that is too large"), TomlValue::Float)
        }
        DeValue::Boolean(value) => TomlValue::Boolean(value),
        DeValue::Datetime(_) => TomlValue::Other("a date"),
        DeValue::Array(list) => TomlValue::List(list.into_iter().map(|item| node(item, offset)).collect()),
        DeValue::Table(table) => TomlValue::Table(entries(table, offset)),
    };
    TomlNode { span, value }
}

/// Reads one table strictly.
#[derive(Default)]
pub struct Fields<'a> {
    /// The name of the table in messages: `[topics.orders]`.
    pub title: String,
    /// The place of the whole table.
    pub span: Range<usize>,
    entries: &'a [Entry],
    taken: Vec<&'static str>,
    valid: Vec<&'static str>,
    later: Vec<&'static str>,
    hints: Vec<(&'static str, &'static str)>,
}

impl<'a> Fields<'a> {
    pub fn new(title: impl Into<String>, span: Range<usize>, entries: &'a [Entry]) -> Self {
        Self { title: title.into(), span, entries, ..Self::default() }
    }

    /// The table that is the value of this entry.
    pub fn of(entry: &'a Entry, title: String, problems: &mut Problems) -> Option<Self> {
        Some(Self::new(title, entry.key_span.clone(), table(&entry.node, &entry.key, problems)?))
    }

    /// The table that is the value of a key.
    pub fn open(&mut self, key: &'static str, title: &str, problems: &mut Problems) -> Option<Self> {
        Self::of(self.expecting(key, Expected::Table)?, title.to_owned(), problems)
    }

    /// The entries in the table of a key, if there are any.
    pub fn entries(&mut self, key: &'static str, problems: &mut Problems) -> &'a [Entry] {
        self.table(key, problems).map_or(&[], |(_, entries)| entries)
    }

    /// Records that the value of a declared key is valid.
    pub fn accept(&mut self, key: &'static str) {
        self.valid.push(key);
    }

    /// The place of a declared key's value, if the table has the key and the value is valid.
    pub fn valid(&self, key: &str) -> Option<Range<usize>> {
        if self.valid.contains(&key) { self.place_of(key) } else { None }
    }

    /// The value of a key, without asking for it.
    pub fn value(&self, key: &str) -> Option<&'a TomlValue> {
        self.entries.iter().find(|entry| entry.key == key).map(|entry| &entry.node.value)
    }

    /// Names keys of the format that this version does not support.
    pub fn later(&mut self, keys: &[&'static str]) {
        self.later.extend_from_slice(keys);
    }

    /// Names the replacement for a key that people might try.
    pub fn hint(&mut self, key: &'static str, instead: &'static str) {
        self.hints.push((key, instead));
    }

    /// Tells the table's listener, if it has one. A listener is the last entry.
    fn tell(&self, note: impl FnOnce(&mut Asked)) {
        if let Some(TomlValue::Listener(listener)) = self.entries.last().map(|entry| &entry.node.value) {
            note(&mut listener.borrow_mut());
        }
    }

    /// The entry of a key.
    pub fn get(&mut self, key: &'static str) -> Option<&'a Entry> {
        self.expecting(key, Expected::Any)
    }

    fn expecting(&mut self, key: &'static str, expected: Expected) -> Option<&'a Entry> {
        self.tell(|asked| asked.add(key, expected));
        if self.taken.last() != Some(&key) {
            self.taken.push(key);
        }
        self.entries.iter().find(|entry| entry.key == key)
    }

    /// The text of a key, without asking for it. It is empty if there is none.
    pub fn peek(&self, key: &str) -> &'a str {
        if let Some(TomlValue::Text(text)) = self.value(key) { text } else { "" }
    }

    /// Whether the key is there.
    pub fn has(&self, key: &str) -> bool {
        self.entries.iter().any(|entry| entry.key == key)
    }

    /// All entries whose key has not been asked for and that `take` accepts.
    pub fn rest(&self, mut take: impl FnMut(&str) -> bool) -> Vec<&'a Entry> {
        self.tell(|asked| asked.takes_more = true);
        self.entries.iter().filter(|entry| !self.taken.contains(&entry.key.as_str()) && take(&entry.key)).collect()
    }

    /// The place of a key's value, without asking for it.
    pub(crate) fn place_of(&self, key: &str) -> Option<Range<usize>> {
        self.entries.iter().find(|entry| entry.key == key).map(|entry| entry.node.span.clone())
    }

    /// The text of a key, or its list of texts.
    pub fn one_or_more(&mut self, key: &'static str, problems: &mut Problems) -> Vec<Spanned<&'a str>> {
        let Some(entry) = self.get(key) else { return Vec::new() };
        let nodes =
            if let TomlValue::List(nodes) = &entry.node.value { nodes } else { std::slice::from_ref(&entry.node) };
        if nodes.is_empty() {
            problems.error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("`{key}` is an empty list"));
        }
        nodes.iter().filter_map(|node| text(node, key, problems)).collect()
    }

    /// The text of a key.
    pub fn text(&mut self, key: &'static str, problems: &mut Problems) -> Option<Spanned<&'a str>> {
        let entry = self.expecting(key, Expected::Text)?;
        text(&entry.node, key, problems)
    }

    /// The place of a key's value, if that is a whole number although it should be a text.
    pub(crate) fn misplaced_integer(&mut self, key: &'static str) -> Option<std::ops::Range<usize>> {
        let entry = self.expecting(key, Expected::Text)?;
        matches!(entry.node.value, TomlValue::Integer(_)).then(|| entry.node.span.clone())
    }

    /// The text of a key, parsed by `read`. An error is reported at its exact place.
    pub fn read<T>(
        &mut self,
        key: &'static str,
        problems: &mut Problems,
        source: &Source,
        read: impl FnOnce(&str) -> Result<T, ParseError>,
    ) -> Option<Spanned<T>> {
        let entry = self.expecting(key, Expected::Text)?;
        if let TomlValue::Integer(_) | TomlValue::Float(_) = entry.node.value {
            let problem = wrong_type(problems, &entry.node, key, "a string", entry.node.value.kind());
            problem.note("a quantity is written in quotes with its unit: \"80ms\", \"2KB\", \"500/s\"");
            return None;
        }
        let found = text(&entry.node, key, problems)?;
        read_at(found.value, found.span, problems, source, read)
    }

    /// The whole number of a key, which must be within `range`.
    pub(crate) fn integer(
        &mut self,
        key: &'static str,
        range: std::ops::RangeInclusive<i64>,
        problems: &mut Problems,
    ) -> Option<Spanned<i64>> {
        let entry = self.expecting(key, Expected::Integer(range.clone()))?;
        match entry.node.value {
            TomlValue::Integer(number) if range.contains(&number) => {
                Some(Spanned::new(number, entry.node.span.clone()))
            }
            TomlValue::Integer(number) => {
                problems
                    .error(code::OUT_OF_RANGE, entry.node.span.clone(), format!("`{key}` = {number} is out of range"))
                    .label(format!("from {} to {}", range.start(), range.end()));
                None
            }
            ref other => {
                wrong_type(problems, &entry.node, key, "a whole number", other.kind());
                None
            }
        }
    }

    /// The boolean of a key.
    pub fn boolean(&mut self, key: &'static str, problems: &mut Problems) -> Option<Spanned<bool>> {
        let entry = self.expecting(key, Expected::Boolean)?;
        match entry.node.value {
            TomlValue::Boolean(value) => Some(Spanned::new(value, entry.node.span.clone())),
            ref other => {
                wrong_type(problems, &entry.node, key, "true or false", other.kind());
                None
            }
        }
    }

    /// The list of a key.
    pub fn list(&mut self, key: &'static str, problems: &mut Problems) -> Option<&'a [TomlNode]> {
        let entry = self.expecting(key, Expected::List)?;
        match &entry.node.value {
            TomlValue::List(list) => Some(list),
            other => {
                wrong_type(problems, &entry.node, key, "a list", other.kind());
                None
            }
        }
    }

    /// The texts in the list of a key.
    pub fn texts(&mut self, key: &'static str, problems: &mut Problems) -> Vec<Spanned<String>> {
        let list = self.list(key, problems).unwrap_or_default();
        list.iter()
            .filter_map(|node| text(node, key, problems))
            .map(|found| Spanned::new(found.value.to_owned(), found.span))
            .collect()
    }

    /// The table of a key.
    pub fn table(&mut self, key: &'static str, problems: &mut Problems) -> Option<(&'a Entry, &'a [Entry])> {
        let entry = self.expecting(key, Expected::Table)?;
        table(&entry.node, key, problems).map(|entries| (entry, entries))
    }

    /// The word of a key, which must be in a fixed list.
    pub fn word<T: Copy>(
        &mut self,
        key: &'static str,
        words: &[(&'static str, T)],
        later: &[&str],
        problems: &mut Problems,
    ) -> Option<Spanned<T>> {
        self.tell(|asked| asked.add(key, Expected::Word(words.iter().map(|(word, _)| *word).collect())));
        let found = self.text(key, problems)?;
        if let Some((_, value)) = words.iter().find(|(word, _)| *word == found.value) {
            return Some(Spanned::new(*value, found.span));
        }
        let base = found.value.split(['(', ':']).next().unwrap_or_default().trim();
        if later.contains(&base) {
            comes_later(problems, found.span, &format!("`{key} = \"{}\"`", found.value));
        } else {
            problems.error(code::UNKNOWN_WORD, found.span, format!("`{key}` cannot be `{}`", found.value)).suggest(
                found.value,
                "valid values",
                words.iter().map(|(word, _)| *word),
            );
        }
        None
    }

    /// Reports a missing key.
    pub fn require<T>(&self, key: &str, value: Option<T>, problems: &mut Problems) -> Option<T> {
        if value.is_none() && !self.has(key) {
            problems
                .error(code::MISSING_KEY, self.span.clone(), format!("{} needs the key `{key}`", self.title))
                .label(format!("`{key}` is missing"));
        }
        value
    }

    /// Reports every key that has not been asked for.
    pub fn finish(&self, problems: &mut Problems) {
        self.finish_except(problems, |_| false);
    }

    /// Reports every key that has not been asked for and that `known` does not accept.
    pub(crate) fn finish_except(&self, problems: &mut Problems, known: impl Fn(&str) -> bool) {
        for entry in self.entries {
            let key = entry.key.as_str();
            if self.taken.contains(&key) || known(key) {
                continue;
            }
            if self.later.contains(&key) {
                comes_later(problems, entry.key_span.clone(), &format!("`{key}` in {}", self.title));
                continue;
            }
            let title = format!("unknown key `{key}` in {}", self.title);
            let problem = problems.error(code::UNKNOWN_KEY, entry.key_span.clone(), title);
            problem.suggest(key, "valid keys", self.taken.iter().copied());
            if let Some((_, instead)) = self.hints.iter().find(|(word, _)| *word == key) {
                problem.label(format!("did you mean `{instead}`?"));
            }
            if self.taken.contains(&"config") && (key.contains('.') || matches!(entry.node.value, TomlValue::Table(_)))
            {
                problem.note("Kafka properties belong in `config`: config = { \"NAME\" = VALUE }");
            }
        }
    }
}

/// Reports a word of the format that this version does not support.
pub(crate) fn comes_later(problems: &mut Problems, span: Range<usize>, what: &str) {
    problems.error(code::LATER, span, format!("{what} is not supported by this version"));
}

/// The text of a value.
pub fn text<'a>(node: &'a TomlNode, key: &str, problems: &mut Problems) -> Option<Spanned<&'a str>> {
    match &node.value {
        TomlValue::Text(text) => Some(Spanned::new(text, node.span.clone())),
        other => {
            wrong_type(problems, node, key, "a string", other.kind());
            None
        }
    }
}

/// The entries of a value.
pub fn table<'a>(node: &'a TomlNode, key: &str, problems: &mut Problems) -> Option<&'a [Entry]> {
    match &node.value {
        TomlValue::Table(entries) => Some(entries),
        other => {
            wrong_type(problems, node, key, "a table", other.kind());
            None
        }
    }
}

fn wrong_type<'a>(
    problems: &'a mut Problems,
    node: &TomlNode,
    key: &str,
    wanted: &str,
    found: &str,
) -> &'a mut Problem {
    problems
        .error(code::WRONG_TYPE, node.span.clone(), format!("`{key}` must be {wanted}"))
        .label(format!("this is {found}"))
}

/// Parses the string at `span`. An error is reported at its place within the string.
pub fn read_at<T>(
    text: &str,
    span: Range<usize>,
    problems: &mut Problems,
    source: &Source,
    read: impl FnOnce(&str) -> Result<T, ParseError>,
) -> Option<Spanned<T>> {
    match read(text) {
        Ok(value) => Some(Spanned::new(value, span)),
        Err(error) => {
            let place = within(&span, error.at.clone(), text, source);
            let problem = problems.error(error.code, place, error.title);
            if let Some(label) = error.label {
                problem.label(label);
            }
            problem.notes.extend(error.notes);
            None
        }
    }
}

/// The place in the source of a place within a string. If the string has escapes, this is the whole string.
pub fn within(span: &Range<usize>, at: Range<usize>, text: &str, source: &Source) -> Range<usize> {
    // A value of the command line may have no quotation marks.
    let marks = usize::from(span.len() != text.len());
    let inner = source.text.get(span.start + marks..span.end.saturating_sub(marks));
    if inner == Some(text) && at.end <= text.len() {
        let start = span.start + marks + at.start;
        // An empty place gets a caret of one column.
        start..(start + at.len().max(1)).min(span.end)
    } else {
        span.clone()
    }
}
