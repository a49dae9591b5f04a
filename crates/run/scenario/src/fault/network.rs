//! Faults of links and connections.

use crate::diagnostic::{Problems, Source, Spanned, code};
use crate::document::{Fields, TomlValue, duration};
use crate::fault::message::{self, MessageTerm};
use crate::fault::target::{Target, hosts, one, share};
use crate::term::{self, LinkTerm, NodeTerm};
use crate::units::{show_duration, show_share};

pub(super) const WORDS: &[&str] = &[
    "cut",
    "isolate",
    "slow_link",
    "loss",
    "flap",
    "delay_messages",
    "reset_connections",
    "refuse_connections",
    "swizzle",
    "hang",
    "late_message",
    "lost_message",
];

/// What happens to links.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NetworkAction {
    /// A link carries nothing.
    Cut(Spanned<LinkTerm>),
    /// A host is cut off from all others.
    Isolate(Spanned<NodeTerm>),
    /// A link gets slower.
    SlowLink {
        link: Spanned<LinkTerm>,
        /// The new latency, in ns.
        latency: Option<u64>,
        /// The new jitter, in ns.
        jitter: Option<u64>,
        /// The new bandwidth, in Mbit/s.
        mbit_s: Option<u64>,
    },
    /// A link loses a share of its packets.
    Loss {
        link: Spanned<LinkTerm>,
        /// Parts per million.
        share: u32,
    },
    /// A link is cut and restored in turn.
    Flap {
        link: Spanned<LinkTerm>,
        /// How long each state lasts, in ns.
        every: u64,
    },
    /// A share of what a link carries arrives late.
    DelayMessages {
        link: Spanned<LinkTerm>,
        /// Parts per million.
        share: u32,
        /// The delay, in ns.
        by: u64,
    },
    /// Both ends of every connection on a link get an RST. With `->` only connections that were opened in this
    /// direction.
    ResetLink(Spanned<LinkTerm>),
    /// Both ends of every connection of a host get an RST.
    ResetHosts(Vec<Spanned<NodeTerm>>),
    /// Hosts accept no new connections.
    RefuseConnections(Vec<Spanned<NodeTerm>>),
    /// Hosts are cut off one after the other, and come back in another order. This needs a duration.
    Swizzle(Vec<Spanned<NodeTerm>>),
    /// Processes accept connections and requests but never answer.
    Hang(Vec<Spanned<NodeTerm>>),
    /// Messages arrive late.
    LateMessage {
        of: MessageTerm,
        /// Only one of them, counted from 1.
        nth: Option<u64>,
        /// The delay, in ns.
        by: u64,
    },
    /// Messages are lost together with their connections.
    LostMessage {
        of: MessageTerm,
        /// Only one of them, counted from 1.
        nth: Option<u64>,
    },
}

impl NetworkAction {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Cut(_) => "cut",
            Self::Isolate(_) => "isolate",
            Self::SlowLink { .. } => "slow_link",
            Self::Loss { .. } => "loss",
            Self::Flap { .. } => "flap",
            Self::DelayMessages { .. } => "delay_messages",
            Self::ResetLink(_) | Self::ResetHosts(_) => "reset_connections",
            Self::RefuseConnections(_) => "refuse_connections",
            Self::Swizzle(_) => "swizzle",
            Self::Hang(_) => "hang",
            Self::LateMessage { .. } => "late_message",
            Self::LostMessage { .. } => "lost_message",
        }
    }

    pub(crate) fn target(&self) -> Target<'_> {
        match self {
            Self::Cut(link)
            | Self::SlowLink { link, .. }
            | Self::Loss { link, .. }
            | Self::Flap { link, .. }
            | Self::DelayMessages { link, .. }
            | Self::ResetLink(link) => Target::Link(link),
            Self::LateMessage { of, .. } | Self::LostMessage { of, .. } => Target::Link(&of.link),
            Self::Isolate(host) => one(host),
            Self::ResetHosts(hosts) | Self::RefuseConnections(hosts) | Self::Swizzle(hosts) | Self::Hang(hosts) => {
                Target::Hosts(hosts)
            }
        }
    }

    pub(crate) const fn has_length(&self) -> bool {
        match self {
            Self::ResetLink(_) | Self::ResetHosts(_) => false,
            Self::Cut(_)
            | Self::Isolate(_)
            | Self::SlowLink { .. }
            | Self::Loss { .. }
            | Self::Flap { .. }
            | Self::DelayMessages { .. }
            | Self::RefuseConnections(_)
            | Self::Swizzle(_)
            | Self::Hang(_)
            | Self::LateMessage { .. }
            | Self::LostMessage { .. } => true,
        }
    }

    /// The messages that are meant, if not the whole link is.
    pub(super) const fn messages(&self) -> Option<&MessageTerm> {
        match self {
            Self::LateMessage { of, .. } | Self::LostMessage { of, .. } => Some(of),
            _ => None,
        }
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        match self {
            Self::Loss { share, .. } => vec![format!("share = \"{}\"", show_share(*share))],
            Self::Flap { every, .. } => vec![format!("every = \"{}\"", show_duration(*every))],
            Self::DelayMessages { share, by, .. } => {
                vec![format!("share = \"{}\"", show_share(*share)), format!("by = \"{}\"", show_duration(*by))]
            }
            Self::Cut(_)
            | Self::Isolate(_)
            | Self::ResetLink(_)
            | Self::ResetHosts(_)
            | Self::RefuseConnections(_)
            | Self::Swizzle(_)
            | Self::Hang(_) => Vec::new(),
            Self::LateMessage { nth, by, .. } => {
                let nth = nth.map(|nth| format!("nth = {nth}"));
                nth.into_iter().chain([format!("by = \"{}\"", show_duration(*by))]).collect()
            }
            Self::LostMessage { nth, .. } => nth.iter().map(|nth| format!("nth = {nth}")).collect(),
            Self::SlowLink { latency, jitter, mbit_s, .. } => {
                let mut arguments = Vec::new();
                arguments.extend(latency.map(|nanos| format!("latency = \"{}\"", show_duration(nanos))));
                arguments.extend(jitter.map(|nanos| format!("jitter = \"{}\"", show_duration(nanos))));
                arguments.extend(mbit_s.map(|mbit_s| format!("mbit_s = {mbit_s}")));
                arguments
            }
        }
    }
}

