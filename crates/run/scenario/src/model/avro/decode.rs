//! Decodes an Avro datum, or one field of it, into JSON. The bytes come from the program under test and may be
//! arbitrary.

use integer_encoding::VarInt;
use serde_json::{Map, Value};
use smallvec::SmallVec;

use super::decimal::format_decimal;
use super::schema::{DURATION_UNITS, Field, Schema, Type};

/// The nesting limit of a value that is converted to JSON. Each record, array and map is one level.
const DEPTH_MAX: usize = 128;
/// The nesting limit of a value that is skipped. It stops a record that contains itself.
const SKIPPED_DEPTH_MAX: usize = 1 << 17;
/// The most items without bytes, such as nulls, that are converted to JSON.
const EMPTY_ITEMS_MAX: usize = 1 << 16;

/// Why a record's value cannot be read with its Avro schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AvroDecodeError {
    #[error("it does not begin with a zero byte and a schema id")]
    Framing,
    #[error("it ends too early")]
    Truncated,
    #[error("it has an invalid {0}")]
    Invalid(&'static str),
    #[error("it is nested too deeply or has too many items")]
    TooLarge,
}

type Decoded<T> = Result<T, AvroDecodeError>;

/// Returns the part of the datum that a JSON pointer names, or `None` if there is no such part.
///
/// Ignores trailing bytes, such as fields that a newer schema has appended.
pub(super) fn select(schema: &Schema, datum: &[u8], pointer: &str) -> Decoded<Option<Value>> {
    let mut decoder = Decoder { schema, rest: datum, items_left: datum.len() + EMPTY_ITEMS_MAX };

    // Almost any bytes are a valid number, so only the structure of the whole datum shows whether the schema fits.
    decoder.clone().skip(&schema.root)?;

    let mut kind = &schema.root;
    let mut pointer = pointer;
    while let Some(path) = pointer.strip_prefix('/') {
        let (token, remainder) = path.split_at(path.find('/').unwrap_or(path.len()));
        kind = decoder.enter_unions(kind)?;
        if matches!(kind, Type::Duration) {
            break;
        }
        let Some(child) = decoder.seek(kind, token)? else { return Ok(None) };
        kind = child;
        pointer = remainder;
    }
    Ok(decoder.read_value(kind, 0)?.pointer_mut(pointer).map(Value::take))
}

#[derive(Clone)]
struct Decoder<'a> {
    schema: &'a Schema,
    rest: &'a [u8],
    /// The budget for all converted arrays and maps. The input alone is no limit, because a null takes no bytes.
    items_left: usize,
}

