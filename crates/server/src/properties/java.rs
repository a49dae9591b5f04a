//! Java's `.properties` format, as documented for `java.util.Properties.load`.
//!
//! A line has the form `name = value`, `name: value` or `name value`. `#` and `!` begin a comment. A backslash at the
//! end of a line joins it with the next one. `\t`, `\n`, `\r`, `\f` and `\uXXXX` stand for characters, and before any
//! other character a backslash is dropped. Each value also keeps the text that it would have if its backslashes were
//! meant literally: the author of `C:\data` did not intend an escape. A line without a value is an error; Java reads an
//! empty value, which is never intended.

use problem::Place;
use problem::secret::is_secret;
use storage::unescaped;

use super::property::{Backslashes, DIRECTORIES, Property, property};
use crate::problems::Problems;

/// Reads all properties. If a name appears twice, a warning is added and the last value counts.
pub fn read(text: &str, source: usize, problems: &mut Problems) -> Vec<Property> {
    let mut list: Vec<Property> = Vec::new();
    let mut at = 0;
    while at < text.len() {
        let start = at;
        at = logical_end(text, start);
        let line = &text[start..at];
        let begin = start + (line.len() - line.trim_start().len());
        let end = start + line.trim_end_matches(['\n', '\r']).len();
        if begin >= end || text[begin..].starts_with(['#', '!']) {
            // A comment ends with its line, even if that ends in a backslash.
            if text[begin..].starts_with(['#', '!']) {
                at = begin + text[begin..].find('\n').map_or(text.len() - begin, |end| end + 1);
            }
            continue;
        }
        let name_end = name_end(text, begin, end);
        let separator = text[name_end..end].trim_start();
        let behind = separator.strip_prefix(['=', ':']);
        let value = behind.unwrap_or(separator).trim_start();
        let value_at = end - value.len();
        let place = Place::at(source, begin..end);
        if behind.is_none() && value.is_empty() {
            let is_in_pem = list.last().is_some_and(|last| last.value.starts_with("-----BEGIN"));
            let fix =
                if is_in_pem { "end each line of a PEM but the last with ` \\`" } else { "the form is `name=value`" };
            problems.error(Some(place), "a property without a value").label(fix);
            continue;
        }
        let value_at = value_at..value_at + value.trim_end().len();
        let written = &text[begin..value_at.end];
        let odd = oddities(&text[begin..value_at.end]);
        if let Some((at, _)) = odd.iter().find(|(_, odd)| *odd == Oddity::Malformed) {
            let place = Place::at(source, begin + at..begin + at + 2);
            let meant = match is_secret(&text[begin..name_end]) {
                true => "write it twice".to_owned(),
                false => spelt(&meant(&written[value_at.start - begin..])),
            };
            let problem = problems.error(Some(place), "`\\u` must be followed by four hexadecimal digits");
            problem.label(format!("if the backslash is meant: {meant}"));
            continue;
        }
        let mut found = property(
            source,
            (clean(&unescaped(&text[begin..name_end])), begin..name_end),
            (clean(&unescaped(value)), value_at.clone()),
        );
        let odd = oddities(&text[value_at.clone()]);
        if !odd.is_empty() {
            let dropped = odd.iter().any(|(_, odd)| *odd == Oddity::Dropped);
            found.backslashes = Some(Backslashes { meant: meant(&text[value_at]), dropped });
        }
        if !DIRECTORIES.contains(&found.name.as_str()) {
            doubt(&found, problems);
        }
        if let Some(known) = list.iter().position(|known| known.name == found.name) {
            let title = format!("property `{}` is given twice", found.name);
            problems.warning(Some(found.name_at.clone()), title).label("this later value is used, as in Kafka");
            list.remove(known);
        }
        list.push(found);
    }
    list
}

/// The end of the logical line that begins at `start`, including joined lines and its line end.
fn logical_end(text: &str, start: usize) -> usize {
    let mut at = start;
    loop {
        let Some(end) = text[at..].find('\n').map(|end| at + end) else { return text.len() };
        let line = text[start..end].trim_end_matches('\r');
        let backslashes = line.len() - line.trim_end_matches('\\').len();
        at = end + 1;
        if backslashes.is_multiple_of(2) {
            return at;
        }
    }
}

/// The end of the name that begins at `begin`: the first `=`, `:` or white space without a backslash.
fn name_end(text: &str, begin: usize, end: usize) -> usize {
    let mut escaped = false;
    for (at, letter) in text[begin..end].char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '=' | ':' | ' ' | '\t' | '\u{c}' => return begin + at,
            _ => {}
        }
    }
    end
}

/// Reports text in a value that other file formats would not regard as part of it.
fn doubt(property: &Property, problems: &mut Problems) {
    let value = property.value.as_str();
    let quoted =
        ['"', '\''].iter().any(|quote| value.len() > 1 && value.starts_with(*quote) && value.ends_with(*quote));
    let title = match value.split_once(" #") {
        _ if quoted => "quotation marks are part of a value in a properties file",
        Some((_, comment)) if !comment.starts_with(char::is_alphanumeric) => {
            "a comment needs a line of its own: this is part of the value"
        }
        _ => return,
    };
    problems.warning(Some(property.value_at.clone()), title).label("Kafka reads the file in the same way");
}

