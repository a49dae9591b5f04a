//! C-HWMONO: the end of a partition that clients are given never goes back (KIP-207).
//!
//! A response to ListOffsets(latest) is not lower than any earlier response of the same or an older leader epoch. A
//! deposed leader that does not know its successor may return less, which Kafka cannot prevent; therefore responses of
//! an older epoch are not compared with newer ones. The high watermark *field* of a Fetch response may go back after a
//! failover. After an election that lost records, the end may go back as far as the first of them.

use std::ops::Range;

use collections::SortedMap;
use history::{Run, Seconds};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::judgement::{Judgement, Violation};
use crate::lost::{copies, elections, reason};
use crate::rule::rules;
use crate::shown::{ReportedEnds, ShownEnd};
use crate::tally::Tally;

rules! {
    FOR_CLIENTS = "latest-never-back/for-clients",
        "the latest offset that ListOffsets returned for a partition decreased";
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    judge_with(run, tally, |_| None)
}

/// `also` has the ends that clients were shown in other ways.
pub fn judge_with<'a>(
    run: &Run<'_>,
    tally: &mut Tally,
    also: impl Fn(&TopicPartition) -> Option<&'a ReportedEnds>,
) -> Judgement {
    let mut responses: SortedMap<u32, ReportedEnds> = SortedMap::new();
    for response in &run.history.latest {
        let partition = &run.history.partitions[response.partition as usize];
        tally.judged += 1;
        let returned = responses.entry(response.partition).or_default();
        let now = response.leader_epoch;
        let above = |since: LeaderEpoch| {
            let shown = [Some(&*returned), also(partition)].into_iter().flatten();
            let highest = shown.filter_map(|it| it.highest(since.min(now)..=now, Time(response.asked_ns)));
            highest.max_by_key(|it| it.end).filter(|it| response.offset < it.end)
        };
        let higher = above(LeaderEpoch(i32::MIN));
        let exemption = higher.and_then(|ShownEnd { at, end, .. }| {
            // The last election that took the offset of the response exempts the ends of the epochs before it.
            let took = |lost: &Range<Offset>| lost.start <= response.offset && response.offset < lost.end.min(end);
            let election = elections(run, partition).filter(|it| it.leader_epoch <= now && took(&it.offsets)).last();
            let copy = || {
                let mut losses = copies(run, partition, Time::ZERO);
                losses.find(|lost| lost.offsets.start < end && at <= lost.at && lost.since <= Time(response.at_ns))
            };
            election.filter(|it| above(it.leader_epoch).is_none()).map(reason).or_else(|| Some(copy()?.why))
        });
        returned.note(now, response.at_ns, response.offset);
        let Some(ShownEnd { epoch, at, end }) = higher else { continue };
        tally.violation_unless(exemption, || {
            let mut violation = Violation::of(FOR_CLIENTS)
                .about_times([at.0, response.at_ns, response.asked_ns])
                .with("shown", format!("{} at {} in epoch {epoch}", end.0, Seconds(at.0)))
                .with(
                    "then",
                    format!(
                        "ListOffsets(latest) for {partition} returned {} at {} in epoch {}, requested at {}",
                        response.offset.0,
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
    tally.verdict("no client called ListOffsets(latest)")
}
