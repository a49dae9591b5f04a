//! Reads schema files. A file is a list of messages:
//!
//! ```text
//! message NAME kind=KIND { ATTRIBUTE }
//!   FIELD TYPE v=VERSIONS { ATTRIBUTE }      deeper fields: the struct's own
//!   struct NAME v=VERSIONS                   a struct used from several places
//! ```
//!
//! Two blanks indent a level, and one blank separates tokens. Any other form is an error with file and line.

use std::path::Path;

use super::error::{BuildError, Problem};

/// A range of versions, which is empty if `first > last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Versions {
    pub first: i16,
    pub last: i16,
}

impl Versions {
    pub const NONE: Self = Self { first: 0, last: -1 };

    pub fn is_empty(self) -> bool {
        self.first > self.last
    }

    pub fn and(self, other: Self) -> Self {
        let both = Self { first: self.first.max(other.first), last: self.last.min(other.last) };
        if both.is_empty() { Self::NONE } else { both }
    }

    fn parse(text: &str) -> Option<Self> {
        if text == "none" {
            return Some(Self::NONE);
        }
        if let Some(first) = text.strip_suffix('+') {
            return Some(Self { first: first.parse().ok()?, last: i16::MAX });
        }
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(Self { first: first.parse().ok()?, last: last.parse().ok()? }).filter(|range| !range.is_empty())
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Type {
    Bool,
    Int8,
    Int16,
    Uint16,
    Int32,
    Uint32,
    Int64,
    Float64,
    String,
    Bytes,
    Uuid,
    Records,
    Struct(String),
    Array(Box<Type>),
}

impl Type {
    fn parse(text: &str) -> Option<Self> {
        if let Some(element) = text.strip_prefix("[]") {
            return Some(Self::Array(Box::new(Self::parse(element)?)));
        }
        Some(match text {
            "bool" => Self::Bool,
            "int8" => Self::Int8,
            "int16" => Self::Int16,
            "uint16" => Self::Uint16,
            "int32" => Self::Int32,
            "uint32" => Self::Uint32,
            "int64" => Self::Int64,
            "float64" => Self::Float64,
            "string" => Self::String,
            "bytes" => Self::Bytes,
            "uuid" => Self::Uuid,
            "records" => Self::Records,
            name if name.starts_with(|first: char| first.is_ascii_uppercase()) => Self::Struct(name.to_owned()),
            _ => return None,
        })
    }

    /// The struct that this type refers to, directly or in arrays of any depth.
    pub fn struct_name(&self) -> Option<&str> {
        match self {
            Self::Struct(name) => Some(name),
            Self::Array(element) => element.struct_name(),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Field {
    pub name: String,
    pub ty: Type,
    pub versions: Versions,
    pub nullable: Versions,
    /// The versions in which it is a tagged field.
    pub tagged: Versions,
    pub tag: u32,
    pub default: Option<String>,
    /// Overrides the flexible versions of the message.
    pub flexible: Option<Versions>,
    pub ignorable: bool,
    /// `file:line`, for errors.
    pub place: String,
}

#[derive(Clone, Debug)]
pub struct Struct {
    pub name: String,
    pub versions: Versions,
    pub fields: Vec<Field>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Request,
    Response,
    Header,
    Metadata,
    CoordinatorKey,
    CoordinatorValue,
    Data,
}

#[derive(Clone, Debug)]
pub struct Message {
    pub kind: Kind,
    pub key: Option<i16>,
    pub valid: Versions,
    pub flexible: Versions,
    /// The message's own fields, with its name and versions.
    pub root: Struct,
    pub structs: Vec<Struct>,
}

/// Reads one file.
pub fn file(path: &Path) -> Result<Vec<Message>, BuildError> {
    let shown = path.strip_prefix(path.ancestors().nth(3).unwrap_or(path)).unwrap_or(path).display().to_string();
    text(&shown, &super::read(path)?)
}

struct Line<'a> {
    level: usize,
    tokens: Vec<&'a str>,
    place: String,
}

/// Reads the text of one file, called `name` in errors.
pub fn text(name: &str, text: &str) -> Result<Vec<Message>, BuildError> {
    let mut messages: Vec<Message> = Vec::new();
    let mut lines = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if line.trim().is_empty() {
            continue;
        }
        let place = format!("{name}:{}", index + 1);
        let blanks = line.len() - line.trim_start_matches(' ').len();
        if blanks % 2 != 0 {
            return Err(Problem::OddIndent { blanks }.at(&place));
        }
        let tokens: Vec<&str> = line.trim().split(' ').collect();
        if tokens.contains(&"") {
            return Err(Problem::ExtraBlank.at(&place));
        }
        lines.push(Line { level: blanks / 2, tokens, place });
    }
    let mut at = 0;
    while at < lines.len() {
        let mut message = head(&lines[at])?;
        at += 1;
        let mut structs = Vec::new();
        at = fields(&lines, at, 1, &mut message.root.fields, &mut structs)?;
        message.structs = structs;
        check(&message)?;
        messages.push(message);
    }
    Ok(messages)
}

fn head(line: &Line) -> Result<Message, BuildError> {
    let place = &line.place;
    let ["message", name, attributes @ ..] = line.tokens.as_slice() else {
        return Err(Problem::NoMessage.at(place));
    };
    let mut kind = None;
    let mut key = None;
    let mut valid = None;
    let mut flexible = Versions::NONE;
    for attribute in attributes {
        match attribute.split_once('=') {
            Some(("kind", value)) => {
                kind = Some(match value {
                    "request" => Kind::Request,
                    "response" => Kind::Response,
                    "header" => Kind::Header,
                    "metadata" => Kind::Metadata,
                    "coordinator-key" => Kind::CoordinatorKey,
                    "coordinator-value" => Kind::CoordinatorValue,
                    "data" => Kind::Data,
                    _ => return Err(Problem::UnknownKind { value: value.to_owned() }.at(place)),
                });
            }
            Some(("key", value)) => {
                key = Some(value.parse().map_err(|_| Problem::BadKey { value: value.to_owned() }.at(place))?)
            }
            Some(("valid", value)) => valid = Some(versions(place, value)?),
            Some(("flexible", value)) => flexible = versions(place, value)?,
            Some(("listeners", _)) => {}
            // The table of the API versions tells which versions are stable.
            None if *attribute == "latestUnstable" => {}
            _ => return Err(Problem::UnknownMessageAttribute { attribute: (*attribute).to_owned() }.at(place)),
        }
    }
    let valid = valid.ok_or_else(|| Problem::NoValidVersions { name: (*name).to_owned() }.at(place))?;
    if valid.last == i16::MAX {
        return Err(Problem::EndlessVersions { name: (*name).to_owned() }.at(place));
    }
    let kind = kind.ok_or_else(|| Problem::NoKind { name: (*name).to_owned() }.at(place))?;
    if matches!(kind, Kind::Request | Kind::Response | Kind::Metadata) && key.is_none() {
        return Err(Problem::NoKey { name: (*name).to_owned() }.at(place));
    }
    let root = Struct { name: (*name).to_owned(), versions: valid, fields: Vec::new() };
    Ok(Message { kind, key, valid, flexible, root, structs: Vec::new() })
}

/// Reads the fields at `level` from line `at` on, and returns the line after them.
fn fields(
    lines: &[Line],
    mut at: usize,
    level: usize,
    into: &mut Vec<Field>,
    structs: &mut Vec<Struct>,
) -> Result<usize, BuildError> {
    while let Some(line) = lines.get(at) {
        let place = &line.place;
        if line.level < level {
            break;
        }
        if line.level > level {
            return Err(Problem::TooDeep.at(place));
        }
        at += 1;
        let (name, versions) = if line.tokens[0] == "struct" {
            let ["struct", name, range] = line.tokens.as_slice() else {
                return Err(Problem::NoStruct.at(place));
            };
            if level != 1 {
                return Err(Problem::NestedStruct.at(place));
            }
            let range = range
                .strip_prefix("v=")
                .ok_or_else(|| Problem::NoStructVersions { range: (*range).to_owned() }.at(place))?;
            ((*name).to_owned(), self::versions(place, range)?)
        } else {
            let field = field(line)?;
            let found = (field.ty.struct_name().unwrap_or_default().to_owned(), field.versions);
            into.push(field);
            found
        };
        if lines.get(at).is_some_and(|next| next.level > level) {
            if name.is_empty() {
                return Err(Problem::FieldsOfPlainField.at(&lines[at].place));
            }
            if structs.iter().any(|known| known.name == name) {
                return Err(Problem::DuplicateStruct { name }.at(place));
            }
            let mut inner = Vec::new();
            at = fields(lines, at, level + 1, &mut inner, structs)?;
            structs.push(Struct { name, versions, fields: inner });
        }
    }
    Ok(at)
}

fn field(line: &Line) -> Result<Field, BuildError> {
    let place = &line.place;
    let [name, ty, attributes @ ..] = line.tokens.as_slice() else {
        return Err(Problem::NoField.at(place));
    };
    if !name.starts_with(|first: char| first.is_ascii_alphabetic()) || !name.chars().all(|c| c.is_ascii_alphanumeric())
    {
        return Err(Problem::BadFieldName { name: (*name).to_owned() }.at(place));
    }
    let ty = Type::parse(ty).ok_or_else(|| Problem::UnknownType { ty: (*ty).to_owned() }.at(place))?;
    let mut range = None;
    let mut field = Field {
        name: (*name).to_owned(),
        ty,
        versions: Versions::NONE,
        nullable: Versions::NONE,
        tagged: Versions::NONE,
        tag: 0,
        default: None,
        flexible: None,
        ignorable: false,
        place: place.clone(),
    };
    let mut tag = None;
    for attribute in attributes {
        match attribute.split_once('=') {
            Some(("v", value)) => range = Some(versions(place, value)?),
            Some(("null", value)) => field.nullable = versions(place, value)?,
            Some(("tagged", value)) => field.tagged = versions(place, value)?,
            Some(("tag", value)) => {
                tag = Some(value.parse().map_err(|_| Problem::BadTag { value: value.to_owned() }.at(place))?)
            }
            Some(("default", value)) => field.default = Some(value.to_owned()),
            Some(("flexible", value)) => field.flexible = Some(versions(place, value)?),
            Some(("entity", _)) => {}
            None if *attribute == "ignorable" => field.ignorable = true,
            None if matches!(*attribute, "mapKey" | "zeroCopy") => {}
            _ => return Err(Problem::UnknownFieldAttribute { attribute: (*attribute).to_owned() }.at(place)),
        }
    }
    field.versions = range.ok_or_else(|| Problem::NoFieldVersions { name: (*name).to_owned() }.at(place))?;
    if field.tagged.is_empty() != tag.is_none() {
        return Err(Problem::HalfTagged { name: (*name).to_owned() }.at(place));
    }
    field.tag = tag.unwrap_or(0);
    Ok(field)
}

fn versions(place: &str, text: &str) -> Result<Versions, BuildError> {
    Versions::parse(text).ok_or_else(|| Problem::BadVersions { text: text.to_owned() }.at(place))
}

/// Checks what the grammar alone does not guarantee.
fn check(message: &Message) -> Result<(), BuildError> {
    let all = || message.structs.iter().chain([&message.root]);
    for owner in all() {
        for (index, field) in owner.fields.iter().enumerate() {
            let place = &field.place;
            if let Some(name) = field.ty.struct_name()
                && !message.structs.iter().any(|known| known.name == name)
            {
                return Err(
                    Problem::UnknownStruct { name: name.to_owned(), message: message.root.name.clone() }.at(place)
                );
            }
            if owner.fields[..index].iter().any(|earlier| earlier.name == field.name) {
                return Err(Problem::DuplicateField { name: field.name.clone() }.at(place));
            }
            let tagged = field.tagged.and(message.valid);
            if tagged.and(message.flexible) != tagged {
                return Err(Problem::TaggedButNotFlexible { name: field.name.clone() }.at(place));
            }
            if !field.nullable.is_empty()
                && !matches!(field.ty, Type::String | Type::Bytes | Type::Records | Type::Struct(_) | Type::Array(_))
            {
                return Err(Problem::TypeNeverNull { name: field.name.clone() }.at(place));
            }
            if field.default.as_deref() == Some("null") && field.nullable.is_empty() {
                return Err(Problem::DefaultNeverNull { name: field.name.clone() }.at(place));
            }
        }
    }
    Ok(())
}
