//! The fault vocabulary: [`Action`] with a file for each family of faults, and the reader of a fault line.
//!
//! The file of a family has its enum, reads its words and writes them back ([`Action::arguments`]). The words are
//! those of [`world::VOCABULARY`]; a word that this version does not support is refused as such. Host terms are
//! resolved when the fault fires, by the leaders observed then.

mod broker_config;
mod client;
mod clock;
mod content;
mod details;
mod directory;
mod disk;
mod error_codes;
mod forced;
mod message;
mod network;
pub(crate) mod origin;
mod process;
pub(crate) mod security;
mod target;
mod topic;
mod trigger;
mod until;
mod upgrade;
mod voters;

use std::ops::Range;

use crate::diagnostic::{Problems, Source, Spanned, Suggest, code};
use crate::document::{self, Fields, TomlNode, comes_later, read_at};
use crate::fault::origin::FaultOrigin;
use crate::term::{self, LinkTerm, NodeTerm};
use crate::{toml_text, units};

pub use broker_config::BrokerConfig;
pub use client::ClientAction;
pub use clock::ClockAction;
pub use content::Content;
pub(crate) use content::WITH_PARTITIONS;
pub use details::{Details, Implementation};
pub use directory::{DirectoryFault, Mistake};
pub use disk::{DiskAction, Slower};
pub(crate) use error_codes::Senders;
pub use error_codes::{can_retry, forced_errors};
pub use forced::ForcedError;
pub use message::MessageTerm;
pub use network::NetworkAction;
pub use process::ProcessAction;
pub use security::SecurityFault;
pub use target::Target;
pub use topic::{TopicAction, TopicOrder};
pub(crate) use trigger::event;
pub use trigger::{Trigger, TriggerEvent};
pub use until::{Awaited, Until};
pub use upgrade::{ELR_FEATURE, Upgrade};
pub use voters::{VoterFault, VoterOrder};

/// Words of `faults` that are not in the world's vocabulary. `heal` ends faults, `run` is not supported by this
/// version, `rest` is for the clients of loads, and the last three are made of other faults and of requests.
const BESIDES: &[&str] = &["heal", "run", "rest", directory::FAIL, directory::MOVE, directory::BAD_START];

/// Every word that a line of `faults` may have, in the order of the vocabulary, including unsupported ones.
pub fn words() -> impl Iterator<Item = &'static str> {
    world::VOCABULARY.iter().map(|word| word.word).chain(BESIDES.iter().copied())
}

/// Reads the keys of the fault with this word.
type Reader = fn(&'static str, &mut Fields<'_>, &mut Problems, &Source) -> Option<Action>;

/// The reader of a word that this version supports.
fn reader_of(word: &str) -> Option<Reader> {
    let reader: Reader = match word {
        _ if network::WORDS.contains(&word) => {
            |word, keys, problems, source| network::read(word, keys, problems, source).map(Action::Network)
        }
        _ if process::WORDS.contains(&word) => {
            |word, keys, problems, source| process::read(word, keys, problems, source).map(Action::Process)
        }
        _ if disk::WORDS.contains(&word) => {
            |word, keys, problems, source| disk::read(word, keys, problems, source).map(Action::Disk)
        }
        directory::FAIL | directory::MOVE | directory::BAD_START => {
            |word, keys, problems, source| directory::read(word, keys, problems, source).map(Action::Directory)
        }
        _ if clock::WORDS.contains(&word) => {
            |word, keys, problems, source| clock::read(word, keys, problems, source).map(Action::Clock)
        }
        broker_config::WORD => alter_config,
        _ if voters::WORDS.contains(&word) => {
            |word, keys, problems, source| voters::read(word, keys, problems, source).map(Action::Voters)
        }
        _ if topic::WORDS.contains(&word) => {
            |word, keys, problems, source| topic::read(word, keys, problems, source).map(Action::Topic)
        }
        _ if security::WORDS.contains(&word) => {
            |word, keys, problems, source| security::read(word, keys, problems, source).map(Action::Security)
        }
        _ if client::WORDS.contains(&word) => {
            |word, keys, problems, source| client::read(word, keys, problems, source).map(Action::Client)
        }
        forced::WORD => |_, keys, problems, source| forced::read(keys, problems, source).map(Action::ForceError),
        upgrade::WORD => |_, keys, problems, _| upgrade::read(keys, problems).map(Action::Upgrade),
        "heal" => |word, keys, problems, source| heal(word, keys, problems, source).map(Action::Heal),
        _ => return None,
    };
    Some(reader)
}

