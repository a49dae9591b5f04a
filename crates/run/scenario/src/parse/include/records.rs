//! Finds the records in a file: its lines, or its JSON values if these are not written one in each line.

use std::borrow::Cow;

use serde_json::value::RawValue;

use crate::syntax::diagnostic::{Problems, Source, code};

/// How many bytes of records are used.
const BYTES_MAX: usize = 4 << 20;

const LINE_ENDS: [char; 2] = ['\n', '\r'];

pub(super) fn read(source: &Source, problems: &mut Problems) -> Vec<String> {
    let Some(values) = json_values(source, problems) else {
        let lines = source.text.split(LINE_ENDS).filter(|line| !line.is_empty());
        return first(lines.map(Cow::Borrowed), "lines", problems);
    };
    first(values.into_iter().map(|value| Cow::Owned(compact(value.get()))), "values", problems)
}

fn first<'a>(all: impl Iterator<Item = Cow<'a, str>>, what: &str, problems: &mut Problems) -> Vec<String> {
    let mut records = Vec::new();
    let mut size = 0;
    for record in all {
        if size >= BYTES_MAX {
            problems.warning(code::IN_VAIN, 0..0, format!("only the first {} {what} (4MiB) are used", records.len()));
            break;
        }
        size += record.len();
        records.push(record.into_owned());
    }
    records
}

/// The elements of a file that is one array, or the values of a file in which one has several lines. `None` if the
/// records are the lines.
fn json_values<'a>(source: &'a Source, problems: &mut Problems) -> Option<Vec<&'a RawValue>> {
    let text = source.text.trim();
    if !text.starts_with(['[', '{']) {
        return None;
    }
    let stream = serde_json::Deserializer::from_str(&source.text).into_iter();
    let values: Vec<&RawValue> = match stream.collect() {
        Ok(values) => values,
        Err(error) => {
            let first_line = text.split(LINE_ENDS).next().unwrap_or(text);
            let is_open = serde_json::from_str::<&RawValue>(first_line).is_err_and(|error| error.is_eof());
            if is_open || has_ending(source, ".json") {
                let title = "this file looks like JSON but does not parse, so each line becomes one record";
                problems.warning(code::IN_VAIN, 0..0, title).label(error.to_string());
            }
            return None;
        }
    };
    let has_long_value = values.iter().any(|value| value.get().contains(LINE_ENDS));
    if let [only] = values[..] {
        match serde_json::from_str(only.get()) {
            Ok(elements) if has_long_value || has_ending(source, ".json") => return Some(elements),
            _ if !has_long_value && (has_ending(source, ".jsonl") || has_ending(source, ".ndjson")) => {}
            Ok(_) => {
                problems
                    .warning(code::IN_VAIN, 0..0, "this is one line with a JSON array, so it is one record")
                    .label("name the file `*.json` for one record per element, or `*.jsonl` to silence this warning");
            }
            Err(_) if has_long_value => {
                problems
                    .warning(code::IN_VAIN, 0..0, "this is one JSON object, so it is one record")
                    .label("for several records, use a JSON array or one object per line");
            }
            Err(_) => {}
        }
    }
    has_long_value.then_some(values)
}

fn has_ending(source: &Source, ending: &str) -> bool {
    source.path.to_lowercase().ends_with(ending)
}

/// Valid JSON without the spaces between its tokens. Numbers and strings stay as they are written.
fn compact(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    let mut is_in_string = false;
    let mut is_escaped = false;
    for letter in json.chars() {
        if letter == '"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = letter == '\\' && !is_escaped;
        if is_in_string || !letter.is_ascii_whitespace() {
            text.push(letter);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: [&str; 2] = [r#"{"id":1.50,"note":"a \" b\\"}"#, r#"{"id":2,"tags":["é x"]}"#];
    const PRETTY: [&str; 2] =
        ["{\n  \"id\": 1.50,\n  \"note\": \"a \\\" b\\\\\"\n}", "{\n\t\"id\": 2,\n\t\"tags\": [ \"é x\" ]\n}"];

    /// The records, and the warnings as one text.
    fn of(path: &str, bytes: impl AsRef<[u8]>) -> (Vec<String>, String) {
        let text = problem::decode_text(bytes.as_ref()).unwrap().text;
        let mut problems = Problems::default();
        let records = read(&Source::new(path.to_owned(), text), &mut problems);
        (records, problems.list.iter().map(|problem| problem.title.as_str()).collect())
    }

    #[test]
    fn every_spelling_gives_the_same_records() {
        let array = format!("[\n{}\n]\n", PRETTY.join(",\n"));
        for text in [CLEAN.join("\n"), format!("[{}]", CLEAN.join(", ")), PRETTY.join("\n"), array] {
            let windows = format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
            let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
            for bytes in [text.as_bytes(), windows.as_bytes(), &wide] {
                assert_eq!(of("orders.JSON", bytes), (CLEAN.map(str::to_owned).into(), String::new()), "{text}");
            }
        }
        assert_eq!(of("orders.txt", "[\n1,\n[2, 3]\n]").0, ["1", "[2,3]"]);
    }

    #[test]
    fn lines_stay_as_they_are() {
        for (path, text) in [
            ("rows.json", "[1, 2]\n[3, 4]"),
            ("rows.jsonl", "[1, 2]"),
            ("one.json", "{\"id\": 1}"),
            ("access.log", "[2024-01-01] GET /\n[2024-01-02] GET /cart"),
            ("mixed.jsonl", "{\"id\": 1}\nno JSON"),
        ] {
            assert_eq!(of(path, text), (text.lines().map(str::to_owned).collect(), String::new()));
        }
    }

    #[test]
    fn a_file_that_may_be_meant_otherwise_has_a_warning() {
        for (path, text, records, warning) in [
            ("cut.txt", "[\n{\"id\": 1},\n", 2, "looks like JSON but does not parse"),
            ("comma.json", "[1, 2,]", 1, "looks like JSON but does not parse"),
            ("export.txt", "[1, 2]", 1, "one line with a JSON array"),
            ("export.json", "{\n\"records\": [1, 2]\n}", 1, "one JSON object"),
        ] {
            let found = of(path, text);
            assert!(found.0.len() == records && found.1.contains(warning), "{found:?}");
        }
    }

    #[test]
    fn only_the_first_records_of_a_large_file_are_used() {
        let (records, warning) = of("large.txt", format!("{}\n", "x".repeat(BYTES_MAX / 2)).repeat(3));
        assert_eq!((records.len(), warning.as_str()), (2, "only the first 2 lines (4MiB) are used"));
    }
}
