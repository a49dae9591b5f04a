//! `ssl.principal.mapping.rules`: from the subject of a certificate to the name of a user.

use regex::{Regex, RegexBuilder};

/// The user of a connection without a login or a certificate.
pub const ANONYMOUS: &str = "ANONYMOUS";

#[derive(Clone, Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace { whole: Regex, replacement: String, case: Option<char> },
}

impl PrincipalRules {
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let number = rules.len() + 1;
            rules.push(rule(&mut rest).map_err(|why| format!("rule {number} {why}"))?);
            rest = match rest.trim_start() {
                "" => "",
                more => more.strip_prefix(',').ok_or(format!("no comma follows rule {number}"))?.trim_start(),
            };
        }
        Ok(Self(rules))
    }

    /// `None` if no rule matches.
    pub fn user(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| {
            let Rule::Replace { whole, replacement, case } = rule else { return Some(subject.to_owned()) };
            let mut name = String::new();
            whole.captures(subject)?.expand(replacement, &mut name);
            Some(match case {
                Some('L') => name.to_lowercase(),
                Some(_) => name.to_uppercase(),
                None => name,
            })
        })
    }
}

fn rule(rest: &mut &str) -> Result<Rule, &'static str> {
    if let Some(behind) = rest.strip_prefix("DEFAULT") {
        *rest = behind;
        return Ok(Rule::Default);
    }
    *rest = rest.strip_prefix("RULE:").ok_or("is neither DEFAULT nor begins with `RULE:`")?;
    let pattern = until_slash(rest).ok_or("has no slash behind its pattern")?;
    let replacement = until_slash(rest).ok_or("has no slash behind its replacement")?;
    let case = rest.chars().next().filter(|letter| matches!(letter, 'L' | 'U'));
    *rest = &rest[usize::from(case.is_some())..];
    let build = |pattern: &str| RegexBuilder::new(pattern).size_limit(1 << 22).build();
    // Alone first: a parenthesis too many must not close the group around it.
    let whole = build(pattern).and_then(|_| build(&format!(r"\A(?:{pattern})\z")));
    let whole = whole.map_err(|_| "has a wrong pattern (look-around and back-references are not supported)")?;
    Ok(Rule::Replace { replacement: from_java(replacement, whole.captures_len()), whole, case })
}

fn until_slash<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let mut is_escaped = false;
    let (part, behind) = rest.split_once(|letter| {
        let is_end = letter == '/' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        is_end
    })?;
    *rest = behind;
    Some(part)
}

/// A replacement in the syntax of the crate `regex`. In Java's, `$1_a` is a group and a text.
fn from_java(replacement: &str, groups: usize) -> String {
    let mut out = String::new();
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '$' if letters.peek() == Some(&'{') => out.push('$'),
            '$' => {
                let mut digits = String::new();
                while let Some(digit) = letters.next_if(|it| format!("{digits}{it}").parse().is_ok_and(|n| groups > n))
                {
                    digits.push(digit);
                }
                out += &if digits.is_empty() { "$$".to_owned() } else { format!("${{{digits}}}") };
            }
            '\\' => out.extend(letters.next().map(|it| it.to_string().replace('$', "$$"))),
            _ => out.push(letter),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_the_whole_subject_wins() {
        let rules = r"RULE:CN=(.*?),OU=People/$1_x/L, RULE:^CN=a\/(b),O=([^,]*)$/$2\/$12$3/U,";
        let rules = PrincipalRules::parse(rules).unwrap();
        assert_eq!(rules.user("CN=Ann,OU=People").unwrap(), "ann_x");
        assert_eq!(rules.user("CN=a/b,O=shop").unwrap(), "SHOP/B2$3");
        assert_eq!(rules.user("CN=Ann,OU=People,O=Others"), None);
    }

    #[test]
    fn a_wrong_rule_is_named() {
        for text in ["DEFAULT,RULE:a/b", "DEFAULT,a/b/", "DEFAULT,RULE:a)|(b/c/", "DEFAULT,RULE:a/b/X"] {
            assert!(PrincipalRules::parse(text).unwrap_err().contains("rule 2"), "{text}");
        }
    }
}
