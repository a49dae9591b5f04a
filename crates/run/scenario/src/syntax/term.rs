//! Terms for hosts and links: `b2`, `leader(orders/0)`, `except(b1)`, `b1 -> {b2, b3}`.

use std::fmt;
use std::ops::Range;

use crate::syntax::diagnostic::{self, code};
use crate::syntax::units::ParseError;

/// One or more hosts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeTerm {
    /// A host by its name. In a link this may also be a client, such as `writers-1`.
    Host(String),
    /// The leader of a partition.
    Leader(String, i32),
    /// A follower of a partition, drawn by the seed.
    Follower(String, i32),
    /// The coordinator of a consumer group.
    Coordinator(String),
    /// The leader of the quorum.
    Controller,
    /// A broker, drawn by the seed.
    Any,
    /// As many voters as may fail, drawn by the seed.
    Minority,
    /// One voter more than may fail, drawn by the seed.
    Majority,
    /// Every broker and every dedicated controller.
    Nodes,
    /// Every broker except these.
    Except(Box<Self>),
    /// The host of the event that the fault follows.
    There,
    /// The hosts of a rack.
    Rack(String),
}

impl NodeTerm {
    /// The rack named in the term.
    pub fn rack(&self) -> Option<&str> {
        match self {
            Self::Rack(rack) => Some(rack),
            Self::Except(inner) => inner.rack(),
            _ => None,
        }
    }

    /// The hosts named in the term.
    pub fn hosts(&self) -> Vec<&str> {
        match self {
            Self::Host(name) => vec![name],
            Self::Except(inner) => inner.hosts(),
            _ => Vec::new(),
        }
    }

    /// The group named in the term.
    pub fn group(&self) -> Option<&str> {
        match self {
            Self::Coordinator(group) => Some(group),
            Self::Except(inner) => inner.group(),
            _ => None,
        }
    }

    /// Whether the term means the host of an event.
    pub fn is_there(&self) -> bool {
        match self {
            Self::There => true,
            Self::Except(inner) => inner.is_there(),
            _ => false,
        }
    }

    /// The partition named in the term.
    pub fn partition(&self) -> Option<(&str, i32)> {
        match self {
            Self::Leader(topic, partition) | Self::Follower(topic, partition) => Some((topic, *partition)),
            Self::Except(inner) => inner.partition(),
            _ => None,
        }
    }
}

impl fmt::Display for NodeTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(name) => f.write_str(name),
            Self::Leader(topic, partition) => write!(f, "leader({topic}/{partition})"),
            Self::Follower(topic, partition) => write!(f, "follower({topic}/{partition})"),
            Self::Coordinator(group) => write!(f, "coordinator({group})"),
            Self::Controller => f.write_str("controller"),
            Self::Any => f.write_str("any"),
            Self::Minority => f.write_str("minority"),
            Self::Majority => f.write_str("majority"),
            Self::Nodes => f.write_str("nodes"),
            Self::Except(inner) => write!(f, "except({inner})"),
            Self::There => f.write_str("there"),
            Self::Rack(rack) => write!(f, "rack({rack})"),
        }
    }
}

/// Links from each host on one side to each host on the other.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LinkTerm {
    pub from: Vec<NodeTerm>,
    pub to: Vec<NodeTerm>,
    /// `->` means only this direction, `|` both.
    pub one_way: bool,
}

impl LinkTerm {
    /// The terms on both sides.
    pub fn terms(&self) -> impl Iterator<Item = &NodeTerm> {
        self.from.iter().chain(&self.to)
    }
}

impl fmt::Display for LinkTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side = |list: &[NodeTerm]| match list {
            [one] => one.to_string(),
            many => format!("{{{}}}", many.iter().map(NodeTerm::to_string).collect::<Vec<_>>().join(", ")),
        };
        write!(f, "{} {} {}", side(&self.from), if self.one_way { "->" } else { "|" }, side(&self.to))
    }
}

