//! Encodes a JSON value as an Avro datum. Map entries keep the order of the JSON text.

use integer_encoding::VarInt;
use num_bigint::BigInt;
use serde_json::{Map, Value};
use smallvec::SmallVec;

use super::decimal::Decimal;
use super::schema::{DURATION_UNITS, Field, Schema, Type};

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
            let mut first_error = None;
            let start = out.len();
            for (index, content) in union_candidates(schema, branches, value) {
                write_long(index as i64, out);
                let Err(error) = write(schema, &branches[index], content, out) else { return Ok(()) };
                out.truncate(start);
                first_error.get_or_insert(error);
            }
            return Err(first_error.unwrap_or_else(|| Mismatch::expected(schema, kind, value)));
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

/// The indexes of the branches that may take a union's value, best first, each with the value to write.
///
/// The value is either plain, or wrapped as in Avro's JSON form: `{"long": 7}`.
fn union_candidates<'a>(schema: &Schema, branches: &[Type], value: &'a Value) -> SmallVec<(usize, &'a Value), 4> {
    let mut candidates = SmallVec::new();
    if let Some(wrapper) = value.as_object().filter(|object| object.len() == 1) {
        for (index, branch) in branches.iter().enumerate() {
            candidates.extend(wrapper.get(branch_name(branch)).map(|content| (index, content)));
        }
    }

    for rank in 0..=RANK_MAX {
        for (index, branch) in branches.iter().enumerate() {
            if branch_rank(schema.resolve(branch), value) == Some(rank) {
                candidates.push((index, value));
            }
        }
    }
    candidates
}

/// The key that selects this branch in Avro's JSON form.
fn branch_name(branch: &Type) -> &str {
    match branch {
        Type::Null => "null",
        Type::Boolean => "boolean",
        Type::Int => "int",
        Type::Long => "long",
        Type::Float => "float",
        Type::Double => "double",
        Type::Bytes | Type::BigDecimal | Type::Decimal { .. } => "bytes",
        Type::String => "string",
        Type::Array(_) => "array",
        Type::Map(_) => "map",
        Type::Union(_) => "union",
        Type::Named(name) => name,
        Type::Record(_) | Type::Enum(_) | Type::Fixed(_) | Type::Duration => {
            unreachable!("a union refers to these types by name")
        }
    }
}

const RANK_MAX: u8 = 5;

/// A plain value prefers the branch with the lowest rank. `None` if the branch does not take its JSON type.
fn branch_rank(branch: &Type, value: &Value) -> Option<u8> {
    let is_integer = value.is_i64() || value.is_u64();
    match (value, branch) {
        (Value::Null, Type::Null)
        | (Value::Bool(_), Type::Boolean)
        | (Value::Array(_), Type::Array(_))
        | (Value::Object(_), Type::Record(_) | Type::Map(_) | Type::Duration) => Some(0),

        (_, Type::Long) if is_integer => Some(0),
        (_, Type::Int) if is_integer => Some(1),
        (_, Type::Decimal { .. } | Type::BigDecimal) if is_integer => Some(2),
        (_, Type::Enum(_)) if is_integer => Some(3),
        (_, Type::Double) if is_integer => Some(4),
        (_, Type::Float) if is_integer => Some(5),

        (Value::Number(_), Type::Double) => Some(0),
        (Value::Number(_), Type::Float) => Some(1),
        (Value::Number(_), Type::Decimal { .. } | Type::BigDecimal) => Some(2),

        (Value::String(_), Type::String) => Some(0),
        (Value::String(_), Type::Enum(_)) => Some(1),
        (Value::String(_), Type::Bytes) => Some(2),
        (Value::String(_), Type::Fixed(_)) => Some(3),
        (Value::String(_), Type::Decimal { .. } | Type::BigDecimal) => Some(4),
        (Value::String(_), Type::Double | Type::Float) if float_from_json(value).is_some() => Some(5),
        _ => None,
    }
}

