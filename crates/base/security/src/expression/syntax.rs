//! Translates a pattern of Java into one of the crate `fancy-regex`.
//!
//! The same text would often match more there: in Java `\w`, `\d`, `\s` and `(?i)` know only ASCII unless a flag says
//! otherwise. So each letter and each class is spelt out.

use std::fmt::Write as _;
use std::ops::RangeInclusive;

use super::error::PatternError;

const LINE_ENDS: &str = r"\n\r\x{85}\x{2028}\x{2029}";
const CLASS_DEPTH_MAX: usize = 32;

/// The classes of POSIX, which are ASCII in Java.
const POSIX: [&str; 13] = [
    "ASCII", "Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space", "Upper",
    "XDigit",
];

#[derive(Clone, Copy, Default)]
struct Flags {
    /// `i`
    ignores_case: bool,
    /// `u`
    unicode_case: bool,
    /// `U`
    unicode_classes: bool,
    /// `s`
    dot_takes_all: bool,
    /// `x`
    has_comments: bool,
}

/// What matches one letter.
enum Atom {
    Letter(char),
    /// In the translated syntax.
    Class(String),
}

struct Translation<'a> {
    rest: &'a str,
    out: String,
    flags: Flags,
    /// The flags before each open group.
    outer_flags: Vec<Flags>,
}

pub fn translate(pattern: &str) -> Result<String, PatternError> {
    let pattern = without_quotations(pattern);
    let mut translation =
        Translation { rest: &pattern, out: String::new(), flags: Flags::default(), outer_flags: Vec::new() };
    while let Some(sign) = translation.next_sign() {
        translation.add(sign)?;
    }
    if !translation.outer_flags.is_empty() {
        return Err(PatternError::UnclosedGroup);
    }
    Ok(translation.out)
}

/// Replaces `\Q…\E` by its letters.
fn without_quotations(mut rest: &str) -> String {
    let mut pattern = String::new();
    while let Some((before, behind)) = rest.split_once('\\') {
        pattern.push_str(before);
        let mut letters = behind.chars();
        match letters.next() {
            Some('Q') => {
                let (quoted, behind) = letters.as_str().split_once(r"\E").unwrap_or((letters.as_str(), ""));
                pattern.extend(quoted.chars().map(spelt));
                rest = behind;
            }
            escaped => {
                pattern.push('\\');
                pattern.extend(escaped);
                rest = letters.as_str();
            }
        }
    }
    pattern + rest
}

/// A letter as both syntaxes read it anywhere.
fn spelt(letter: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(letter))
}

impl<'a> Translation<'a> {
    fn next_letter(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    /// The next letter that is no blank or comment of the flag `x`.
    fn next_sign(&mut self) -> Option<char> {
        loop {
            match self.next_letter()? {
                '#' if self.flags.has_comments => self.rest = self.rest.split_once('\n').map_or("", |it| it.1),
                ' ' | '\t'..='\r' if self.flags.has_comments => {}
                sign => return Some(sign),
            }
        }
    }

    fn take(&mut self, start: &str) -> bool {
        let Some(behind) = self.rest.strip_prefix(start) else { return false };
        self.rest = behind;
        true
    }

    fn until(&mut self, end: char) -> Result<&'a str, PatternError> {
        let (before, behind) = self.rest.split_once(end).ok_or(PatternError::Unterminated { end })?;
        self.rest = behind;
        Ok(before)
    }

    /// Translates what begins with this sign, outside of a class.
    fn add(&mut self, sign: char) -> Result<(), PatternError> {
        match sign {
            '|' | '*' | '+' | '?' | '^' => self.out.push(sign),
            '$' => self.add_end(),
            '.' if self.flags.dot_takes_all => self.out.push_str("(?s:.)"),
            '.' => self.out += &format!("[^{LINE_ENDS}]"),
            '{' => {
                let counts = self.until('}')?;
                let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
                if least.parse::<u32>().is_err() || !most.bytes().all(|it| it.is_ascii_digit()) {
                    return Err(PatternError::NoRepetition);
                }
                self.out += &format!("{{{counts}}}");
            }
            '(' => self.open_group()?,
            ')' => {
                self.flags = self.outer_flags.pop().ok_or(PatternError::UnopenedGroup)?;
                self.out.push(')');
            }
            '[' => {
                let class = self.class(0)?;
                self.add_atom(Atom::Class(class));
            }
            '\\' => self.add_escape()?,
            letter => self.add_atom(Atom::Letter(letter)),
        }
        Ok(())
    }

