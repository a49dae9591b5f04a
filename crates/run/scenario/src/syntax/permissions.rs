//! Reads the text of a right, and that of an ACL.

use security::acl::{Operation, Resource};

use crate::model::security::{OPERATIONS, RESOURCES, Right};
use crate::syntax::diagnostic::code;
use crate::syntax::units::ParseError;

const NAME_MAX: usize = 1_000;

/// `allow RIGHT` or `deny RIGHT`.
pub fn acl(text: &str) -> Result<(Right, bool), ParseError> {
    let (first, rest) = text.trim_start().split_once(' ').unwrap_or((text, ""));
    let allows = word(text, first, "permission", &[("allow", true), ("deny", false)]);
    let allows =
        allows.map_err(|it| it.label("expected `needed`, or an ACL like `allow writers write topic orders`"))?;
    Ok((right(rest).map_err(|it| it.shifted(text.len() - rest.len()))?, allows))
}

pub fn right(text: &str) -> Result<Right, ParseError> {
    let wrong = |why: &str| {
        ParseError::new(code::BAD_TERM, 0..text.len(), why)
            .label("for example `writers write topic orders`, `* read group app-*` or `app describe cluster`")
    };
    let words = Vec::from_iter(text.split_whitespace());
    let [user, operation, resource, name @ ..] = &words[..] else {
        return Err(wrong("a permission needs a user, an operation and a resource"));
    };
    if ["allow", "deny"].contains(user) && name.len() > 1 {
        return Err(wrong(&format!("write the permission without `{user}`")));
    }
    let user = user.strip_prefix("User:").unwrap_or(user);
    let resource = word(text, resource, "resource", RESOURCES)?;
    let possible = OPERATIONS.iter().filter(|(_, it)| *it == Operation::All || resource.operations().contains(it));
    let operation = word(text, operation, "operation on this resource", &Vec::from_iter(possible.copied()))?;
    match (resource, name) {
        (Resource::Cluster, []) => Ok(Right::new(user, operation, resource, "")),
        (Resource::Cluster, _) => Err(wrong("the `cluster` resource does not take a name")),
        (_, [name]) if name.len() > NAME_MAX => {
            Err(wrong(&format!("a resource name can have at most {NAME_MAX} bytes")))
        }
        (_, [name]) if name.strip_suffix('*').unwrap_or(name).contains('*') => {
            Err(wrong("`*` is only allowed at the end of a name"))
        }
        (_, [name]) => Ok(Right::new(user, operation, resource, name)),
        _ => Err(wrong("this resource needs exactly one name")),
    }
}

/// Kafka's spellings are good too: `DescribeConfigs`, `TRANSACTIONAL_ID`.
fn word<T: Copy>(text: &str, found: &str, what: &str, words: &[(&str, T)]) -> Result<T, ParseError> {
    let bare = |word: &str| word.replace(['-', '_'], "").to_lowercase();
    words.iter().find(|(word, _)| bare(word) == bare(found)).map(|it| it.1).ok_or_else(|| {
        let at = found.as_ptr().addr() - text.as_ptr().addr();
        let known = Vec::from_iter(words.iter().map(|it| it.0));
        ParseError::new(code::UNKNOWN_WORD, at..at + found.len(), format!("`{found}` is not a valid {what}")).suggest(
            found,
            "valid values",
            &known,
        )
    })
}
