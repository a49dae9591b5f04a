//! Whether a program reads every partition of its inputs. The other checks see only the partitions that it fetches.

use std::time::Duration;

use collections::SortedSet;
use protocol::run_time::Time;
use wording::counted;

use crate::model::log::Log;
use crate::model::logs::LogId;
use crate::progress::watched::{State, Watched};
use crate::view::ProgramView;
use crate::words::{duration, line};

history_checks::rules! {
    UNREAD_PARTITION = "stalled/unread-partition",
        "Subscribe to the topic, or assign all its partitions and look for added ones regularly. If other consumers \
         read this partition, list the program's own in `partitions`.";
}

/// Most clients refresh their metadata every five minutes, and sarama every ten.
pub const MAX_METADATA_AGE: Duration = Duration::from_secs(630);

/// `None` if the program has asked for all partitions that have records for it.
pub(super) fn state(watched: Watched<'_>) -> Option<State> {
    let Watched { view, wait, is_due } = watched;
    let unread = find_unread(view, wait.since);
    let &(first, _) = unread.first()?;
    let partitions = Vec::from_iter(unread.iter().map(|(log, _)| view.logs[*log].name())).join(", ");
    let records = counted(unread.iter().map(|(_, records)| records).sum::<usize>(), "record");
    let claim = format!("{} never fetched {partitions}, with {records}", view.name());

    let added_at = view.added_at(first);
    let fetched_at = view.fetches.of(view.index).map(|(_, fetched)| fetched.farthest.0).max();
    Some(match added_at {
        _ if !is_due => State::Waiting,
        Some(at) if wait.now - at < MAX_METADATA_AGE => State::Unproved(format!(
            "{claim}, but a client may need {} to notice an added partition; raise `patience`",
            duration(MAX_METADATA_AGE)
        )),
        _ if fetched_at.max(view.last_effect_at()) > Some(wait.now - wait.length() / 2) => {
            State::Unproved(format!("{claim}, but was still making progress; raise `patience` to wait longer"))
        }
        _ => {
            let story =
                Vec::from_iter(added_at.map(|at| line(at, "", format!("{} is added", view.logs[first].name()))));
            State::Stalled(Box::new(watched.evidence(claim, story).fix(UNREAD_PARTITION)))
        }
    })
}

/// The partitions that the program must read and has never fetched, each with its records from before `until`.
fn find_unread(view: ProgramView<'_>, until: Time) -> Vec<(LogId, usize)> {
    let subject = view.subject();
    let fetched = SortedSet::from_iter(view.fetches.of(view.index).map(|(log, _)| view.traffic.logs[log].topic()));
    if subject.is_guest || fetched.is_empty() || view.shares_inputs() {
        return Vec::new();
    }

    // Printed lines name no topic, so they are only about the topics that the program fetches.
    let has_topics = subject.pipeline.is_some() || subject.effects.is_some();
    let is_input =
        |log: &Log| has_topics && subject.must_handle(log.topic()) || fetched.contains(log.topic()) && log.is_fed();
    let mut unread = Vec::new();
    for (id, log) in view.logs.all.iter().enumerate().filter(|(id, log)| view.fetched(*id).is_none() && !log.is_deleted)
    {
        if (subject.partitions.is_empty() || subject.partitions.contains(&log.partition.partition)) && is_input(log) {
            let batches = log.tail(log.start_at(until)).into_iter().filter(|(_, outcome)| outcome.is_visible());
            let writes = batches.map(|(index, _)| &log.writes[index]).filter(|write| write.at < until);
            unread.push((id, writes.map(|write| write.records.len()).sum()));
        }
    }
    unread.retain(|(_, records)| *records > 0);
    unread
}
