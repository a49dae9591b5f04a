//! Compose's variables: their interpolation into a text, and the files that define them, such as `.env`.
//!
//! The environment of this process is not read, because a run depends only on its files. A variable that has no value
//! therefore stays in the text as `${NAME}`, and marks the text as unresolved.

use collections::SortedMap;

use crate::values::Expanded;

const MAX_NESTING: usize = 32;

pub type Variables = SortedMap<String, Expanded>;

/// Limits the text that is read and substituted, because files and variables can repeat each other exponentially.
pub struct Budget {
    bytes_left: usize,
}

impl Budget {
    pub(crate) const MAX_MIB: usize = 16;

    pub const fn new() -> Self {
        Self { bytes_left: Self::MAX_MIB << 20 }
    }

    /// Returns whether anything is left afterwards.
    pub const fn spend(&mut self, bytes: usize) -> bool {
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        !self.is_exhausted()
    }

    pub(crate) const fn is_exhausted(&self) -> bool {
        self.bytes_left == 0
    }
}

/// Replaces `$NAME`, `${NAME}` with any operator, and `$$`. An earlier scope wins over a later one.
pub(crate) fn interpolate(text: &str, scopes: &[&Variables], budget: &mut Budget) -> Expanded {
    interpolate_nested(text, scopes, budget, 0)
}

fn interpolate_nested(text: &str, scopes: &[&Variables], budget: &mut Budget, depth: usize) -> Expanded {
    let mut result = Expanded::default();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        result.text.push_str(before);
        let (expression, after) = if let Some(braced) = after.strip_prefix('{') {
            let Some(end) = closing_brace(braced) else {
                return Expanded { text: format!("{}${after}", result.text), is_unresolved: true };
            };
            (&braced[..end], &braced[end + 1..])
        } else {
            after.split_at(name_length(after))
        };

        if expression.is_empty() {
            result.text.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
            continue;
        }
        let value = evaluate(expression, scopes, budget, depth);
        if !budget.spend(value.text.len()) {
            return result;
        }
        result.text.push_str(&value.text);
        result.is_unresolved |= value.is_unresolved;
        rest = after;
    }
    result.text.push_str(rest);
    result
}

/// The value of what stands between `${` and `}`.
fn evaluate(expression: &str, scopes: &[&Variables], budget: &mut Budget, depth: usize) -> Expanded {
    let (name, operation) = expression.split_at(name_length(expression));
    let mut value = scopes.iter().find_map(|scope| scope.get(name));
    // After a colon, an empty variable counts as unset.
    if operation.starts_with(':') {
        value = value.filter(|value| !value.text.is_empty());
    }

    let mut operand = operation.strip_prefix(':').unwrap_or(operation).chars();
    match (operand.next(), value) {
        (None | Some('-' | '?'), Some(value)) => value.clone(),
        (Some('-'), None) | (Some('+'), Some(_)) if depth < MAX_NESTING => {
            interpolate_nested(operand.as_str(), scopes, budget, depth + 1)
        }
        (Some('+'), None) => Expanded::default(),
        _ => Expanded { text: format!("${{{name}}}"), is_unresolved: true },
    }
}

fn name_length(text: &str) -> usize {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return 0;
    }
    text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(text.len())
}

/// The position of the `}` that closes a brace which was opened just before `text`.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    for (at, letter) in text.char_indices() {
        match letter {
            '{' => open += 1,
            '}' if open == 1 => return Some(at),
            '}' => open -= 1,
            _ => {}
        }
    }
    None
}

/// A line of a file of variables that Compose refuses. Its text is never shown, because it may be a secret.
#[derive(Debug, PartialEq, Eq)]
pub struct InvalidLine {
    pub number: usize,
}

