//! `acked-lost`: an acknowledged record is not in the log.

use std::collections::BTreeMap;

use check::StoryLine;
use history::{Keep, counted};

use crate::case::Case;
use crate::model::log::{Fate, Write};
use crate::model::sends::Send;
use crate::sheet::Sheet;
use crate::words::{Accusation, line, offsets, share};

const SLUG: &str = "acked-lost";

/// An acknowledged send whose batch is gone.
type Gone<'a> = (&'a Send, &'a Write);

pub(crate) fn judge(case: Case<'_>, sheet: &mut Sheet) {
    let (mut acked, mut alone, mut unexplained) = (0, Vec::new(), Vec::new());
    let mut allowed: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for send in case.own_sends().filter(|send| send.acked_ns().is_some()) {
        let Some((write, fate)) = case.write_of(send) else { continue };
        let log = &case.traffic.logs[send.log];
        let setting = log.why_unsafe().or((case.ending.keep == Keep::Nothing).then_some("keep = \"nothing\""));
        match (fate, setting) {
            (Fate::Truncated, _) if send.acks == 1 => alone.push((send, write)),
            (Fate::Truncated | Fate::Lost, Some(setting)) => {
                *allowed.entry((log.topic(), setting)).or_default() += send.records.len();
                continue;
            }
            (Fate::Truncated | Fate::Lost, None) => unexplained.push((send, write)),
            _ => {}
        }
        acked += send.records.len();
    }
    sheet.judged(SLUG, acked);
    for ((topic, setting), lost) in allowed {
        sheet
            .warn(format!("the cluster lost {} of {topic}, as {setting} allows", counted(lost, "acknowledged record")));
    }
    if let Some(first) = unexplained.first() {
        let lost = unexplained.iter().map(|(send, _)| send.records.len()).sum();
        let claim = format!("the cluster lost {} of {}", counted(lost, "committed record"), case.name());
        let cure = "This is no mistake of the program. If the faults destroy every copy, say keep = \"nothing\".";
        sheet.blames_cluster = true;
        return sheet.accuse(SLUG, accusation(case, claim, lost, *first, "").cure(cure));
    }
    let lost = not_written_again(case, &alone);
    sheet.count("lost and written again", alone.iter().map(|(send, _)| send.records.len()).sum::<usize>() - lost.len());
    if let Some(first) = lost.first() {
        let claim = format!("{} lost {}", case.name(), share(lost.len(), acked, "acknowledged record"));
        let accusation = accusation(case, claim, lost.len(), *first, " alone, since the request has acks=1");
        sheet.accuse(
            SLUG,
            accusation.cure("Use acks=all: the leader then answers only when its followers have the records."),
        );
    }
}

/// The send of each record that the program has not made up for. Content that the topic has several times is no
/// substitute for anything.
fn not_written_again<'a>(case: Case<'a>, gone: &[Gone<'a>]) -> Vec<Gone<'a>> {
    let records = || gone.iter().flat_map(|gone| gone.0.records.clone().map(move |id| (*gone, id)));
    let key = |send: &Send, id: usize| (case.traffic.logs[send.log].topic(), case.records[id].content);
    let mut copies: BTreeMap<_, (u32, u64)> = records().map(|((send, _), id)| (key(send, id), (0, 0))).collect();
    for send in case.own_sends().filter(|send| case.write_of(send).is_some_and(|(_, fate)| fate.is_visible())) {
        for id in send.records.clone() {
            copies.entry(key(send, id)).and_modify(|found| *found = (found.0 + 1, send.at_ns));
        }
    }
    let is_lost = |(send, id): (&Send, usize)| !matches!(copies[&key(send, id)], (1, at_ns) if at_ns > send.at_ns);
    records().filter(|((send, _), id)| is_lost((send, *id))).map(|(gone, _)| gone).collect()
}

fn accusation(case: Case<'_>, claim: String, count: usize, (send, write): Gone<'_>, how: &str) -> Accusation {
    let log = &case.logs[send.log];
    let (first, at_ns) = (write.offsets.start, send.acked_ns().unwrap_or(write.at_ns));
    let claim =
        format!("{claim}, the first is {} offset {first}{}", log.name(), case.records[send.records.start].key_words());
    let acknowledges =
        format!("acknowledges {} to {}{how}", offsets(first, write.offsets.end - 1), case.instances.host(send.by));
    let mut story = vec![line(at_ns, &log.epochs[&write.epoch].leader, acknowledges)];
    story.extend(successor(case, send, write));
    Accusation { claim, count, at_ns, story: case.with_incidents(story) }
}

/// The election of the first leader that did not have a batch.
pub(crate) fn successor(case: Case<'_>, send: &Send, write: &Write) -> Option<StoryLine> {
    let log = &case.logs[send.log];
    let (_, next) = log.epochs.range(write.epoch..).skip(1).find(|(_, epoch)| epoch.start <= write.offsets.start)?;
    Some(line(next.at_ns, &next.leader, format!("leads {} with a log that ends at {}", log.name(), next.start)))
}
