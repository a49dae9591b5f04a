//! Decodes the bytes of a file as text, whichever program saved it.
//!
//! [`decode_text`] accepts UTF-8 and UTF-16, with or without a byte-order mark. A line that is neither is read as
//! Latin-1, as Java reads `.properties`, with the letters of Windows-1252 where Latin-1 has none; [`Decoded::guessed`]
//! tells which lines these are. A lone carriage return ends a line, and a Ctrl-Z after the last line is not part of the
//! text. [`look_alike`] finds a character that only looks like the one that a file needs.

use std::ops::Range;

/// The characters of Windows-1252 in place of the control characters from 0x80 on.
const WINDOWS: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// A decoded text, and which parts of it were guessed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Decoded {
    /// The text. Its lines end with `\n` or `\r\n`.
    pub text: String,
    /// The lines that were not UTF-8 and were read as Latin-1.
    pub guessed: Vec<Range<usize>>,
}

impl Decoded {
    /// Whether letters in this part of the text were guessed.
    pub fn is_guess(&self, part: &Range<usize>) -> bool {
        let letters = self.text.get(part.clone()).is_some_and(|text| !text.is_ascii());
        letters && self.guessed.iter().any(|line| line.start < part.end && part.start < line.end)
    }
}

/// Why bytes are not text.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("all its {bytes} bytes are 0, which can happen after a power failure or on a full disk")]
    Zeros { bytes: usize },
    #[error("this is not a text file: line {line} has the control character {code}")]
    ControlCharacter { line: usize, code: u8 },
    #[error("this is not a text file: it has a UTF-16 byte order mark but is not valid UTF-16")]
    BrokenUtf16,
}

/// Reads the bytes of a file as text.
pub fn decode_text(bytes: &[u8]) -> Result<Decoded, DecodeError> {
    if !bytes.is_empty() && bytes.iter().all(|byte| *byte == 0) {
        return Err(DecodeError::Zeros { bytes: bytes.len() });
    }
    let wide = match bytes {
        [0xff, 0xfe, rest @ ..] => Some(utf16(rest, u16::from_le_bytes)?),
        [0xfe, 0xff, rest @ ..] => Some(utf16(rest, u16::from_be_bytes)?),
        // Without a byte-order mark, every second byte of plain letters is 0.
        [1..=255, 0, 1..=255, 0, ..] => Some(utf16(bytes, u16::from_le_bytes)?),
        [0, 1..=255, 0, 1..=255, ..] => Some(utf16(bytes, u16::from_be_bytes)?),
        _ => None,
    };
    let mut decoded = lines(wide.as_deref().map_or(bytes, str::as_bytes));
    while let Some(rest) = decoded.text.trim_end().strip_suffix('\u{1a}') {
        decoded.text.truncate(rest.len());
    }
    let is_odd = |letter: char| letter < ' ' && !matches!(letter, '\t' | '\n' | '\r' | '\u{c}');
    match decoded.text.find(is_odd) {
        Some(at) => {
            let line = decoded.text[..at].matches('\n').count() + 1;
            let code = decoded.text.as_bytes()[at];
            Err(DecodeError::ControlCharacter { line, code })
        }
        None => Ok(decoded),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text = char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect::<Result<String, _>>();
    // A file of this kind contains plain letters, at least in its names.
    let is_text =
        |text: &String| rest.is_empty() && (text.is_empty() || text.contains(|letter: char| letter.is_ascii()));
    text.ok().filter(is_text).ok_or(DecodeError::BrokenUtf16)
}

/// Decodes line by line, so that a letter of another encoding in one line does not affect the other lines.
fn lines(bytes: &[u8]) -> Decoded {
    let mut decoded = Decoded { text: String::with_capacity(bytes.len()), guessed: Vec::new() };
    let mut lines = bytes.split_inclusive(|byte| matches!(byte, b'\n' | b'\r')).peekable();
    while let Some(line) = lines.next() {
        // Files that were concatenated have a byte-order mark where each of them began.
        let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
        let text = &mut decoded.text;
        match std::str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) => {
                let start = text.len();
                for piece in line.utf8_chunks() {
                    text.push_str(piece.valid());
                    text.extend(piece.invalid().iter().map(|byte| latin1(*byte)));
                }
                decoded.guessed.push(start..text.len());
            }
        }
        if line.ends_with(b"\r") && lines.peek() != Some(&&b"\n"[..]) {
            text.pop();
            text.push('\n');
        }
    }
    decoded
}

fn latin1(byte: u8) -> char {
    match byte {
        0x80..=0x9f => WINDOWS.chars().nth(usize::from(byte - 0x80)).unwrap_or(char::from(byte)),
        _ => char::from(byte),
    }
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
pub fn toml_hint(text: &str, at: usize) -> Option<String> {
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
        let latin: Vec<u8> = PLAIN.chars().map(|letter| letter as u8).collect();
        let marked = format!("\u{feff}{PLAIN}");
        for (how, bytes) in [
            ("UTF-8", PLAIN.as_bytes().to_vec()),
            ("a byte-order mark", marked.as_bytes().to_vec()),
            ("UTF-16, little end first", wide(&marked, u16::to_le_bytes)),
            ("UTF-16, big end first", wide(&marked, u16::to_be_bytes)),
            ("UTF-16 without a mark", wide(PLAIN, u16::to_le_bytes)),
            ("the same, big end first", wide(PLAIN, u16::to_be_bytes)),
            ("Latin-1", latin),
            ("lone carriage returns", PLAIN.replace('\n', "\r").into_bytes()),
        ] {
            assert_eq!(text(&bytes), PLAIN, "{how}");
        }
        assert_eq!(text(PLAIN.replace('\n', "\r\n").as_bytes()), PLAIN.replace('\n', "\r\n"));
        assert_eq!(text(b"a=1\x1a"), "a=1");
        assert_eq!(text(b"a=1\r\n\x1a\r\n"), "a=1\r\n");
        assert_eq!(text(format!("a=1\n{marked}").as_bytes()), format!("a=1\n{PLAIN}"));
    }

    #[test]
    fn a_latin1_line_does_not_affect_the_others() {
        assert_eq!(text(b"Gr\xf6\xc3\x9fe"), "Größe", "one stray byte leaves the letters beside it alone");
        let decoded =
            decode_text("a=ü\nb=".as_bytes().iter().copied().chain(*b"\xfc\x80\n").collect::<Vec<_>>().as_slice());
        let decoded = decoded.expect("text");
        assert_eq!(decoded.text, "a=ü\nb=ü€\n");
        let at = |name: &str| decoded.text.find(name).map(|at| at..at + 4).expect(name);
        assert_eq!((decoded.is_guess(&at("a=")), decoded.is_guess(&at("b="))), (false, true));
    }

    #[test]
    fn what_is_no_text_is_told_as_such() {
        for (bytes, why) in [
            (&[0; 64][..], "all its 64 bytes are 0"),
            (b"\x7fELF\x02\x01\x01\x00", "line 1 has the control character 2"),
            (b"name=a\nb=\x00\x00\x00", "line 2 has the control character 0"),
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
