//! The keys that narrow a fault to some messages or files, or change how it acts.

use protocol::ApiKey;

use crate::diagnostic::{Problems, Source, Spanned, code};
use crate::document::Fields;
use crate::fault::content::{Content, WITH_PARTITIONS};
use crate::fault::disk;
use crate::fault::forced::{self, ForcedError};
use crate::fault::message::MessageTerm;
use crate::fault::security::{self, SecurityFault};
use crate::fault::until::{self, Until};
use crate::term;
use crate::toml_text::quoted;
use crate::units::Refusal;

/// Further keys of a fault line. The default has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Details {
    /// `with`: only messages with this content.
    pub with: Option<Content>,
    /// `of`: only messages that name this partition.
    pub of: Option<Spanned<(String, i32)>>,
    /// `until`: a late message arrives in this state, if that comes before its time is up.
    pub until: Option<Spanned<Until>>,
    /// `files`: only operations on the files that match this pattern.
    pub files: Option<String>,
    /// `unclean`: partitions without a leader get one that is not in sync.
    pub unclean: bool,
    /// `code` and `times` of `force_error`.
    pub forced: Option<ForcedError>,
    /// What `expire_certificate`, `change_password` or `revoke` names.
    pub security: Option<SecurityFault>,
}

impl Details {
    pub(crate) const NONE: Self =
        Self { with: None, of: None, until: None, files: None, unclean: false, forced: None, security: None };

    /// Only the keys without which the fault would be another one.
    #[must_use]
    pub fn essential(&self) -> Self {
        Self { forced: self.forced, security: self.security.clone(), ..Self::NONE }
    }

    /// The keys in the form of a scenario.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        let texts = [
            ("with", self.with.map(|content| content.word().to_owned())),
            ("of", self.of.as_ref().map(|of| format!("{}/{}", of.value.0, of.value.1))),
            ("until", self.until.as_ref().map(|until| until.value.to_string())),
            ("files", self.files.clone()),
        ];
        let texts = texts.into_iter().filter_map(|(key, text)| Some(format!("{key} = {}", quoted(&text?))));
        texts
            .chain(self.unclean.then(|| "unclean = true".to_owned()))
            .chain(self.forced.into_iter().flat_map(ForcedError::arguments))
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
    match word {
        "late_message" | "lost_message" | forced::WORD => {
            if word == forced::WORD {
                details.forced = forced::read(messages, fields, problems);
            }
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
        "elect_leaders" => details.unclean = fields.boolean("unclean", problems).is_some_and(|found| found.value),
        _ if security::WORDS.contains(&word) => details.security = security::read(word, fields, problems, source),
        _ => {}
    }
    details
}

fn partition(text: &str) -> Result<(String, i32), Refusal> {
    term::partition(text).ok_or_else(|| {
        Refusal::new(code::BAD_TERM, 0..text.len(), format!("`{text}` is no partition"))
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
