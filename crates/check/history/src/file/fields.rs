//! The fields of one line. They are not copied, and each knows its column.

use std::borrow::Cow;
use std::cell::RefCell;
use std::fmt;
use std::ops::RangeInclusive;

use collections::SortedMap;
use protocol::Offset;
use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::Value;
use serde_json::value::RawValue;

use super::error::{ReadError, quoted, suggestion};

pub type Read<T> = Result<T, ReadError>;

/// The largest time. Sums of three do not overflow.
pub(crate) const TIME_MAX: i64 = 1 << 62;
/// The time 0 of a file while it is read. [`Field::instant`] adds it, so that no time is negative, and none is 0.
pub const ZERO_NS: u64 = TIME_MAX.cast_unsigned() + 1;
/// The largest offset.
const OFFSET_MAX: i64 = 1 << 53;

/// A line that is a JSON object.
pub struct Fields<'a> {
    line: Field<'a>,
    fields: Vec<(Text<'a>, &'a RawValue)>,
    /// The names that were looked for.
    known: RefCell<Vec<&'static str>>,
}

/// A JSON value in a line.
#[derive(Clone, Copy)]
pub struct Field<'a> {
    number: u64,
    line: &'a str,
    name: &'static str,
    /// A part of `line`.
    json: &'a str,
}

#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

struct Object;

impl<'a> Visitor<'a> for Object {
    type Value = Vec<(Text<'a>, &'a RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("one JSON object per line")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::with_capacity(16);
        while let Some(field) = map.next_entry()? {
            fields.push(field);
        }
        Ok(fields)
    }
}

impl<'a> Fields<'a> {
    pub fn parse(number: u64, line: &'a str) -> Read<Self> {
        let whole = Field { number, line, name: "", json: line };
        let mut json = serde_json::Deserializer::from_str(line);
        let fields = json.deserialize_map(Object).and_then(|fields| json.end().map(|()| fields)).map_err(|error| {
            let at = line.floor_char_boundary(error.column().saturating_sub(1));
            let text = error.to_string();
            let what = text.rsplit_once(" at line ").map_or(&*text, |(what, _)| what);
            let what = if error.is_data() { "this line is not a JSON object" } else { what };
            Field { json: &line[at..], ..whole }.error(format!("{what}; a history file has one JSON object per line"))
        })?;
        Ok(Self { line: whole, fields, known: RefCell::new(Vec::with_capacity(24)) })
    }

    pub const fn number(&self) -> u64 {
        self.line.number
    }

    pub fn error(&self, problem: impl Into<String>) -> ReadError {
        self.line.error(problem)
    }

    /// The values by field name, without `null` values and custom fields.
    pub fn values(&self) -> Read<SortedMap<String, Value>> {
        let mut values = SortedMap::new();
        for (key, json) in self.fields.iter().filter(|(key, _)| !key.0.starts_with('_')) {
            let field = Field { json: json.get(), ..self.line };
            let value: Value =
                serde_json::from_str(json.get()).map_err(|_| field.error("this value is out of range"))?;
            if !value.is_null() && values.insert(key.0.to_string(), value).is_some() {
                return Err(field.error(format!("duplicate field {}", quoted(&key.0))));
            }
        }
        Ok(values)
    }

