//! Terms for messages of Kafka's protocol: `Fetch requests b2 -> b1`, `AlterPartition answers controller -> b2`.

use std::fmt;
use std::ops::Range;

use protocol::ApiKey;

use crate::syntax::diagnostic::{Spanned, closest, code};
use crate::syntax::term::{self, LinkTerm};
use crate::syntax::units::ParseError;

/// Messages on links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MessageTerm {
    /// Only requests to controllers, and the responses to them.
    pub controller: bool,
    /// Requests of these APIs, or the responses to them; empty for all.
    pub apis: Vec<ApiKey>,
    /// Responses, not requests.
    pub answers: bool,
    /// From where to where the messages go.
    pub link: Spanned<LinkTerm>,
}

/// The words for the two ways.
const WAYS: &[(&str, bool)] = &[
    ("requests", false),
    ("answers", true),
    ("request", false),
    ("answer", true),
    ("responses", true),
    ("response", true),
];

const CONTROLLER: &str = "controller";

impl MessageTerm {
    /// Which messages, without the link.
    pub fn which(&self) -> String {
        let mut words: Vec<String> = Vec::new();
        words.extend(self.controller.then(|| CONTROLLER.to_owned()));
        match &self.apis[..] {
            [] => {}
            [api] => words.push(api.to_string()),
            apis => words.push(format!("{{{}}}", apis.iter().map(ApiKey::to_string).collect::<Vec<_>>().join(", "))),
        }
        words.push(if self.answers { "answers" } else { "requests" }.to_owned());
        words.join(" ")
    }
}

impl fmt::Display for MessageTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.which(), self.link.value)
    }
}

/// Reads a message term. The link has no place yet.
pub(super) fn read(text: &str) -> Result<MessageTerm, ParseError> {
    let Some((way, answers)) = way(text) else {
        let error = ParseError::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is not a valid message selector"));
        return Err(error.label("for example `Fetch requests b2 -> b1`, `AlterPartition answers controller -> b2`"));
    };
    around(text, way, answers)
}

/// Reads a term in which the word `requests` may be left out: `Produce app-1 -> b1`.
pub(super) fn read_short(text: &str) -> Result<MessageTerm, ParseError> {
    let first = word_at(text, 0);
    let end = match text.find('}') {
        Some(at) if text[first.clone()].starts_with('{') => at + 1,
        _ => first.end,
    };
    let (way, answers) = way(text).unwrap_or((end..end, false));
    around(text, way, answers)
}

/// Reads the APIs before the word for the way, and the link behind it.
fn around(text: &str, way: Range<usize>, answers: bool) -> Result<MessageTerm, ParseError> {
    let link = term::link(&text[way.end..]).map_err(|error| error.shifted(way.end))?;
    let first = word_at(text, 0);
    let controller = &text[first.clone()] == CONTROLLER;
    let apis = apis(text, if controller { first.end } else { 0 }..way.start)?;
    Ok(MessageTerm { controller, apis, answers, link: Spanned::new(link, 0..0) })
}

/// The word that says whether requests or responses are meant, and which of the two.
fn way(text: &str) -> Option<(Range<usize>, bool)> {
    let mut at = 0;
    loop {
        let word = word_at(text, at);
        if word.is_empty() {
            return None;
        }
        if let Some((_, answers)) = WAYS.iter().find(|(known, _)| *known == &text[word.clone()]) {
            return Some((word, *answers));
        }
        at = word.end;
    }
}

/// The next word from `at` on; empty at the end.
fn word_at(text: &str, at: usize) -> Range<usize> {
    let rest = &text[at..];
    let start = at + (rest.len() - rest.trim_start().len());
    let len = text[start..].find(char::is_whitespace).unwrap_or(text.len() - start);
    start..start + len
}

/// Reads `Fetch`, `{Fetch, Vote}` or nothing.
fn apis(text: &str, at: Range<usize>) -> Result<Vec<ApiKey>, ParseError> {
    let part = &text[at.clone()];
    let whole = part.trim();
    if whole.is_empty() {
        return Ok(Vec::new());
    }
    let start = at.start + (part.len() - part.trim_start().len());
    let Some(inner) = whole.strip_circumfix('{', '}') else {
        return Ok(vec![api(text, start..start + whole.len())?]);
    };
    let mut from = start + 1;
    let names = inner.split(',').map(|name| {
        let place = from..from + name.len();
        from = place.end + 1;
        api(text, place)
    });
    names.collect()
}

fn api(text: &str, at: Range<usize>) -> Result<ApiKey, ParseError> {
    let name = text[at.clone()].trim();
    let known = ApiKey::ALL.iter().find(|api| api.name() == name);
    known.copied().ok_or_else(|| {
        let names: Vec<&str> = ApiKey::ALL.iter().map(|api| api.name()).collect();
        let error = ParseError::new(code::UNKNOWN_WORD, at, format!("unknown Kafka API `{name}`"));
        match closest(name, &names) {
            Some(best) => error.label(format!("did you mean `{best}`?")),
            None => error.suggest(name, "APIs", &names),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn terms_read_back() {
        for text in [
            "Fetch requests follower(orders/0) -> leader(orders/0)",
            "AlterPartition answers controller -> b2",
            "{JoinGroup, SyncGroup} requests members-1 -> coordinator(billing)",
            "controller requests b2 -> {b1, b3}",
            "controller Fetch answers controller -> except(controller)",
            "answers b1 | b2",
        ] {
            assert_eq!(read(text).expect("a good term").to_string(), text);
        }
        assert_eq!(read("Fetch  responses b1->b2").expect("Kafka's word").to_string(), "Fetch answers b1 -> b2");
    }

    #[test]
    fn a_wrong_term_is_reported_at_its_place() {
        let refused = |text: &str| read(text).expect_err("a mistake");
        let error = refused("Ftech requests b1 -> b2");
        assert_eq!((error.at, error.label.as_deref()), (0..5, Some("did you mean `Fetch`?")));
        assert_eq!(refused("{Fetch, Vot} requests b1 -> b2").at, 7..11);
        assert_eq!(refused("Fetch requests b1 -> x").at, 21..22);
        assert_eq!(refused("Fetch b1 -> b2").code, code::BAD_TERM);
        assert_eq!(refused("Fetch requests").code, code::BAD_TERM);
    }

    proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "(Fetch|controller|\\{|\\PC{0,3}){0,3} ?(requests|answers)?\\PC{0,6}") {
            let _ = (read(&text), read_short(&text));
        }
    }
}
