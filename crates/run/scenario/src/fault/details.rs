//! The optional keys that several faults share.

use std::time::Duration;

use protocol::ApiKey;

use crate::fault::content::{Content, WITH_PARTITIONS};
use crate::fault::field::StoredField;
use crate::fault::keys::{KeyWriter, Keys};
use crate::fault::message::MessageTerm;
use crate::fault::until::{self, Until};
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::term;
use crate::syntax::units::{self, ParseError, show_duration};

/// A key of [`Details`]. The specification of a fault lists those that it takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    With,
    Of,
    Until,
    Files,
    Field,
    Dir,
    Unclean,
    ForGood,
    RepeatAfter,
    Back,
    To,
    InSync,
    Interrupt,
}

/// The keys that several faults take, and without which each is still the same fault. The default has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Details {
    /// `with`: only messages with this content.
    pub with: Option<Content>,
    /// `of`: only messages that name this partition, or only its replica.
    pub of: Option<Spanned<(String, i32)>>,
    /// `until`: a late message arrives in this state, if that comes before its time is up.
    pub until: Option<Spanned<Until>>,
    /// `files`: only operations on the files that match this pattern.
    pub files: Option<String>,
    /// `field`: bits flip only in this field of batches or index entries.
    pub field: Option<StoredField>,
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
    /// `in_sync`: a `roll` goes on only while no partition is under-replicated.
    pub in_sync: bool,
    /// `interrupt_after` and `interrupt`: the first process of a `bad_start` is ended, and another one is started.
    pub interrupt: Option<Interruption>,
}

/// When and how the first start with a mistake is interrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Interruption {
    pub after: Duration,
    pub by: InterruptedBy,
}

/// How a start is interrupted. Each way acts like the fault of the same name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InterruptedBy {
    Stop,
    Kill,
    PowerOff,
}

impl InterruptedBy {
    pub(crate) const WORDS: &[(&str, Self)] =
        &[("stop", Self::Stop), ("kill", Self::Kill), ("power_off", Self::PowerOff)];

    pub fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(_, by)| *by == self).expect("every way has a word").0
    }
}

impl Interruption {
    fn parse(keys: &mut Keys<'_>) -> Option<Self> {
        let by = keys.choice("interrupt", InterruptedBy::WORDS);
        let mut after = keys.optional("interrupt_after", units::duration);
        if by.is_some() {
            after = keys.require("interrupt_after", after);
        }
        Some(Self { after: Duration::from_nanos(after?), by: by.unwrap_or(InterruptedBy::Kill) })
    }
}

/// One of the brokers of a mixed cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Implementation {
    /// The broker of this build.
    This,
    /// The broker of `--broker`.
    Other,
    /// The broker of `--next-broker`.
    Next,
}

impl Implementation {
    const WORDS: &[(&str, Self)] =
        &[(Self::This.word(), Self::This), (Self::Other.word(), Self::Other), (Self::Next.word(), Self::Next)];

    const fn word(self) -> &'static str {
        match self {
            Self::This => "this",
            Self::Other => "other",
            Self::Next => "next",
        }
    }
}

impl Details {
    /// Reads the keys in `taken`. `messages` are those that the fault hits.
    pub(super) fn parse(keys: &mut Keys<'_>, taken: &[Detail], messages: Option<&MessageTerm>) -> Self {
        let mut details = Self::default();
        for detail in taken {
            match detail {
                Detail::With => details.with = keys.choice("with", Content::WORDS),
                Detail::Of => details.of = keys.spanned("of", partition),
                Detail::Until => details.until = keys.spanned("until", until::read),
                Detail::Files => details.files = keys.optional("files", glob),
                Detail::Field => details.field = parse_field(keys),
                Detail::Dir => details.dir = keys.text("dir"),
                Detail::Unclean => details.unclean = keys.flag("unclean"),
                Detail::ForGood => details.for_good = keys.flag("for_good"),
                Detail::RepeatAfter => details.repeat_after = keys.optional("repeat_after", units::duration),
                Detail::Back => details.back = keys.flag("back"),
                Detail::To => details.to = keys.choice("to", Implementation::WORDS),
                Detail::InSync => details.in_sync = keys.flag("in_sync"),
                Detail::Interrupt => details.interrupt = Interruption::parse(keys),
            }
        }

        if let (Some(messages), Some(with)) = (messages, details.with) {
            check_apis(keys, "with", messages, with.apis(messages.answers));
        }
        if let (Some(messages), Some(_)) = (messages, &details.of) {
            check_apis(keys, "of", messages, WITH_PARTITIONS);
        }
        if details.back && keys.fields.has("replicas") {
            let help = "`back` restores the previous replicas, including their number";
            keys.reject::<()>(
                "back",
                code::NOT_TOGETHER,
                "`back` and `replicas` cannot be combined in one fault",
                help,
            );
        }
        details
    }

