//! JAAS: `CLASS required key=value …;` as a property, and sections of such entries in a file.
//!
//! An error names a position and never quotes the text, which has passwords.

use std::fmt;

use collections::SortedMap;

use crate::properties::Secret;

/// One entry.
#[derive(Clone, Debug)]
pub struct Module {
    pub class: String,
    pub options: SortedMap<String, Secret>,
}

/// What is wrong with a text of JAAS, and where.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ParseError {
    pub position: Position,
    pub kind: ErrorKind,
}

/// A place in a text. Both numbers begin at 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    pub line: usize,
    pub column: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ErrorKind {
    /// Something else stands where this part of the syntax should.
    Expected(&'static str),
    /// No `=` follows the name of an option.
    NoEqualsSign,
    RepeatedSection,
    UnfilledPlaceholder,
}

/// The end of the message for a placeholder without a value.
pub const UNFILLED: &str = "has a placeholder `${NAME}`, but KAFKA_OPTS has no matching `-DNAME=VALUE`";

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = self.position;
        match self.kind {
            ErrorKind::Expected(what) => write!(f, "{what} is expected {at}"),
            ErrorKind::NoEqualsSign => write!(f, "`=` is expected {at}, or `;` before that word"),
            ErrorKind::RepeatedSection => write!(f, "the section {at} has the same name as an earlier section"),
            ErrorKind::UnfilledPlaceholder => write!(f, "the value {at} {UNFILLED}"),
        }
    }
}

impl std::error::Error for ParseError {}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "in line {}, column {} of the JAAS text", self.line, self.column)
    }
}

/// Gives the value of a system property of Java.
pub type SystemProperties<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Reads the value of `sasl.jaas.config`.
pub fn module(text: &str) -> Result<Module, ParseError> {
    let mut parser = Parser { text, rest: text, system: None };
    let module = parser.module()?;
    if parser.is_at_end() { Ok(module) } else { Err(parser.expected("nothing more")) }
}

/// Reads the sections of a file. As in Java, `${NAME}` in a value is a system property.
pub fn sections(text: &str, system: SystemProperties<'_>) -> Result<SortedMap<String, Vec<Module>>, ParseError> {
    let mut parser = Parser { text, rest: text, system: Some(system) };
    let mut all = SortedMap::new();
    while !parser.is_at_end() {
        let at_name = parser.clone();
        let name = parser.word("the name of a section")?;
        if all.contains_key(&name) {
            return Err(at_name.error(ErrorKind::RepeatedSection));
        }
        let mut modules = Vec::new();
        if !parser.take('{') {
            return Err(parser.expected("`{`"));
        }
        while !parser.take('}') {
            modules.push(parser.module()?);
        }
        parser.take(';');
        all.insert(name, modules);
    }
    Ok(all)
}

/// Replaces each `${NAME}` as Java does. `None` if one has no value, or if nothing is left.
pub fn expanded(text: &str, system: SystemProperties<'_>) -> Option<String> {
    let mut value = String::new();
    let mut rest = text;
    while let Some((before, behind)) = rest.split_once("${") {
        // Java leaves `${{…}}` as it is, and so a placeholder without an end.
        let is_double = behind.starts_with('{');
        let Some((name, behind)) = behind.split_once(if is_double { "}}" } else { "}" }) else { break };
        value += before;
        match name {
            _ if is_double => value += &format!("${{{name}}}}}"),
            "/" => value.push(std::path::MAIN_SEPARATOR),
            _ => value += &system(name)?,
        }
        rest = behind;
    }
    value += rest;
    if value.is_empty() && !text.is_empty() { None } else { Some(value) }
}

#[derive(Clone)]
struct Parser<'a> {
    text: &'a str,
    rest: &'a str,
    /// `None` for a property, in which Kafka replaces no system property.
    system: Option<SystemProperties<'a>>,
}

