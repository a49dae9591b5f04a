//! Writes TOML: keys, strings, lists and tables.

/// Properties as a table.
pub(crate) fn properties(config: &std::collections::BTreeMap<String, String>) -> String {
    let fields: Vec<String> = config
        .iter()
        .map(|(name, value)| {
            let plain = value.parse::<i64>().is_ok() || matches!(value.as_str(), "true" | "false");
            format!("{} = {}", quoted(name), if plain { value.clone() } else { quoted(value) })
        })
        .collect();
    table(&fields)
}

pub(crate) fn table(fields: &[String]) -> String {
    if fields.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", fields.join(", ")) }
}

pub(crate) fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}

/// A key, quoted if it needs that.
pub fn key(text: &str) -> String {
    let bare =
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
    if bare { text.to_owned() } else { quoted(text) }
}

/// A basic string of TOML.
pub fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            c if c.is_control() => out.push_str(&format!("\\u{:04X}", u32::from(c))),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}
