//! `said-lost`: a record that the program called `accepted` is not stored, or a committed one was never called `done`.

use collections::{SortedMap, SortedSet};
use history::counted;
use protocol::run_time::Time;
use scenario::Pattern;

use crate::checks::accepts::Accepted;
use crate::checks::acked::successor;
use crate::checks::reading::Reading;
use crate::checks::retries::why_failed;
use crate::findings::Findings;
use crate::model::instances::OutputClaim;
use crate::model::log::BatchOutcome;
use crate::model::logs::LogId;
use crate::model::parts::digest;
use crate::model::records::RecordId;
use crate::model::sends::Send;
use crate::view::{ProgramView, StoredRecord};
use crate::words::{Evidence, share, shown};

check::rules! {
    BEFORE_COMMIT = "said-lost/before-commit",
        "Report a record as accepted only after its transaction has committed.", tags: [DataLoss];
    ACKS = "said-lost/acks", "Use acks=all, and wait for the delivery report.", tags: [DataLoss];
    FAILED_SEND = "said-lost/failed-send",
        "Report a record as accepted only if its delivery report has no error.", tags: [DataLoss];
    BEFORE_REPORT = "said-lost/before-report",
        "Wait for the delivery report: until then a record may be only in the client's buffer.", tags: [DataLoss];
    EARLY_COMMIT = "said-lost/early-commit",
        "Commit an offset only after its record is processed; auto-commit does not wait for processing. Flush each \
         printed line.", tags: [DataLoss];
    EARLY_ACCEPT = "said-lost/early-accept",
        "Accept a record only after it is processed; by default the next poll accepts it. Flush each printed line.",
        tags: [DataLoss];
}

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

/// What has become of the records with one name.
#[derive(Clone, Copy)]
enum Found<'a> {
    NeverSent,
    /// None is stored. This is the last send with one.
    NotStored(&'a Send),
    /// One has been stored since this time.
    Stored(Time),
}

/// How a program has told the cluster that it needs a record no more.
#[derive(Clone, Copy)]
enum Settled<'a> {
    Commit(&'a Reading<'a>),
    Accept(&'a Accepted<'a>),
}

/// A record that a group has committed, or a share group accepted.
struct Committed<'a> {
    settled: Settled<'a>,
    record: &'a StoredRecord<'a>,
    /// Whether a line has called it done.
    is_done: bool,
}

impl Committed<'_> {
    fn at(&self) -> Time {
        match self.settled {
            Settled::Commit(reading) => reading.passing(self.record.offset).at,
            Settled::Accept(accepted) => accepted.acknowledgement.at,
        }
    }
}

/// The record that a line names, if the pattern matches it.
fn name_in<'a>(text: &'a str, pattern: &Pattern) -> Option<Name<'a>> {
    let groups = pattern.regex().captures(text)?;
    let named = |name| groups.name(name).map(|found| found.as_str());
    if let Some(key) = named("key") {
        return Some(Name::Text(digest(key.as_bytes())));
    }
    let Some(offset) = named("offset") else {
        let first = groups.iter().skip(1).flatten().next()?;
        return Some(Name::Text(digest(first.as_str().as_bytes())));
    };
    let Ok(offset @ 0..) = offset.parse::<i64>() else { return None };
    let partition = named("partition").and_then(|it| it.parse().ok());
    Some(Name::Place { offset, partition, topic: named("topic") })
}

/// The lines that a pattern matches, each with the record that it names.
fn claims<'a>(view: ProgramView<'a>, pattern: &Pattern) -> Vec<(Name<'a>, &'a OutputClaim)> {
    let mut claims = Vec::new();
    for said in &view.program().said {
        if let Some(name) = name_in(&said.text, pattern) {
            claims.push((name, said));
        }
    }
    claims
}

