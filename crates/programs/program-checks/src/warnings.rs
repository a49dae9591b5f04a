//! Dangers that did no harm in a run, with the faults that would prove them, and troubles that are no violated
//! guarantee.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use protocol::run_time::Time;
use report::{CaseEnd, TopicWritten};
use scenario::{Case, FaultKind, Guarantee, Life};
use wording::counted;

use crate::findings::Findings;
use crate::model::instances::Instances;
use crate::view::ProgramView;
use crate::words::{duration, error, last_words, shown};

/// The findings have the program's activity and the results of all checks.
pub(crate) fn add(view: ProgramView<'_>, findings: &mut Findings) {
    troubles(view, findings);
    never_stored(view, findings);
    for written in findings.row.activity.writes.clone() {
        settings(view, findings, &written);
    }
    short_pauses(view, findings);
}

/// Says so if programs have waited long for a cluster that could not keep pace with the wall clock.
pub(crate) fn busy_machine(instances: &Instances) -> Option<String> {
    let most = instances.behind.iter().map(|(_, delay)| *delay).max()?;
    if most < Duration::from_secs(1) {
        return None;
    }
    Some(format!(
        "the machine was busy, and responses came {} late: run fewer tests in parallel (--jobs)",
        duration(most)
    ))
}

fn troubles(view: ProgramView<'_>, findings: &mut Findings) {
    if let Some(text) = busy_machine(&view.instances) {
        findings.warn(text);
    }
    let program = view.program();
    let is_server = matches!(program.subject.life, Life::Service | Life::Supporting);
    let crashes = || program.exits.iter().filter(|exit| !exit.is_success && is_server);
    for case in program.cases.iter().filter(|case| case.end == CaseEnd::Restarted) {
        findings.warn(format!("after {} the program neither made progress nor exited, so it was restarted", case.name));
    }
    if let Some(first) = crashes().next()
        && !findings.is_broken("crashed")
        && !(program.is_held_by_bad_input && findings.is_broken("stalled") || view.has_stopped_on_purpose())
    {
        let host = &first.host;
        let at = Seconds(first.at_ns);
        let lines = last_words(&first.last_lines);
        let count = crashes().count();
        let times = if count > 1 { format!(" (the first of {count} crashes)") } else { String::new() };
        findings.warn(format!("{host} {} at {at}{times}{lines}", shown(&first.how)));
    }
    if let Some(first) = program.exits.iter().find(|exit| exit.is_success && is_server) {
        let times = counted(program.exits.iter().filter(|exit| exit.is_success).count(), "time");
        findings.warn(format!("{} exited with code 0 and was restarted, {times} in all", first.host));
    }
    if let Some((topics, _)) = program.subject.dead_letters()
        && let Some(read) =
            topics.iter().find(|it| findings.row.activity.reads.iter().any(|read| read.topic == it.value))
    {
        findings
            .warn(format!("the program reads its dead letter topic {}; a retry topic would hide losses", read.value));
    }
    for text in [view.describe_refused_versions(), view.describe_served_versions(), view.describe_unreadable_calls()] {
        findings.row.warnings.extend(text);
    }
    for signal in &program.crashes_at_stop {
        findings.warn(format!("after SIGTERM the program crashed with signal {signal}"));
    }
    for why in &program.no_requests {
        findings.warn(format!("the program sent data that is not a Kafka request: {why}"));
    }
    // A kill may end one connection behind any request.
    for ((api, version), times) in &program.abandoned {
        let Some(times @ 2..) = times else { continue };
        findings.warn(format!(
            "brokers closed {times} connections after {api} v{version} requests: the version is not supported, or \
             the request cannot be decoded"
        ));
    }
    if !findings.row.activity.missing.is_empty() {
        findings.warn(format!(
            "the program requested topics that do not exist: {}",
            shown(&findings.row.activity.missing.join(", "))
        ));
    }
}

