//! Decodes the bytes of a file as text.
//!
//! [`decode_text`] accepts UTF-8, and UTF-16 with a byte-order mark. A malformed byte, such as a Latin-1 letter,
//! becomes U+FFFD. That is harmless in a comment, but it would change a path or a password, so the caller must check
//! each value with [`Decoded::is_malformed`]. [`look_alike`] finds a character that only looks like the one that a file
//! needs.

use std::char::REPLACEMENT_CHARACTER;

use encoding_rs::UTF_8;

/// The title of the error for a malformed value, and its advice.
pub const NOT_UTF8: &str = "this text is not valid UTF-8";
pub const SAVE_AS_UTF8: &str = "save the file as UTF-8";

/// The text of a file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Decoded {
    /// The text. Its lines end with `\n` or `\r\n`.
    pub text: String,
    /// Whether any bytes were replaced by U+FFFD. A valid file may contain that character too.
    pub has_malformed_bytes: bool,
}

impl Decoded {
    /// Whether a value that was parsed from the text contains a malformed byte.
    pub fn is_malformed(&self, value: &str) -> bool {
        self.has_malformed_bytes && value.contains(REPLACEMENT_CHARACTER)
    }

    /// Returns the text of a file that has no comments, so that every malformed byte is an error.
    pub fn into_valid_text(self) -> Result<String, DecodeError> {
        match self.text.split_once(REPLACEMENT_CHARACTER) {
            Some((before, _)) if self.has_malformed_bytes => {
                let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
                Err(DecodeError::NotUtf8 { line: before.matches('\n').count() + 1, column })
            }
            _ => Ok(self.text),
        }
    }
}

/// Why bytes are not text.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("all its {bytes} bytes are 0, which can happen after a power failure or on a full disk")]
    Zeros { bytes: usize },
    #[error("this is not a text file in UTF-8: line {line} has the control character {code}")]
    ControlCharacter { line: usize, code: u8 },
    #[error("this is not a text file: it has a UTF-16 byte order mark but is not valid UTF-16")]
    BrokenUtf16,
    #[error("line {line}, column {column} is not valid UTF-8; {SAVE_AS_UTF8}")]
    NotUtf8 { line: usize, column: usize },
}

/// Reads the bytes of a file as text.
pub fn decode_text(bytes: &[u8]) -> Result<Decoded, DecodeError> {
    if !bytes.is_empty() && bytes.iter().all(|byte| *byte == 0) {
        return Err(DecodeError::Zeros { bytes: bytes.len() });
    }

    let (text, encoding, has_malformed_bytes) = UTF_8.decode(bytes);
    // Almost any bytes are valid UTF-16, but a user's file has at least some ASCII characters.
    let has_no_ascii = || !text.is_empty() && !text.contains(|letter: char| letter.is_ascii());
    if encoding != UTF_8 && (has_malformed_bytes || has_no_ascii()) {
        return Err(DecodeError::BrokenUtf16);
    }

    let text = normalize_lines(&text);
    let is_control = |letter: char| letter < ' ' && !matches!(letter, '\t' | '\n' | '\r' | '\u{c}');
    if let Some(at) = text.find(is_control) {
        let line = text[..at].matches('\n').count() + 1;
        return Err(DecodeError::ControlCharacter { line, code: text.as_bytes()[at] });
    }
    Ok(Decoded { text, has_malformed_bytes })
}

/// Turns a lone carriage return into a line feed, because it ends a line in Java's properties. Also removes the
/// byte-order marks that concatenated files have at the start of a line.
fn normalize_lines(text: &str) -> String {
    let parts = Vec::from_iter(text.split("\r\n").map(|part| part.replace('\r', "\n")));
    parts.join("\r\n").replace("\n\u{feff}", "\n")
}

/// Describes the first character that looks like a plain one, or like nothing, but is another character.
pub fn look_alike(text: &str) -> Option<String> {
    text.chars().find_map(|letter| {
        let looks = match letter {
            '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' => {
                "looks like a space but is a different character"
            }
            '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => "cannot be seen",
            '‘' | '’' | '‚' | '′' => "is a typographic quotation mark, not '",
            '“' | '”' | '„' | '″' | '«' | '»' => "is a typographic quotation mark, not \"",
            '\u{2010}'..='\u{2015}' | '\u{2212}' => "looks like - but is a different character",
            '\u{ff01}'..='\u{ff5e}' => "is the full-width form of an ASCII character",
            _ => return None,
        };
        let code = format!("U+{:04X}", u32::from(letter));
        let is_blank = letter.is_whitespace() || looks == "cannot be seen";
        Some(if is_blank { format!("{code} {looks}") } else { format!("`{letter}` ({code}) {looks}") })
    })
}

