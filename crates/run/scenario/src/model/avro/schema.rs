//! Parses the parts of an Avro schema that determine the binary encoding.

use collections::SortedMap;
use serde_json::Value;

/// The three numbers of a `duration`, which are also the keys of its JSON form.
pub(super) const DURATION_UNITS: [&str; 3] = ["months", "days", "milliseconds"];

#[derive(Debug)]
pub(super) struct Schema {
    pub root: Type,
    /// Records, enums and fixed types by full name. Every `Type::Named` has an entry.
    named: SortedMap<String, Type>,
}

/// Logical types without a variant, such as `date` and `uuid`, are treated as their underlying types.
#[derive(Debug)]
pub(super) enum Type {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(Box<Type>),
    Map(Box<Type>),
    Union(Vec<Type>),
    Record(Vec<Field>),
    Enum(Vec<String>),
    Fixed(usize),
    Decimal { precision: usize, scale: i32, fixed_size: Option<usize> },
    BigDecimal,
    Duration,
    Named(String),
}

#[derive(Debug)]
pub(super) struct Field {
    pub name: String,
    pub kind: Type,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemaError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("`{key}` is missing or invalid in {object:.80}")]
    Attribute { key: &'static str, object: String },
    #[error("unknown type `{0}`")]
    UnknownType(String),
    #[error("`{0}` needs an object of its own: write \"type\": {{\"type\": \"{0}\", ...}}")]
    BareComplexType(String),
    #[error("type `{0}` is defined twice")]
    DuplicateType(String),
}

impl Schema {
    pub fn parse(text: &str) -> Result<Self, SchemaError> {
        // Java's parser accepts comments. Blanks replace them, so that errors keep their positions.
        let mut text = text.to_owned();
        json_strip_comments::strip(&mut text).map_err(serde_json::Error::io)?;

        let mut parser = Parser::default();
        let root = parser.parse(&serde_json::from_str(&text)?, "")?;

        for name in parser.references {
            if !parser.named.contains_key(&name) {
                return Err(match name.rsplit('.').next() {
                    Some(kind @ ("array" | "enum" | "fixed" | "map" | "record")) => {
                        SchemaError::BareComplexType(kind.to_owned())
                    }
                    _ => SchemaError::UnknownType(name),
                });
            }
        }
        Ok(Self { root, named: parser.named })
    }

    /// Replaces a named type by its definition.
    pub fn resolve<'a>(&'a self, kind: &'a Type) -> &'a Type {
        match kind {
            Type::Named(name) => &self.named[name],
            _ => kind,
        }
    }
}

#[derive(Default)]
struct Parser {
    named: SortedMap<String, Type>,
    references: Vec<String>,
}

impl Parser {
    fn parse(&mut self, json: &Value, namespace: &str) -> Result<Type, SchemaError> {
        match json {
            Value::String(name) => Ok(self.by_name(name, namespace)),
            Value::Array(branches) => {
                let branches = branches.iter().map(|branch| self.parse(branch, namespace));
                Ok(Type::Union(branches.collect::<Result<_, _>>()?))
            }
            _ => match attribute(json, "type", Value::as_str)? {
                "array" => Ok(Type::Array(Box::new(self.parse(attribute(json, "items", Some)?, namespace)?))),
                "map" => Ok(Type::Map(Box::new(self.parse(attribute(json, "values", Some)?, namespace)?))),
                "record" | "error" | "enum" | "fixed" => self.define(json, namespace),
                name => Ok(with_logical_type(self.by_name(name, namespace), json)),
            },
        }
    }

    fn by_name(&mut self, name: &str, namespace: &str) -> Type {
        match name {
            "null" => Type::Null,
            "boolean" => Type::Boolean,
            "int" => Type::Int,
            "long" => Type::Long,
            "float" => Type::Float,
            "double" => Type::Double,
            "bytes" => Type::Bytes,
            "string" => Type::String,
            _ => {
                let name = full_name(name, namespace);
                self.references.push(name.clone());
                Type::Named(name)
            }
        }
    }

    fn define(&mut self, json: &Value, enclosing_namespace: &str) -> Result<Type, SchemaError> {
        let namespace = json["namespace"].as_str().unwrap_or(enclosing_namespace);
        let name = full_name(attribute(json, "name", Value::as_str)?, namespace);
        // A dotted name overrides the `namespace` attribute.
        let (namespace, _) = name.rsplit_once('.').unwrap_or_default();

        let definition = match json["type"].as_str() {
            Some("record" | "error") => Type::Record(self.fields(json, namespace)?),
            Some("enum") => Type::Enum(attribute(json, "symbols", |list| serde_json::from_value(list.clone()).ok())?),
            _ => with_logical_type(Type::Fixed(attribute(json, "size", unsigned)?), json),
        };

        if self.named.insert(name.clone(), definition).is_some() {
            return Err(SchemaError::DuplicateType(name));
        }
        Ok(Type::Named(name))
    }

    fn fields(&mut self, record: &Value, namespace: &str) -> Result<Vec<Field>, SchemaError> {
        let mut fields = Vec::new();
        for field in attribute(record, "fields", Value::as_array)? {
            let name = attribute(field, "name", Value::as_str)?.to_owned();
            let kind = self.parse(attribute(field, "type", Some)?, namespace)?;
            fields.push(Field { name, kind });
        }
        Ok(fields)
    }
}

/// The specification says to ignore a logical type that is unknown or invalid.
fn with_logical_type(underlying: Type, json: &Value) -> Type {
    let logical = match (json["logicalType"].as_str(), &underlying) {
        (Some("decimal"), Type::Bytes) => parse_decimal(json, None),
        (Some("decimal"), Type::Fixed(size)) => parse_decimal(json, Some(*size)),
        (Some("big-decimal"), Type::Bytes) => Some(Type::BigDecimal),
        (Some("duration"), Type::Fixed(12)) => Some(Type::Duration),
        _ => None,
    };
    logical.unwrap_or(underlying)
}

fn parse_decimal(json: &Value, fixed_size: Option<usize>) -> Option<Type> {
    let precision: usize = unsigned(&json["precision"])?;
    let scale: usize = if json["scale"].is_null() { 0 } else { unsigned(&json["scale"])? };

    // One bit of a fixed decimal is its sign.
    let fits = fixed_size.is_none_or(|size| precision as f64 <= (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2);
    if precision == 0 || scale > precision || !fits {
        return None;
    }
    Some(Type::Decimal { precision, scale: scale.try_into().ok()?, fixed_size })
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() {
        name.trim_start_matches('.').to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

fn attribute<'a, T>(json: &'a Value, key: &'static str, read: fn(&'a Value) -> Option<T>) -> Result<T, SchemaError> {
    json.get(key).and_then(read).ok_or_else(|| SchemaError::Attribute { key, object: json.to_string() })
}

fn unsigned<T: TryFrom<u64>>(json: &Value) -> Option<T> {
    json.as_u64()?.try_into().ok()
}
