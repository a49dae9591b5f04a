//! `retry-duplicate` and `reordered`: a record that was sent again is stored twice, or behind later ones.
//!
//! A retry looks like an equal record that is sent on purpose. So the judge first learns from the undisturbed records
//! of a topic how often the program repeats itself.

use std::collections::BTreeMap;

use check::StoryLine;
use history::counted;
use scenario::Promise;

use crate::case::{Case, Stored};
use crate::model::records::RecordId;
use crate::model::sends::Send;
use crate::sheet::Sheet;
use crate::words::{Accusation, MILLISECOND, error, share};

/// No client gives a request up sooner while its connection stands.
const TIMEOUT_MIN: u64 = 500 * MILLISECOND;
/// No client sends a record to another partition sooner. Sooner, it is a record for each partition.
const BACKOFF_MIN: u64 = 50 * MILLISECOND;
/// A client that has given a request up sends its records again within this time.
const BACKOFF_MAX: u64 = 2_000 * MILLISECOND;
/// So many undisturbed records, all different, show that a program does not repeat itself.
const DIFFERENT_MIN: usize = 10;

const CURE: &str = "Enable idempotence (enable.idempotence=true, with acks=all): the broker then knows a retry.";

/// A record in one send.
type Attempt<'a> = (RecordId, &'a Send);

/// The attempts of one process with equal records, in order of time.
struct Chain<'a> {
    attempts: Vec<Attempt<'a>>,
    /// How many of them are no retries.
    originals: usize,
}

/// The records that a program has sent to a topic more than once.
struct Repeats<'a> {
    chains: Vec<Chain<'a>>,
    /// The most equal records that it has sent without a retry.
    usual: usize,
    /// How many records it has sent exactly once.
    singles: usize,
}

pub(crate) fn judge(case: Case<'_>, sheet: &mut Sheet) {
    let mut by_topic: BTreeMap<&str, Vec<&Send>> = BTreeMap::new();
    case.own_sends().for_each(|send| by_topic.entry(case.traffic.logs[send.log].topic()).or_default().push(send));
    for (topic, sends) in by_topic {
        // Some clients give a retry new timestamps.
        let untimed = Repeats::of(case, &sends, false);
        let is_clear = untimed.usual == 1 && untimed.singles >= DIFFERENT_MIN;
        let repeats = if is_clear { untimed } else { Repeats::of(case, &sends, true) };
        if !case.subject().copies_without(Promise::ExactlyOnce, topic) {
            duplicates(case, sheet, topic, &sends, &repeats);
        }
        if !case.subject().copies_without(Promise::Order, topic) {
            order(case, sheet, topic, &repeats);
        }
    }
}

/// Whether `next` may repeat `first` because that has failed.
fn is_retry(first: &Send, next: &Send) -> bool {
    let waited = next.at_ns - first.at_ns;
    let has_failed = match (first.acked_ns(), first.response) {
        (Some(acked_ns), _) if acked_ns > next.at_ns => waited >= TIMEOUT_MIN,
        // After a pause, a client may give a request up before it reads the response.
        (Some(acked_ns), _) => acked_ns - first.at_ns >= TIMEOUT_MIN && first.connection != next.connection,
        (None, Some((refused_ns, _))) if refused_ns <= next.at_ns => true,
        (None, _) => first.connection != next.connection || waited >= TIMEOUT_MIN,
    };
    has_failed && first.acks != 0 && waited > 0 && (first.log == next.log || waited >= BACKOFF_MIN)
}

impl<'a> Repeats<'a> {
    fn of(case: Case<'a>, sends: &[&'a Send], with_timestamps: bool) -> Self {
        let key = |(id, send): &Attempt<'_>| {
            (send.by, case.records[*id].content, with_timestamps.then_some(case.records[*id].timestamp))
        };
        let mut all: Vec<Attempt<'a>> = sends.iter().flat_map(|it| it.records.clone().map(|id| (id, *it))).collect();
        all.sort_by_key(key);
        let mut repeats = Self { chains: Vec::new(), usual: 1, singles: 0 };
        for attempts in all.chunk_by(|one, next| key(one) == key(next)) {
            if attempts.len() == 1 {
                repeats.singles += 1;
                continue;
            }
            let (mut open, mut originals) = (Vec::<&Send>::new(), 0);
            for sent in attempts.chunk_by(|one, next| std::ptr::eq(one.1, next.1)) {
                let send = sent[0].1;
                let is_late = |earlier: &Send, acked_ns: u64| {
                    acked_ns - earlier.at_ns >= TIMEOUT_MIN && send.at_ns < acked_ns + BACKOFF_MAX
                };
                open.retain(|earlier| earlier.acked_ns().is_none_or(|it| it > send.at_ns || is_late(earlier, it)));
                let retried = open.extract_if(.., |earlier| is_retry(earlier, send)).take(sent.len()).count();
                originals += sent.len() - retried;
                open.extend(sent.iter().map(|_| send).filter(|send| send.acks != 0));
            }
            if originals == attempts.len() {
                repeats.usual = repeats.usual.max(originals);
            }
            repeats.chains.push(Chain { attempts: attempts.to_vec(), originals });
        }
        repeats
    }
}

/// The offset at which a reader gets the record of an attempt.
fn offset_of(case: Case<'_>, (id, send): Attempt<'_>) -> Option<i64> {
    let (write, _) = case.write_of(send).filter(|(_, fate)| fate.is_visible())?;
    Some(write.offsets.start + (id - send.records.start) as i64)
}