    pub(super) fn write(&self, out: &mut KeyWriter) {
        out.optional_text("with", self.with.map(Content::word));
        out.optional_text(
            "of",
            self.of.as_ref().map(|Spanned { value: (topic, index), .. }| format!("{topic}/{index}")),
        );
        out.optional_text("until", self.until.as_ref().map(|until| &until.value));
        out.optional_text("files", self.files.as_ref());
        out.optional_text("field", self.field.map(StoredField::name));
        out.optional_text("to", self.to.map(Implementation::word));
        out.optional_text("dir", self.dir.as_ref().map(|dir| &dir.value));
        out.optional_plain("unclean", self.unclean.then_some(true));
        out.optional_plain("for_good", self.for_good.then_some(true));
        out.optional_plain("back", self.back.then_some(true));
        out.optional_plain("in_sync", self.in_sync.then_some(true));
        out.optional_text("repeat_after", self.repeat_after.map(show_duration));
        if let Some(Interruption { after, by }) = self.interrupt {
            out.text("interrupt", by.word());
            out.text("interrupt_after", show_duration(u64::try_from(after.as_nanos()).unwrap_or(u64::MAX)));
        }
    }
}

pub(super) fn glob(text: &str) -> Result<String, ParseError> {
    if text.is_empty() || text.starts_with('/') {
        return Err(ParseError::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is not a valid file pattern"))
            .label("a pattern like `*.log`, or `orders-*/*.log` with the directory"));
    }
    Ok(text.to_owned())
}

/// Reads `field`, and rejects a `files` whose extension excludes every file that has the field.
fn parse_field(keys: &mut Keys<'_>) -> Option<StoredField> {
    let names: Vec<_> = StoredField::ALL.iter().map(|field| (field.name(), *field)).collect();
    let field = keys.choice("field", &names)?;

    let extensions = field.format().extensions();
    let files = keys.fields.peek("files");
    let fixed_end = files.rsplit(['*', '?']).next().unwrap_or_default();
    if extensions.iter().any(|extension| extension.ends_with(fixed_end) || fixed_end.ends_with(extension)) {
        return Some(field);
    }
    let title = format!("no file that matches `{files}` has the field `{}`", field.name());
    keys.reject("files", code::NOT_TOGETHER, &title, &format!("use a pattern like `orders-0/*{}`", extensions[0]))
}

fn partition(text: &str) -> Result<(String, i32), ParseError> {
    term::partition(text).ok_or_else(|| {
        ParseError::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is not a valid partition"))
            .label("expected TOPIC/PARTITION, like `orders/0`")
    })
}

/// Reports a value by which none of the messages can be chosen. Those of `apis` can.
fn check_apis(keys: &mut Keys<'_>, key: &str, messages: &MessageTerm, apis: &[ApiKey]) {
    if apis.iter().any(|api| messages.apis.is_empty() || messages.apis.contains(api)) {
        return;
    }
    let help = match apis.iter().map(|api| api.name()).collect::<Vec<_>>().join(", ") {
        names if names.is_empty() => {
            format!("this filter applies only to {}", if messages.answers { "requests" } else { "responses" })
        }
        names => format!("this filter applies only to {names}"),
    };
    let title = format!("{} cannot be filtered this way", messages.which());
    keys.reject::<()>(key, code::NOT_TOGETHER, &title, &help);
}
