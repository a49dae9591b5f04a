//! The types of keys: how a value is read, written and described.

use std::ops::{Range, RangeInclusive};
use std::str::FromStr;

use world::Quantiles;

use crate::model::swarm::Kind;
use crate::parse::key::context::Context;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::document::{Fields, TomlNode};
use crate::syntax::formula::{self, show_distribution};
use crate::syntax::toml_text::{list, quoted};
use crate::syntax::units::{self, ParseError, show_duration, show_share, show_size};

/// What a key can hold.
pub(crate) trait KeyValue: Clone + PartialEq + Send + Sync + 'static {}

impl<V: Clone + PartialEq + Send + Sync + 'static> KeyValue for V {}

type Read<V> = dyn Fn(&mut Fields<'_>, &'static str, &mut Context<'_>) -> Option<V> + Send + Sync;
type Parse<V> = dyn Fn(&str) -> Option<V> + Send + Sync;
type Show<V> = dyn Fn(V) -> String + Send + Sync;

pub(crate) struct Format<V> {
    /// The allowed values, for the manual.
    pub values: String,
    /// What `[swarm]` can generate for this type.
    pub kind: Option<Kind>,
    /// Reads a key and reports its errors. Returns `None` if the key is missing or invalid.
    pub read: Box<Read<V>>,
    /// Converts a text that is known to be valid: a declared default, or a generated value.
    pub parse: Box<Parse<V>>,
    /// Writes a value as TOML. An empty result omits the key.
    pub show: Box<Show<V>>,
}

impl<V: KeyValue> Format<V> {
    /// For a field that is `None` unless the key is set.
    pub fn optional(self) -> Format<Option<V>> {
        self.map(|value, _| Some(value), |value| value)
    }

    /// For a field that remembers its position in the file, for later diagnostics.
    pub fn spanned(self) -> Format<Spanned<V>> {
        self.map(Spanned::new, |spanned| Some(spanned.value))
    }

    /// For a field of another type.
    pub fn map<W: KeyValue>(self, wrap: fn(V, Range<usize>) -> W, unwrap: fn(W) -> Option<V>) -> Format<W> {
        let Self { values, kind, read, parse, show } = self;
        Format {
            values,
            kind,
            read: Box::new(move |fields, key, cx| Some(wrap(read(fields, key, cx)?, fields.place_of(key)?))),
            parse: Box::new(move |text| Some(wrap(parse(text)?, 0..0))),
            show: Box::new(move |value| unwrap(value).map(&show).unwrap_or_default()),
        }
    }
}

/// A value with a reader and a writer of its own.
pub(crate) fn custom<V>(
    values: &str,
    read: impl Fn(&mut Fields<'_>, &'static str, &mut Context<'_>) -> Option<V> + Send + Sync + 'static,
    show: impl Fn(V) -> String + Send + Sync + 'static,
) -> Format<V> {
    Format {
        values: values.to_owned(),
        kind: None,
        read: Box::new(read),
        parse: Box::new(|_| None),
        show: Box::new(show),
    }
}

/// A TOML string with a syntax of its own.
pub(crate) fn parsed<V: KeyValue>(
    values: &str,
    parse: fn(&str) -> Result<V, ParseError>,
    show: fn(V) -> String,
) -> Format<V> {
    let format = custom(
        values,
        move |fields, key, cx| Some(fields.read(key, cx.problems, cx.source, parse)?.value),
        move |value| quoted(&show(value)),
    );
    Format { parse: Box::new(move |text| parse(text).ok()), ..format }
}

pub(crate) fn integer<V: TryFrom<i64> + FromStr + ToString>(range: RangeInclusive<i64>) -> Format<V> {
    Format {
        values: format!("{} to {}", range.start(), range.end()),
        kind: Some(Kind::Count(range.start().cast_unsigned()..=range.end().cast_unsigned())),
        read: Box::new(move |fields, key, cx| fields.integer(key, range.clone(), cx.problems)?.value.try_into().ok()),
        parse: Box::new(|text| text.parse().ok()),
        show: Box::new(|number| number.to_string()),
    }
}

pub(crate) fn boolean() -> Format<bool> {
    let format =
        custom("boolean", |fields, key, cx| Some(fields.boolean(key, cx.problems)?.value), |it| it.to_string());
    Format { kind: Some(Kind::Boolean), parse: Box::new(|text| text.parse().ok()), ..format }
}

/// One of these words, each with its value.
pub(crate) fn words<V: KeyValue + Copy>(words: &[(&'static str, V)]) -> Format<V> {
    // Each format is built once, for a static table.
    let words: &[_] = words.to_vec().leak();
    Format {
        values: Vec::from_iter(words.iter().map(|(word, _)| format!("`\"{word}\"`"))).join(", "),
        kind: Some(Kind::Word(Vec::from_iter(words.iter().map(|(word, _)| *word)).leak())),
        read: Box::new(|fields, key, cx| Some(fields.word(key, words, &[], cx.problems)?.value)),
        parse: Box::new(|text| Some(words.iter().find(|(word, _)| *word == text)?.1)),
        show: Box::new(|value| quoted(words.iter().find(|it| it.1 == value).expect("every value has a word").0)),
    }
}

pub(crate) fn string() -> Format<String> {
    let format =
        custom("text", |fields, key, cx| Some(fields.text(key, cx.problems)?.value.to_owned()), |it| quoted(&it));
    Format { kind: Some(Kind::Text), parse: Box::new(|text| Some(text.to_owned())), ..format }
}

/// In ns.
pub(crate) fn duration() -> Format<u64> {
    Format { kind: Some(Kind::Duration), ..parsed("time", units::duration, show_duration) }
}

/// The duration of one operation, which has an upper limit.
pub(crate) fn short_time() -> Format<u64> {
    parsed("time", formula::short_time, show_duration)
}

/// The period of something that repeats.
pub(crate) fn interval() -> Format<u64> {
    parsed("time, at least 1 ms", formula::interval, show_duration)
}

pub(crate) fn time_distribution() -> Format<Quantiles> {
    let parse = |text: &str| formula::distribution(text, formula::short_time);
    parsed("time or distribution", parse, |times| show_distribution(&times, show_duration))
}

/// In bytes.
pub(crate) fn size() -> Format<u64> {
    Format { kind: Some(Kind::Size(0..=1 << 30)), ..parsed("size", units::size, show_size) }
}

/// From 0% to 100%, in parts per million.
pub(crate) fn share() -> Format<u32> {
    // A generated share can have more decimals than a file may.
    let parse = |text: &str| Some((text.strip_suffix('%')?.parse::<f64>().ok()? * 1e4).round() as u32);
    Format { kind: Some(Kind::Share), parse: Box::new(parse), ..parsed("share", units::share_or_none, show_share) }
}

/// A list. Invalid items are reported and skipped.
pub(crate) fn list_of<V: KeyValue>(
    read: fn(&TomlNode, &str, &mut Context<'_>) -> Option<V>,
    show: fn(V) -> String,
) -> Format<Vec<V>> {
    custom(
        "list",
        move |fields, key, cx| Some(fields.list(key, cx.problems)?.iter().filter_map(|it| read(it, key, cx)).collect()),
        move |items: Vec<V>| list(items.into_iter().map(show)),
    )
}
