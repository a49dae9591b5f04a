//! Sums up what a program has asked of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use report::{Activity, GroupUsed, TopicRead, TopicWritten};

use crate::model::log::BatchOutcome;
use crate::view::ProgramView;

pub(crate) fn of(view: ProgramView<'_>) -> Activity {
    let program = view.program();
    let mut activity = Activity::default();
    activity.requests = program.requests;
    activity.first_request_ns = program.first_request_at.map(|at| at.0);
    activity.writes = writes(view);
    activity.reads = reads(view);
    activity.groups = groups(view);
    for (index, id) in &view.sends.transactional_ids {
        if *index == view.index {
            activity.transactional_ids.push(id.to_string());
        }
    }
    activity.created = program.created.iter().cloned().collect();
    activity.missing =
        program.unknown_topics.iter().filter(|it| !view.logs.has_topic(it)).map(ToString::to_string).collect();
    activity.exits.clone_from(&program.exits);
    activity
}

fn add(partitions: &mut Vec<i32>, partition: i32) {
    if let Err(at) = partitions.binary_search(&partition) {
        partitions.insert(at, partition);
    }
}

fn writes(view: ProgramView<'_>) -> Vec<TopicWritten> {
    let mut rows = BTreeMap::new();
    for send in view.own_sends() {
        let log = &view.traffic.logs[send.log];
        let way = (send.acks, send.is_idempotent, send.transaction.is_some());
        let row = rows.entry((log.topic(), way)).or_insert_with(|| {
            let mut row = TopicWritten::default();
            row.topic = log.topic().to_owned();
            (row.acks, row.is_idempotent, row.is_transactional) = way;
            row.committed = row.is_transactional.then_some(0);
            row
        });
        add(&mut row.partitions, log.partition.partition);
        let records = send.records.len() as u64;
        row.records += records;
        let acked = if send.acked_at().is_some() { records } else { 0 };
        *row.acked.get_or_insert(0) += acked;
        match view.write_of(send) {
            Some((_, BatchOutcome::Visible(_))) => row.committed = row.committed.map(|sum| sum + records),
            Some((_, BatchOutcome::Lost)) => row.committed = None,
            _ => {}
        }
    }
    rows.into_values().collect()
}

fn reads(view: ProgramView<'_>) -> Vec<TopicRead> {
    let mut rows = BTreeMap::new();
    for (log, fetched) in view.fetches.of(view.index) {
        let log = &view.traffic.logs[log];
        let row = rows.entry(log.topic()).or_insert_with(|| {
            let mut row = TopicRead::default();
            row.topic = log.topic().to_owned();
            row.is_read_committed = true;
            row
        });
        add(&mut row.partitions, log.partition.partition);
        row.is_read_committed &= !fetched.reads_uncommitted;
        row.records += fetched.records;
    }
    rows.into_values().collect()
}

fn groups(view: ProgramView<'_>) -> Vec<GroupUsed> {
    let mut rows = Vec::new();
    for (name, group) in view.groups.of(view.index) {
        let topics: BTreeSet<&str> = group.shares.keys().map(|log| view.traffic.logs[*log].topic()).collect();
        let mut row = GroupUsed::default();
        row.name = name.to_string();
        row.protocol = group.protocol;
        row.is_static = group.is_static;
        row.session_ms = view.session(group).as_millis() as u64;
        row.commits = group.commits;
        row.topics = topics.into_iter().map(str::to_owned).collect();
        rows.push(row);
    }
    rows
}