/// The title of a syntax error at this byte of a TOML file, and a note. If the character there is not what it looks
/// like, that is the error, whatever the parser has made of it.
pub fn toml_error(text: &str, at: usize, message: &str) -> (String, Option<String>) {
    let letter = text.get(at..).and_then(|rest| rest.chars().next());
    match letter.and_then(|letter| look_alike(&letter.to_string())) {
        Some(cause) => (format!("not TOML: {cause}"), Some("delete it, and type the plain character".to_owned())),
        None => (format!("not TOML: {message}"), toml_hint(text, at)),
    }
}

/// Says why the line of a TOML file around this byte may not be what it looks like.
pub(crate) fn toml_hint(text: &str, at: usize) -> Option<String> {
    let at = text.floor_char_boundary(at);
    let start = text[..at].rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].lines().next().unwrap_or_default();
    let backslash = || line.contains('\\').then(|| "use single quotes to keep a backslash: 'C:\\data'".to_owned());
    look_alike(line.split('#').next().unwrap_or_default()).or_else(backslash)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: &str = "# Größe\nname=a\nlast=b\n";

    fn text(bytes: &[u8]) -> String {
        decode_text(bytes).expect("text").text
    }

    fn wide(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn a_look_alike_is_the_error_where_the_parser_stopped_and_a_note_elsewhere() {
        let cause = "U+00A0 looks like a space but is a different character";
        assert_eq!(toml_error("a =\u{a0}1", 3, "missing opening quote").0, format!("not TOML: {cause}"));
        assert_eq!(toml_error("a =\u{a0}1", 0, "twice"), ("not TOML: twice".to_owned(), Some(cause.to_owned())));
    }

    #[test]
    fn the_encoding_of_a_file_does_not_matter() {
        let marked = format!("\u{feff}{PLAIN}");
        for (how, bytes) in [
            ("UTF-8", PLAIN.as_bytes().to_vec()),
            ("a byte-order mark", marked.as_bytes().to_vec()),
            ("UTF-16, little end first", wide(&marked, u16::to_le_bytes)),
            ("UTF-16, big end first", wide(&marked, u16::to_be_bytes)),
            ("lone carriage returns", PLAIN.replace('\n', "\r").into_bytes()),
        ] {
            assert_eq!(text(&bytes), PLAIN, "{how}");
        }
        assert_eq!(text(PLAIN.replace('\n', "\r\n").as_bytes()), PLAIN.replace('\n', "\r\n"));
        assert_eq!(text(format!("a=1\n{marked}").as_bytes()), format!("a=1\n{PLAIN}"));
    }

    #[test]
    fn only_the_value_with_a_latin1_byte_is_malformed() {
        let decoded = decode_text(b"a=\xc3\xbc\nb=\xfc\n").expect("text");
        assert_eq!(Vec::from_iter(decoded.text.lines().map(|line| decoded.is_malformed(line))), [false, true]);
        assert_eq!(decoded.into_valid_text(), Err(DecodeError::NotUtf8 { line: 2, column: 3 }));
    }

    #[test]
    fn a_valid_file_may_contain_the_replacement_character() {
        let decoded = decode_text("a=\u{fffd}".as_bytes()).expect("text");
        assert!(!decoded.is_malformed(&decoded.text));
        assert_eq!(decoded.into_valid_text().as_deref(), Ok("a=\u{fffd}"));
    }

    #[test]
    fn what_is_no_text_is_told_as_such() {
        for (bytes, why) in [
            (&[0; 64][..], "all its 64 bytes are 0"),
            (b"\x7fELF\x02\x01\x01\x00", "line 1 has the control character 2"),
            (b"name=a\nb=\x00\x00\x00", "line 2 has the control character 0"),
            (b"a=1\r\n\x1a", "line 2 has the control character 26"),
            (b"a\0=\x001\0", "not a text file in UTF-8"),
            (b"\xff\xfea", "not valid UTF-16"),
            (b"\xff\xfe\x00\x01binary", "not valid UTF-16"),
        ] {
            let reported = decode_text(bytes).expect_err(why).to_string();
            assert!(reported.contains(why), "{reported}");
        }
    }

    #[test]
    fn characters_that_only_look_plain_are_named() {
        assert_eq!(look_alike("name = \"a\""), None);
        let reported = look_alike("name = “a”").expect("a quotation mark");
        assert_eq!(reported, "`“` (U+201C) is a typographic quotation mark, not \"");
        assert_eq!(look_alike("log.dirs\u{200b}").as_deref(), Some("U+200B cannot be seen"));
        assert_eq!(toml_hint("# “\na = 1\n", 6), None);
        assert_eq!(toml_hint("a = “x”\nb = 1", 5).as_deref(), Some(&*reported));
        assert!(toml_hint("a = 1\nb = \"C:\\d\"", 12).is_some_and(|hint| hint.contains("single quotes")));
    }
}
