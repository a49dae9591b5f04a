//! Sums up what a program has asked of the cluster.

use collections::{SortedMap, SortedSet, StableSort};
use protocol::ApiKey;
use report::{Activity, ApiUsed, Commits, GroupProtocol, GroupUsed, TopicRead, TopicUsed, TopicWritten};

use crate::model::log::BatchOutcome;
use crate::pace;
use crate::view::ProgramView;

pub(crate) fn of(view: ProgramView<'_>) -> Activity {
    let program = view.program();
    let mut activity = Activity {
        requests: program.requests,
        first_request_ns: program.first_request_at.map(|at| at.0),
        writes: writes(view),
        reads: reads(view),
        groups: groups(view),
        ..Activity::default()
    };
    let mut ids: Vec<_> = view.sends.transactional_ids.iter().filter(|((index, _), _)| *index == view.index).collect();
    ids.stable_sort_by_key(|(_, used_at)| **used_at);
    activity.transactional_ids = ids.into_iter().map(|((_, id), _)| id.to_string()).collect();
    activity.created = program.created.iter().cloned().collect();
    activity.missing =
        program.unknown_topics.iter().filter(|it| !view.logs.has_topic(it)).map(ToString::to_string).collect();
    activity.exits.clone_from(&program.exits);
    activity.apis = apis(view);
    activity.topics = topics(view, &activity);
    activity.has_fetch_session = view.fetches.of(view.index).any(|(_, fetched)| fetched.has_session);
    activity.commit_interval_ms = pace::commit_interval(view).map(|time| time.as_millis() as u64);
    for (_, group) in view.groups.of(view.index) {
        activity.last_commit_ns = activity.last_commit_ns.max(group.advances.last().map(|at| at.0));
        *activity.committed.get_or_insert(0) += group.shares.values().map(|it| it.highest.unsigned_abs()).sum::<u64>();
    }
    for (_, queue) in view.queues.of(view.index) {
        let acknowledged_at = queue.programs[&view.index].acknowledged_at;
        activity.last_commit_ns = activity.last_commit_ns.max(acknowledged_at.map(|at| at.0));
        let records = queue.partitions.values().flat_map(|partition| partition.records.values());
        *activity.committed.get_or_insert(0) += records.filter(|record| record.settled_at.is_some()).count() as u64;
    }
    activity
}

fn apis(view: ProgramView<'_>) -> Vec<ApiUsed> {
    let mut rows: SortedMap<ApiKey, ApiUsed> = SortedMap::new();
    for (_, requests) in view.instances.requests.iter().filter(|(process, _)| process.program == view.index) {
        for (api, used) in &requests.by_api {
            let row = rows.entry(*api).or_default();
            row.api = api.to_string();
            row.version = row.version.max(used.version);
            row.is_repeated |= used.seconds_in_use >= 3;
        }
    }
    rows.into_values().collect()
}

fn topics(view: ProgramView<'_>, activity: &Activity) -> Vec<TopicUsed> {
    let mut names: SortedSet<&str> = activity.created.iter().map(String::as_str).collect();
    // A broker creates a topic that it is asked for.
    names.extend(view.program().unknown_topics.iter().map(|it| &**it).filter(|it| view.logs.has_topic(it)));
    names.extend(activity.writes.iter().map(|it| it.topic.as_str()));
    names.extend(activity.reads.iter().map(|it| it.topic.as_str()));
    let mut rows = Vec::new();
    for name in names {
        let mut row = TopicUsed::default();
        name.clone_into(&mut row.topic);
        row.is_compacted = view.logs.compacted.contains(name);
        for log in view.logs.of_topic(name).filter(|log| !view.logs[*log].is_deleted) {
            row.partitions += 1;
            row.replicas = view.logs[log].replicas as u32;
        }
        rows.push(row);
    }
    rows
}

fn add(partitions: &mut Vec<i32>, partition: i32) {
    if let Err(at) = partitions.binary_search(&partition) {
        partitions.insert(at, partition);
    }
}

fn writes(view: ProgramView<'_>) -> Vec<TopicWritten> {
    let mut rows = SortedMap::new();
    for send in view.own_sends() {
        let log = &view.traffic.logs[send.log];
        let way = (send.acks, send.is_idempotent, send.transaction.is_some());
        let row = rows.entry((log.topic(), way)).or_insert_with(|| {
            let mut row = TopicWritten { topic: log.topic().to_owned(), ..TopicWritten::default() };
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
    let mut rows = SortedMap::new();
    for (log, fetched) in view.fetches.of(view.index) {
        let log = &view.traffic.logs[log];
        let row = rows.entry(log.topic()).or_insert_with(|| TopicRead {
            topic: log.topic().to_owned(),
            is_read_committed: true,
            ..TopicRead::default()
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
        let mut topics: SortedSet<&str> = group.shares.keys().map(|log| view.traffic.logs[*log].topic()).collect();
        topics.extend(group.subscription.iter().flatten().map(|topic| &**topic));
        let row = GroupUsed {
            name: name.to_string(),
            protocol: group.protocol,
            is_static: group.is_static,
            session_ms: view.session(group).as_millis() as u64,
            commits: group.commits,
            topics: topics.into_iter().map(str::to_owned).collect(),
        };
        rows.push(row);
    }
    for (name, queue) in view.queues.of(view.index) {
        let membership = &queue.programs[&view.index];
        let row = GroupUsed {
            name: name.to_string(),
            protocol: GroupProtocol::Share,
            session_ms: view.queues.session.as_millis() as u64,
            commits: if membership.acknowledged_at.is_some() { Commits::Acknowledgements } else { Commits::Never },
            topics: membership.subscription.iter().map(ToString::to_string).collect(),
            ..GroupUsed::default()
        };
        rows.push(row);
    }
    rows
}