/// Adds the variables of an `.env` file or an `env_file` to `defined`. Values may use `outer` and earlier variables.
pub fn read_file(
    text: &str,
    outer: &Variables,
    defined: &mut Variables,
    budget: &mut Budget,
) -> Result<(), InvalidLine> {
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let start = text.len() - rest.len();
        let invalid = || InvalidLine { number: text[..start].matches('\n').count() + 1 };
        let (line, next_lines) = rest.split_at(rest.find('\n').unwrap_or(rest.len()));
        if line.starts_with('#') {
            rest = next_lines.trim_start();
            continue;
        }

        let name_end = line.find(['=', ':']).unwrap_or(line.len());
        let name = line[..name_end].strip_prefix("export ").unwrap_or(&line[..name_end]).trim();
        if !name.chars().all(|letter| letter.is_alphanumeric() || "_.-[]".contains(letter)) {
            return Err(invalid());
        }

        // A name alone takes the value that it has outside.
        if name_end == line.len() {
            defined.extend(outer.get(name).map(|value| (name.to_owned(), value.clone())));
            rest = next_lines.trim_start();
            continue;
        }
        let (template, after) = split_value(&rest[name_end + 1..]).ok_or_else(invalid)?;
        let value = interpolate(&template, &[outer, defined], budget);
        defined.insert(name.to_owned(), value);
        rest = after.trim_start();
    }
    Ok(())
}

/// The value at the start of `text`, with `$$` for each literal `$`, and the text after it. `None` if a quote is open.
fn split_value(text: &str) -> Option<(String, &str)> {
    let text = text.trim_start_matches([' ', '\t']);
    let Some(quote) = text.chars().next().filter(|letter| ['"', '\''].contains(letter)) else {
        let (line, rest) = text.split_once('\n').unwrap_or((text, ""));
        let value = line.split_once(" #").map_or(line, |(value, _comment)| value);
        return Some((value.trim_end().to_owned(), rest));
    };

    let mut value = String::new();
    let mut letters = text[1..].chars();
    loop {
        match letters.next()? {
            letter if letter == quote => return Some((value, letters.as_str())),
            '$' if quote == '\'' => value.push_str("$$"),
            '\\' => match (letters.next()?, quote) {
                (escaped, _) if escaped == quote => value.push(quote),
                ('n', '"') => value.push('\n'),
                ('r', '"') => value.push('\r'),
                ('t', '"') => value.push('\t'),
                ('\\', '"') => value.push('\\'),
                ('$', '"') => value.push_str("$$"),
                ('$', _) => value.push_str("\\$$"),
                (other, _) => value.extend(['\\', other]),
            },
            letter => value.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str) -> Result<Variables, InvalidLine> {
        let mut defined = Variables::new();
        read_file(text, &Variables::new(), &mut defined, &mut Budget::new()).map(|()| defined)
    }

    #[test]
    fn each_operator_works_as_in_compose() {
        let variables = read("SET=1\nEMPTY=").unwrap();
        for (text, expected) in [
            ("$SET.${SET}", "1.1"),
            ("${EMPTY:-a}|${EMPTY-b}|${UNSET-c}", "a||c"),
            ("${SET:+a}|${EMPTY:+b}|${EMPTY+c}|${UNSET+d}", "a||c|"),
            ("${UNSET:-${OTHER:-x${SET}}}y", "x1y"),
            ("${SET:?needed}|${UNSET:?needed}|$UNSET", "1|${UNSET}|${UNSET}"),
            ("$$SET $${SET} 5$ $1", "$SET ${SET} 5$ $1"),
        ] {
            assert_eq!(interpolate(text, &[&variables], &mut Budget::new()).text, expected, "{text}");
        }
    }

    #[test]
    fn a_file_of_variables_has_the_quoting_rules_of_compose() {
        for (line, expected) in [
            ("V=a # comment", "a"),
            ("export V = a#b\r", "a#b"),
            ("V: $ONE", "1"),
            ("V='$ONE \\' # x' # comment", "$ONE ' # x"),
            ("V=\"$ONE\\t\\$ONE\\\"\nmore\"", "1\t$ONE\"\nmore"),
        ] {
            let variables = read(&format!("# comment\nONE=1\n\n{line}\nLAST=2")).unwrap();
            assert_eq!([&variables["V"].text, &variables["LAST"].text], [expected, "2"], "{line}");
        }
        assert_eq!(read("A=1\nB=\"open\n"), Err(InvalidLine { number: 2 }));
        assert_eq!(read("A B=1"), Err(InvalidLine { number: 1 }));
    }

    proptest! {
        #[test]
        fn any_file_is_read_or_refused_at_one_of_its_lines(text in r#"([AB1é =:#'"\\\n${}+?-]|\$\{A|B=){0,40}"#) {
            if let Err(invalid) = read(&text) {
                prop_assert!(invalid.number <= text.lines().count());
            }
        }
    }
}