const WORDS: &[&str] = &[
    "b1",
    "leader(orders/0)",
    "follower(orders/0)",
    "coordinator(billing)",
    "controller",
    "any",
    "minority",
    "majority",
    "nodes",
    "except(b1)",
    "rack(east)",
];

/// Two `except` around a term cancel each other, so no term needs more than a few parentheses.
const PARENTHESES_MAX: usize = 8;

/// Reads a host term.
pub fn node(text: &str) -> Result<NodeTerm, ParseError> {
    node_within(text, 0..text.len())
}

fn node_within(whole: &str, range: Range<usize>) -> Result<NodeTerm, ParseError> {
    let range = trim(whole, range);
    let text = &whole[range.clone()];
    if let Some((at, _)) = text.match_indices('(').nth(PARENTHESES_MAX) {
        let at = range.start + at;
        let error = ParseError::new(code::BAD_TERM, at..at + 1, "this host selector is nested too deeply");
        return Err(error.label(format!("at most {PARENTHESES_MAX} parentheses; `except(except(b1))` is `b1`")));
    }
    let word = text.split('(').next().unwrap_or_default().trim_end();
    let inside = || -> Result<Range<usize>, ParseError> {
        let open = text.find('(');
        match (open, text.ends_with(')')) {
            (Some(open), true) => Ok(range.start + open + 1..range.end - 1),
            _ => Err(ParseError::new(
                code::BAD_TERM,
                range.clone(),
                format!("`{word}` needs its argument in parentheses"),
            )),
        }
    };
    match word {
        "controller" | "any" | "minority" | "majority" | "nodes" | "there" if word == text => Ok(match word {
            "controller" => NodeTerm::Controller,
            "any" => NodeTerm::Any,
            "minority" => NodeTerm::Minority,
            "majority" => NodeTerm::Majority,
            "nodes" => NodeTerm::Nodes,
            _ => NodeTerm::There,
        }),
        "leader" | "follower" => {
            let inner = trim(whole, inside()?);
            let (topic, partition) = partition(&whole[inner.clone()]).ok_or_else(|| {
                ParseError::new(
                    code::BAD_TERM,
                    inner.clone(),
                    format!("`{}` is not a valid partition", &whole[inner.clone()]),
                )
                .label(format!("expected TOPIC/PARTITION, like `{word}(orders/0)`"))
            })?;
            Ok(if word == "leader" { NodeTerm::Leader(topic, partition) } else { NodeTerm::Follower(topic, partition) })
        }
        "except" => Ok(NodeTerm::Except(Box::new(node_within(whole, inside()?)?))),
        "coordinator" => {
            let inner = trim(whole, inside()?);
            let group = &whole[inner.clone()];
            if group.is_empty() {
                let error = ParseError::new(code::BAD_TERM, range, "`coordinator()` needs a group name");
                return Err(error.label("for example `coordinator(billing)`"));
            }
            Ok(NodeTerm::Coordinator(group.to_owned()))
        }
        "rack" => Ok(NodeTerm::Rack(whole[trim(whole, inside()?)].to_owned())),
        _ if is_host(text) || is_client(text) => Ok(NodeTerm::Host(text.to_owned())),
        _ => {
            let known =
                ["leader", "follower", "coordinator", "controller", "any", "minority", "majority", "except", "rack"];
            let mut error =
                ParseError::new(code::BAD_TERM, range, format!("`{text}` is not a valid host name or selector"));
            if let Some(best) = diagnostic::closest(word, &known) {
                error = error.label(format!("did you mean `{best}`?"));
            }
            error.notes.push(format!("host selectors: {}", WORDS.join(", ")));
            Err(error)
        }
    }
}

