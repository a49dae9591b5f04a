//! Which optional fields a request uses, and which it could use according to its schema.
//!
//! A field is optional if it is nullable, tagged, a flag or a small enumeration, or if it has a default.

use std::fmt;

use collections::SortedSet;
use protocol::{ApiKey, Chunks, Decoder, Str};

use crate::layout::{self, APIS, Field, Type};

/// What a request has in a field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Form {
    /// An optional field has another value than its default.
    Set,
    Null,
    Empty,
    /// An array has more than one element.
    Several,
}

/// A field of a request, and what it holds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct FieldUse {
    name: &'static str,
    form: Form,
}

impl FieldUse {
    pub fn is_set(self) -> bool {
        self.form == Form::Set
    }
}

impl fmt::Display for FieldUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let adjective = match self.form {
            Form::Set => "",
            Form::Null => "null ",
            Form::Empty => "empty ",
            Form::Several => "several ",
        };
        write!(f, "{adjective}{}", self.name)
    }
}

/// What one request contains.
#[derive(Default)]
pub struct RequestFields {
    pub uses: SortedSet<FieldUse>,
    pub groups: Vec<Str>,
    pub transactional_ids: Vec<Str>,
}

impl RequestFields {
    /// Returns `None` if the request is malformed.
    pub fn read(api: ApiKey, version: i16, body: &Chunks) -> Option<Self> {
        let layout = layout::find(APIS, api.code(), false)?;
        let input = Decoder::new(body.clone());
        let mut reader = Reader { input, version, is_flexible: layout.flexible.has(version), found: Self::default() };
        reader.read_fields(layout.fields)?;
        Some(reader.found)
    }

    /// All uses that the schema allows in this version of a request. `None` if there is no such schema.
    pub fn possible_uses(api: ApiKey, version: i16) -> Option<SortedSet<FieldUse>> {
        let mut uses = SortedSet::new();
        add_possible_uses(layout::find(APIS, api.code(), false)?.fields, version, &mut uses);
        Some(uses)
    }
}

fn add_possible_uses(fields: &[Field], version: i16, uses: &mut SortedSet<FieldUse>) {
    for field in fields.iter().filter(|field| field.versions.has(version)) {
        let is_array = matches!(field.ty, Type::Array(_));
        for (form, is_possible) in [
            (Form::Set, is_optional(field, version)),
            (Form::Null, field.nullable.has(version) && !field.tagged.has(version)),
            (Form::Empty, is_array && !field.tagged.has(version)),
            (Form::Several, is_array),
        ] {
            if is_possible {
                uses.insert(FieldUse { name: field.name, form });
            }
        }

        if let Type::Struct(inner) | Type::Array(&Type::Struct(inner)) = field.ty {
            add_possible_uses(inner, version, uses);
        }
    }
}

fn is_optional(field: &Field, version: i16) -> bool {
    field.default.is_some()
        || field.nullable.has(version)
        || field.tagged.has(version)
        || matches!(field.ty, Type::Int8)
}

/// Its functions return `None` if the bytes are malformed.
struct Reader {
    input: Decoder,
    version: i16,
    is_flexible: bool,
    found: RequestFields,
}

impl Reader {
    fn read_fields(&mut self, fields: &[Field]) -> Option<()> {
        let version = self.version;
        for field in fields.iter().filter(|field| field.versions.has(version) && !field.tagged.has(version)) {
            self.read_value(field, &field.ty)?;
        }

        let tags = if self.is_flexible { self.input.tag_count().ok()? } else { 0 };
        for _ in 0..tags {
            let (tag, end) = self.input.tag().ok()?;
            match fields.iter().find(|field| field.tagged.has(version) && field.tag == tag) {
                Some(field) => self.read_value(field, &field.ty)?,
                None => drop(self.input.unknown_tag(tag, end).ok()?),
            }
        }
        Some(())
    }

    /// Reads a field, or one of its elements if `ty` is their type.
    fn read_value(&mut self, field: &Field, ty: &Type) -> Option<()> {
        let default = field.default.unwrap_or(0);
        let is_flexible = self.is_flexible;
        // It is `None` for null.
        let is_set = match ty {
            Type::Int8 => Some(i64::from(self.input.i8().ok()?) != default),
            Type::Int16 => Some(i64::from(self.input.i16().ok()?) != default),
            Type::Int32 => Some(i64::from(self.input.i32().ok()?) != default),
            Type::Int64 => Some(self.input.i64().ok()? != default),
            Type::Uuid => Some(!self.input.uuid().ok()?.is_zero()),
            Type::Bytes => self.input.nullable_bytes(is_flexible, true).ok()?.map(|_| true),
            Type::Records => self.input.nullable_records(is_flexible, true).ok()?.map(|_| true),
            Type::String => {
                let text = self.input.nullable_string(is_flexible, true).ok()?;
                text.map(|text| self.note_text(field, text))
            }
            Type::Struct(fields) => {
                let is_nullable = field.nullable.has(self.version) && matches!(field.ty, Type::Struct(_));
                if is_nullable && self.input.i8().ok()? <= 0 {
                    None
                } else {
                    self.read_fields(fields)?;
                    Some(true)
                }
            }
            Type::Array(element) => return self.read_array(field, element),
        };

        match is_set {
            None => self.note(field, Form::Null),
            Some(true) if is_optional(field, self.version) => self.note(field, Form::Set),
            Some(_) => {}
        }
        Some(())
    }

    fn read_array(&mut self, field: &Field, element: &Type) -> Option<()> {
        let count =
            if self.is_flexible { i64::from(self.input.uvarint().ok()?) - 1 } else { self.input.i32().ok()?.into() };
        match count {
            ..0 => self.note(field, Form::Null),
            0 => self.note(field, Form::Empty),
            1 => {}
            _ => self.note(field, Form::Several),
        }
        if count > 0 && is_optional(field, self.version) {
            self.note(field, Form::Set);
        }

        for _ in 0..count {
            self.read_value(field, element)?;
        }
        Some(())
    }

    /// Returns whether there is any text.
    fn note_text(&mut self, field: &Field, text: Str) -> bool {
        let is_set = !text.is_empty();
        match field.label {
            "group" => self.found.groups.push(text),
            "transaction" => self.found.transactional_ids.push(text),
            _ => {}
        }
        is_set
    }

    fn note(&mut self, field: &Field, form: Form) {
        self.found.uses.insert(FieldUse { name: field.name, form });
    }
}

#[cfg(test)]
mod tests {
    use protocol::Message;
    use protocol::messages::DescribeGroupsRequest;

    use super::*;

    fn names(uses: &SortedSet<FieldUse>) -> Vec<String> {
        uses.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_request_uses_some_of_the_fields_that_its_version_allows() {
        let request = DescribeGroupsRequest {
            groups: vec!["billing".into(), "audit".into()],
            include_authorized_operations: true,
            ..Default::default()
        };
        let read = RequestFields::read(ApiKey::DescribeGroups, 5, &request.to_chunks(5).unwrap()).unwrap();
        assert_eq!(names(&read.uses), ["several Groups", "IncludeAuthorizedOperations"]);
        assert_eq!(read.groups, request.groups);

        let possible = |version| names(&RequestFields::possible_uses(ApiKey::DescribeGroups, version).unwrap());
        assert_eq!(possible(5), ["empty Groups", "several Groups", "IncludeAuthorizedOperations"]);
        assert_eq!(possible(0), ["empty Groups", "several Groups"]);
        assert!(RequestFields::read(ApiKey::DescribeGroups, 5, &Chunks::new()).is_none());
    }
}