    /// A field that may be `null`.
    pub fn nullable(&self, name: &'static str) -> Option<Field<'a>> {
        self.known.borrow_mut().push(name);
        let (_, json) = self.fields.iter().find(|(key, _)| key.0 == name)?;
        Some(Field { name, json: json.get(), ..self.line })
    }

    /// A field that is there and is not `null`.
    pub fn get(&self, name: &'static str) -> Option<Field<'a>> {
        self.nullable(name).and_then(Field::unless_null)
    }

    pub fn need(&self, name: &'static str) -> Read<Field<'a>> {
        self.get(name).ok_or_else(|| self.missing(name))
    }

    pub fn missing(&self, name: &str) -> ReadError {
        let known = self.known.borrow();
        let others = self.fields.iter().map(|(key, _)| &*key.0).filter(|key| !known.contains(key) && key.len() < 99);
        match problem::most_like(name, others, 0.9, |word| word.to_lowercase().replace(['_', '-'], "")) {
            Some(like) => self.error(format!("this line needs `{name}`; is {} a misspelling of it?", quoted(like))),
            None => self.error(format!("this line needs `{name}`")),
        }
    }

    /// Reads a field if it is there.
    pub fn maybe<T>(&self, name: &'static str, read: impl FnOnce(Field<'a>) -> Read<T>) -> Read<Option<T>> {
        self.get(name).map(read).transpose()
    }

    /// A duration or a size that may have no limit.
    pub fn limit(&self, name: &'static str) -> Read<Option<u64>> {
        self.get(name).and_then(Field::unless_negative).map(Field::amount).transpose()
    }

    pub fn flag(&self, name: &'static str) -> Read<bool> {
        Ok(self.maybe(name, |field| field.parse("`true` or `false`"))?.unwrap_or(false))
    }

    /// Refuses fields that were not looked for. Those that begin with `_` are the user's own.
    pub fn finish(&self) -> Read<()> {
        let known = self.known.borrow();
        let mut seen = 0u64;
        for (key, json) in self.fields.iter().filter(|(key, _)| !key.0.starts_with('_')) {
            let field = Field { json: json.get(), ..self.line };
            let Some(place) = known.iter().position(|name| *name == key.0) else {
                let advice = suggestion(&key.0, known.iter().copied());
                let name = quoted(&key.0);
                return Err(field.error(format!("unknown field {name} (custom fields must start with `_`); {advice}")));
            };
            if seen & 1 << place != 0 {
                return Err(field.error(format!("duplicate field {}", quoted(&key.0))));
            }
            seen |= 1 << place;
        }
        Ok(())
    }
}

impl<'a> Field<'a> {
    fn position(self) -> usize {
        self.json.as_ptr().addr() - self.line.as_ptr().addr()
    }

    pub fn error(self, problem: impl Into<String>) -> ReadError {
        let at = self.position();
        ReadError::Invalid { line: self.number, column: self.line[..at].chars().count() + 1, problem: problem.into() }
    }

    pub fn wrong(self, expected: &str) -> ReadError {
        let is_part = !self.line[..self.position()].trim_end().ends_with(':');
        let what = if is_part { "this part of " } else { "" };
        self.error(format!("{what}`{}` must be {expected}, not {}", self.name, quoted(self.json)))
    }

    pub(crate) fn unless_null(self) -> Option<Self> {
        (self.json != "null").then_some(self)
    }

    fn parse<T: Deserialize<'a>>(self, expected: &str) -> Read<T> {
        serde_json::from_str(self.json).map_err(|_| self.wrong(expected))
    }

    /// A string, or a number as it is written.
    pub fn label(self) -> Read<Cow<'a, str>> {
        if self.json.starts_with(|first: char| first == '-' || first.is_ascii_digit()) {
            return Ok(Cow::Borrowed(self.json));
        }
        Ok(self.parse::<Text<'a>>("a number or a string")?.0)
    }

    /// A string that reports show. Control characters become spaces.
    pub fn text(self) -> Read<Cow<'a, str>> {
        let Text(text) = self.parse("a string")?;
        Ok(if text.contains(char::is_control) { text.replace(char::is_control, " ").into() } else { text })
    }

    pub fn word<T: Copy>(self, words: &[(&str, T)]) -> Read<T> {
        let word = self.label()?;
        let found = words.iter().find(|(known, _)| *known == word).map(|(_, value)| *value);
        found.ok_or_else(|| {
            let advice = suggestion(&word, words.iter().map(|(known, _)| *known));
            self.error(format!("unknown `{}` {}; {advice}", self.name, quoted(&word)))
        })
    }

