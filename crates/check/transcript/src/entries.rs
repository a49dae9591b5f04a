//! What a transcript holds. Partitions have the names that clients use.

use std::backtrace::Backtrace;
use std::sync::Arc;

use protocol::{ApiKey, Bytes, LeaderEpoch, TopicPartition};

use crate::content::Content;

/// The most offsets of a list.
const OFFSETS_MAX: usize = 4;
/// The crates whose frames a backtrace shows.
const OWN_CRATES: &[&str] = &[
    "broker",
    "client",
    "config",
    "coordinator",
    "load",
    "log",
    "metadata",
    "protocol",
    "raft",
    "replication",
    "storage",
    "timeline",
    "transport",
];

/// A place in the order of a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Moment {
    pub at_ns: u64,
    /// The id of the event itself, or of the last one before.
    pub(crate) event: u64,
    /// 0 for an event.
    pub(crate) serial: u64,
}

impl Moment {
    pub const fn of_event(at_ns: u64, id: u64) -> Self {
        Self { at_ns, event: id, serial: 0 }
    }

    /// Behind everything that happens at this time.
    pub const fn end_of(at_ns: u64) -> Self {
        Self::of_event(at_ns, u64::MAX)
    }

    /// The id of its event; 0 if it is that of none.
    pub const fn id(self) -> u64 {
        if self.serial == 0 && self.event != u64::MAX { self.event } else { 0 }
    }
}

/// A request or a response.
#[derive(Debug)]
pub struct Message {
    pub sent: Moment,
    pub read: Option<Moment>,
    pub bytes: usize,
    pub content: Content,
}

/// A request with its response.
#[derive(Debug)]
pub struct Exchange {
    pub api: ApiKey,
    pub from: Arc<str>,
    pub to: Arc<str>,
    pub request: Message,
    pub response: Option<Message>,
}

impl Exchange {
    /// When the request was read, and the response, if that came and has no error for these partitions.
    pub fn success(&self, only: &[TopicPartition]) -> Option<(Moment, &Message)> {
        self.request.read.zip(self.response.as_ref().filter(|it| it.content.error(only).is_none()))
    }

    /// What the request and the response say.
    pub fn contents(&self) -> impl Iterator<Item = &Content> {
        [&self.request].into_iter().chain(&self.response).map(|message| &message.content)
    }
}

/// A record of a coordinator, or a marker, that a leader has handed to its log.
#[derive(Debug)]
pub struct Written {
    pub at: Moment,
    pub host: Arc<str>,
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    pub offset: i64,
    /// Kafka's name of the record: `OffsetCommit`. Empty for a marker.
    pub kind: &'static str,
    pub key: Bytes,
    pub content: Content,
    /// The id and the epoch of the producer, if it belongs to a transaction.
    pub producer: Option<(i64, i16)>,
    /// Whether it commits, if it is a marker.
    pub marker: Option<bool>,
    /// When the high watermark of a leader passed it.
    pub committed: Option<Moment>,
    /// When a leader was elected that does not have it.
    pub lost: Option<Moment>,
}

impl Written {
    /// One line, with the record's fate unless it was committed.
    pub fn text(&self) -> String {
        let producer = self.producer.map_or(String::new(), |(id, epoch)| format!(" of producer {id} epoch {epoch}"));
        let record = match self.marker {
            Some(commits) => format!("{} marker{producer}", if commits { "COMMIT" } else { "ABORT" }),
            None => format!("{}{producer} ({})", self.kind, self.content.brief(&[])),
        };
        let fate = match (self.committed, self.lost) {
            (Some(_), None) => "",
            (Some(_), Some(_)) => "; it is committed, but a later leader lacks it",
            (None, Some(_)) => "; the next leader lacks it",
            (None, None) => "; it is never committed",
        };
        format!("writes {} offset {}: {record}{fate}", self.partition, self.offset)
    }

    /// Whether it was written before a moment, and not lost by then.
    pub fn exists_at(&self, moment: Moment) -> bool {
        self.at < moment && self.lost.is_none_or(|lost| lost > moment)
    }
}

/// Compaction has replaced some segments of a replica.
#[derive(Debug)]
pub struct Cleaning {
    pub at: Moment,
    pub host: Arc<str>,
    pub partition: TopicPartition,
    /// The end of the last of them.
    pub end: i64,
    /// The offsets of the records and markers that the new segment has, in order.
    pub kept: Vec<i64>,
    /// Those that it lacks.
    pub removed: Vec<i64>,
}