/// Reads a change of the properties of brokers, or of a topic.
fn alter_config(word: &'static str, keys: &mut Fields<'_>, problems: &mut Problems, source: &Source) -> Option<Action> {
    // The reader of topics reports a value that is no text.
    match broker_config::named(keys, &mut Problems::default()) {
        Some(host) => broker_config::read(host, keys, problems).map(Action::BrokerConfig),
        None => topic::read(word, keys, problems, source).map(Action::Topic),
    }
}

/// Whether this version supports a word.
pub fn is_here(word: &str) -> bool {
    reader_of(word).is_some()
}

/// One line of `faults`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct FaultLine {
    pub at: Spanned<At>,
    /// `on`: the fault does not strike at that time, but follows an event after it.
    pub on: Option<Trigger>,
    pub action: Action,
    pub details: Details,
    /// The duration in ns. `None` means until the end of the run, or for ever if the fault has no end.
    pub lasts: Option<u64>,
    /// After how many ns a stopped host is started again.
    pub restart_after: Option<u64>,
    /// `within_budget`: the fault is left out if the fault budget (`keep`) or `max_concurrent` forbids it when its
    /// time comes, or if it would hit no host. Lines that a seed draws have this.
    pub within_budget: bool,
    pub origin: FaultOrigin,
    /// The name in objectives and reports: as given, or the word.
    pub label: String,
    /// The place of the whole line.
    pub span: Range<usize>,
}

impl FaultLine {
    /// Whether a seed generated this fault, so that a run may pass although the fault had no effect.
    pub fn is_generated(&self) -> bool {
        self.within_budget && self.origin != FaultOrigin::Written
    }