fn duplicates(case: Case<'_>, sheet: &mut Sheet, topic: &str, sends: &[&Send], repeats: &Repeats<'_>) {
    let stored: usize =
        sends.iter().filter(|it| offset_of(case, (it.records.start, it)).is_some()).map(|it| it.records.len()).sum();
    let (mut twice, mut despite) = (Vec::new(), 0);
    for chain in repeats.chains.iter().filter(|chain| chain.originals <= repeats.usual) {
        let copies: Vec<Attempt<'_>> =
            chain.attempts.iter().copied().filter(|it| offset_of(case, *it).is_some()).collect();
        match copies[..] {
            _ if copies.len() <= repeats.usual => {}
            [.., (_, last)] if last.is_idempotent => despite += 1,
            [first, .., last] => twice.push((first, last)),
            _ => {}
        }
    }
    if case.logs.compacted.contains(topic) {
        return sheet.count("stored twice in compacted topics", twice.len() + despite);
    }
    sheet.judged("retry-duplicate", stored);
    if despite > 0 {
        sheet.warn(format!(
            "{topic} has {} twice despite idempotence: a send was given up, and repeated as a new one. Only a \
             transaction, or a longer delivery timeout, prevents that",
            counted(despite, "record")
        ));
    }
    let Some((first, again)) = twice.iter().min_by_key(|((id, _), _)| id) else { return };
    let [one, other] = [first, again].map(|attempt| offset_of(case, *attempt).unwrap_or_default());
    let claim = format!(
        "{} stored {} twice, the first is {} offset {one}{}",
        case.name(),
        share(twice.len(), stored - twice.len(), "record"),
        case.logs[first.1.log].name(),
        case.records[first.0].key_words()
    );
    let story = vec![
        case.by(first.1.at_ns, first.1.by, format!("sends it; it is stored at offset {one}, but {}", outcome(first.1))),
        case.by(
            again.1.at_ns,
            again.1.by,
            format!("sends it again; it is stored at {} offset {other}", case.logs[again.1.log].name()),
        ),
    ];
    let accusation = Accusation { claim, count: twice.len(), at_ns: again.1.at_ns, story: case.with_incidents(story) };
    sheet.accuse("retry-duplicate", accusation.cure(CURE));
}

/// Why a client took a send for failed.
pub(crate) fn outcome(send: &Send) -> String {
    match send.response {
        None if send.acks == 0 => "with acks=0 it asks for no response".to_owned(),
        None => "no response arrives".to_owned(),
        Some((_, 0)) => "the response comes late".to_owned(),
        Some((_, code)) => format!("the response is {}", error(code)),
    }
}

/// Only what one connection has carried has an order: a process may have several producers.
fn order(case: Case<'_>, sheet: &mut Sheet, topic: &str, repeats: &Repeats<'_>) {
    // The first attempt of each record that is the first copy of a chain; `None` for the other copies.
    let mut origins: BTreeMap<RecordId, Option<Attempt<'_>>> = BTreeMap::new();
    for Chain { attempts, originals } in &repeats.chains {
        origins.extend(attempts.iter().map(|(id, _)| (*id, None)));
        let is_clear = *originals == 1 && repeats.usual == 1 && attempts.iter().all(|it| it.1.log == attempts[0].1.log);
        let first_copy =
            attempts.iter().filter_map(|it| Some((offset_of(case, *it)?, it.0))).min().filter(|_| is_clear);
        origins.extend(first_copy.map(|(_, id)| (id, Some(attempts[0]))));
    }
    let (mut judged, mut late, mut despite) = (0, Vec::new(), 0);
    for log in case.logs.of_topic(topic) {
        let mut latest: BTreeMap<u64, (Attempt<'_>, i64)> = BTreeMap::new();
        for record in case.visible(log) {
            let Some(send) = case.own_send(record.write) else { continue };
            let Some(origin) = origins.get(&record.id).copied().unwrap_or(Some((record.id, send))) else { continue };
            judged += 1;
            let connections = [origin.1.connection, send.connection];
            let later = connections.iter().filter_map(|it| latest.get(it)).find(|((id, _), _)| *id > origin.0);
            match later.filter(|_| origin.0 != record.id) {
                Some(_) if send.is_idempotent => despite += 1,
                Some(later) => late.push((record, origin.1, send, *later)),
                None => {}
            }
            for connection in connections {
                let known = latest.entry(connection).or_insert((origin, record.offset));
                *known = if known.0.0 < origin.0 { (origin, record.offset) } else { *known };
            }
        }
    }
    sheet.judged("reordered", judged);
    if despite > 0 {
        let records = counted(despite, "record");
        sheet.warn(format!(
            "{topic} has {records} behind later ones despite idempotence: failed sends were repeated as new ones"
        ));
    }
    let Some((record, first, again, later)) = late.iter().min_by_key(|(record, ..)| record.id) else { return };
    let claim = format!(
        "{} stored {} behind later ones, the first is {}",
        case.name(),
        share(late.len(), judged, "record"),
        case.place(record)
    );
    let story = case.with_incidents(overtaken(case, record, [first, again], *later));
    sheet.accuse("reordered", Accusation { claim, count: late.len(), at_ns: again.at_ns, story }.cure(CURE));
}

fn overtaken(
    case: Case<'_>,
    record: &Stored<'_>,
    [first, again]: [&Send; 2],
    ((id, later), offset): (Attempt<'_>, i64),
) -> Vec<StoryLine> {
    let key = case.records[id].key_words();
    vec![
        case.by(first.at_ns, first.by, format!("sends it, but {}", outcome(first))),
        case.by(later.at_ns, later.by, format!("sends a later record{key}, which is stored at offset {offset}")),
        case.by(again.at_ns, again.by, format!("sends the first again; it is stored at offset {}", record.offset)),
    ]
}