fn write_scalar(kind: &Type, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    match kind {
        Type::Null if value.is_null() => {}
        Type::Boolean => out.push(value.as_bool()?.into()),
        Type::Int => write_long(i32::try_from(value.as_i64()?).ok()?.into(), out),
        Type::Long => write_long(value.as_i64()?, out),
        Type::Float => {
            let number = float_from_json(value)? as f32;
            if value.is_number() && number.is_infinite() {
                return None;
            }
            out.extend(number.to_le_bytes());
        }
        Type::Double => out.extend(float_from_json(value)?.to_le_bytes()),
        Type::String => write_bytes(value.as_str()?.as_bytes(), out),
        Type::Bytes => {
            write_long(value.as_str()?.chars().count() as i64, out);
            write_code_points(value.as_str()?, out)?;
        }
        Type::Fixed(size) if value.as_str()?.chars().count() == *size => write_code_points(value.as_str()?, out)?,
        Type::Enum(symbols) => {
            let (index, _) = (0_i64..).zip(symbols).find(|(index, symbol)| value == *symbol || value == index)?;
            write_long(index, out);
        }
        Type::Decimal { precision, scale, fixed_size } => {
            let unscaled = Decimal::from_json(value)?.rescale(*scale)?;
            if unscaled.magnitude().to_string().len() > *precision {
                return None;
            }

            let bytes = unscaled.to_signed_bytes_be();
            if let Some(size) = fixed_size {
                let padding = if unscaled < BigInt::ZERO { 0xff } else { 0 };
                out.extend(std::iter::repeat_n(padding, size.checked_sub(bytes.len())?));
                out.extend(bytes);
            } else {
                write_bytes(&bytes, out);
            }
        }
        Type::BigDecimal => {
            let number = Decimal::from_json(value)?;
            let mut inner = Vec::new();
            write_bytes(&number.rescale(number.scale)?.to_signed_bytes_be(), &mut inner);
            write_long(number.scale.into(), &mut inner);
            write_bytes(&inner, out);
        }
        Type::Duration if value.as_object()?.len() == DURATION_UNITS.len() => {
            for unit in DURATION_UNITS {
                out.extend(u32::try_from(value.get(unit)?.as_u64()?).ok()?.to_le_bytes());
            }
        }
        _ => return None,
    }
    Some(())
}

fn float_from_json(value: &Value) -> Option<f64> {
    match value.as_str() {
        Some("Infinity") => Some(f64::INFINITY),
        Some("-Infinity") => Some(f64::NEG_INFINITY),
        Some("NaN") => Some(f64::NAN),
        _ => value.as_f64(),
    }
}

/// Avro's JSON form has one code point from 0 to 255 for each byte.
fn write_code_points(text: &str, out: &mut Vec<u8>) -> Option<()> {
    for code_point in text.chars() {
        out.push(u8::try_from(code_point).ok()?);
    }
    Some(())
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
        Type::Float => "a 32-bit floating-point number".to_owned(),
        Type::Double => "a number".to_owned(),
        Type::String => "a string".to_owned(),
        Type::Bytes => "a string of characters up to U+00FF".to_owned(),
        Type::Array(_) => "an array".to_owned(),
        Type::Map(_) | Type::Record(_) => "an object".to_owned(),
        Type::Union(branches) => branches.iter().map(|it| describe(schema, it)).collect::<Vec<_>>().join(" or "),
        Type::Enum(symbols) => format!("one of the symbols {}", symbols.join(", ")),
        Type::Fixed(size) => format!("a string of {size} characters up to U+00FF"),
        Type::Decimal { precision, scale, .. } => format!("a decimal with precision {precision} and scale {scale}"),
        Type::BigDecimal => "a decimal such as \"1.5\"".to_owned(),
        Type::Duration => "an object with the integers `months`, `days` and `milliseconds`".to_owned(),
        Type::Named(_) => describe(schema, schema.resolve(kind)),
    }
}
