//! `meta.properties`, which identifies the cluster and the node that a log directory belongs to.

use std::str::FromStr;

use protocol::{NodeId, Uuid};

/// The content of `meta.properties`, version 1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetaProperties {
    /// `cluster.id`. In Kafka it has 22 characters of url-safe base64; any text is accepted here.
    pub cluster_id: String,
    /// `node.id`.
    pub node_id: NodeId,
    /// `directory.id`.
    pub directory_id: Option<Uuid>,
}

/// Why `meta.properties` cannot be parsed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PropertiesError {
    #[error("`{line}` is no property")]
    NoProperty { line: String },
    #[error("{key} is `{value}`")]
    WrongValue { key: &'static str, value: String },
    #[error("version is `{version}`, not `1`")]
    UnknownVersion { version: String },
    #[error("{key} is missing")]
    Missing { key: &'static str },
}

impl FromStr for MetaProperties {
    type Err = PropertiesError;

    /// Parses the format of Java properties. Comments and unknown keys are ignored, and the keys may have any order.
    fn from_str(text: &str) -> Result<Self, PropertiesError> {
        let mut version = None;
        let mut cluster_id = None;
        let mut node_id = None;
        let mut directory_id = None;
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', '!'])) {
            let (key, value) =
                line.split_once('=').ok_or_else(|| PropertiesError::NoProperty { line: line.to_owned() })?;
            let key = key.trim_end();
            let value = unescaped(value.trim_start());
            match key {
                "version" => version = Some(value),
                "cluster.id" => cluster_id = Some(value),
                "node.id" => match value.parse() {
                    Ok(id) => node_id = Some(id),
                    Err(_) => return Err(PropertiesError::WrongValue { key: "node.id", value }),
                },
                "directory.id" => match Uuid::parse(&value) {
                    Some(id) => directory_id = Some(id),
                    None => return Err(PropertiesError::WrongValue { key: "directory.id", value }),
                },
                _ => {}
            }
        }

        match version.as_deref() {
            Some("1") => {}
            Some(other) => return Err(PropertiesError::UnknownVersion { version: other.to_owned() }),
            None => return Err(PropertiesError::Missing { key: "version" }),
        }
        let cluster_id = cluster_id.ok_or(PropertiesError::Missing { key: "cluster.id" })?;
        let node_id = node_id.ok_or(PropertiesError::Missing { key: "node.id" })?;
        Ok(Self { cluster_id, node_id: NodeId(node_id), directory_id })
    }
}

impl MetaProperties {
    /// The content of the file. Unlike Kafka's, its leading comment has no date, because this crate has no clock.
    pub fn print(&self) -> String {
        let directory = self.directory_id.map_or(String::new(), |id| format!("directory.id={id}\n"));
        format!("#\nnode.id={}\n{directory}version=1\ncluster.id={}\n", self.node_id, escaped(&self.cluster_id))
    }
}

/// Escapes a value for Java's properties: a backslash is doubled, and other characters than ASCII become `\uXXXX`.
fn escaped(value: &str) -> String {
    let mut out = String::with_capacity(value.len());
    for character in value.chars() {
        match character {
            '\\' => out.push_str("\\\\"),
            ' '..='~' => out.push(character),
            _ => {
                for unit in character.encode_utf16(&mut [0; 2]).iter() {
                    out.push_str(&format!("\\u{unit:04X}"));
                }
            }
        }
    }
    out
}

/// Unescapes text of a `.properties` file like Java: `\uXXXX`, `\t` and similar, and joined lines, whose indentation is
/// ignored. A backslash before any other character is removed; Java puts one before `:`, `=`, `#` and `!`.
pub fn unescaped(value: &str) -> String {
    // The result is collected as UTF-16, because two `\uXXXX` escapes may form one surrogate pair.
    let mut units = Vec::with_capacity(value.len());
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        let character = match character {
            '\\' => match characters.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some('u') => {
                    let digits: String = characters.by_ref().take(4).collect();
                    units.extend(u16::from_str_radix(&digits, 16));
                    continue;
                }
                Some('\n' | '\r') => {
                    characters = characters.as_str().trim_start().chars();
                    continue;
                }
                Some(other) => other,
                None => break,
            },
            _ => character,
        };
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn meta_properties_written_by_kafka_round_trip() {
        let text = "#\n#Mon Nov 23 03:48:58 UTC 2026\nnode.id=1\ndirectory.id=g5t45Z7bvLLZ5Tn5cmY4Ww\nversion=1\ncluster.id=CyyNPQJOccbdylxLK58FcA\n";
        let read = MetaProperties::from_str(text).unwrap();
        assert_eq!((read.node_id, read.cluster_id.as_str()), (NodeId(1), "CyyNPQJOccbdylxLK58FcA"));
        assert_eq!(MetaProperties::from_str(&read.print()), Ok(read));
        assert_eq!(MetaProperties::from_str("version=1\ncluster.id=x").unwrap_err().to_string(), "node.id is missing");
        assert_eq!(MetaProperties::from_str("version=2").unwrap_err().to_string(), "version is `2`, not `1`");
    }

    #[test]
    fn special_characters_in_a_cluster_id_survive_escaping() {
        for id in [r"a\b", r"\u0041", "a:b=c#d!e", "Überfluss-🌊", r"\"] {
            let properties = MetaProperties { cluster_id: id.to_owned(), node_id: NodeId(1), directory_id: None };
            let text = properties.print();
            assert!(text.is_ascii(), "Java reads these files as Latin-1: {text}");
            assert_eq!(text.parse::<MetaProperties>(), Ok(properties));
        }
        let written_by_kafka = r"version=1
node.id=1
cluster.id=a\:b\u00fc\\c";
        assert_eq!(MetaProperties::from_str(written_by_kafka).unwrap().cluster_id, r"a:bü\c");
    }
}