/// What Java does with a backslash that may have been meant literally.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Oddity {
    /// Java reports an error: `\u` has no four digits.
    Malformed,
    /// Java drops the backslash: `\d` becomes `d`.
    Dropped,
    /// Java reads a control character: `\t`.
    Control,
}

/// All such backslashes with their positions.
fn oddities(written: &str) -> Vec<(usize, Oddity)> {
    let mut found = Vec::new();
    let mut letters = written.char_indices();
    while let Some((at, letter)) = letters.next() {
        let Some((_, next)) = (letter == '\\').then(|| letters.next()).flatten() else { continue };
        let digits = written.as_bytes().get(at + 2..at + 6);
        match next {
            'u' if digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit)) => {}
            'u' => found.push((at, Oddity::Malformed)),
            't' | 'n' | 'r' | 'f' => found.push((at, Oddity::Control)),
            // Programs that write such files escape these characters, even where it is not necessary.
            '\\' | ':' | '=' | '#' | '!' | '"' | '\'' => {}
            _ if next.is_whitespace() => {}
            _ => found.push((at, Oddity::Dropped)),
        }
    }
    found
}

/// The value if all these backslashes are meant literally.
fn meant(written: &str) -> String {
    let mut doubled = written.to_owned();
    for (at, _) in oddities(written).into_iter().rev() {
        doubled.insert(at, '\\');
    }
    clean(&unescaped(&doubled))
}

/// How a value with backslashes has to be written in such a file.
pub fn spelt(value: &str) -> String {
    let doubled = value.replace('\\', "\\\\");
    match value.contains(":\\") {
        true => format!("`{doubled}`, or `{}`", value.replace('\\', "/")),
        false => format!("`{doubled}`"),
    }
}

/// Removes white space and invisible characters at both ends.
fn clean(text: &str) -> String {
    let unseen =
        |letter: char| letter.is_whitespace() || matches!(letter, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
    text.trim_matches(unseen).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        let mut problems = Problems::default();
        let list = read(text, 0, &mut problems);
        assert!(!problems.has_errors(), "{problems:?}");
        list.into_iter().map(|it| (it.name, it.value)).collect()
    }

    #[test]
    fn every_form_of_a_line_is_read_as_java_reads_it() {
        let text = "# comment \\\na=1\n  b : two words \n! c=3\nd\te\n\nlist=x,\\\n   y,\\\n   z\nkey\\ with\\:signs=\\u00fc\\t!\nempty=\r\nlast=1";
        let expected = [
            ("a", "1"),
            ("b", "two words"),
            ("d", "e"),
            ("list", "x,y,z"),
            ("key with:signs", "ü\t!"),
            ("empty", ""),
            ("last", "1"),
        ];
        let expected: Vec<_> = expected.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        assert_eq!(pairs(text), expected);
    }

    #[test]
    fn places_are_those_of_the_name_and_the_value() {
        let text = "\n  log.dirs = data\n";
        let list = read(text, 0, &mut Problems::default());
        assert_eq!(&text[list[0].name_at.span.clone().expect("bytes")], "log.dirs");
        assert_eq!(&text[list[0].value_at.span.clone().expect("bytes")], "data");
    }

    #[test]
    fn the_last_of_two_values_counts() {
        assert_eq!(pairs("a=1\nb=2\na=3\n"), [("b".to_owned(), "2".to_owned()), ("a".to_owned(), "3".to_owned())]);
    }

    #[test]
    fn backslashes_that_java_drops_are_remembered() {
        let of = |value: &str| read(&format!("log.dirs={value}"), 0, &mut Problems::default()).remove(0);
        for written in [r"C:\\kafka\\temp", r"C\:/kafka", r#"a\ \"b\""#] {
            assert_eq!(of(written).backslashes, None, "{written}");
        }
        for (written, java, dropped) in
            [(r"C:\kafka\data", "C:kafkadata", true), (r"C:\temp\new", "C:\temp\new", false)]
        {
            let found = of(written);
            let backslashes = Backslashes { meant: written.to_owned(), dropped };
            assert_eq!((found.value.as_str(), found.backslashes), (java, Some(backslashes)));
        }
        let mut problems = Problems::default();
        assert_eq!(read("a=1\nlog.dirs=C:\\users\\kafka\n", 0, &mut problems).len(), 1);
        let problem = &problems.list[0];
        assert_eq!(problem.place, Some(Place::at(0, 15..17)));
        let label = r"if the backslash is meant: `C:\\users\\kafka`, or `C:/users/kafka`";
        assert_eq!(problem.label.as_deref(), Some(label));
    }

    #[test]
    fn white_space_around_names_and_values_is_removed() {
        let expected = [("a", "1"), ("b", "2")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(pairs("\u{a0}a\u{a0}=\u{a0}1\u{200b}\n\tb\t:\t2 \n"), expected);
    }
}