    /// A fault that stands in no file, and has no further keys.
    pub fn new(at: At, action: Action, label: String) -> Self {
        Self {
            at: Spanned::new(at, 0..0),
            on: None,
            action,
            details: Details::default(),
            lasts: None,
            restart_after: None,
            within_budget: false,
            origin: FaultOrigin::from_label(&label),
            label,
            span: 0..0,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum At {
    /// ns after the start of the first phase.
    Absolute(u64),
    /// ns after the start of a phase.
    Phase(String, u64),
}

/// What a fault does. The enums of the first families are released and cannot grow: a new fault gets a variant here.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    Network(NetworkAction),
    Process(ProcessAction),
    Disk(DiskAction),
    Directory(DirectoryFault),
    Clock(ClockAction),
    /// A change by an administrator.
    Topic(TopicAction),
    /// What a client does by itself.
    Client(ClientAction),
    /// Ends other faults.
    Heal(Heal),
    /// An administrator raises the level of a feature.
    Upgrade(Upgrade),
    /// An administrator changes the voters of the quorum.
    Voters(VoterFault),
    ForceError(ForcedError),
    /// A fault of certificates, passwords or rights.
    Security(SecurityFault),
    /// An administrator changes properties of brokers.
    BrokerConfig(BrokerConfig),
}

impl From<NetworkAction> for Action {
    fn from(action: NetworkAction) -> Self {
        Self::Network(action)
    }
}

impl From<ProcessAction> for Action {
    fn from(action: ProcessAction) -> Self {
        Self::Process(action)
    }
}

impl From<DiskAction> for Action {
    fn from(action: DiskAction) -> Self {
        Self::Disk(action)
    }
}

impl From<ClockAction> for Action {
    fn from(action: ClockAction) -> Self {
        Self::Clock(action)
    }
}

impl From<TopicAction> for Action {
    fn from(action: TopicAction) -> Self {
        Self::Topic(action)
    }
}

impl From<ClientAction> for Action {
    fn from(action: ClientAction) -> Self {
        Self::Client(action)
    }
}

/// What `heal` ends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Heal {
    /// Everything.
    All,
    /// The fault with this label.
    Label(Spanned<String>),
    /// Every fault of a link that cuts it or makes it worse.
    Link(Spanned<LinkTerm>),
}

impl Action {
    /// The word in a scenario file.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Network(action) => action.word(),
            Self::Process(action) => action.word(),
            Self::Disk(action) => action.word(),
            Self::Directory(fault) => fault.word(),
            Self::Clock(action) => action.word(),
            Self::Topic(action) => action.word(),
            Self::Client(action) => action.word(),
            Self::Heal(_) => "heal",
            Self::Upgrade(_) => upgrade::WORD,
            Self::Voters(fault) => fault.word(),
            Self::ForceError(_) => forced::WORD,
            Self::Security(fault) => fault.word(),
            Self::BrokerConfig(_) => broker_config::WORD,
        }
    }

    /// The hosts or the link that the fault acts on.
    pub fn target(&self) -> Target<'_> {
        match self {
            Self::Network(action) => action.target(),
            Self::Process(action) => action.target(),
            Self::Disk(action) => action.target(),
            Self::Directory(fault) => fault.target(),
            Self::Clock(action) => action.target(),
            Self::Client(action) => action.target(),
            Self::Voters(fault) => Target::Hosts(&fault.hosts),
            Self::Heal(Heal::Link(link)) => Target::Link(link),
            Self::ForceError(forced) => Target::Link(&forced.requests.link),
            Self::Heal(_) | Self::Topic(_) | Self::Upgrade(_) | Self::Security(_) | Self::BrokerConfig(_) => {
                Target::Nobody
            }
        }
    }

    /// The action that says which hosts the fault hits, and how hard at worst. A host with an expired certificate may
    /// become as unreachable as one that hangs.
    #[must_use]
    pub fn at_worst(&self) -> Self {
        match self {
            Self::Security(SecurityFault::ExpireCertificate(hosts)) => NetworkAction::Hang(hosts.clone()).into(),
            Self::Voters(VoterFault { order: VoterOrder::Replace, hosts }) => ProcessAction::Wipe(hosts.clone()).into(),
            _ => self.clone(),
        }
    }

    /// What stands before the link in a scenario: which of its messages are meant, or nothing for all that it carries.
    pub fn before_link(&self) -> String {
        self.messages().map_or(String::new(), |of| format!("{} ", of.which()))
    }

    /// The messages that are meant, if not a whole link is.
    pub(crate) const fn messages(&self) -> Option<&MessageTerm> {
        match self {
            Self::Network(action) => action.messages(),
            Self::ForceError(forced) => Some(&forced.requests),
            _ => None,
        }
    }

    /// The hosts that stop serving. A host that is only cut off does not count.
    pub fn downs(&self) -> &[Spanned<NodeTerm>] {
        match self {
            Self::Voters(VoterFault { order: VoterOrder::Replace, hosts }) => hosts,
            Self::Process(action) if action.downs() => match action.target() {
                Target::Hosts(hosts) => hosts,
                Target::Link(_) | Target::Nobody => &[],
            },
            Self::Network(_)
            | Self::Process(_)
            | Self::Disk(_)
            | Self::Directory(_)
            | Self::Clock(_)
            | Self::Topic(_)
            | Self::Client(_)
            | Self::Heal(_)
            | Self::Voters(_)
            | Self::Upgrade(_)
            | Self::ForceError(_)
            | Self::BrokerConfig(_)
            | Self::Security(_) => &[],
        }
    }

    /// Whether a process may stop because of the fault, so that `restart_after` can start it again.
    pub const fn may_stop(&self) -> bool {
        match self {
            Self::Disk(action) => action.may_stop(),
            Self::Directory(fault) => fault.is_failure(),
            Self::Network(_)
            | Self::Process(_)
            | Self::Clock(_)
            | Self::Topic(_)
            | Self::Client(_)
            | Self::Heal(_)
            | Self::Voters(_)
            | Self::Upgrade(_)
            | Self::ForceError(_)
            | Self::BrokerConfig(_)
            | Self::Security(_) => false,
        }
    }

    /// Whether the fault has an effect even while the same one is active.
    pub(crate) const fn adds_up(&self) -> bool {
        match self {
            Self::Directory(_) => true,
            // Two faults that each strike one message strike two.
            Self::Network(NetworkAction::LateMessage { nth, .. } | NetworkAction::LostMessage { nth, .. }) => {
                nth.is_some()
            }
            Self::Clock(_) | Self::Topic(_) | Self::ForceError(_) | Self::Voters(_) | Self::BrokerConfig(_) => true,
            Self::Network(_)
            | Self::Process(_)
            | Self::Disk(_)
            | Self::Client(_)
            | Self::Heal(_)
            | Self::Upgrade(_)
            | Self::Security(_) => false,
        }
    }

    /// Whether an administrator's client carries out the fault.
    pub(crate) fn is_admin_operation(&self) -> bool {
        details::is_admin_operation(self.word())
    }

    /// Whether the fault has a duration (`for`).
    pub const fn has_length(&self) -> bool {
        match self {
            Self::Network(action) => action.has_length(),
            Self::Process(action) => action.has_length(),
            Self::Disk(action) => action.has_length(),
            Self::Directory(fault) => !fault.is_move(),
            Self::Clock(action) => action.has_length(),
            Self::Topic(action) => action.has_length(),
            Self::Client(action) => action.has_length(),
            Self::Voters(fault) => matches!(fault.order, VoterOrder::Remove),
            Self::ForceError(_) | Self::Security(_) | Self::BrokerConfig(_) => true,
            Self::Heal(_) | Self::Upgrade(_) => false,
        }
    }

    /// Further arguments in the form of a scenario: `latency = "2ms"`.
    pub fn arguments(&self) -> Vec<String> {
        match self {
            Self::Network(action) => action.arguments(),
            Self::Process(action) => action.arguments(),
            Self::Disk(action) => action.arguments(),
            Self::Directory(DirectoryFault::BadStart(_, mistake)) => vec![format!("mistake = \"{}\"", mistake.word())],
            Self::Directory(_) => Vec::new(),
            Self::Clock(action) => action.arguments(),
            Self::Topic(action) => action.arguments(),
            Self::Upgrade(upgrade) => vec![format!("level = {}", upgrade.level)],
            Self::ForceError(forced) => forced.arguments(),
            Self::BrokerConfig(change) => vec![format!("config = {}", toml_text::properties(&change.config))],
            Self::Client(_) | Self::Heal(_) | Self::Voters(_) | Self::Security(_) => Vec::new(),
        }
    }
}