/// Reads a link term.
pub fn link(text: &str) -> Result<LinkTerm, ParseError> {
    let (at, width, one_way) = match (text.find("->"), text.find('|')) {
        (Some(at), None) => (at, 2, true),
        (None, Some(at)) => (at, 1, false),
        _ => {
            return Err(ParseError::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is not a valid link"))
                .label("write `b1 -> b2` for one direction, or `b1 | {b2, b3}` for both"));
        }
    };
    Ok(LinkTerm { from: side(text, 0..at)?, to: side(text, at + width..text.len())?, one_way })
}

fn side(whole: &str, range: Range<usize>) -> Result<Vec<NodeTerm>, ParseError> {
    let range = trim(whole, range);
    let text = &whole[range.clone()];
    let Some(inner) = text.strip_circumfix('{', '}') else {
        return Ok(vec![node_within(whole, range)?]);
    };
    let mut at = range.start + 1;
    inner
        .split(',')
        .map(|part| {
            let start = at;
            at += part.len() + 1;
            node_within(whole, start..start + part.len())
        })
        .collect()
}

/// `orders/0`.
pub fn partition(text: &str) -> Option<(String, i32)> {
    let (topic, number) = text.rsplit_once('/')?;
    let number = number.trim().parse::<i32>().ok().filter(|number| *number >= 0)?;
    (!topic.is_empty()).then(|| (topic.trim().to_owned(), number))
}

/// `b1`, `c3`.
pub fn is_host(text: &str) -> bool {
    text.strip_prefix(['b', 'c']).is_some_and(|number| {
        !number.is_empty() && !number.starts_with('0') && number.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// Whether a text means a link, not a host or a name.
pub(crate) fn is_link(text: &str) -> bool {
    text.contains("->") || text.contains('|')
}

/// `writers-1`: a load and the number of one of its clients. Whether it exists is checked with the whole scenario.
fn is_client(text: &str) -> bool {
    let Some((load, number)) = text.rsplit_once('-') else { return false };
    let named =
        !load.is_empty() && load.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
    named && !number.is_empty() && !number.starts_with('0') && number.bytes().all(|byte| byte.is_ascii_digit())
}

fn trim(whole: &str, range: Range<usize>) -> Range<usize> {
    let text = &whole[range.clone()];
    let start = range.start + (text.len() - text.trim_start().len());
    start..(start + text.trim().len())
}

/// The names of the hosts on both sides of a link.
pub type Sides = (Vec<String>, Vec<String>);

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn terms_read_back() {
        for text in WORDS {
            assert_eq!(node(text).unwrap().to_string(), *text);
        }
        assert_eq!(node("except(there)").unwrap().to_string(), "except(there)");
        assert_eq!(node("except(leader(a/1))").unwrap().to_string(), "except(leader(a/1))");
        for text in ["b1 -> b2", "b1 | {b2, b3}", "{b1, c1} -> any", "except(leader(a/0)) | controller"] {
            assert_eq!(link(text).unwrap().to_string(), text);
        }
    }

    #[test]
    fn a_wrong_term_is_reported_at_its_place() {
        assert_eq!(node("leder(orders/0)").unwrap_err().label.as_deref(), Some("did you mean `leader`?"));
        assert_eq!(node("leader(orders)").unwrap_err().at, 7..13);
        assert_eq!(link("b1 -> {b2, x}").unwrap_err().at, 11..12);
        assert_eq!(link("b1").unwrap_err().code, code::BAD_TERM);
        assert_eq!(node("rack( east )").unwrap(), NodeTerm::Rack("east".to_owned()));
        assert!(node("b01").is_err());
        let nested = |depth: usize| node(&format!("{}b1{}", "except(".repeat(depth), ")".repeat(depth)));
        assert!(nested(8).is_ok());
        assert_eq!(nested(50_000).unwrap_err().at, 62..63);
    }

    proptest! {
        #[test]
        fn no_text_makes_a_parser_panic(text in "[a-c1-3(){}|>,/ -]{0,16}|\\PC{0,12}") {
            let _ = (node(&text), link(&text));
        }
    }
}
