//! The borders of a run, as reports get them.

use std::ops::Range;

use protocol::run_time::Time;
use protocol::{Offset, Str, TopicPartition};

use crate::checker::Checker;
use crate::run_end::RunEnd;

/// A partition lost committed records, as the run allows.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Border {
    pub partition: TopicPartition,
    /// When a replica without them began to lead.
    pub opened_at: Time,
    /// When no former leader acted any more, and each running replica had cut its log.
    pub closed_at: Option<Time>,
    /// Whether that replica was not in sync. Otherwise it had lost them from its disk.
    pub is_unclean: bool,
    pub offsets: Range<Offset>,
    /// The records at these offsets, without the markers of transactions.
    pub records: u64,
    /// What has crossed it.
    pub groups: Vec<Str>,
    pub transactional_ids: Vec<Str>,
}

/// In the order in which they opened. The facts must have been gathered.
pub fn borders(end: &RunEnd, checkers: &[Box<dyn Checker>]) -> Vec<Border> {
    let run = crate::history_of(end, checkers);
    let mut borders = Vec::new();
    for (partition, facts) in &run.log_facts.partitions {
        for election in &facts.elections {
            let homed = run.homes.iter().filter(|(_, home)| home == partition);
            let names: Vec<Str> = homed.map(|(name, _)| name.as_str().into()).collect();
            let is_of_groups = partition.topic == protocol::topics::OFFSETS_TOPIC;
            borders.push(Border {
                partition: partition.clone(),
                opened_at: Time(election.commits.first().map_or(election.at_ns, |(_, at_ns)| *at_ns)),
                closed_at: Some(Time(election.at_ns)),
                is_unclean: election.is_unclean,
                offsets: election.offsets.clone(),
                records: election.offsets.end.0.abs_diff(election.offsets.start.0),
                groups: if is_of_groups { names.clone() } else { Vec::new() },
                transactional_ids: if is_of_groups { Vec::new() } else { names },
            });
        }
    }
    borders.sort_by_key(|border| border.opened_at);
    borders
}