/// Records that were never acknowledged and are not in the log. The program may know that.
fn never_stored(view: ProgramView<'_>, findings: &mut Findings) {
    let mut missing = SortedMap::new();
    let mut stored = Vec::new();
    for send in view.own_sends() {
        if let Some((_, outcome)) = view.write_of(send)
            && !outcome.is_gone()
        {
            stored.push(send);
        } else if send.acked_at().is_none() && send.transaction.is_none() {
            for id in send.records.clone() {
                missing.insert(view.records[id].content, send);
            }
        }
    }
    for send in stored {
        for id in send.records.clone() {
            missing.remove(&view.records[id].content);
        }
    }
    let mut by_cause: SortedMap<String, usize> = SortedMap::new();
    for send in missing.values() {
        let cause = match send.response {
            Some((_, code)) => error(code),
            None if send.acks == 0 => "acks=0".to_owned(),
            None => "no response".to_owned(),
        };
        *by_cause.entry(cause).or_default() += 1;
    }
    if !missing.is_empty() && !findings.is_broken("said-lost") && !findings.is_broken("input-lost") {
        let causes: Vec<String> = by_cause.iter().map(|(cause, records)| format!("{cause}: {records}")).collect();
        findings.warn(format!(
            "the program sent {} that no broker stored ({})",
            counted(missing.len(), "record"),
            causes.join(", ")
        ));
    }
}

fn settings(view: ProgramView<'_>, findings: &mut Findings, written: &TopicWritten) {
    let TopicWritten { topic, acks, .. } = written;
    let leader = format!("leader({topic}/{})", written.partitions[0]);
    let host = view.instances.of(view.index).next().map_or("", |instance| &instance.host);
    let is_output = view.is_output(topic);
    let may_repeat = view.waives(Guarantee::ExactlyOnce, topic);
    if *acks != -1 && !findings.is_broken("acked-lost") {
        findings.warn(format!(
            "the program writes {topic} with acks={acks}, so a leader failure can lose records. To reproduce a \
             loss, run: simctl test --case lost-leader -- COMMAND"
        ));
    }
    if is_output && !may_repeat && !written.is_transactional && !findings.is_broken("output-twice") {
        findings.warn(format!(
            "the program is declared exactly-once, but writes {topic} without transactions. To reproduce a \
             violation, add: {{ kill = \"{host}\" }}"
        ));
    }
    // Copies that a calm run finds are described as at-least-once.
    let found = findings.row.activity.copies.as_ref();
    let is_found_copy = view.ending.faults.is_empty()
        && found.is_some_and(|copies| copies.to == *topic || copies.also_to.contains(topic));
    let is_harmless = *acks == 0 || may_repeat || is_found_copy || view.logs.compacted.contains(topic);
    if !written.is_idempotent && !is_harmless && !findings.is_broken("retry-duplicate") {
        findings.warn(format!(
            "the program writes {topic} without idempotence, so a retry is stored twice. To reproduce a duplicate, \
             add: {{ lost_message = \"Produce answers {leader} -> {host}\" }}"
        ));
    }
}

fn short_pauses(view: ProgramView<'_>, findings: &mut Findings) {
    let is_own = |host: &String| view.instances.on(host).is_some_and(|process| process.program == view.index);
    let pauses = view.ending.faults.iter().filter(|fault| fault.is(FaultKind::Pause) && fault.hosts.iter().any(is_own));
    // A case removes the paused member from its group, or waits for the session timeout.
    let pauses = pauses.filter(|fault| Case::of_label(&fault.label).is_none());
    let Some(longest) = pauses.max_by_key(|fault| fault.end_ns - fault.start_ns) else { return };
    let length = Time(longest.end_ns) - Time(longest.start_ns);
    let session = view.longest_session();
    if length < session {
        findings.warn(format!(
            "`{}` lasted {}, but the session timeout is {}: only a longer pause makes a member lose its partitions",
            longest.describe(),
            duration(length),
            duration(session)
        ));
    }
}
