//! `said-lost`: a record that the program called `accepted` is not stored, or a committed one was never called `done`.

use std::collections::{BTreeMap, BTreeSet};

use history::counted;
use scenario::Pattern;

use crate::case::{Case, Stored};
use crate::checks::acked::successor;
use crate::checks::reading::Reading;
use crate::checks::retries::outcome;
use crate::model::instances::Said;
use crate::model::log::Fate;
use crate::model::logs::LogId;
use crate::model::records::{RecordId, digest};
use crate::model::sends::Send;
use crate::sheet::Sheet;
use crate::words::{Accusation, share, shown};

const SLUG: &str = "said-lost";

/// How a line names a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Name<'a> {
    /// The digest of its key, its value, or what `copies` matches.
    Text(u64),
    Place {
        offset: i64,
        partition: Option<i32>,
        topic: Option<&'a str>,
    },
}

/// The lines that a pattern matches, each with the record that it names.
fn claims<'a>(case: Case<'a>, pattern: &Pattern) -> Vec<(Name<'a>, &'a Said)> {
    let name = |said: &'a Said| {
        let groups = pattern.regex().captures(&said.text)?;
        let named = |name| groups.name(name).map(|found| found.as_str());
        let Some(offset) = named("offset").filter(|_| named("key").is_none()) else {
            let text = named("key").or_else(|| Some(groups.iter().skip(1).flatten().next()?.as_str()))?;
            return Some(Name::Text(digest(text.as_bytes())));
        };
        let offset = offset.parse().ok().filter(|offset| *offset >= 0)?;
        Some(Name::Place {
            offset,
            partition: named("partition").and_then(|it| it.parse().ok()),
            topic: named("topic"),
        })
    };
    case.program().said.iter().filter_map(|said| Some((name(said)?, said))).collect()
}

/// All that a line may call a record.
fn names(case: Case<'_>, log: LogId, id: RecordId, offset: Option<i64>) -> impl Iterator<Item = Name<'_>> {
    let (log, record) = (&case.traffic.logs[log], &case.traffic.records[id]);
    let matched = case.subject().pipeline.as_ref().and_then(|it| case.records.identity(log.topic(), &it.by, id));
    let (partition, topic) = (Some(log.partition.partition), Some(log.topic()));
    let places = [(partition, topic), (partition, None), (None, topic), (None, None)].into_iter();
    let places = places.filter_map(move |(partition, topic)| Some(Name::Place { offset: offset?, partition, topic }));
    [record.key, record.value, matched].into_iter().flatten().map(Name::Text).chain(places)
}

pub(crate) fn accepted(case: Case<'_>, sheet: &mut Sheet) {
    let Some(pattern) = &case.subject().says.accepted else {
        if case.own_sends().next().is_some() && case.fetches.of(case.index).next().is_none() {
            sheet.unjudged(SLUG, "records that died in its buffer; `says.accepted` tells which it took for stored");
        }
        return;
    };
    let claims = claims(case, pattern);
    // For each name: since when such a record is stored, or else the last send with it.
    let mut found: BTreeMap<Name<'_>, Option<Result<u64, &Send>>> = claims.iter().map(|it| (it.0, None)).collect();
    let mut losers = BTreeMap::new();
    for send in case.own_sends() {
        let written = case.write_of(send);
        let topic = case.traffic.logs[send.log].topic();
        let stored_ns = match written {
            Some((_, Fate::Truncated)) => None,
            Some((_, Fate::Aborted(_))) if !*losers.entry(topic).or_insert_with(|| case.loser(&[topic]).is_some()) => {
                None
            }
            Some((write, _)) => Some(write.at_ns),
            // It repeats a batch that was written before.
            None => send.acked_ns().filter(|_| send.transaction.is_none()),
        };
        for (id, at) in send.records.clone().zip(0..) {
            for name in names(case, send.log, id, written.map(|(write, _)| write.offsets.start + at)) {
                let known = found.get_mut(&name).filter(|known| !matches!(known, Some(Ok(_))));
                known.into_iter().for_each(|known| *known = Some(stored_ns.ok_or(send)));
            }
        }
    }
    if found.values().all(Option::is_none) {
        return sheet.inconclusive(SLUG, unmatched(case, "accepted", &claims, "sent"));
    }
    sheet.judged(SLUG, claims.len());
    let lost: Vec<_> = claims.iter().filter(|(name, _)| !matches!(found[name], Some(Ok(_)))).collect();
    let Some((name, said)) = lost.first() else {
        let early = claims.iter().filter(|(name, said)| matches!(found[name], Some(Ok(at_ns)) if said.at_ns < at_ns));
        if let Some((last, (_, said))) = early.enumerate().last() {
            let (records, host) = (counted(last + 1, "record"), case.instances.host(said.by));
            sheet.warn(format!(
                "it called {records} accepted before they were stored. To prove the danger: {{ kill = \"{host}\" }}"
            ));
        }
        return;
    };
    let claim = format!("{} lost {} that it called accepted", case.name(), share(lost.len(), claims.len(), "record"));
    let sent = found[name].and_then(Result::err);
    let written = sent.and_then(|send| case.write_of(send));
    let never = if sent.is_none() { "; the record is never sent" } else { "" };
    let mut story = vec![case.by(said.at_ns, said.by, format!("prints `{}`{never}", shown(&said.text)))];
    match (sent, written) {
        (Some(send), Some((_, Fate::Aborted(at_ns)))) => {
            story.push(case.by(at_ns, send.by, "its transaction is aborted"))
        }
        (Some(send), Some((write, _))) => story.extend(successor(case, send, write)),
        (Some(send), None) => {
            story.push(case.by(send.at_ns, send.by, format!("sends the record, but {}", outcome(send))))
        }
        (None, _) => story.extend(case.instances.end_of(said.by)),
    }
    let accusation = Accusation { claim, count: lost.len(), at_ns: said.at_ns, story: case.with_incidents(story) };
    let violation = match (sent, written) {
        (_, Some((_, Fate::Aborted(_)))) => {
            accusation.cure("Call a record accepted only after its transaction is committed.")
        }
        (Some(send), _) if send.done_ns().is_some() => {
            accusation.cure("Use acks=all, and wait for the delivery report.")
        }
        (Some(_), _) => accusation.cure("Call a record accepted only if its delivery report has no error."),
        (None, _) => {
            accusation.cure("Wait for the delivery report: until then a record may be only in the client's buffer.")
        }
    };
    sheet.accuse(SLUG, violation);
}

fn unmatched(case: Case<'_>, key: &str, claims: &[(Name<'_>, &Said)], verb: &str) -> String {
    match claims.first() {
        None => format!("{} has printed no line that `says.{key}` matches; it must flush each line", case.name()),
        Some((_, said)) => {
            format!(
                "no line like `{}` names a record that {} has {verb}: see `says.{key}`",
                shown(&said.text),
                case.name()
            )
        }
    }
}

