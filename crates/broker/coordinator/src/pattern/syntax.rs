//! Reads the syntax of RE2/J 1.8. The parser of the library differs from it in both directions, and builds classes
//! for all of Unicode.

use collections::{SortedMap, SortedSet};
use regex_syntax::hir::{Class, ClassUnicode, Hir, Look, Repetition};

use super::classes::{self, Alphabet, between, class};
use super::error::PatternError;

/// The largest number in `{min,max}`.
const REPEAT_MAX: u32 = 1_000;
/// The most groups and repetitions within each other.
const DEPTH_MAX: usize = 200;
/// The most work for reading an expression, in ranges and characters that are looked at.
const WORK_MAX: usize = 1_000_000;

type Parsed<T> = Result<T, PatternError>;

/// The tree of an expression, and the work that it took.
pub fn parse(expression: &str, alphabet: &Alphabet) -> Parsed<(Hir, usize)> {
    let mut parser = Parser {
        rest: expression,
        alphabet,
        flags: Flags::default(),
        groups: SortedSet::new(),
        unicode: SortedMap::new(),
        work: 0,
    };
    let whole = parser.alternatives(0)?;
    if parser.rest.is_empty() { Ok((whole.tree, parser.work)) } else { Err(PatternError::UnopenedGroup) }
}

#[derive(Clone, Copy, Default)]
struct Flags {
    any_case: bool,
    multi_line: bool,
    dot_is_all: bool,
}

struct Part {
    tree: Hir,
    /// The most groups and repetitions within each other.
    height: usize,
}

struct Parser<'a> {
    rest: &'a str,
    alphabet: &'a Alphabet,
    flags: Flags,
    /// The names of groups.
    groups: SortedSet<&'a str>,
    /// The classes of Unicode that were looked up, reduced to the alphabet.
    unicode: SortedMap<&'a str, ClassUnicode>,
    work: usize,
}

impl<'a> Parser<'a> {
    fn next(&mut self) -> Option<char> {
        let mut letters = self.rest.chars();
        let letter = letters.next();
        self.rest = letters.as_str();
        letter
    }

    fn eat(&mut self, text: &str) -> bool {
        self.rest.strip_prefix(text).inspect(|rest| self.rest = rest).is_some()
    }

