//! A TOML text with comments, which knows its assumed values.

use collections::SortedSet;
use scenario::toml_key;

/// A value that the cluster did not show.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assumption {
    /// `load.write-orders`.
    pub table: String,
    pub key: String,
    /// As it stands in the file.
    pub value: String,
    pub why: String,
}

/// Where comments begin.
const COLUMN: usize = 34;
/// The most letters of a load's name that come from its topic or group.
const NAME_MAX: usize = 40;

#[derive(Default)]
pub struct Document {
    pub text: String,
    pub assumptions: Vec<Assumption>,
    table: String,
    loads: SortedSet<String>,
}

impl Document {
    pub(crate) fn write_comment(&mut self, text: &str) {
        self.text.push_str(&format!("# {}\n", printable(text)));
    }

    pub fn write_table(&mut self, path: &[&str]) {
        self.table = path.iter().map(|part| toml_key(part)).collect::<Vec<_>>().join(".");
        self.text.push_str(&format!("\n[{}]\n", self.table));
    }

    /// Begins the table of a load, and returns its name. That is plain, and no other load or host has it.
    pub fn load(&mut self, verb: &str, subject: &str) -> String {
        let plain = |letter: char| if letter.is_ascii_alphanumeric() || letter == '_' { letter } else { '-' };
        let subject: String = subject.chars().map(plain).take(NAME_MAX).collect();
        let mut stem = verb.to_owned();
        for word in subject.split('-').filter(|word| !word.is_empty()) {
            // The hosts of a load end with `-1`, `-2`, ….
            stem.push(if word.bytes().all(|byte| byte.is_ascii_digit()) { '_' } else { '-' });
            stem.push_str(word);
        }
        let mut name = stem.clone();
        let mut number = 1;
        while !self.loads.insert(name.clone()) {
            number += 1;
            name = format!("{stem}_{number}");
        }
        self.write_table(&["load", &name]);
        name
    }

    /// `key` and `value` are TOML.
    pub fn write_value(&mut self, key: &str, value: impl ToString) {
        self.text.push_str(&format!("{key} = {}\n", value.to_string()));
    }

    pub(crate) fn write_explained(&mut self, key: &str, value: impl ToString, comment: &str) {
        let line = format!("{key} = {}", value.to_string());
        self.text.push_str(&format!("{line:<COLUMN$} # {}\n", printable(comment)));
    }

    pub(crate) fn write_assumed(&mut self, key: &str, value: impl ToString, why: &str) {
        let value = value.to_string();
        self.write_explained(key, &value, &format!("assumed: {why}"));
        self.assumptions.push(Assumption {
            table: self.table.clone(),
            key: key.to_owned(),
            value,
            why: printable(why),
        });
    }

    /// An assumed value that is the key's default. It is commented out, because a key would override the user's
    /// properties file.
    pub(crate) fn write_assumed_default(&mut self, key: &str, value: impl ToString, why: &str) {
        self.text.push_str("# ");
        self.write_assumed(key, value, why);
    }

    /// A value that is assumed if there is a reason for that.
    pub(crate) fn assumed_if(&mut self, key: &str, value: impl ToString, why: Option<&str>) {
        match why {
            Some(why) => self.write_assumed(key, value, why),
            None => self.write_value(key, value),
        }
    }
}

/// The names of groups and racks may have any letters, and must not end a comment or steer a terminal.
pub(crate) fn printable(text: &str) -> String {
    text.chars().map(|letter| if letter.is_control() { '?' } else { letter }).collect()
}

pub fn list<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| scenario::quoted(name.as_ref())).collect();
    format!("[{}]", names.join(", "))
}

/// The first names, and how many follow.
pub(crate) fn some_of(names: &[&str]) -> String {
    const SHOWN: usize = 5;
    if names.len() <= SHOWN {
        return names.join(", ");
    }
    format!("{} and {} more", names[..SHOWN].join(", "), names.len() - SHOWN)
}

/// A whole number with three digits that count, and at least 1.
fn rounded(value: f64) -> u64 {
    let whole = (value.round() as u64).max(1);
    let unit = 10_u64.pow(whole.ilog10().saturating_sub(2));
    (whole + unit / 2) / unit * unit
}

/// `"1230/s"`.
pub fn rate(per_second: f64) -> String {
    format!("\"{}/s\"", rounded(per_second * 1e3) as f64 / 1e3)
}

/// `"2.5ms"`.
pub fn time(seconds: f64) -> String {
    let nanos = rounded(seconds.min(3_600.0) * 1e9) as f64;
    match nanos {
        ..1e6 => format!("\"{}us\"", nanos / 1e3),
        ..1e9 => format!("\"{}ms\"", nanos / 1e6),
        _ => format!("\"{}s\"", nanos / 1e9),
    }
}