pub(super) fn read(
    name: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<NetworkAction> {
    Some(match name {
        "cut" => NetworkAction::Cut(fields.read(name, problems, source, term::link)?),
        "isolate" => NetworkAction::Isolate(fields.read(name, problems, source, term::node)?),
        "slow_link" => {
            let latency = duration(fields, "latency", problems, source);
            let jitter = duration(fields, "jitter", problems, source);
            let mbit_s = fields.integer("mbit_s", 1..=1_000_000, problems);
            let link = fields.read(name, problems, source, term::link)?;
            if latency.is_none()
                && jitter.is_none()
                && mbit_s.is_none()
                && !["latency", "jitter", "mbit_s"].iter().any(|key| fields.has(key))
            {
                problems
                    .error(code::MISSING_KEY, link.span.clone(), "this link gets no slower")
                    .label("say `latency`, `jitter` or `mbit_s`");
                return None;
            }
            NetworkAction::SlowLink {
                link,
                latency: latency.map(|found| found.value),
                jitter: jitter.map(|found| found.value),
                mbit_s: mbit_s.and_then(|found| u64::try_from(found.value).ok()),
            }
        }
        "loss" => {
            let share = share(fields, problems, source);
            NetworkAction::Loss { link: fields.read(name, problems, source, term::link)?, share: share? }
        }
        "flap" => {
            let every = flap_period(fields, problems, source);
            NetworkAction::Flap { link: fields.read(name, problems, source, term::link)?, every: every? }
        }
        "delay_messages" => {
            let share = share(fields, problems, source);
            let by = positive(name, "by", fields, problems, source);
            let link = fields.read(name, problems, source, term::link)?;
            NetworkAction::DelayMessages { link, share: share?, by: by? }
        }
        "reset_connections" => match fields.get(name).map(|entry| &entry.node.value) {
            Some(TomlValue::Text(text)) if term::is_link(text) => {
                NetworkAction::ResetLink(fields.read(name, problems, source, term::link)?)
            }
            _ => NetworkAction::ResetHosts(hosts(name, fields, problems, source)?),
        },
        "refuse_connections" => NetworkAction::RefuseConnections(hosts(name, fields, problems, source)?),
        "hang" => NetworkAction::Hang(hosts(name, fields, problems, source)?),
        "late_message" => {
            let by = positive(name, "by", fields, problems, source);
            let (of, nth) = messages(name, fields, problems, source)?;
            NetworkAction::LateMessage { of, nth, by: by? }
        }
        "lost_message" => {
            let (of, nth) = messages(name, fields, problems, source)?;
            NetworkAction::LostMessage { of, nth }
        }
        "swizzle" => {
            let list = hosts(name, fields, problems, source)?;
            if !fields.has("for") {
                problems
                    .error(code::MISSING_KEY, fields.span.clone(), "the fault `swizzle` needs the key `for`")
                    .label("hosts are cut off in its first half and come back in the second");
                return None;
            }
            NetworkAction::Swizzle(list)
        }
        _ => return None,
    })
}

/// Reads the messages of a fault, and `nth`. Without `nth` and `for` the next message is meant.
fn messages(
    name: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<(MessageTerm, Option<u64>)> {
    let has_nth = fields.has("nth");
    let nth = fields.integer("nth", 1..=1_000_000, problems).and_then(|nth| u64::try_from(nth.value).ok());
    let of = message::of_key(name, fields, problems, source, message::read)?;
    if has_nth && nth.is_none() {
        return None;
    }
    Some((of, nth.or(if fields.has("for") { None } else { Some(1) })))
}

/// Reads `every` of a `flap`. Each change of the link is an event, so a run with a tiny period would not end.
fn flap_period(fields: &mut Fields<'_>, problems: &mut Problems, source: &Source) -> Option<u64> {
    const PERIOD_MIN: u64 = 100_000;

    let period = positive("flap", "every", fields, problems, source)?;
    if period < PERIOD_MIN {
        problems
            .error(code::OUT_OF_RANGE, fields.place_of("every")?, "`every` of the fault `flap` is too short")
            .label(format!("at least {}; to drop single packets, use `loss`", show_duration(PERIOD_MIN)));
        return None;
    }
    Some(period)
}

/// Reads a duration that is required and not 0.
fn positive(
    name: &str,
    key: &'static str,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
    source: &Source,
) -> Option<u64> {
    let found = duration(fields, key, problems, source);
    let found = fields.require(key, found, problems)?;
    if found.value == 0 {
        problems
            .error(code::OUT_OF_RANGE, found.span, format!("`{key}` of the fault `{name}` is zero"))
            .label("a time like `500ms`");
        return None;
    }
    Some(found.value)
}
