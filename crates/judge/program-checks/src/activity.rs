//! Sums up what a program has asked of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use report::{Activity, GroupUsed, TopicRead, TopicWritten};

use crate::case::Case;
use crate::words::MILLISECOND;

pub(crate) fn of(case: Case<'_>) -> Activity {
    let program = case.program();
    let mut activity = Activity::default();
    (activity.requests, activity.first_request_ns) = (program.requests, program.first_request_ns);
    (activity.writes, activity.reads, activity.groups) = (writes(case), reads(case), groups(case));
    let ids = case.sends.transactional_ids.iter().filter(|(of, _)| *of == case.index);
    activity.transactional_ids = ids.map(|(_, id)| id.to_string()).collect();
    activity.created = program.created.iter().cloned().collect();
    activity.missing =
        program.unknown_topics.iter().filter(|it| !case.logs.has_topic(it)).map(ToString::to_string).collect();
    activity.exits.clone_from(&program.exits);
    activity
}

fn add(partitions: &mut Vec<i32>, partition: i32) {
    if let Err(at) = partitions.binary_search(&partition) {
        partitions.insert(at, partition);
    }
}

fn writes(case: Case<'_>) -> Vec<TopicWritten> {
    let mut rows = BTreeMap::new();
    for send in case.own_sends() {
        let log = &case.traffic.logs[send.log];
        let way = (send.acks, send.is_idempotent, send.transaction.is_some());
        let row = rows.entry((log.topic(), way)).or_insert_with(|| {
            let mut row = TopicWritten::default();
            (row.topic, (row.acks, row.is_idempotent, row.is_transactional)) = (log.topic().to_owned(), way);
            row
        });
        add(&mut row.partitions, log.partition.partition);
        row.records += send.records.len() as u64;
    }
    rows.into_values().collect()
}

fn reads(case: Case<'_>) -> Vec<TopicRead> {
    let mut rows = BTreeMap::new();
    for (log, fetched) in case.fetches.of(case.index) {
        let log = &case.traffic.logs[log];
        let row = rows.entry(log.topic()).or_insert_with(|| {
            let mut row = TopicRead::default();
            (row.topic, row.is_read_committed) = (log.topic().to_owned(), true);
            row
        });
        add(&mut row.partitions, log.partition.partition);
        row.is_read_committed &= !fetched.reads_uncommitted;
        row.records += fetched.records;
    }
    rows.into_values().collect()
}

fn groups(case: Case<'_>) -> Vec<GroupUsed> {
    let rows = case.groups.of(case.index).map(|(name, group)| {
        let topics: BTreeSet<&str> = group.shares.keys().map(|log| case.traffic.logs[*log].topic()).collect();
        let mut row = GroupUsed::default();
        (row.name, row.protocol, row.is_static) = (name.to_string(), group.protocol, group.is_static);
        (row.session_ms, row.commits) = (case.session_ns(group) / MILLISECOND, group.commits);
        row.topics = topics.into_iter().map(str::to_owned).collect();
        row
    });
    rows.collect()
}