    /// The end of the text, also before its last line end.
    fn add_end(&mut self) {
        self.out += &format!(r"(?=(?:\r\n|[{LINE_ENDS}])?\z)");
    }

    fn add_atom(&mut self, atom: Atom) {
        let class = match atom {
            Atom::Letter(letter) => format!("[{}]", self.range(letter..=letter)),
            Atom::Class(class) => class,
        };
        if self.flags.ignores_case && self.flags.unicode_case {
            self.out += &format!("(?i:{class})");
        } else {
            self.out += &class;
        }
    }

    fn add_escape(&mut self) -> Result<(), PatternError> {
        let case = if self.flags.ignores_case { "i" } else { "" };
        match self.next_letter() {
            Some(place @ ('A' | 'z' | 'b' | 'B')) => self.out.extend(['\\', place]),
            Some('Z') => self.add_end(),
            Some('R') => self.out += &format!(r"(?:\r\n|[\x0b\x0c{LINE_ENDS}])"),
            Some(group @ '1'..='9') => self.out += &format!(r"(?{case}:\{group})"),
            Some('k') if self.take("<") => {
                let name = self.until('>')?;
                self.out += &format!(r"(?{case}:\k<{name}>)");
            }
            other => {
                let atom = self.escaped(other)?;
                self.add_atom(atom);
            }
        }
        Ok(())
    }

    fn open_group(&mut self) -> Result<(), PatternError> {
        let before = self.flags;
        if !self.take("?") {
            self.out.push('(');
        } else if let Some(kind) = [":", "=", "!", ">", "<=", "<!"].into_iter().find(|kind| self.take(kind)) {
            self.out += &format!("(?{kind}");
        } else if self.take("<") {
            let name = self.until('>')?;
            self.out += &format!("(?<{name}>");
        } else if self.read_flags()? == ':' {
            self.out.push_str("(?:");
        } else {
            // The flags hold for the rest of the group around them.
            return Ok(());
        }
        self.outer_flags.push(before);
        Ok(())
    }

    /// Returns the sign that ends them.
    fn read_flags(&mut self) -> Result<char, PatternError> {
        let mut is_on = true;
        loop {
            match self.next_letter().ok_or(PatternError::UnclosedGroup)? {
                end @ (':' | ')') => return Ok(end),
                '-' => is_on = false,
                'i' => self.flags.ignores_case = is_on,
                'u' => self.flags.unicode_case = is_on,
                's' => self.flags.dot_takes_all = is_on,
                'x' => self.flags.has_comments = is_on,
                'U' => {
                    self.flags.unicode_classes = is_on;
                    self.flags.unicode_case = is_on;
                }
                flag => return Err(PatternError::UnsupportedFlag { flag }),
            }
        }
    }

    /// The class whose `[` has been read.
    fn class(&mut self, depth: usize) -> Result<String, PatternError> {
        if depth > CLASS_DEPTH_MAX {
            return Err(PatternError::NestedTooDeeply);
        }
        let negation = if self.take("^") { "^" } else { "" };
        let mut items = String::new();
        loop {
            let atom = match self.next_sign().ok_or(PatternError::UnclosedClass)? {
                ']' if !items.is_empty() => return Ok(format!("[{negation}{items}]")),
                '[' => Atom::Class(self.class(depth + 1)?),
                '&' if self.take("&") => Atom::Class("&&".to_owned()),
                sign => self.in_class(sign)?,
            };
            match atom {
                Atom::Class(class) => items += &class,
                Atom::Letter(first)
                    if !self.rest.starts_with("-]") && !self.rest.starts_with("-[") && self.take("-") =>
                {
                    let sign = self.next_sign().ok_or(PatternError::UnclosedClass)?;
                    match self.in_class(sign)? {
                        Atom::Letter(last) if first <= last => items += &self.range(first..=last),
                        _ => return Err(PatternError::WrongRange),
                    }
                }
                Atom::Letter(letter) => items += &self.range(letter..=letter),
            }
        }
    }

