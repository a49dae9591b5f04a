//! Reads the tables beside the schemas: the versions of each API, and the error codes.

use std::fmt::Write as _;
use std::path::Path;

use crate::error::BuildError;

/// A CSV file with a header line and without quoted cells.
pub struct Csv {
    name: String,
    header: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Csv {
    pub fn read(path: &Path) -> Result<Self, BuildError> {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let text = crate::read(path)?;
        let mut lines = text.lines().map(|line| line.split(',').map(str::to_owned).collect::<Vec<_>>());
        let header = lines.next().ok_or_else(|| BuildError::EmptyTable { table: name.clone() })?;
        let rows: Vec<Vec<String>> = lines.collect();
        match rows.iter().position(|row| row.len() != header.len()) {
            Some(index) => Err(BuildError::CellCount { table: name, line: index + 2 }),
            None => Ok(Self { name, header, rows }),
        }
    }

    fn cell<'a>(&'a self, row: usize, column: &str) -> Result<&'a str, BuildError> {
        match self.header.iter().position(|known| known == column) {
            Some(at) => Ok(&self.rows[row][at]),
            None => Err(BuildError::NoColumn { table: self.name.clone(), column: column.to_owned() }),
        }
    }

    fn number(&self, row: usize, column: &str) -> Result<i16, BuildError> {
        let text = self.cell(row, column)?;
        text.parse().map_err(|_| BuildError::NoNumber {
            table: self.name.clone(),
            line: row + 2,
            column: column.to_owned(),
            text: text.to_owned(),
        })
    }
}

/// `SCREAMING_CASE` to `CamelCase`.
fn camel(name: &str) -> String {
    name.split('_').map(|word| word[..1].to_owned() + &word[1..].to_lowercase()).collect()
}

fn range(text: &str) -> Option<(i16, i16)> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some((first.parse().ok()?, last.parse().ok()?))
}

/// `enum ApiKey`, and one `ApiFacts` for each key. Removed keys are left out.
pub fn api_keys(table: &Csv) -> Result<String, BuildError> {
    let mut rows = Vec::new();
    for row in 0..table.rows.len() {
        if table.cell(row, "removed")? == "false" {
            rows.push(row);
        }
    }
    let mut variants = String::new();
    let mut facts = String::new();
    let mut from = String::new();
    let mut all = String::new();
    for row in rows {
        let key = table.number(row, "key")?;
        let name = table.cell(row, "schema_name")?;
        let oldest = table.number(row, "oldest")?;
        let latest = table.number(row, "latest")?;
        // An API whose only version is unstable has no stable version: the range is empty.
        let stable = match table.cell(row, "latest_stable")? {
            "" => oldest - 1,
            _ => table.number(row, "latest_stable")?,
        };
        let flexible = |column: &str| match table.cell(row, column)? {
            "" | "none" => Ok(i16::MAX),
            _ => table.number(row, column),
        };
        let advertised =
            |column: &str| -> Result<String, BuildError> { Ok(format!("{:?}", range(table.cell(row, column)?))) };
        let flag = |column: &str| table.cell(row, column);
        let _ = writeln!(variants, "    /// `{name}`, versions {oldest}-{latest}.\n    {name} = {key},");
        let _ = writeln!(from, "            {key} => Self::{name},");
        let _ = write!(all, "Self::{name}, ");
        let _ = writeln!(
            facts,
            "            Self::{name} => &ApiFacts {{ name: {name:?}, oldest: {oldest}, stable: {stable}, latest: {latest}, \
             request_flexible: {}, response_flexible: {}, broker: {}, controller: {}, advertised_broker: {}, \
             advertised_controller: {}, forwardable: {} }},",
            flexible("request_flexible_from")?,
            flexible("response_flexible_from")?,
            flag("broker_listener")?,
            flag("controller_listener")?,
            advertised("advertised_broker")?,
            advertised("advertised_controller")?,
            flag("forwardable")?,
        );
    }
    Ok(format!(
        "/// What a request asks for.\n#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]\n#[repr(i16)]\npub enum ApiKey {{\n{variants}}}\n\n\
         impl ApiKey {{\n    /// Every key, by number.\n    pub const ALL: &'static [Self] = &[{all}];\n\n\
         /// The key of a number; `None` where Kafka 4.3.1 knows none.\n    pub const fn from_code(code: i16) -> Option<Self> {{\n        Some(match code {{\n{from}            _ => return None,\n        }})\n    }}\n\n\
         pub(crate) const fn facts(self) -> &'static ApiFacts {{\n        match self {{\n{facts}        }}\n    }}\n}}\n"
    ))
}

/// A function that reads a message of any of `apis` and drops it. `kind` is `Request` or `Response`.
pub fn any_message(apis: &[&str], kind: &str) -> String {
    let mut arms = String::new();
    for api in apis {
        let _ = writeln!(arms, "        ApiKey::{api} => messages::{api}{kind}::decode(input, version).map(drop),");
    }
    format!(
        "fn read_any(api: ApiKey, version: i16, input: &mut Decoder) -> Result<(), DecodeError> {{\n    \
         match api {{\n{arms}        _ => Ok(()),\n    }}\n}}\n"
    )
}

/// `enum ErrorCode`.
pub fn error_codes(table: &Csv) -> Result<String, BuildError> {
    let mut variants = String::new();
    let mut from = String::new();
    let mut facts = String::new();
    let mut all = String::new();
    for row in 0..table.rows.len() {
        let code = table.number(row, "code")?;
        let name = table.cell(row, "name")?;
        let variant = camel(name);
        let _ = writeln!(variants, "    /// `{name}`.\n    {variant} = {code},");
        let _ = writeln!(from, "            {code} => Self::{variant},");
        let _ = write!(all, "Self::{variant}, ");
        let _ = writeln!(
            facts,
            "            Self::{variant} => ErrorFacts {{ name: {name:?}, retriable: {}, invalid_metadata: {}, \
             refresh_retriable: {} }},",
            table.cell(row, "retriable")?,
            table.cell(row, "invalid_metadata")?,
            table.cell(row, "refresh_retriable")?,
        );
    }
    Ok(format!(
        "/// What went wrong, by Kafka's numbers. `i16` on the wire: [`ErrorCode::from_code`], [`ErrorCode::code`].\n\
         #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]\n#[repr(i16)]\npub enum ErrorCode {{\n{variants}}}\n\n\
         impl ErrorCode {{\n    /// Every code of Kafka 4.3.1.\n    pub const ALL: &'static [Self] = &[{all}];\n\n\
         /// The code of a number; one that Kafka 4.3.1 does not know is `UnknownServerError`, as its clients do.\n    pub const fn from_code(code: i16) -> Self {{\n        match code {{\n{from}            _ => Self::UnknownServerError,\n        }}\n    }}\n\n\
         const fn facts(self) -> ErrorFacts {{\n        match self {{\n{facts}        }}\n    }}\n}}\n"
    ))
}