/// Reads one line of `faults`.
pub fn read(node: &TomlNode, problems: &mut Problems, source: &Source) -> Option<FaultLine> {
    let entries = document::table(node, "faults", problems)?;
    let mut fields = Fields::new("a fault", node.span.clone(), entries);
    let at = fields.read("at", problems, source, read_at_term);
    let at = fields.require("at", at, problems);
    let on = trigger::read(fields.has(forced::WORD), &mut fields, problems, source);
    let label = fields.text("label", problems).map(|label| label.value.to_owned());

    let within_budget = fields.boolean("within_budget", problems);
    let origin = match fields.boolean("generated", problems) {
        Some(generated) if generated.value => FaultOrigin::DeclaredGenerated,
        _ => FaultOrigin::from_label(label.as_deref().unwrap_or_default()),
    };

    // `pause` is a fault, but also the time that a `roll` waits between two hosts.
    let is_time = |entry: &document::Entry| matches!(&entry.node.value, document::TomlValue::Text(text) if units::duration(text).is_ok());
    let is_like_roll = |key: &str| crate::diagnostic::closest(key, &["roll"]).is_some() || key.starts_with("roll");
    let waits = entries.iter().any(|entry| entry.key == "pause" && is_time(entry));
    let rolls = entries.iter().any(|entry| entry.key == "roll" || waits && is_like_roll(&entry.key));
    let is_word = |key: &str| words().any(|word| word == key) && !(rolls && key == "pause");
    let mut found = entries.iter().filter(|entry| is_word(&entry.key));
    let Some(word) = found.next() else {
        if let Some(entry) = fields.rest(|key| !["for", "restart_after", "pause"].contains(&key)).first() {
            problems
                .error(code::UNKNOWN_WORD, entry.key_span.clone(), format!("unknown fault `{}`", entry.key))
                .suggest(&entry.key, "faults", words().filter(|word| is_here(word)));
            return None;
        }
        problems
            .error(code::MISSING_KEY, node.span.clone(), "this fault does nothing")
            .label("one word is needed: kill, cut, pause, …");
        return None;
    };
    if let Some(second) = found.next() {
        problems
            .error(
                code::NOT_TOGETHER,
                second.key_span.clone(),
                format!("`{}` and `{}` in one fault", word.key, second.key),
            )
            .label("one fault, one line");
        return None;
    }
    let name = words().find(|known| *known == word.key)?;
    let Some(read_action) = reader_of(name) else {
        comes_later(problems, word.key_span.clone(), &format!("the fault `{name}`"));
        return None;
    };
    let action = read_action(name, &mut fields, problems, source);
    let details = details::read(name, action.as_ref().and_then(Action::messages), &mut fields, problems, source);
    let lasts = if action.as_ref().is_none_or(Action::has_length) && !details.for_good {
        document::duration(&mut fields, "for", problems, source)
    } else {
        None
    };
    let restarts = action.as_ref().is_none_or(|action| !action.downs().is_empty() || action.may_stop());
    let restart_after =
        if restarts { document::duration(&mut fields, "restart_after", problems, source) } else { None };
    fields.hint("duration", if action.as_ref().is_none_or(Action::has_length) { "for" } else { "restart_after" });
    fields.hint("for", "restart_after");
    fields.hint("restart_after", "for");
    fields.title = format!("the fault `{name}`");
    fields.finish(problems);
    Some(FaultLine {
        at: at?,
        on,
        action: action?,
        details,
        lasts: lasts.map(|lasts| lasts.value),
        restart_after: restart_after.map(|after| after.value),
        within_budget: within_budget.is_some_and(|within| within.value),
        origin,
        label: label.unwrap_or_else(|| name.to_owned()),
        span: node.span.clone(),
    })
}

