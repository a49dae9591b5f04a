//! `ssl.principal.mapping.rules`: from the subject of a certificate to the name of a user.

use crate::expression::{Expression, PatternError, Piece, TooCostly};

/// The user of a connection without a login or a certificate.
pub const ANONYMOUS: &str = "ANONYMOUS";

#[derive(Clone, Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace(Box<Replace>),
}

#[derive(Clone, Debug)]
struct Replace {
    pattern: Expression,
    /// As in Kafka, a wrong replacement refuses only the subjects that its pattern matches.
    replacement: Result<Vec<Piece>, ReplaceError>,
    case: Option<char>,
}

/// Why the text of the rules cannot be read. Rules are numbered from 1.
#[derive(Debug, thiserror::Error)]
pub enum RulesError {
    #[error("rule {number} {error}")]
    Rule { number: usize, error: RuleError },
    #[error("no comma follows rule {number}")]
    NoComma { number: usize },
}

/// What is wrong with one rule.
#[derive(Debug, thiserror::Error)]
pub enum RuleError {
    #[error("is neither DEFAULT nor begins with `RULE:`")]
    UnknownKind,
    #[error("has no slash after its pattern")]
    UnterminatedPattern,
    #[error("has no slash after its replacement")]
    UnterminatedReplacement,
    #[error("has a pattern that cannot be used: {0}")]
    Pattern(PatternError),
}

/// Why a subject is no user.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MappingError {
    #[error("rule {number} of ssl.principal.mapping.rules fails for {subject:?}: {error}")]
    RuleFails { number: usize, subject: String, error: ReplaceError },
    #[error("none of ssl.principal.mapping.rules matches {subject:?}")]
    NoMatch { subject: String },
}

/// Why a rule cannot be applied to a subject.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ReplaceError {
    #[error(transparent)]
    TooCostly(#[from] TooCostly),
    #[error(r"a `$` in its replacement names no group of its pattern; for a literal dollar sign, write `\$`")]
    NoSuchGroup,
}

impl PrincipalRules {
    pub fn parse(text: &str) -> Result<Self, RulesError> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let number = rules.len() + 1;
            rules.push(rule(&mut rest).map_err(|error| RulesError::Rule { number, error })?);
            rest = match rest.trim_start() {
                "" => "",
                more => more.strip_prefix(',').ok_or(RulesError::NoComma { number })?.trim_start(),
            };
        }
        Ok(Self(rules))
    }

    pub fn user(&self, subject: &str) -> Result<String, MappingError> {
        for (number, rule) in (1..).zip(&self.0) {
            let Rule::Replace(replace) = rule else { return Ok(subject.to_owned()) };
            match replace.user(subject) {
                Ok(Some(user)) => return Ok(user),
                Ok(None) => {}
                Err(error) => return Err(MappingError::RuleFails { number, subject: subject.to_owned(), error }),
            }
        }
        Err(MappingError::NoMatch { subject: subject.to_owned() })
    }
}

impl Replace {
    fn user(&self, subject: &str) -> Result<Option<String>, ReplaceError> {
        if !self.pattern.matches(subject)? {
            return Ok(None);
        }
        // Kafka searches again, so a reluctant pattern may then take less than the whole subject.
        let name = self.pattern.replace_all(subject, self.replacement.as_ref().map_err(|why| *why)?)?;
        Ok(Some(match self.case {
            Some('L') => name.to_lowercase(),
            Some(_) => name.to_uppercase(),
            None => name,
        }))
    }
}

fn rule(rest: &mut &str) -> Result<Rule, RuleError> {
    if let Some(behind) = rest.strip_prefix("DEFAULT") {
        *rest = behind;
        return Ok(Rule::Default);
    }
    *rest = rest.strip_prefix("RULE:").ok_or(RuleError::UnknownKind)?;
    let pattern = until_slash(rest).ok_or(RuleError::UnterminatedPattern)?;
    let replacement = until_slash(rest).ok_or(RuleError::UnterminatedReplacement)?;
    let case = rest.chars().next().filter(|letter| matches!(letter, 'L' | 'U'));
    if case.is_some() {
        *rest = &rest[1..];
    }
    let pattern = Expression::parse(pattern).map_err(RuleError::Pattern)?;
    Ok(Rule::Replace(Box::new(Replace { replacement: pieces(replacement, &pattern), pattern, case })))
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

/// Reads a replacement. `$12` is group 1 and a `2` unless there are twelve groups.
fn pieces(replacement: &str, pattern: &Expression) -> Result<Vec<Piece>, ReplaceError> {
    let mut pieces = Vec::new();
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => pieces.extend(letters.next().map(Piece::Letter)),
            '$' if letters.next_if_eq(&'{').is_some() => {
                let name: String = std::iter::from_fn(|| letters.next_if(|it| *it != '}')).collect();
                letters.next().ok_or(ReplaceError::NoSuchGroup)?;
                pieces.push(Piece::Group(pattern.group_named(&name).ok_or(ReplaceError::NoSuchGroup)?));
            }
            '$' => {
                let mut group = None;
                while let Some(digit) = letters.peek().and_then(|it| it.to_digit(10)) {
                    let longer = group.unwrap_or(0) * 10 + digit as usize;
                    if longer > pattern.groups() {
                        break;
                    }
                    group = Some(longer);
                    letters.next();
                }
                pieces.push(match group {
                    Some(number) => Piece::Group(number),
                    // Kafka takes too high a number for text, unless the pattern has no group at all.
                    None if pattern.groups() > 0 && letters.peek().is_some_and(char::is_ascii_digit) => {
                        Piece::Letter('$')
                    }
                    None => return Err(ReplaceError::NoSuchGroup),
                });
            }
            _ => pieces.push(Piece::Letter(letter)),
        }
    }
    Ok(pieces)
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
        assert!(rules.user("CN=Ann,OU=People,O=Others").unwrap_err().to_string().starts_with("none of"));
    }

    #[test]
    fn each_match_is_replaced_as_by_java() {
        for (rule, user) in [("RULE:.*/x/", "xx"), ("RULE:CN=(.*?)/x$1/", "xann"), ("RULE:CN=(?<n>.*)/${n}/", "ann")] {
            assert_eq!(PrincipalRules::parse(rule).unwrap().user("CN=ann").as_deref(), Ok(user), "{rule}");
        }
    }

    #[test]
    fn a_wrong_replacement_refuses_only_its_subjects() {
        let rules = PrincipalRules::parse("RULE:CN=ann/$1/,DEFAULT").unwrap();
        assert!(rules.user("CN=ann").unwrap_err().to_string().contains("rule 1"));
        assert_eq!(rules.user("CN=bob").as_deref(), Ok("CN=bob"));
    }

    #[test]
    fn a_wrong_rule_is_named() {
        for text in ["DEFAULT,RULE:a/b", "DEFAULT,a/b/", "DEFAULT,RULE:a)|(b/c/", "DEFAULT,RULE:a/b/X"] {
            assert!(PrincipalRules::parse(text).unwrap_err().to_string().contains("rule 2"), "{text}");
        }
    }
}
