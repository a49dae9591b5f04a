//! Decodes an Avro datum into a JSON value. The bytes come from the program under test and may be arbitrary.

use integer_encoding::VarInt;
use rust_decimal::Decimal;
use serde_json::{Map, Value};

use super::schema::{Schema, Type};

/// The nesting limit. Each record, array, map and union is one level.
const DEPTH_MAX: usize = 64;

/// Ignores trailing bytes, such as fields that a newer schema has appended.
pub(super) fn read(schema: &Schema, datum: &[u8]) -> Option<Value> {
    Decoder { schema, rest: datum, items_left: datum.len() }.value(&schema.root, 0)
}

struct Decoder<'a> {
    schema: &'a Schema,
    rest: &'a [u8],
    /// The budget for all arrays and maps together. The input alone is no limit, because a null takes no bytes.
    items_left: usize,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, kind: &Type, depth: usize) -> Option<Value> {
        let value = match kind {
            Type::Record(_) | Type::Array(_) | Type::Map(_) | Type::Union(_) if depth == DEPTH_MAX => return None,
            // JSON has no binary type.
            Type::Bytes | Type::Fixed(_) => return None,
            Type::Named(_) => self.value(self.schema.resolve(kind), depth)?,
            Type::Null => Value::Null,
            Type::Boolean => match self.chunk()? {
                [0] => false.into(),
                [1] => true.into(),
                _ => return None,
            },
            Type::Int => self.integer::<i32>()?.into(),
            Type::Long => self.integer::<i64>()?.into(),
            Type::Float => f64::from(f32::from_le_bytes(self.chunk()?)).into(),
            Type::Double => f64::from_le_bytes(self.chunk()?).into(),
            Type::String => self.string()?.into(),
            Type::Enum(symbols) => symbols.get(self.integer::<usize>()?)?.as_str().into(),
            Type::Union(branches) => {
                let branch = branches.get(self.integer::<usize>()?)?;
                self.value(branch, depth + 1)?
            }
            Type::Record(fields) => {
                let mut object = Map::new();
                for field in fields {
                    object.insert(field.name.clone(), self.value(&field.kind, depth + 1)?);
                }
                object.into()
            }
            Type::Array(item_type) => {
                let mut items = Vec::new();
                while let count @ 1.. = self.block_count()? {
                    for _ in 0..count {
                        items.push(self.value(item_type, depth + 1)?);
                    }
                }
                Value::Array(items)
            }
            Type::Map(item_type) => {
                let mut entries = Map::new();
                while let count @ 1.. = self.block_count()? {
                    for _ in 0..count {
                        entries.insert(self.string()?.to_owned(), self.value(item_type, depth + 1)?);
                    }
                }
                entries.into()
            }
            Type::Decimal { scale, fixed_size: None } => decimal(self.bytes()?, *scale)?,
            Type::Decimal { scale, fixed_size: Some(size) } => decimal(self.rest.split_off(..*size)?, *scale)?,
            Type::BigDecimal => {
                let mut inner = Decoder { rest: self.bytes()?, ..*self };
                let number = decimal(inner.bytes()?, inner.integer()?)?;
                if !inner.rest.is_empty() {
                    return None;
                }
                number
            }
            Type::Duration => {
                let mut object = Map::new();
                for unit in ["months", "days", "milliseconds"] {
                    object.insert(unit.to_owned(), u32::from_le_bytes(self.chunk()?).into());
                }
                object.into()
            }
        };
        Some(value)
    }

    /// The number of items in the next block of an array or map. Zero marks the end.
    fn block_count(&mut self) -> Option<usize> {
        let count: i64 = self.integer()?;
        if count < 0 {
            let _size_in_bytes: i64 = self.integer()?;
        }

        let count = usize::try_from(count.unsigned_abs()).ok()?;
        self.items_left = self.items_left.checked_sub(count)?;
        Some(count)
    }

    fn integer<T: TryFrom<i64>>(&mut self) -> Option<T> {
        let (number, length) = i64::decode_var(self.rest)?;
        self.rest = &self.rest[length..];
        number.try_into().ok()
    }

    fn string(&mut self) -> Option<&'a str> {
        str::from_utf8(self.bytes()?).ok()
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length: usize = self.integer()?;
        self.rest.split_off(..length)
    }

    fn chunk<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.rest.split_off(..N)?.try_into().ok()
    }
}

/// Formats a big-endian two's complement integer as a string such as `"1.50"`.
fn decimal(unscaled: &[u8], scale: u32) -> Option<Value> {
    let mut extended = if let [0x80..=0xff, ..] = unscaled { [0xff; 16] } else { [0; 16] };
    let start = extended.len().checked_sub(unscaled.len())?;
    extended[start..].copy_from_slice(unscaled);

    let number = Decimal::try_from_i128_with_scale(i128::from_be_bytes(extended), scale).ok()?;
    Some(number.to_string().into())
}