/// All that a line may call a record.
fn names(view: ProgramView<'_>, log: LogId, id: RecordId, offset: Option<i64>) -> impl Iterator<Item = Name<'_>> {
    let log = &view.traffic.logs[log];
    let record = &view.traffic.records[id];
    let matched = view.subject().pipeline.as_ref().and_then(|it| {
        let by = if it.to == log.topic() { &it.output_by } else { &it.by };
        view.records.identity(log.topic(), by, id)
    });
    let partition = Some(log.partition.partition);
    let topic = Some(log.topic());
    let places = [(partition, topic), (partition, None), (None, topic), (None, None)].into_iter();
    let places = places.filter_map(move |(partition, topic)| Some(Name::Place { offset: offset?, partition, topic }));
    [record.key, record.value, matched].into_iter().flatten().map(Name::Text).chain(places)
}

pub(crate) fn accepted(view: ProgramView<'_>, findings: &mut Findings) {
    let Some(pattern) = &view.subject().says.accepted else {
        if view.own_sends().next().is_some() && !view.is_reader() {
            findings.unchecked(
                SLUG,
                "records lost in the producer's buffer; set `says.accepted` to identify the records that the \
                 program considers stored",
            );
        }
        return;
    };
    let claims = claims(view, pattern);
    let mut found: SortedMap<Name<'_>, Found<'_>> = claims.iter().map(|(name, _)| (*name, Found::NeverSent)).collect();
    let mut has_losses = SortedMap::new();
    for send in view.own_sends() {
        let written = view.write_of(send);
        let topic = view.traffic.logs[send.log].topic();
        let stored_at = match written {
            Some((_, BatchOutcome::Truncated)) => None,
            Some((write, BatchOutcome::Aborted(_))) => {
                let is_lossy = has_losses.entry(topic).or_insert_with(|| view.lossy_partition(&[topic]).is_some());
                if *is_lossy { Some(write.at) } else { None }
            }
            Some((write, _)) => Some(write.at),
            None if send.transaction.is_some() => None,
            // It repeats a batch that was written before.
            None => send.acked_at(),
        };
        for (id, at) in send.records.clone().zip(0..) {
            for name in names(view, send.log, id, written.map(|(write, _)| write.offsets.start + at)) {
                if let Some(known) = found.get_mut(&name)
                    && !matches!(known, Found::Stored(_))
                {
                    *known = stored_at.map_or(Found::NotStored(send), Found::Stored);
                }
            }
        }
    }
    if found.values().all(|it| matches!(it, Found::NeverSent)) {
        return findings.mark_inconclusive(SLUG, unmatched(view, "accepted", &claims, "sent"));
    }
    findings.count_checked(SLUG, claims.len());
    let mut lost = Vec::new();
    let mut early = Vec::new();
    for (name, said) in &claims {
        match found[name] {
            Found::Stored(at) if said.at < at => early.push(said),
            Found::Stored(_) => {}
            Found::NotStored(send) => lost.push((said, Some(send))),
            Found::NeverSent => lost.push((said, None)),
        }
    }
    let Some(&(said, sent)) = lost.first() else {
        if let Some(said) = early.last() {
            let records = counted(early.len(), "record");
            let host = view.instances.host(said.by);
            findings.warn(format!(
                "the program reported {records} as accepted before they were stored. To reproduce a loss, add: {{ \
                 kill = \"{host}\" }}"
            ));
        }
        return;
    };
    let claim =
        format!("{} lost {} that it had reported as accepted", view.name(), share(lost.len(), claims.len(), "record"));
    let written = sent.and_then(|send| view.write_of(send));
    let never = if sent.is_none() { "; the record is never sent" } else { "" };
    let mut story = vec![view.by(said.at, said.by, format!("prints `{}`{never}", shown(&said.text)))];
    match (sent, written) {
        (Some(send), Some((_, BatchOutcome::Aborted(at)))) => {
            story.push(view.by(at, send.by, "its transaction is aborted"))
        }
        (Some(send), Some((write, _))) => story.extend(successor(view, send, write)),
        (Some(send), None) => {
            story.push(view.by(send.at, send.by, format!("sends the record, but {}", why_failed(send))))
        }
        (None, _) => story.extend(view.instances.end_of(said.by)),
    }
    let evidence = Evidence { claim, count: lost.len(), at: said.at, story: view.with_incidents(story) };
    let violation = match (sent, written) {
        (_, Some((_, BatchOutcome::Aborted(_)))) => evidence.fix(BEFORE_COMMIT),
        (Some(send), _) if send.done_at().is_some() => evidence.fix(ACKS),
        (Some(_), _) => evidence.fix(FAILED_SEND),
        (None, _) => evidence.fix(BEFORE_REPORT),
    };
    findings.report(SLUG, violation);
}

fn unmatched(view: ProgramView<'_>, key: &str, claims: &[(Name<'_>, &OutputClaim)], verb: &str) -> String {
    match claims.first() {
        None => format!("{} has printed no line that `says.{key}` matches; it must flush each line", view.name()),
        Some((_, said)) => {
            format!(
                "no line like `{}` names a record that {} has {verb}: see `says.{key}`",
                shown(&said.text),
                view.name()
            )
        }
    }
}

