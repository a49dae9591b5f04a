//! Dangers that did no harm in a run, with the faults that would prove them, and troubles that are no broken promise.

use std::collections::BTreeMap;

use history::{Seconds, counted};
use report::{TopicWritten, duration};
use scenario::{Life, Promise};

use crate::case::Case;
use crate::model::instances::Instances;
use crate::model::sends::Send;
use crate::sheet::Sheet;
use crate::words::{SECOND, error, last_words, shown};

/// The sheet has the program's activity and the findings of all checks.
pub(crate) fn add(case: Case<'_>, sheet: &mut Sheet) {
    troubles(case, sheet);
    never_stored(case, sheet);
    for written in sheet.row.activity.writes.clone() {
        settings(case, sheet, &written);
    }
    short_pauses(case, sheet);
}

/// Says so if programs have waited long for a cluster that could not keep pace with the wall clock.
pub(crate) fn busy_machine(instances: &Instances) -> Option<String> {
    let most_ns = instances.behind.iter().map(|(_, ns)| *ns).max().filter(|ns| *ns >= SECOND)?;
    Some(format!("the machine was busy, and responses came {} late: run fewer at once (--jobs)", duration(most_ns)))
}

fn troubles(case: Case<'_>, sheet: &mut Sheet) {
    busy_machine(&case.instances).into_iter().for_each(|text| sheet.warn(text));
    let program = case.program();
    let crashes = || program.exits.iter().filter(|exit| !exit.is_success && program.subject.life == Life::Service);
    if let Some(first) = crashes().next() {
        let (host, at, lines) = (&first.host, Seconds(first.at_ns), last_words(&first.last_lines));
        let times = Some(crashes().count())
            .filter(|it| *it > 1)
            .map_or(String::new(), |it| format!(" (the first of {it} crashes)"));
        sheet.warn(format!("{host} {} at {at}{times}{lines}", shown(&first.how)));
    }
    for why in &program.no_requests {
        sheet.warn(format!("it sent bytes that are no request: {why}"));
    }
    // A kill may end one connection behind any request.
    for ((api, version), times) in
        program.abandoned.iter().filter_map(|(key, times)| Some((key, times.filter(|it| *it > 1)?)))
    {
        sheet.warn(format!(
            "brokers closed {times} connections at its {api:?} requests of version {version}: they do not support that \
             version, or cannot decode the request"
        ));
    }
    if !sheet.row.activity.missing.is_empty() {
        sheet.warn(format!("it asked for topics that do not exist: {}", shown(&sheet.row.activity.missing.join(", "))));
    }
}

/// Records that were never acknowledged and are not in the log. The program may know that.
fn never_stored(case: Case<'_>, sheet: &mut Sheet) {
    let is_stored = |send| case.write_of(send).is_some_and(|(_, fate)| !fate.is_gone());
    let failed = || case.own_sends().filter(|it| !is_stored(it) && it.acked_ns().is_none() && it.transaction.is_none());
    let contents = |send: &Send| send.records.clone().map(|id| case.traffic.records[id].content);
    let mut missing: BTreeMap<u64, _> = failed().flat_map(|send| contents(send).map(move |it| (it, send))).collect();
    for content in case.own_sends().filter(|send| is_stored(send)).flat_map(contents) {
        missing.remove(&content);
    }
    let mut by_cause: BTreeMap<&str, usize> = BTreeMap::new();
    for send in missing.values() {
        let cause =
            send.response.map_or(if send.acks == 0 { "acks=0" } else { "no response" }, |(_, code)| error(code));
        *by_cause.entry(cause).or_default() += 1;
    }
    if !missing.is_empty() && !sheet.is_broken("said-lost") && !sheet.is_broken("input-lost") {
        let causes: Vec<String> = by_cause.iter().map(|(cause, records)| format!("{cause}: {records}")).collect();
        sheet.warn(format!(
            "it sent {} that never got into a log ({})",
            counted(missing.len(), "record"),
            causes.join(", ")
        ));
    }
}

fn settings(case: Case<'_>, sheet: &mut Sheet, written: &TopicWritten) {
    let TopicWritten { topic, acks, .. } = written;
    let leader = format!("leader({topic}/{})", written.partitions[0]);
    let host = case.instances.of(case.index).next().map_or("", |instance| &instance.host);
    let subject = case.subject();
    let is_output = subject.pipeline.as_ref().is_some_and(|pipeline| pipeline.to == *topic);
    let may_repeat = subject.copies_without(Promise::ExactlyOnce, topic);
    if *acks != -1 && !sheet.is_broken("acked-lost") {
        sheet.warn(format!(
            "it writes {topic} with acks={acks}, so a leader that fails takes records along. To prove it: \
             {{ cut = \"{leader} | except({leader})\", for = \"2s\" }}, and {{ kill = \"{leader}\" }} a second later"
        ));
    }
    if is_output && !may_repeat && !written.is_transactional && !sheet.is_broken("output-twice") {
        sheet.warn(format!("it promises exactly-once, and writes {topic} without transactions. To prove the danger: {{ kill = \"{host}\" }}"));
    }
    let is_harmless = *acks == 0 || may_repeat || case.logs.compacted.contains(topic);
    if !written.is_idempotent && !is_harmless && !sheet.is_broken("retry-duplicate") {
        sheet.warn(format!(
            "it writes {topic} without idempotence, so a retry is stored twice. To prove it: \
             {{ lost_message = \"Produce answers {leader} -> {host}\" }}"
        ));
    }
}

fn short_pauses(case: Case<'_>, sheet: &mut Sheet) {
    let is_own = |host: &String| case.instances.on(host).is_some_and(|process| process.program == case.index);
    let pauses = case.ending.faults.iter().filter(|fault| fault.kind == "pause" && fault.hosts.iter().any(is_own));
    let Some(longest) = pauses.max_by_key(|fault| fault.end_ns - fault.start_ns) else { return };
    let (length_ns, session_ns) = (longest.end_ns - longest.start_ns, case.longest_session_ns());
    if length_ns < session_ns {
        sheet.warn(format!(
            "`{}` lasted {}, and its session lasts {}: only a longer pause makes a member lose its partitions",
            longest.what,
            duration(length_ns),
            duration(session_ns)
        ));
    }
}