    fn in_class(&mut self, sign: char) -> Result<Atom, PatternError> {
        if sign != '\\' {
            return Ok(Atom::Letter(sign));
        }
        let escaped = self.next_letter();
        self.escaped(escaped)
    }

    /// The items of a class for these letters.
    fn range(&self, letters: RangeInclusive<char>) -> String {
        let mut items = format!("{}-{}", spelt(*letters.start()), spelt(*letters.end()));
        if self.flags.ignores_case {
            for (small, capital) in ('a'..='z').zip('A'..='Z') {
                if letters.contains(&small) || letters.contains(&capital) {
                    write!(items, "{small}{capital}").expect("a string takes any text");
                }
            }
        }
        items
    }

    /// What a backslash and this sign stand for.
    fn escaped(&mut self, sign: Option<char>) -> Result<Atom, PatternError> {
        let sign = sign.ok_or(PatternError::TrailingBackslash)?;
        let items = match sign {
            'd' | 'D' | 's' | 'S' | 'w' | 'W' if self.flags.unicode_classes => {
                format!(r"\{}", sign.to_ascii_lowercase())
            }
            'd' | 'D' => "0-9".to_owned(),
            's' | 'S' => r"\x20\t-\r".to_owned(),
            'w' | 'W' => "0-9A-Za-z_".to_owned(),
            'h' | 'H' => r"\t\x{180e}\p{Zs}".to_owned(),
            'v' | 'V' => format!(r"\x0b\x0c{LINE_ENDS}"),
            'p' | 'P' => self.property()?,
            _ => {
                return self.escaped_letter(sign).map(Atom::Letter).ok_or(PatternError::WrongEscape { sign });
            }
        };
        let negation = if sign.is_ascii_uppercase() { "^" } else { "" };
        Ok(Atom::Class(format!("[{negation}{items}]")))
    }

    fn escaped_letter(&mut self, sign: char) -> Option<char> {
        match sign {
            'a' => Some('\x07'),
            'e' => Some('\x1b'),
            'f' => Some('\x0c'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'c' => char::from_u32(u32::from(self.next_letter()?) ^ 64),
            'u' => self.code(4, 16),
            'x' if self.take("{") => char::from_u32(u32::from_str_radix(self.until('}').ok()?, 16).ok()?),
            'x' => self.code(2, 16),
            '0' => {
                let most = if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
                self.code(self.rest.chars().take(most).take_while(|it| it.is_digit(8)).count(), 8)
            }
            _ if sign.is_ascii_alphanumeric() => None,
            _ => Some(sign),
        }
    }

    /// The letter whose code the next digits are.
    fn code(&mut self, digits: usize, radix: u32) -> Option<char> {
        let (code, behind) = self.rest.split_at_checked(digits)?;
        self.rest = behind;
        char::from_u32(u32::from_str_radix(code, radix).ok()?)
    }

    /// The items of a class for what follows `\p`.
    fn property(&mut self) -> Result<String, PatternError> {
        let name = if self.take("{") { self.until('}')?.to_owned() } else { self.next_letter().into_iter().collect() };
        let is_posix = POSIX.contains(&&*name);
        if name.starts_with("java") || name.starts_with("In") || is_posix && self.flags.unicode_classes {
            return Err(PatternError::UnsupportedProperty { name });
        }
        Ok(match &*name {
            "Lower" | "Upper" if self.flags.ignores_case => "A-Za-z".to_owned(),
            _ if is_posix => format!("[:{}:]", name.to_lowercase()),
            _ => format!(r"\p{{{}}}", name.strip_prefix("Is").unwrap_or(&name)),
        })
    }
}