pub(crate) fn done(
    view: ProgramView<'_>,
    findings: &mut Findings,
    readings: &[Reading<'_>],
    accepted: &[Accepted<'_>],
) {
    let subject = view.subject();
    let Some(pattern) = &subject.says.done else {
        if subject.pipeline.is_none() && view.is_reader() {
            findings.unchecked(
                SLUG,
                "whether the program processed every record that it committed; set `says.done` to identify \
                     processed records",
            );
        }
        return;
    };
    let claims = claims(view, pattern);
    let said: SortedSet<Name<'_>> = claims.iter().map(|(name, _)| *name).collect();
    // By group and topic.
    let mut read: SortedMap<(&str, &str), Vec<Committed<'_>>> = SortedMap::new();
    let is_done = |it: &StoredRecord<'_>| names(view, it.log, it.id, Some(it.offset)).any(|name| said.contains(&name));
    for reading in readings {
        let topic = view.traffic.logs[reading.log].topic();
        if subject.must_handle(topic) && reading.is_exclusive_to(subject) {
            let records = read.entry((reading.name, topic)).or_default();
            for record in &reading.records {
                records.push(Committed { settled: Settled::Commit(reading), record, is_done: is_done(record) });
            }
        }
    }
    for it in accepted {
        let topic = view.traffic.logs[it.record.log].topic();
        if subject.must_handle(topic) {
            let committed =
                Committed { settled: Settled::Accept(it), record: &it.record, is_done: is_done(&it.record) };
            read.entry((it.group, topic)).or_default().push(committed);
        }
    }
    // The lines may be about only one of several topics, and those may share some keys.
    let is_only = read.len() == 1;
    read.retain(|_, records| {
        let done = records.iter().filter(|it| it.is_done).count();
        done > 0 && (is_only || 2 * done > records.len())
    });
    if read.is_empty() {
        let why = unmatched(view, "done", &claims, "committed");
        return if view.lossy_partition(&[]).is_some()
            || findings.entries.get("skipped").is_some_and(|it| it.why_idle.is_some())
        {
            findings.unchecked(SLUG, why)
        } else {
            findings.mark_inconclusive(SLUG, why)
        };
    }
    // If lines name keys, a record without a key cannot be named.
    let mut by_keys = false;
    for committed in read.values().flatten() {
        if let Some(key) = view.records[committed.record.id].key {
            by_keys |= said.contains(&Name::Text(key));
        }
    }
    let can_be_named = |record: &StoredRecord<'_>| match said.first() {
        Some(Name::Text(_)) if by_keys => view.records[record.id].key.is_some(),
        Some(Name::Text(_)) => view.records[record.id].value.is_some(),
        _ => true,
    };
    let mut checked = 0;
    let mut lost = Vec::new();
    for committed in read.values().flatten() {
        if committed.is_done {
            checked += 1;
        } else if can_be_named(committed.record) {
            checked += 1;
            lost.push(committed);
        }
    }
    findings.count_checked(SLUG, checked);
    let Some(first) = lost.iter().min_by_key(|it| it.at()) else { return };
    let record = first.record;
    let evidence = |verb: &str, story| {
        let records = share(lost.len(), checked, "record");
        let place = view.place(record);
        let claim = format!("{} {verb} {records} that it never reported as done, the first is {place}", view.name());
        Evidence { claim, count: lost.len(), at: first.at(), story: view.with_incidents(story) }
    };
    let violation = match first.settled {
        Settled::Commit(reading) => {
            let commit = reading.passing(record.offset);
            let mut story = vec![view.commit_line(
                commit,
                record.log,
                &format!("; no printed line mentions offset {}", record.offset),
            )];
            story.extend(reading.what_followed(view, commit, record.offset));
            evidence("committed", story).fix(EARLY_COMMIT)
        }
        Settled::Accept(accepted) => {
            evidence("accepted", accepted.story(view, "no printed line mentions the record")).fix(EARLY_ACCEPT)
        }
    };
    findings.report(SLUG, violation);
}
