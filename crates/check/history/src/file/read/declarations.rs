//! Recognizes the repeated `history`, `topic` and `load` lines of files that were concatenated.

use collections::SortedMap;
use serde_json::Value;

use crate::file::error::quoted;
use crate::file::fields::{Field, Fields, Read};

/// The first line of each declaration, keyed by its type and name.
#[derive(Default)]
pub struct Declarations(SortedMap<(String, String), Declaration>);

struct Declaration {
    line: u64,
    values: SortedMap<String, Value>,
}

impl Declarations {
    /// Records a line of type `kind`, and returns whether it repeats an earlier declaration.
    ///
    /// # Errors
    /// The line declares the same thing as an earlier line, but with different fields.
    pub fn record(&mut self, kind: &str, fields: &Fields<'_>) -> Read<bool> {
        let name = match kind {
            "history" => String::new(),
            "topic" | "load" => fields.need("name").and_then(Field::text)?.into_owned(),
            _ => return Ok(false),
        };
        let key = (kind.to_owned(), name);
        let values = fields.values()?;
        let Some(first) = self.0.get(&key) else {
            self.0.insert(key, Declaration { line: fields.number(), values });
            return Ok(false);
        };

        let mut names = values.keys().chain(first.values.keys());
        let Some(name) = names.find(|name| values.get(*name) != first.values.get(*name)) else { return Ok(true) };
        let show = |value: Option<&Value>| value.map_or_else(|| "not set".to_owned(), |it| quoted(&it.to_string()));
        Err(fields.error(format!(
            "this `{kind}` line conflicts with line {}: {} is {} here and {} there; repeated declarations must match",
            first.line,
            quoted(name),
            show(values.get(name)),
            show(first.values.get(name)),
        )))
    }
}
