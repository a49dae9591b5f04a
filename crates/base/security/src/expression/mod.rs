//! The regular expressions of Java, which Kafka's properties have.

mod error;
mod syntax;

use fancy_regex::{Regex, RegexBuilder};

pub use error::{PatternError, TooCostly};

/// The most bytes of an automaton.
const SIZE_MAX: usize = 1 << 22;

#[derive(Clone, Debug)]
pub struct Expression {
    anywhere: Regex,
    whole: Regex,
}

/// A piece of a replacement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Piece {
    Letter(char),
    Group(usize),
}

impl Expression {
    pub fn parse(pattern: &str) -> Result<Self, PatternError> {
        let translated = syntax::translate(pattern)?;
        Ok(Self { anywhere: build(&translated)?, whole: build(&format!(r"\A(?:{translated})\z"))? })
    }

    /// Whether it matches the whole text.
    pub fn matches(&self, text: &str) -> Result<bool, TooCostly> {
        self.whole.is_match(text).map_err(|_| TooCostly)
    }

    /// How many groups it has, beside the whole match.
    pub(crate) fn groups(&self) -> usize {
        self.anywhere.captures_len() - 1
    }

    pub(crate) fn group_named(&self, name: &str) -> Option<usize> {
        self.anywhere.capture_names().position(|known| known == Some(name))
    }

    /// Replaces each match. As in Java, an empty match may follow another match at once.
    pub(crate) fn replace_all(&self, text: &str, replacement: &[Piece]) -> Result<String, TooCostly> {
        let mut replaced = String::new();
        let mut copied_to = 0;
        let mut search_from = 0;
        while let Some(groups) = self.anywhere.captures_from_pos(text, search_from).map_err(|_| TooCostly)? {
            let found = groups.get(0).expect("group 0 is the match").range();
            replaced.push_str(&text[copied_to..found.start]);
            for piece in replacement {
                match piece {
                    Piece::Letter(letter) => replaced.push(*letter),
                    Piece::Group(number) => replaced.push_str(groups.get(*number).map_or("", |group| group.as_str())),
                }
            }
            copied_to = found.end;
            search_from = found.end;
            if found.is_empty() {
                let Some(next) = text[found.end..].chars().next() else { break };
                search_from += next.len_utf8();
            }
        }
        Ok(replaced + &text[copied_to..])
    }
}

fn build(pattern: &str) -> Result<Regex, PatternError> {
    use fancy_regex::{CompileError, Error};
    RegexBuilder::new(pattern).delegate_size_limit(SIZE_MAX).build().map_err(|error| match error {
        Error::ParseError(_, what) => PatternError::Syntax(what),
        Error::CompileError(what) if matches!(*what, CompileError::InnerError(_)) => PatternError::NoAutomaton,
        other => PatternError::Compile(Box::new(other)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_mean_what_they_mean_in_java() {
        for (pattern, matched, other) in [
            (r"[\w-.]+", "a-b.c", "a,b"),
            (r"\w+", "ab_1", "äb"),
            (r"\d", "7", "٧"),
            (r"[^\s]", "\u{a0}", " "),
            (r"(?i)k[a-c]", "KB", "\u{212a}b"),
            (r"(?iu)ä", "Ä", "a"),
            (r"(?U)\w", "ä", "-"),
            (r"(?i:a)b", "Ab", "AB"),
            (r"(a(?i)b)c", "aBc", "aBC"),
            (r"\Qa.b\E+", "a.bb", "axb"),
            (r"\p{Alpha}\P{Digit}", "ab", "äb"),
            (r"\p{IsLatin}\pL", "äб", "бä"),
            (r"[[:alpha:]]", ":", "b"),
            (r"[a-z&&[^b]]", "c", "b"),
            (r"[]a~~-]", "~", "b"),
            (r"\<\x41\u0042\0103\cA", "<ABC\x01", "ABC\x01"),
            (r"(?!admin).*", "ann", "admin"),
            (r".*(?<=n|ab)", "ann", "bob"),
            (r"(?<x>a)\k<x>\1", "aaa", "aa"),
            (r"a*+b|c*+c", "aab", "cc"),
            (r"a.", "a\t", "a\r"),
            (r"(?s)a.", "a\r", "a"),
            ("a$\n?", "a\n", "a\n\n"),
            ("(?x) a b # comment", "ab", "a b"),
        ] {
            let expression = Expression::parse(pattern).unwrap_or_else(|why| panic!("{pattern}: {why}"));
            assert_eq!(expression.matches(matched), Ok(true), "{pattern}");
            assert_eq!(expression.matches(other), Ok(false), "{pattern}");
        }
    }

    #[test]
    fn what_is_wrong_or_missing_is_named() {
        for (pattern, cause) in [
            ("a)|(b", "`)` without"),
            ("(a", "`(` without"),
            ("[a", "`[` without"),
            ("[z-a]", "range"),
            (r"\y", r"`\y`"),
            (r"\p{javaLowerCase}", "javaLowerCase"),
            ("(?m)a", "flag `m`"),
            (&"[".repeat(10_000), "nested"),
        ] {
            let why = Expression::parse(pattern).unwrap_err().to_string();
            assert!(why.contains(cause), "{pattern}: {why}");
        }
    }
}