impl Parser<'_> {
    fn module(&mut self) -> Result<Module, ParseError> {
        let class = self.word("the class of a login module")?;
        self.skip();
        let at_flag = self.clone();
        if !["required", "requisite", "sufficient", "optional"].contains(&&*self.word("`required`")?.to_lowercase()) {
            return Err(at_flag.expected("`required`"));
        }
        let mut options = SortedMap::new();
        while !self.take(';') {
            let name = self.word("an option or `;`")?;
            if !self.take('=') {
                return Err(self.error(ErrorKind::NoEqualsSign));
            }
            options.insert(name, Secret::new(self.value()?));
        }
        Ok(Module { class, options })
    }

    fn value(&mut self) -> Result<String, ParseError> {
        self.skip();
        let at_value = self.clone();
        let value = self.word("a value in straight quotation marks")?;
        let Some(system) = self.system else { return Ok(value) };
        expanded(&value, system).ok_or_else(|| at_value.error(ErrorKind::UnfilledPlaceholder))
    }

    /// Skips blanks and comments.
    fn skip(&mut self) {
        loop {
            self.rest = self.rest.trim_start();
            let end = match self.rest.as_bytes() {
                [b'/', b'/', ..] => "\n",
                [b'/', b'*', ..] => "*/",
                _ => return,
            };
            self.rest = self.rest[2..].split_once(end).map_or("", |(_, behind)| behind);
        }
    }

    fn is_at_end(&mut self) -> bool {
        self.skip();
        self.rest.is_empty()
    }

    fn take(&mut self, sign: char) -> bool {
        self.skip();
        let Some(behind) = self.rest.strip_prefix(sign) else { return false };
        self.rest = behind;
        true
    }

    fn word(&mut self, what: &'static str) -> Result<String, ParseError> {
        if let Some(quote) = ['"', '\''].into_iter().find(|quote| self.take(*quote)) {
            return self.quoted(quote);
        }
        let behind = self.rest.trim_start_matches(|it: char| it.is_alphanumeric() || "._-$*@".contains(it));
        let word = &self.rest[..self.rest.len() - behind.len()];
        self.rest = behind;
        if word.is_empty() { Err(self.expected(what)) } else { Ok(word.to_owned()) }
    }

    fn quoted(&mut self, quote: char) -> Result<String, ParseError> {
        const ESCAPES: [(char, char); 7] =
            [('a', '\x07'), ('b', '\x08'), ('f', '\x0c'), ('n', '\n'), ('r', '\r'), ('t', '\t'), ('v', '\x0b')];
        let mut word = String::new();
        let mut letters = self.rest.chars();
        loop {
            match letters.next() {
                None | Some('\n' | '\r') => return Err(self.expected("a text with a closing quotation mark")),
                Some(letter) if letter == quote => break,
                Some('\\') => {
                    let behind = letters.as_str();
                    let digits = behind.bytes().take(3).take_while(|it| (b'0'..b'8').contains(it)).count();
                    let octal = |len: usize| Some((len, u8::from_str_radix(&behind[..len], 8).ok()?));
                    if let Some((len, code)) = (1..=digits).rev().find_map(octal) {
                        word.push(code.into());
                        letters = behind[len..].chars();
                    } else if let Some(letter) = letters.next() {
                        word.push(ESCAPES.iter().find(|it| it.0 == letter).map_or(letter, |it| it.1));
                    }
                }
                Some(letter) => word.push(letter),
            }
        }
        self.rest = letters.as_str();
        Ok(word)
    }

    fn expected(&self, what: &'static str) -> ParseError {
        self.error(ErrorKind::Expected(what))
    }

    fn error(&self, kind: ErrorKind) -> ParseError {
        let before = &self.text[..self.text.len() - self.rest.len()];
        let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
        ParseError { position: Position { line: before.split('\n').count(), column }, kind }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_may_be_words_or_quoted_with_escapes() {
        let read =
            module("a.B REQUIRED /* c */ a=b-1 // d\n \"user_x y\" = 'p\"; //' c=\"\\\"\\\\\\101\\t\";").unwrap();
        let options: Vec<_> = read.options.iter().map(|(name, value)| (&**name, value.expose())).collect();
        assert_eq!(options, [("a", "b-1"), ("c", "\"\\A\t"), ("user_x y", "p\"; //")]);
        let file =
            sections("KafkaServer { A required; B optional x=y; };\r\nin.KafkaServer { C required; };", &|_| None)
                .unwrap();
        assert_eq!(file.values().map(Vec::len).collect::<Vec<_>>(), [2, 1]);
    }

    #[test]
    fn a_placeholder_in_a_file_is_a_system_property_and_never_its_own_text() {
        let system = |name: &str| SortedMap::from([("word", "rose"), ("empty", "")]).get(name).map(|it| it.to_string());
        let read = |value: &str| {
            let file = sections(&format!("S {{ A required p=\"{value}\"; }};"), &system)?;
            Ok::<_, ParseError>(file["S"][0].options["p"].expose().to_owned())
        };
        for (value, meant) in [("a${word}${empty}${word}", "aroserose"), ("${{word}}", "${{word}}"), ("a${b", "a${b")] {
            assert_eq!(read(value).as_deref(), Ok(meant));
        }
        for value in ["${tulip}", "${env:tulip}", "${empty}"] {
            let error = read(value).unwrap_err().to_string();
            assert!(
                error.contains("column 18 ") && error.contains("placeholder") && !error.contains("tulip"),
                "{error}"
            );
        }
        assert!(
            sections("S { A required; }; S { B required; };", &system).unwrap_err().to_string().contains("column 20 ")
        );
    }

    #[test]
    fn an_error_has_the_position_and_nothing_of_the_text() {
        for (text, column) in [("A required p=tulip", 19), ("A tulip;", 3), ("A required p=“tulip”;", 14)] {
            let error = module(text).unwrap_err().to_string();
            assert!(error.contains(&format!("column {column} ")) && !error.contains("tulip"), "{error}");
        }
    }
}
