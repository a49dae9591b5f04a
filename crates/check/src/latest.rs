//! C-HWMONO: the end of a partition that clients are given never goes back (KIP-207).
//!
//! A response to ListOffsets(latest) is not lower than any earlier response of the same or an older leader epoch. A
//! deposed leader that does not know its successor may return less, which Kafka cannot prevent; therefore responses of
//! an older epoch are not compared with newer ones. The high watermark *field* of a Fetch response may go back after a
//! failover.

use std::collections::BTreeMap;

use history::{Keep, Loss, Run, Seconds, grouped};
use protocol::TopicPartition;

use crate::judgement::{Judgement, Violation};
use crate::shown::Shown;
use crate::tally::Tally;

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    judge_with(run, tally, |_| None)
}

/// `also` has the ends that clients were shown in other ways.
pub fn judge_with<'a>(
    run: &Run<'_>,
    tally: &mut Tally,
    also: impl Fn(&TopicPartition) -> Option<&'a Shown>,
) -> Judgement {
    let mut responses: BTreeMap<u32, Shown> = BTreeMap::new();
    for response in &run.history.latest {
        let partition = &run.history.partitions[response.partition as usize];
        tally.judged += 1;
        let returned = responses.entry(response.partition).or_default();
        let shown = [Some(&*returned), also(partition)];
        let highest = shown.into_iter().flatten().filter_map(|it| it.highest(response.leader_epoch, response.asked_ns));
        let highest = highest.max_by_key(|(_, _, end)| *end);
        returned.note(response.leader_epoch, response.at_ns, response.offset);
        let Some((epoch, at_ns, end)) = highest.filter(|(_, _, end)| response.offset < *end) else { continue };
        // A power failure takes records from the end of the log, too.
        let lost = |loss: &Loss| loss.partition == *partition && loss.from < end;
        if run.setup.keep == Keep::Nothing && run.losses.iter().any(lost) {
            continue;
        }
        tally.breach(|| {
            let mut violation = Violation::new("the end of a partition went back for clients")
                .with("shown", format!("{} at {} in epoch {epoch}", grouped(end.0), Seconds(at_ns)))
                .with(
                    "then",
                    format!(
                        "ListOffsets(latest) of {partition} returned {} at {} in epoch {}, asked at {}",
                        grouped(response.offset.0),
                        Seconds(response.at_ns),
                        response.leader_epoch,
                        Seconds(response.asked_ns)
                    ),
                );
            violation.partition = Some(partition.clone());
            violation.at_ns = Some(response.at_ns);
            violation
        });
    }
    tally.verdict("no client asked for the end of a partition")
}