    /// Takes the text up to `end`, and `end`.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    fn spend(&mut self, work: usize) -> Parsed<()> {
        self.work += work;
        if self.work > WORK_MAX { Err(PatternError::TooLarge) } else { Ok(()) }
    }

    /// Reads up to the end of the expression, or of a group that is within `depth` others.
    fn alternatives(&mut self, depth: usize) -> Parsed<Part> {
        if depth > DEPTH_MAX {
            return Err(PatternError::TooDeep);
        }
        let before = self.rest.len();
        let mut branches = vec![self.sequence(depth)?];
        while self.eat("|") {
            branches.push(self.sequence(depth)?);
        }
        // Joining parts looks at all that they have.
        self.spend(before - self.rest.len())?;
        Ok(joined(branches, Hir::alternation))
    }

    fn sequence(&mut self, depth: usize) -> Parsed<Part> {
        let mut parts: Vec<Part> = Vec::new();
        let mut may_repeat = true;
        while !self.rest.is_empty() && !self.rest.starts_with(['|', ')']) {
            // RE2/J also refuses to repeat a brace that is a letter.
            let is_operator = self.rest.starts_with(['*', '+', '?', '{']);
            if let Some((min, max)) = self.repetition()? {
                // Whether it is greedy makes no difference to a whole name.
                self.eat("?");
                let part = match parts.pop() {
                    Some(part) if may_repeat => part,
                    _ => return Err(PatternError::NothingToRepeat),
                };
                parts.push(self.repeated(part, min, max)?);
            } else if self.eat("(") {
                parts.extend(self.group(depth)?);
            } else if self.eat(r"\Q") {
                for letter in self.until(r"\E").unwrap_or_else(|| std::mem::take(&mut self.rest)).chars() {
                    parts.push(Part { tree: self.literal(letter.into())?, height: 0 });
                }
            } else {
                parts.push(Part { tree: self.atom()?, height: 0 });
            }
            may_repeat = !is_operator;
        }
        Ok(joined(parts, Hir::concat))
    }

    /// The bounds of a repetition, if one follows. A brace that begins none is a letter.
    fn repetition(&mut self) -> Parsed<Option<(u32, Option<u32>)>> {
        for (operator, bounds) in [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))] {
            if self.eat(operator) {
                return Ok(Some(bounds));
            }
        }
        let Some((min, rest)) = self.rest.strip_prefix('{').and_then(number) else { return Ok(None) };
        let (max, rest) = match rest.strip_prefix(',') {
            Some(rest) => number(rest).map_or((None, rest), |(max, rest)| (Some(max), rest)),
            None => (Some(min), rest),
        };
        let Some(rest) = rest.strip_prefix('}') else { return Ok(None) };
        self.rest = rest;
        match (min..=REPEAT_MAX).contains(&max.unwrap_or(min)) {
            true => Ok(Some((min, max))),
            false => Err(PatternError::WrongBounds),
        }
    }

    fn repeated(&self, part: Part, min: u32, max: Option<u32>) -> Parsed<Part> {
        if part.height >= DEPTH_MAX {
            return Err(PatternError::TooDeep);
        }
        // What no name is long enough for need not be written out.
        let longest = self.alphabet.longest;
        let least = part.tree.properties().minimum_len().unwrap_or(0).saturating_mul(min as usize);
        let max = max.filter(|max| (*max as usize) < longest);
        let repetition = Repetition { min, max, greedy: true, sub: Box::new(part.tree) };
        Ok(Part {
            tree: if least > longest { Hir::fail() } else { Hir::repetition(repetition) },
            height: part.height + 1,
        })
    }

    /// Reads what follows `(`. `None` if it only sets flags.
    fn group(&mut self, depth: usize) -> Parsed<Option<Part>> {
        let outside = self.flags;
        if self.eat("?P<") || self.eat("?<") {
            let is_word =
                |name: &&str| !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_');
            let name = self.until(">").filter(is_word).ok_or(PatternError::WrongGroupName)?;
            if !self.groups.insert(name) {
                return Err(PatternError::DuplicateGroupName);
            }
        } else if self.eat("?") && self.read_flags()? == ')' {
            return Ok(None);
        }
        let inner = self.alternatives(depth + 1)?;
        self.flags = outside;
        if !self.eat(")") {
            return Err(PatternError::UnclosedGroup);
        }
        Ok(Some(Part { height: inner.height + 1, ..inner }))
    }

    /// Reads flags, and returns what ends them: `)` or `:`.
    fn read_flags(&mut self) -> Parsed<char> {
        let mut on = true;
        loop {
            match self.next() {
                Some('i') => self.flags.any_case = on,
                Some('m') => self.flags.multi_line = on,
                Some('s') => self.flags.dot_is_all = on,
                Some('U') => {}
                Some('-') if on && !self.rest.starts_with([')', ':']) => on = false,
                Some(end @ (')' | ':')) => return Ok(end),
                _ => return Err(PatternError::WrongFlags),
            }
        }
    }

    fn atom(&mut self) -> Parsed<Hir> {
        let Flags { multi_line, dot_is_all, .. } = self.flags;
        for (text, look) in [
            ("^", if multi_line { Look::StartLF } else { Look::Start }),
            ("$", if multi_line { Look::EndLF } else { Look::End }),
            (r"\A", Look::Start),
            (r"\z", Look::End),
            (r"\b", Look::WordAscii),
            (r"\B", Look::WordAsciiNegate),
        ] {
            if self.eat(text) {
                return Ok(Hir::look(look));
            }
        }
        let class = if self.eat(".") {
            self.negated(&class((!dot_is_all).then_some(('\n', '\n'))))?
        } else if self.eat("[") {
            self.brackets()?
        } else if let Some(named) = self.escaped_class()? {
            named
        } else {
            let code = self.code()?;
            return self.literal(code);
        };
        Ok(Hir::class(Class::Unicode(class)))
    }

    fn literal(&mut self, code: u32) -> Parsed<Hir> {
        Ok(Hir::class(Class::Unicode(self.reduced(between(code, code), false)?)))
    }

    /// Reads what follows `[`. A `]` at its beginning, and a `-` that is in no range, are letters.
    fn brackets(&mut self) -> Parsed<ClassUnicode> {
        let is_negated = self.eat("^");
        let mut all = self.item()?;
        while !self.eat("]") {
            all.union(&self.item()?);
            self.spend(all.ranges().len())?;
        }
        if is_negated { self.negated(&all) } else { Ok(all) }
    }

    fn item(&mut self) -> Parsed<ClassUnicode> {
        if self.rest.starts_with("[:") {
            self.spend(self.rest.len() / 16)?;
            if let Some(name) = self.until(":]") {
                let name = name.strip_prefix("[:").unwrap_or(name);
                let named = classes::posix(name.strip_prefix('^').unwrap_or(name));
                return self.reduced(named.ok_or(PatternError::UnknownPosixClass)?, name.starts_with('^'));
            }
        }
        if let Some(named) = self.escaped_class()? {
            return Ok(named);
        }
        let first = self.code()?;
        let last = if !self.rest.starts_with("-]") && self.eat("-") { self.code()? } else { first };
        if last < first { Err(PatternError::ReversedRange) } else { self.reduced(between(first, last), false) }
    }

    /// The class of an escape such as `\w`, `\PL` or `\p{^Greek}`, if one follows.
    fn escaped_class(&mut self) -> Parsed<Option<ClassUnicode>> {
        let Some(letter) = self.rest.strip_prefix('\\').and_then(|rest| rest.chars().next()) else { return Ok(None) };
        let is_negated = letter.is_ascii_uppercase();
        if let Some(named) = classes::perl(letter.to_ascii_lowercase()) {
            self.rest = &self.rest[2..];
            return self.reduced(named, is_negated).map(Some);
        }
        if !self.eat(r"\p") && !self.eat(r"\P") {
            return Ok(None);
        }
        let rest = self.rest;
        let written = if self.eat("{") { self.until("}") } else { self.next().map(|only| &rest[..only.len_utf8()]) };
        let written = written.unwrap_or_default();
        let name = written.strip_prefix('^').unwrap_or(written);
        if !self.unicode.contains_key(name) {
            let mut named = classes::unicode(name).ok_or(PatternError::UnknownUnicodeClass)?;
            named.intersect(&self.alphabet.cases);
            self.unicode.insert(name, named);
        }
        // RE2/J adds no capitals to this one class.
        let any_case = self.flags.any_case;
        self.flags.any_case &= name != "Ll";
        let class = self.reduced(self.unicode[name].clone(), is_negated != written.starts_with('^'));
        self.flags.any_case = any_case;
        class.map(Some)
    }

    /// The code of one character, which may be escaped.
    fn code(&mut self) -> Parsed<u32> {
        let letter = self.next().ok_or(PatternError::UnclosedClass)?;
        if letter != '\\' {
            return Ok(letter.into());
        }
        let octal = self.rest.bytes().take(3).take_while(|digit| matches!(digit, b'0'..=b'7')).count();
        // One digit alone would refer to a group.
        let (digits, radix) = if octal > 1 || self.rest.starts_with('0') {
            (self.take(octal), 8)
        } else if self.eat("x{") {
            (self.until("}"), 16)
        } else if self.eat("x") {
            (self.take(2), 16)
        } else {
            return Ok(u32::from(match self.next().ok_or(PatternError::WrongEscape)? {
                'a' => '\x07',
                'f' => '\x0c',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\x0b',
                letter if letter.is_ascii_alphanumeric() => return Err(PatternError::WrongEscape),
                letter => letter,
            }));
        };
        let code = digits.filter(|it| !it.starts_with('+')).and_then(|it| u32::from_str_radix(it, radix).ok());
        code.filter(|code| *code <= char::MAX.into()).ok_or(PatternError::WrongEscape)
    }

    fn take(&mut self, bytes: usize) -> Option<&'a str> {
        let (text, rest) = self.rest.split_at_checked(bytes)?;
        self.rest = rest;
        Some(text)
    }

    /// The letters of the alphabet that a class matches under the present flags, or that it does not match.
    fn reduced(&mut self, mut class: ClassUnicode, is_negated: bool) -> Parsed<ClassUnicode> {
        self.spend(10 + self.alphabet.cases.ranges().len())?;
        if self.flags.any_case {
            class.intersect(&self.alphabet.cases);
            self.spend(class.iter().map(|range| range.len()).sum())?;
            class.case_fold_simple();
        }
        class.intersect(&self.alphabet.letters);
        if is_negated { self.negated(&class) } else { Ok(class) }
    }

    fn negated(&mut self, class: &ClassUnicode) -> Parsed<ClassUnicode> {
        let mut others = self.alphabet.letters.clone();
        self.spend(others.ranges().len())?;
        others.difference(class);
        Ok(others)
    }
}

fn joined(mut parts: Vec<Part>, join: fn(Vec<Hir>) -> Hir) -> Part {
    if parts.len() == 1 {
        return parts.remove(0);
    }
    let height = parts.iter().map(|part| part.height).max().unwrap_or(0);
    Part { tree: join(parts.into_iter().map(|part| part.tree).collect()), height }
}

/// The number at the beginning of a text, and the rest. One with a leading zero is none.
fn number(text: &str) -> Option<(u32, &str)> {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    let digits = &text[..text.len() - rest.len()];
    (digits == "0" || digits.starts_with(|first| first != '0')).then(|| (digits.parse().unwrap_or(u32::MAX), rest))
}