fn heal(name: &'static str, fields: &mut Fields<'_>, problems: &mut Problems, source: &Source) -> Option<Heal> {
    let found = fields.text(name, problems)?;
    Some(if found.value == "all" {
        Heal::All
    } else if term::is_link(found.value) {
        Heal::Link(read_at(found.value, found.span, problems, source, term::link)?)
    } else {
        Heal::Label(Spanned::new(found.value.to_owned(), found.span))
    })
}

fn read_at_term(text: &str) -> Result<At, units::ParseError> {
    if text.starts_with(|c: char| c.is_ascii_digit()) {
        return units::duration(text).map(At::Absolute);
    }
    let (phase, offset) = match text.split_once('+') {
        Some((phase, rest)) => {
            let offset =
                units::duration(rest.trim()).map_err(|error| error.shifted(text.len() - rest.trim_start().len()))?;
            (phase.trim_end(), offset)
        }
        None => (text.trim(), 0),
    };
    Ok(At::Phase(phase.to_owned(), offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_absolute_or_counts_from_a_phase() {
        assert_eq!(read_at_term("20s"), Ok(At::Absolute(20_000_000_000)));
        assert_eq!(read_at_term("failover"), Ok(At::Phase("failover".into(), 0)));
        assert_eq!(read_at_term("failover + 2s"), Ok(At::Phase("failover".into(), 2_000_000_000)));
        assert_eq!(read_at_term("failover+2x").unwrap_err().at, 10..11);
    }
}
