//! Encodes a JSON value as an Avro datum. Map entries keep the order of the JSON text.

use integer_encoding::VarInt;
use rust_decimal::Decimal;
use serde_json::{Map, Value};

use super::schema::{Field, Schema, Type};

/// Where and why a value does not match its schema.
#[derive(Debug, thiserror::Error)]
#[error("{}{}{reason}", path.trim_start_matches('.'), if path.is_empty() { "" } else { ": " })]
pub struct Mismatch {
    /// For example `.items[2].price`.
    path: String,
    reason: String,
}

impl Mismatch {
    fn new(reason: String) -> Self {
        Self { path: String::new(), reason }
    }

    fn expected(schema: &Schema, kind: &Type, value: &Value) -> Self {
        Self::new(format!("expected {}, found {:.80}", describe(schema, kind), value.to_string()))
    }

    fn within(self, parent: String) -> Self {
        Self { path: parent + &self.path, reason: self.reason }
    }
}

pub(super) fn write(schema: &Schema, kind: &Type, value: &Value, out: &mut Vec<u8>) -> Result<(), Mismatch> {
    match (schema.resolve(kind), value) {
        (Type::Record(fields), Value::Object(object)) => write_record(schema, fields, object, out)?,
        (Type::Array(item_type), Value::Array(items)) => {
            begin_block(items.len(), out);
            for (index, item) in items.iter().enumerate() {
                write(schema, item_type, item, out).map_err(|error| error.within(format!("[{index}]")))?;
            }
            out.push(0);
        }
        (Type::Map(item_type), Value::Object(entries)) => {
            begin_block(entries.len(), out);
            for (key, item) in entries {
                write_bytes(key.as_bytes(), out);
                write(schema, item_type, item, out).map_err(|error| error.within(format!(".{key}")))?;
            }
            out.push(0);
        }
        (Type::Union(branches), _) => {
            let rank = |branch| branch_rank(schema.resolve(branch), value);
            let best = branches.iter().filter_map(rank).min().ok_or_else(|| Mismatch::expected(schema, kind, value))?;
            let mut candidates = branches.iter().enumerate().filter(|(_, branch)| rank(branch) == Some(best));
            let (Some((index, branch)), None) = (candidates.next(), candidates.next()) else {
                return Err(Mismatch::new("ambiguous union: several branches accept this JSON type".to_owned()));
            };

            write_long(index as i64, out);
            write(schema, branch, value, out)?;
        }
        (kind, _) => write_scalar(kind, value, out).ok_or_else(|| Mismatch::expected(schema, kind, value))?,
    }
    Ok(())
}

/// An omitted field is written as null, whatever its default.
fn write_record(
    schema: &Schema,
    fields: &[Field],
    object: &Map<String, Value>,
    out: &mut Vec<u8>,
) -> Result<(), Mismatch> {
    for key in object.keys() {
        if !fields.iter().any(|field| field.name == *key) {
            return Err(Mismatch::new(format!("unknown field `{key}`")));
        }
    }

    for Field { name, kind } in fields {
        if let Some(value) = object.get(name) {
            write(schema, kind, value, out).map_err(|error| error.within(format!(".{name}")))?;
        } else if write(schema, kind, &Value::Null, out).is_err() {
            return Err(Mismatch::new(format!("missing field `{name}`; only nullable fields may be omitted")));
        }
    }
    Ok(())
}

/// A value takes the union branch with the lowest rank. `None` if the branch does not take its JSON type.
fn branch_rank(branch: &Type, value: &Value) -> Option<u8> {
    let is_integer = value.is_i64() || value.is_u64();
    match (value, branch) {
        (Value::Null, Type::Null)
        | (Value::Bool(_), Type::Boolean)
        | (Value::Array(_), Type::Array(_))
        | (Value::Object(_), Type::Record(_) | Type::Map(_)) => Some(0),

        (_, Type::Long) if is_integer => Some(0),
        (_, Type::Int) if is_integer => Some(1),
        (_, Type::Decimal { .. }) if is_integer => Some(2),
        (_, Type::Enum(_)) if is_integer => Some(3),

        (_, Type::Double) if value.is_f64() => Some(0),
        (_, Type::Float) if value.is_f64() => Some(1),
        (_, Type::Decimal { .. } | Type::BigDecimal) if value.is_f64() => Some(2),

        (Value::String(_), Type::String) => Some(0),
        (Value::String(_), Type::Enum(_)) => Some(1),
        (Value::String(_), Type::Bytes) => Some(2),
        (Value::String(_), Type::Fixed(_)) => Some(3),
        (Value::String(_), Type::Decimal { .. } | Type::BigDecimal) => Some(4),
        _ => None,
    }
}

