//! The keys that narrow a fault to some messages or files, or change how it acts.

use protocol::ApiKey;

use crate::diagnostic::{Problems, Source, Spanned, code};
use crate::document::{Fields, duration};
use crate::fault::content::{Content, WITH_PARTITIONS};
use crate::fault::forced;
use crate::fault::message::MessageTerm;
use crate::fault::until::{self, Until};
use crate::fault::{directory, disk, security, topic, upgrade, voters};
use crate::term;
use crate::toml_text::quoted;
use crate::units::{ParseError, show_duration};

/// The keys that several faults take, and without which each is still the same fault. The default has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Details {
    /// `with`: only messages with this content.
    pub with: Option<Content>,
    /// `of`: only messages that name this partition, or only its replica.
    pub of: Option<Spanned<(String, i32)>>,
    /// `until`: a late message arrives in this state, if that comes before its time is up.
    pub until: Option<Spanned<Until>>,
    /// `files`: only operations on the files that match this pattern.
    pub files: Option<String>,
    /// `dir`: this entry of `log.dirs`.
    pub dir: Option<Spanned<String>>,
    /// `unclean`: partitions without a leader get one that is not in sync.
    pub unclean: bool,
    /// `for_good`: a deleted topic is not created again.
    pub for_good: bool,
    /// `repeat_after`: after so many ns a second client sends the requests of an admin operation again.
    pub repeat_after: Option<u64>,
    /// `back`: a reassignment returns to the replicas from before the previous one.
    pub back: bool,
    /// `to`: the broker with which a `roll` starts its nodes.
    pub to: Option<Implementation>,
}

/// One of the two brokers of a mixed cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Implementation {
    /// The broker of this build.
    This,
    /// The broker of `--broker`.
    Other,
}

impl Implementation {
    const WORDS: &[(&str, Self)] = &[(Self::This.word(), Self::This), (Self::Other.word(), Self::Other)];

    const fn word(self) -> &'static str {
        match self {
            Self::This => "this",
            Self::Other => "other",
        }
    }
}

impl Details {
    /// The keys in the form of a scenario.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let mut keys = Vec::new();
        if let Some(content) = self.with {
            keys.push(format!("with = {}", quoted(content.word())));
        }
        if let Some(Spanned { value: (topic, partition), .. }) = &self.of {
            keys.push(format!("of = {}", quoted(&format!("{topic}/{partition}"))));
        }
        if let Some(until) = &self.until {
            keys.push(format!("until = {}", quoted(&until.value.to_string())));
        }
        if let Some(files) = &self.files {
            keys.push(format!("files = {}", quoted(files)));
        }
        if let Some(to) = self.to {
            keys.push(format!("to = {}", quoted(to.word())));
        }
        if let Some(dir) = &self.dir {
            keys.push(format!("dir = {}", quoted(&dir.value)));
        }
        if self.unclean {
            keys.push("unclean = true".to_owned());
        }
        if self.for_good {
            keys.push("for_good = true".to_owned());
        }
        if self.back {
            keys.push("back = true".to_owned());
        }
        if let Some(after) = self.repeat_after {
            keys.push(format!("repeat_after = {}", quoted(&show_duration(after))));
        }
        keys
    }
}

/// Reads the keys that the fault with this word takes. `messages` are those that it strikes.
pub(super) fn read(
    word: &'static str,
    messages: Option<&MessageTerm>,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Details {
    let mut details = Details::default();
    if disk::WORDS.contains(&word) || [directory::FAIL, directory::MOVE, directory::BAD_START].contains(&word) {
        details.dir = fields.text("dir", problems).map(|dir| Spanned::new(dir.value.to_owned(), dir.span));
    }
    if is_admin_operation(word) {
        details.repeat_after = duration(fields, "repeat_after", problems, source).map(|after| after.value);
    }
    match word {
        directory::FAIL | directory::MOVE => details.of = fields.read("of", problems, source, partition),
        "late_message" | "lost_message" | forced::WORD => {
            let with = fields.word("with", Content::WORDS, &[], problems);
            details.of = fields.read("of", problems, source, partition);
            if word == "late_message" {
                details.until = fields.read("until", problems, source, until::read);
            }
            if let (Some(messages), Some(with)) = (messages, &with) {
                check_apis(messages, with.value.apis(messages.answers), with, problems);
            }
            if let (Some(messages), Some(of)) = (messages, &details.of) {
                check_apis(messages, WITH_PARTITIONS, of, problems);
            }
            details.with = with.map(|with| with.value);
        }
        "slow_disk" | "read_error" | "write_error" | "fsync_error" => {
            details.files = fields.read("files", problems, source, disk::glob).map(|files| files.value);
        }
        "roll" => details.to = fields.word("to", Implementation::WORDS, &[], problems).map(|found| found.value),
        "elect_leaders" => details.unclean = fields.boolean("unclean", problems).is_some_and(|found| found.value),
        "reassign" => {
            if let Some(back) = fields.boolean("back", problems).filter(|found| found.value) {
                details.back = true;
                if fields.has("replicas") {
                    problems
                        .error(code::NOT_TOGETHER, back.span, "`back` and `replicas` in one fault")
                        .label("the partitions get as many replicas as they had");
                }
            }
        }
        "delete_topic" => details.for_good = fields.boolean("for_good", problems).is_some_and(|found| found.value),
        _ => {}
    }
    details
}

/// Whether an administrator's client carries out the fault with this word.
pub(super) fn is_admin_operation(word: &str) -> bool {
    topic::WORDS.contains(&word)
        || voters::WORDS.contains(&word)
        || [directory::MOVE, upgrade::WORD, security::CHANGE_PASSWORD, security::REVOKE].contains(&word)
}

fn partition(text: &str) -> Result<(String, i32), ParseError> {
    term::partition(text).ok_or_else(|| {
        ParseError::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is no partition"))
            .label("a topic and a number: `orders/0`")
    })
}

/// Reports a value by which none of the messages can be chosen. Those of `apis` can.
fn check_apis<T>(messages: &MessageTerm, apis: &[ApiKey], value: &Spanned<T>, problems: &mut Problems) {
    if apis.iter().any(|api| messages.apis.is_empty() || messages.apis.contains(api)) {
        return;
    }
    let help = match apis.iter().map(|api| api.name()).collect::<Vec<_>>().join(", ") {
        names if names.is_empty() => format!("only {} can", if messages.answers { "requests" } else { "responses" }),
        names => format!("only those of {names} can"),
    };
    let title = format!("{} cannot be chosen by this", messages.which());
    problems.error(code::NOT_TOGETHER, value.span.clone(), title).label(help);
}