/// What remains to be skipped at one level of nesting.
enum Pending<'a> {
    Value(&'a Type),
    Fields(&'a [Field]),
    Items {
        kind: &'a Type,
        has_keys: bool,
        /// In the current block.
        left: usize,
        /// The number of unread bytes before the previous item.
        unread_before: usize,
    },
}

impl<'a> Decoder<'a> {
    /// Moves to the field, map entry or array item that a token of a JSON pointer names, and returns its type.
    fn seek(&mut self, parent: &'a Type, token: &str) -> Decoded<Option<&'a Type>> {
        match parent {
            Type::Record(fields) => {
                for field in fields {
                    if is_token_of(token, field.name.as_bytes()) {
                        return Ok(Some(&field.kind));
                    }
                    self.skip(&field.kind)?;
                }
            }
            Type::Map(kind) => {
                while let count @ 1.. = self.read_block_count()? {
                    for _ in 0..count {
                        if is_token_of(token, self.read_bytes()?) {
                            return Ok(Some(kind));
                        }
                        self.skip(kind)?;
                    }
                }
            }
            Type::Array(kind) => {
                let Ok(mut before) = token.parse::<usize>() else { return Ok(None) };
                while let count @ 1.. = self.read_block_count()? {
                    for _ in 0..count.min(before) {
                        self.skip(kind)?;
                    }
                    if before < count {
                        return Ok(Some(kind));
                    }
                    before -= count;
                }
            }
            _ => {}
        }
        Ok(None)
    }

    /// Moves past a value. Only what determines its length must be valid, so a string may have any bytes, and an enum
    /// may have a symbol of a newer schema.
    fn skip(&mut self, kind: &'a Type) -> Decoded<()> {
        let mut stack: SmallVec<Pending<'a>, 16> = SmallVec::from([Pending::Value(kind)]);
        while let Some(pending) = stack.pop() {
            if stack.len() > SKIPPED_DEPTH_MAX {
                return Err(AvroDecodeError::TooLarge);
            }
            match pending {
                Pending::Value(kind) => stack.extend(self.skip_or_open(kind)?),
                Pending::Fields([]) => {}
                Pending::Fields([first, rest @ ..]) => {
                    stack.extend([Pending::Fields(rest), Pending::Value(&first.kind)]);
                }
                Pending::Items { kind, has_keys, mut left, unread_before } => {
                    // If an item took no bytes, neither does the rest of its block, however long that is.
                    if left == 0 || unread_before == self.rest.len() {
                        left = self.read_block_count()?;
                    }
                    if left == 0 {
                        continue;
                    }

                    stack.push(Pending::Items { kind, has_keys, left: left - 1, unread_before: self.rest.len() });
                    stack.push(Pending::Value(kind));
                    if has_keys {
                        self.read_bytes()?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Moves past a scalar. For a record, an array or a map, returns the contents that are still to be skipped.
    fn skip_or_open(&mut self, kind: &'a Type) -> Decoded<Option<Pending<'a>>> {
        let items = |kind, has_keys| Some(Pending::Items { kind, has_keys, left: 0, unread_before: 0 });
        let length = match self.schema.resolve(kind) {
            Type::Record(fields) => return Ok(Some(Pending::Fields(fields))),
            Type::Array(kind) => return Ok(items(kind, false)),
            Type::Map(kind) => return Ok(items(kind, true)),
            Type::Union(_) | Type::Named(_) => return Ok(Some(Pending::Value(self.enter_unions(kind)?))),
            Type::Int | Type::Long | Type::Enum(_) => {
                self.read_integer::<i64>("integer")?;
                0
            }
            Type::Null => 0,
            Type::Boolean => 1,
            Type::Float => 4,
            Type::Double => 8,
            Type::Duration => 12,
            Type::Fixed(size) | Type::Decimal { fixed_size: Some(size), .. } => *size,
            Type::Bytes | Type::String | Type::BigDecimal | Type::Decimal { fixed_size: None, .. } => {
                self.read_integer("length")?
            }
        };
        self.take(length)?;
        Ok(None)
    }

    /// Returns the definition of the next value's type. Of a union, that is the branch which the datum selects.
    fn enter_unions(&mut self, mut kind: &'a Type) -> Decoded<&'a Type> {
        while let Type::Union(branches) = kind {
            kind = self.read_choice(branches, "union branch")?;
        }
        Ok(self.schema.resolve(kind))
    }

    fn read_value(&mut self, kind: &'a Type, depth: usize) -> Decoded<Value> {
        if depth > DEPTH_MAX {
            return Err(AvroDecodeError::TooLarge);
        }

        match self.enter_unions(kind)? {
            Type::Record(fields) => {
                let mut object = Map::new();
                for field in fields {
                    object.insert(field.name.clone(), self.read_value(&field.kind, depth + 1)?);
                }
                Ok(object.into())
            }
            Type::Array(item_type) => {
                let mut items = Vec::new();
                while let count @ 1.. = self.reserve_block()? {
                    for _ in 0..count {
                        items.push(self.read_value(item_type, depth + 1)?);
                    }
                }
                Ok(Value::Array(items))
            }
            Type::Map(item_type) => {
                let mut entries = Map::new();
                while let count @ 1.. = self.reserve_block()? {
                    for _ in 0..count {
                        entries.insert(self.read_string()?.to_owned(), self.read_value(item_type, depth + 1)?);
                    }
                }
                Ok(entries.into())
            }
            scalar => self.read_scalar(scalar),
        }
    }

    fn read_scalar(&mut self, kind: &Type) -> Decoded<Value> {
        let value = match kind {
            Type::Record(_) | Type::Array(_) | Type::Map(_) | Type::Union(_) | Type::Named(_) => {
                unreachable!("the caller reads the types that contain others")
            }
            Type::Null => Value::Null,
            Type::Boolean => match self.read_array()? {
                [0] => false.into(),
                [1] => true.into(),
                _ => return Err(AvroDecodeError::Invalid("boolean")),
            },
            Type::Int => self.read_integer::<i32>("int")?.into(),
            Type::Long => self.read_integer::<i64>("long")?.into(),
            Type::Float => float_to_json(f32::from_le_bytes(self.read_array()?).into()),
            Type::Double => float_to_json(f64::from_le_bytes(self.read_array()?)),
            Type::String => self.read_string()?.into(),
            Type::Bytes => bytes_to_json(self.read_bytes()?),
            Type::Fixed(size) => bytes_to_json(self.take(*size)?),
            Type::Enum(symbols) => self.read_choice(symbols, "enum symbol")?.as_str().into(),
            Type::Decimal { scale, fixed_size: None, .. } => format_decimal(self.read_bytes()?, *scale).into(),
            Type::Decimal { scale, fixed_size: Some(size), .. } => format_decimal(self.take(*size)?, *scale).into(),
            Type::BigDecimal => {
                let mut inner = Decoder { rest: self.read_bytes()?, ..*self };
                let number = format_decimal(inner.read_bytes()?, inner.read_integer("scale")?);
                if !inner.rest.is_empty() {
                    return Err(AvroDecodeError::Invalid("big-decimal"));
                }
                number.into()
            }
            Type::Duration => {
                let mut object = Map::new();
                for unit in DURATION_UNITS {
                    object.insert(unit.to_owned(), u32::from_le_bytes(self.read_array()?).into());
                }
                object.into()
            }
        };
        Ok(value)
    }

    /// Begins the next block of an array or map, and takes its items from the budget.
    fn reserve_block(&mut self) -> Decoded<usize> {
        let count = self.read_block_count()?;
        self.items_left = self.items_left.checked_sub(count).ok_or(AvroDecodeError::TooLarge)?;
        Ok(count)
    }

    /// The number of items in the next block of an array or map. Zero marks the end.
    fn read_block_count(&mut self) -> Decoded<usize> {
        let count: i64 = self.read_integer("block count")?;
        if count < 0 {
            let _size_in_bytes: i64 = self.read_integer("block size")?;
        }
        usize::try_from(count.unsigned_abs()).map_err(|_| AvroDecodeError::TooLarge)
    }

    fn read_choice<'t, T>(&mut self, choices: &'t [T], what: &'static str) -> Decoded<&'t T> {
        choices.get(self.read_integer::<usize>(what)?).ok_or(AvroDecodeError::Invalid(what))
    }

    /// `what` names the number in an error.
    fn read_integer<T: TryFrom<i64>>(&mut self, what: &'static str) -> Decoded<T> {
        const LENGTH_MAX: usize = 10;
        let Some((number, length)) = i64::decode_var(self.rest) else {
            let is_truncated = self.rest.len() < LENGTH_MAX;
            return Err(if is_truncated { AvroDecodeError::Truncated } else { AvroDecodeError::Invalid(what) });
        };
        self.rest = &self.rest[length..];
        number.try_into().map_err(|_| AvroDecodeError::Invalid(what))
    }

    fn read_string(&mut self) -> Decoded<&'a str> {
        str::from_utf8(self.read_bytes()?).map_err(|_| AvroDecodeError::Invalid("UTF-8 string"))
    }

    fn read_bytes(&mut self) -> Decoded<&'a [u8]> {
        let length = self.read_integer("length")?;
        self.take(length)
    }

    fn read_array<const N: usize>(&mut self) -> Decoded<[u8; N]> {
        let (array, rest) = self.rest.split_first_chunk().ok_or(AvroDecodeError::Truncated)?;
        self.rest = rest;
        Ok(*array)
    }

    fn take(&mut self, length: usize) -> Decoded<&'a [u8]> {
        self.rest.split_off(..length).ok_or(AvroDecodeError::Truncated)
    }
}

/// Whether a token of a JSON pointer stands for this name.
fn is_token_of(token: &str, name: &[u8]) -> bool {
    if token.contains('~') {
        token.replace("~1", "/").replace("~0", "~").as_bytes() == name
    } else {
        token.as_bytes() == name
    }
}

/// Avro's JSON form has one code point from 0 to 255 for each byte.
fn bytes_to_json(bytes: &[u8]) -> Value {
    Value::String(bytes.iter().copied().map(char::from).collect())
}

/// JSON has only finite numbers. The others are strings, as in Apache's Java library.
fn float_to_json(number: f64) -> Value {
    match number {
        f64::INFINITY => "Infinity".into(),
        f64::NEG_INFINITY => "-Infinity".into(),
        _ if number.is_nan() => "NaN".into(),
        _ => number.into(),
    }
}