pub(crate) fn done(case: Case<'_>, sheet: &mut Sheet, readings: &[Reading<'_>]) {
    let subject = case.subject();
    let Some(pattern) = &subject.says.done else {
        if subject.pipeline.is_none() && case.fetches.of(case.index).next().is_some() {
            sheet.unjudged(SLUG, "whether it handled what it committed, since clients fetch ahead; `says.done` tells");
        }
        return;
    };
    let claims = claims(case, pattern);
    let said: BTreeSet<Name<'_>> = claims.iter().map(|(name, _)| *name).collect();
    // The records of each group and topic, each with whether it was called done.
    let mut read: BTreeMap<(&str, &str), Vec<_>> = BTreeMap::new();
    for reading in readings.iter().filter(|reading| reading.group.programs.len() == 1) {
        let topic = case.traffic.logs[reading.log].topic();
        if subject.must_handle(topic) && subject.group.as_ref().is_none_or(|group| group == reading.name) {
            let is_done =
                |it: &Stored<'_>| names(case, it.log, it.id, Some(it.offset)).any(|name| said.contains(&name));
            read.entry((reading.name, topic))
                .or_default()
                .extend(reading.records.iter().map(|it| (reading, it, is_done(it))));
        }
    }
    // The lines may be about only one of several topics, and those may share some keys.
    let is_only = read.len() == 1;
    read.retain(|_, records| {
        let done = records.iter().filter(|(.., is_done)| *is_done).count();
        done > 0 && (is_only || 2 * done > records.len())
    });
    if read.is_empty() {
        let why = unmatched(case, "done", &claims, "committed");
        return if case.loser(&[]).is_some() || sheet.entries.get("skipped").is_some_and(|it| it.why_idle.is_some()) {
            sheet.unjudged(SLUG, why)
        } else {
            sheet.inconclusive(SLUG, why)
        };
    }
    let all = || read.values().flatten();
    // If lines name keys, a record without a key cannot be named.
    let by_keys = all().any(|(_, it, _)| case.records[it.id].key.is_some_and(|key| said.contains(&Name::Text(key))));
    let can_be_named = |record: &Stored<'_>| match said.first() {
        Some(Name::Text(_)) if by_keys => case.records[record.id].key.is_some(),
        Some(Name::Text(_)) => case.records[record.id].value.is_some(),
        _ => true,
    };
    let judged = all().filter(|(_, record, is_done)| *is_done || can_be_named(record)).count();
    let lost: Vec<_> = all().filter(|(_, record, is_done)| !is_done && can_be_named(record)).collect();
    sheet.judged(SLUG, judged);
    let Some((reading, record, _)) = lost.iter().min_by_key(|(reading, it, _)| reading.passing(it.offset).0) else {
        return;
    };
    let commit = reading.passing(record.offset);
    let claim = format!(
        "{} committed {} that it never called done, the first is {}",
        case.name(),
        share(lost.len(), judged, "record"),
        case.place(record)
    );
    let mut story = vec![case.commit_line(commit, record.log, &format!("; no line names offset {}", record.offset))];
    story.extend(reading.sequel(case, commit, record.offset));
    let accusation = Accusation { claim, count: lost.len(), at_ns: commit.0, story: case.with_incidents(story) };
    let cure =
        "Commit an offset only after its record is done; automatic commits do not wait for that. Flush each line.";
    sheet.accuse(SLUG, accusation.cure(cure));
}