fn write_scalar(kind: &Type, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    match kind {
        Type::Null if value.is_null() => {}
        Type::Boolean => out.push(value.as_bool()?.into()),
        Type::Int => write_long(i32::try_from(value.as_i64()?).ok()?.into(), out),
        Type::Long => write_long(value.as_i64()?, out),
        Type::Float if value.is_f64() => out.extend((value.as_f64()? as f32).to_le_bytes()),
        Type::Double if value.is_f64() => out.extend(value.as_f64()?.to_le_bytes()),
        Type::Bytes | Type::String => write_bytes(value.as_str()?.as_bytes(), out),
        Type::Fixed(size) if value.as_str()?.len() == *size => out.extend(value.as_str()?.as_bytes()),
        Type::Enum(symbols) => {
            let (index, _) = (0_i64..).zip(symbols).find(|(index, symbol)| value == *symbol || value == index)?;
            write_long(index, out);
        }
        Type::Decimal { scale, fixed_size } => {
            let number = unscaled(value, *scale)?;
            let bytes = number.to_be_bytes();
            let shortest = trim_sign_extension(&bytes);
            match *fixed_size {
                Some(size) => {
                    let padding = if number < 0 { 0xff } else { 0 };
                    out.extend(std::iter::repeat_n(padding, size.checked_sub(shortest.len())?));
                    out.extend(shortest);
                }
                // Earlier releases wrote negative integers at full width, and traces depend on record sizes.
                None if value.as_i64().is_some_and(i64::is_negative) => write_bytes(&bytes, out),
                None => write_bytes(shortest, out),
            }
        }
        Type::BigDecimal => {
            let number = decimal(value)?;
            let mut inner = Vec::new();
            write_bytes(trim_sign_extension(&number.mantissa().to_be_bytes()), &mut inner);
            write_long(number.scale().into(), &mut inner);
            write_bytes(&inner, out);
        }
        _ => return None,
    }
    Some(())
}

/// The value times 10 to the power of `scale`, rounded half away from zero.
fn unscaled(value: &Value, scale: u32) -> Option<i128> {
    if let Some(integer) = value.as_number().and_then(|number| number.as_i128()) {
        return integer.checked_mul(10_i128.checked_pow(scale)?);
    }

    let mut number = decimal(value)?;
    number.rescale(scale);
    if number.scale() == scale { Some(number.mantissa()) } else { None }
}

fn decimal(value: &Value) -> Option<Decimal> {
    if value.is_f64() { value.as_f64()?.try_into().ok() } else { value.as_str()?.parse().ok() }
}

/// The shortest form of a big-endian two's complement integer.
fn trim_sign_extension(mut bytes: &[u8]) -> &[u8] {
    while let [0x00, 0x00..=0x7f, ..] | [0xff, 0x80..=0xff, ..] = bytes {
        bytes = &bytes[1..];
    }
    bytes
}

/// An empty array or map has no block, only the terminating zero.
fn begin_block(count: usize, out: &mut Vec<u8>) {
    if count > 0 {
        write_long(count as i64, out);
    }
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len() as i64, out);
    out.extend(bytes);
}

fn write_long(number: i64, out: &mut Vec<u8>) {
    let mut buffer = [0; 10];
    let length = number.encode_var(&mut buffer);
    out.extend(&buffer[..length]);
}

/// The JSON that a type takes, for error messages.
fn describe(schema: &Schema, kind: &Type) -> String {
    match kind {
        Type::Null => "null".to_owned(),
        Type::Boolean => "a boolean".to_owned(),
        Type::Int => "a 32-bit integer".to_owned(),
        Type::Long => "a 64-bit integer".to_owned(),
        Type::Float | Type::Double => "a number with a decimal point".to_owned(),
        Type::Bytes | Type::String => "a string".to_owned(),
        Type::Array(_) => "an array".to_owned(),
        Type::Map(_) | Type::Record(_) => "an object".to_owned(),
        Type::Union(branches) => branches.iter().map(|it| describe(schema, it)).collect::<Vec<_>>().join(" or "),
        Type::Enum(symbols) => format!("one of the symbols {}", symbols.join(", ")),
        Type::Fixed(size) => format!("a string of {size} bytes"),
        Type::Decimal { .. } | Type::BigDecimal => "a decimal such as \"1.5\" that fits its type".to_owned(),
        Type::Duration => "a duration (which cannot be encoded from JSON)".to_owned(),
        Type::Named(_) => describe(schema, schema.resolve(kind)),
    }
}