    /// A whole number. Some languages write one as `2.0` or `1.5e9`, and a large one as a string.
    pub fn within<T: TryFrom<i64>>(self, range: RangeInclusive<i64>) -> Read<T> {
        let digits = self.json.trim_matches('"');
        let float = || digits.parse::<f64>().ok().filter(|float| float.fract() == 0.0 && float.abs() < 9e18);
        let number = digits.parse::<i64>().ok().or_else(|| Some(float()? as i64));
        let number = number.filter(|number| range.contains(number)).and_then(|number| number.try_into().ok());
        number.ok_or_else(|| self.wrong(&format!("a whole number from {} to {}", range.start(), range.end())))
    }

    /// A size, a count, or a duration in ms.
    pub fn amount(self) -> Read<u64> {
        self.within(0..=TIME_MAX)
    }

    /// A number of ns, without its fraction.
    pub fn nanos(self, range: RangeInclusive<i64>) -> Read<i64> {
        let text = self.json.trim_matches('"');
        // A float has too few digits for the ns since 1970, so it serves only for a number with an exponent.
        let whole = match text.split_once('.') {
            Some((whole, fraction)) if fraction.bytes().all(|byte| byte.is_ascii_digit()) => whole,
            _ => text,
        };
        let float = || whole.parse::<f64>().ok().filter(|float| float.abs() < 9e18).map(|float| float as i64);
        match whole.parse::<i64>().ok().or_else(float) {
            Some(nanos) if range.contains(&nanos) => Ok(nanos),
            _ => Err(self.wrong(&format!("a number of nanoseconds from {} to {}", range.start(), range.end()))),
        }
    }

    /// A duration in ns.
    pub fn length(self) -> Read<u64> {
        self.nanos(0..=TIME_MAX).map(i64::cast_unsigned)
    }

    /// A time in ns, plus [`ZERO_NS`].
    pub fn instant(self) -> Read<u64> {
        let nanos = self.nanos(-TIME_MAX..=TIME_MAX)?;
        // Programs write -1 for what never happened. As a time, that would put an end before its beginning.
        if nanos == -1 && !matches!(self.name, "sent_ns" | "at_ns" | "began_ns" | "commits") {
            return Err(self.error(format!("`{}` is -1; if there is no such time, write `null`", self.name)));
        }
        Ok(ZERO_NS.saturating_add_signed(nanos))
    }

    pub fn offset(self) -> Read<Offset> {
        self.within(0..=OFFSET_MAX).map(Offset)
    }

    /// An offset. Clients have -1 or -1001 for none.
    pub(crate) fn offset_or_none(self) -> Read<Offset> {
        Ok(self.unless_negative().map(Self::offset).transpose()?.unwrap_or(Offset::NONE))
    }

    /// `None` for `null` and for a negative number, which in Kafka means none or no limit.
    pub(crate) fn unless_negative(self) -> Option<Self> {
        let is_negative = self.json.trim_matches('"').parse::<f64>().is_ok_and(|number| number <= -1.0);
        if is_negative { None } else { self.unless_null() }
    }

    /// An id, an epoch or an error code; -1 stands for none.
    pub fn int<T: TryFrom<i64>>(self) -> Read<T> {
        let most = i64::MAX >> (64 - 8 * size_of::<T>());
        self.within(-most - 1..=most)
    }

    fn list(self, expected: &str) -> Read<impl Iterator<Item = Self> + use<'a>> {
        let items: Vec<&RawValue> = self.parse(expected)?;
        Ok(items.into_iter().map(move |item| Self { json: item.get(), ..self }))
    }

    /// A list of exactly `N` values.
    pub fn tuple<const N: usize>(self, expected: &str) -> Read<[Self; N]> {
        self.list(expected)?.collect::<Vec<_>>().try_into().map_err(|_| self.wrong(expected))
    }

    /// A list of such lists.
    pub fn rows<const N: usize, T>(self, row: &str, mut read: impl FnMut([Self; N]) -> Read<T>) -> Read<Vec<T>> {
        let expected = format!("a list of `{row}`");
        self.list(&expected)?.map(|item| read(item.tuple(&expected)?)).collect()
    }
}