impl Cleaning {
    /// One line, which says what became of these offsets.
    pub fn text(&self, offsets: &[i64]) -> String {
        let kept = self.kept.len();
        let removed = self.removed.len();
        let mut text =
            format!("compacts {} below {}, keeping {kept} of {} records", self.partition, self.end, kept + removed);
        for (verb, all) in [("removes", &self.removed), ("keeps", &self.kept)] {
            let own: Vec<&i64> = offsets.iter().filter(|offset| all.binary_search(offset).is_ok()).collect();
            let last: Vec<String> =
                own[own.len().saturating_sub(OFFSETS_MAX)..].iter().map(ToString::to_string).collect();
            if !last.is_empty() {
                text +=
                    &format!("; {verb} offset {}{}", if own.len() > last.len() { "…, " } else { "" }, last.join(", "));
            }
        }
        text
    }

    pub fn keeps(&self, offset: i64) -> bool {
        self.kept.binary_search(&offset).is_ok()
    }

    pub fn removes(&self, offset: i64) -> bool {
        self.removed.binary_search(&offset).is_ok()
    }
}

/// A line of a node's own log.
#[derive(Debug)]
pub struct LogLine {
    pub at: Moment,
    pub host: Arc<str>,
    /// Whether it is a warning or an error.
    pub is_warning: bool,
    pub is_error: bool,
    /// Its level, message and fields.
    pub text: String,
}

/// What is known of a panic beside its message.
#[derive(Debug)]
pub struct Panic {
    pub at: Moment,
    pub host: Arc<str>,
    /// What the process was working on, the innermost first.
    pub work: Vec<String>,
    pub(crate) backtrace: Option<Backtrace>,
}

impl Panic {
    /// The project's own functions on the stack, the innermost first. A program without symbols has none.
    pub fn frames(&self) -> Vec<String> {
        self.backtrace.as_ref().map_or_else(Vec::new, |backtrace| own_frames(&backtrace.to_string()))
    }
}

pub(crate) fn own_frames(backtrace: &str) -> Vec<String> {
    let mut frames: Vec<String> = Vec::new();
    let mut is_own = false;
    for line in backtrace.lines().map(str::trim) {
        if let Some(place) = line.strip_prefix("at ") {
            // Only the part of a path that all machines share is shown.
            if let (true, Some(frame), Some((_, path))) = (is_own, frames.last_mut(), place.rsplit_once("crates/")) {
                *frame += &format!(" (crates/{path})");
            }
            continue;
        }
        let name = simplify_symbol(line.split_once(": ").map_or(line, |(_, symbol)| symbol));
        let first = name.split("::").next().unwrap_or_default();
        is_own = OWN_CRATES.contains(&first) && frames.last() != Some(&name);
        frames.extend(is_own.then_some(name));
    }
    frames
}

/// The path of a function, without generic arguments and closures: `<a::Type<T>>::run::{closure#0}` is `a::Type::run`.
fn simplify_symbol(symbol: &str) -> String {
    let mut path = String::new();
    let mut depth = 0_usize;
    for letter in symbol.strip_prefix('<').unwrap_or(symbol).replace("->", "").chars() {
        match letter {
            '<' => depth += 1,
            '>' => depth = depth.saturating_sub(1),
            _ if depth == 0 => path.push(letter),
            _ => {}
        }
    }
    Vec::from_iter(path.split("::").filter(|part| !part.is_empty() && !part.starts_with('{'))).join("::")
}

/// All lists are in order of time.
#[derive(Debug, Default)]
pub struct Transcript {
    pub exchanges: Vec<Exchange>,
    pub written: Vec<Written>,
    pub cleanings: Vec<Cleaning>,
    pub log: Vec<LogLine>,
    pub panics: Vec<Panic>,
}

/// A message with its way.
pub struct SentMessage<'a> {
    pub exchange: &'a Exchange,
    pub message: &'a Message,
    pub from: &'a str,
    pub to: &'a str,
    pub is_response: bool,
}

impl SentMessage<'_> {
    /// One line without the hosts, and without other partitions than these. An empty list stands for all.
    pub fn text(&self, only: &[TopicPartition]) -> String {
        let kind = if self.is_response { "response" } else { "request" };
        let content = self.message.content.text(only);
        let colon = if content.is_empty() { "" } else { ": " };
        format!("{} {kind}, {} B{colon}{content}", self.exchange.api, self.message.bytes)
    }
}

impl Transcript {
    /// Whether leaders of different epochs have committed a record at this record's offset. That follows an unclean
    /// election, and it is then unknown which of these records a replica has.
    pub fn is_offset_reused(&self, record: &Written) -> bool {
        self.written.iter().any(|other| {
            other.offset == record.offset
                && other.partition == record.partition
                && other.leader_epoch != record.leader_epoch
                && other.committed.is_some()
        })
    }

    /// Each request, and behind it its response.
    pub fn messages(&self) -> impl Iterator<Item = SentMessage<'_>> {
        self.exchanges.iter().flat_map(|exchange| {
            let Exchange { from, to, request, response, .. } = exchange;
            let response =
                response.iter().map(|message| SentMessage { exchange, message, from: to, to: from, is_response: true });
            [SentMessage { exchange, message: request, from, to, is_response: false }].into_iter().chain(response)
        })
    }
}
