//! Whether the lag of a group falls after the faults.

use std::collections::{BTreeMap, BTreeSet};

use check::Violation;
use history::counted;
use report::{Commits, GroupProtocol, duration};

use crate::case::Case;
use crate::model::groups::Group;
use crate::model::log::Fate;
use crate::model::logs::LogId;
use crate::model::sends::Send;
use crate::progress::watched::{State, Watched};
use crate::words::{SECOND, line, shown};

/// So many commits show how a group commits.
const HABIT: usize = 3;
/// A little more than the interval of automatic commits.
const FIRST_COMMIT: u64 = 6 * SECOND;
/// A group that reads a record so often during the wait goes in a circle.
const CIRCLE: usize = 3;

/// What a group has left undone of the records that were there when the wait began.
#[derive(Default)]
struct Backlog {
    unfetched: i64,
    uncommitted: i64,
    /// The sum over its partitions of what a commit usually adds.
    step: i64,
    /// When commits moved an offset on.
    commits_ns: BTreeSet<u64>,
    /// When it last got records that it had never got.
    fetched_ns: u64,
    /// Until when a transaction from before the wait held it up.
    blocked_ns: u64,
    /// Each partition with a backlog, and the offset at which that begins.
    firsts: BTreeMap<LogId, i64>,
    /// A partition with the committed offset and the position, if it has never fetched a record between them.
    jump: Option<(LogId, i64, i64)>,
}

impl Backlog {
    fn add<'a>(&mut self, Watched { case, wait, .. }: Watched<'a>, group: &'a Group, id: LogId, has_promised: bool) {
        let (log, share, fetched) = (&case.logs[id], group.shares.get(&id), case.fetches.all.get(&(case.index, id)));
        let mut commits = share.map_or_else(Vec::new, |share| case.effective(share));
        commits.retain(|(_, commit)| commit.offset >= 0);
        let (mut peak, mut steps) = (None, Vec::new());
        for (at_ns, commit) in &commits {
            if peak < Some(commit.offset) {
                steps.extend(peak.replace(commit.offset).map(|before| commit.offset - before));
                self.commits_ns.insert(*at_ns);
            }
        }
        self.step += median(steps);
        self.fetched_ns = self.fetched_ns.max(fetched.map_or(0, |fetched| fetched.farthest.0));
        let present = fetched.iter().flat_map(|it| &it.positions).filter(|(by, _)| case.instances.is_present(**by));
        let reached = present.map(|(_, offset)| *offset).max().max(peak).or(fetched.map(|it| it.farthest.1));
        let position = reached.unwrap_or(0).max(log.start_at(wait.now_ns));
        let begun = fetched.and_then(|fetched| fetched.stretches.last()).map(|stretch| stretch.offsets.start);
        let is_to_commit = has_promised || group.commits != Commits::Never;
        let done = peak.or(begun).filter(|_| is_to_commit).unwrap_or(position).max(log.start_at(wait.now_ns));
        let mut block = |written_ns: u64, fate| match fate {
            _ if written_ns >= wait.since_ns => {}
            Fate::Open => self.blocked_ns = wait.now_ns,
            Fate::Aborted(at_ns) | Fate::Visible(at_ns) => self.blocked_ns = self.blocked_ns.max(at_ns),
            _ => {}
        };
        for (home, index) in share.iter().flat_map(|share| &share.commits).map(|commit| commit.write) {
            block(case.logs[home].writes[index].at_ns, case.fates[home][index]);
        }
        for (index, fate) in log.tail(done) {
            let write = &log.writes[index];
            block(write.at_ns, fate);
            if fate.is_visible() && write.at_ns < wait.since_ns {
                let above = |from: i64| (write.offsets.end - write.offsets.start.max(from)).max(0);
                self.unfetched += above(position);
                self.uncommitted += above(done);
                let first = write.offsets.start.max(done);
                // The first record is the one that a consumer gets if it goes on at the committed offset.
                let was_fetched = || fetched.iter().flat_map(|it| &it.stretches).any(|it| it.offsets.contains(&first));
                if !self.firsts.contains_key(&id)
                    && peak.is_some()
                    && log.cleaned <= first
                    && first < position
                    && !was_fetched()
                {
                    self.jump = Some((id, done, position));
                }
                self.firsts.entry(id).or_insert(first);
            }
        }
    }

    /// When it last got on.
    fn moved_ns(&self) -> u64 {
        self.commits_ns.last().copied().unwrap_or(0).max(self.fetched_ns)
    }

    fn size(&self) -> String {
        counted(self.unfetched.max(self.uncommitted), "record")
    }
}

fn median<T: Ord + Copy + Default>(mut values: Vec<T>) -> T {
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or_default()
}

/// The partitions that a group is to read.
fn duties(case: Case<'_>, group: &Group) -> Vec<LogId> {
    let logs = &case.traffic.logs;
    let is_subscribed = |log: LogId| group.subscription.as_ref().map(|topics| topics.contains(logs[log].topic()));
    let has_assigned = group.shares.values().any(|share| share.was_assigned);
    let is_duty = |log: &LogId| match (group.protocol, group.shares.get(log)) {
        (GroupProtocol::Manual, share) => share.is_some() && case.fetches.all.contains_key(&(case.index, *log)),
        (GroupProtocol::Other, _) => false,
        (_, share) if has_assigned => share.is_some_and(|it| it.was_assigned) && is_subscribed(*log) != Some(false),
        _ => is_subscribed(*log) == Some(true),
    };
    // After an unclean election a consumer may wait above the end of the log.
    (0..logs.all.len())
        .filter(is_duty)
        .filter(|log| !logs[*log].is_deleted && !logs[*log].had_unclean_election)
        .collect()
}

/// `None` if the group has nothing to read, or is not the program's alone.
pub(super) fn state<'a>(watched: Watched<'a>, name: &str, group: &'a Group) -> Option<State> {
    let Watched { case, wait, is_due } = watched;
    let logs = duties(case, group);
    let others = || case.traffic.groups.of(case.index).map(|(_, other)| other).filter(|it| !std::ptr::eq(*it, group));
    // A program may take a new group at each start.
    let replaces = |other: &Group| {
        other.last_request > group.last_request && duties(case, other).iter().any(|log| logs.contains(log))
    };
    let is_replaced = case.subject().group.as_deref() != Some(name) && others().any(replaces);
    if logs.is_empty() || group.has_others || group.programs.len() > 1 || is_replaced {
        return None;
    }
    let has_promised = logs.iter().any(|log| case.subject().must_handle(case.logs[*log].topic()));
    let mut backlog = Backlog::default();
    logs.iter().for_each(|log| backlog.add(watched, group, *log, has_promised));
    if backlog.firsts.is_empty() {
        return Some(State::CaughtUp(None));
    }
    let (name, left) = (shown(name), backlog.size());
    let (request_ns, has_left) = group.last_request;
    let was_calm = case.ending.faults.iter().all(|fault| fault.start_ns > request_ns);
    if has_left && !has_promised && (was_calm || others().any(|other| !other.last_request.1)) {
        return Some(State::Unclear(format!("it left the group {name} before {left}; it may have finished")));
    }
    let times = &backlog.commits_ns;
    let interval_ns = median(times.iter().zip(times.iter().skip(1)).map(|(one, next)| next - one).collect());
    let quiet_ns = wait.now_ns - backlog.moved_ns().max(backlog.blocked_ns).max(wait.since_ns);
    let has_habit = times.len() >= HABIT;
    let circle = backlog.firsts.iter().find(|(log, offset)| {
        let fetched = case.fetches.all.get(&(case.index, **log)).into_iter();
        let stretches = fetched.flat_map(|fetched| fetched.between(wait.since_ns, wait.now_ns));
        stretches.filter(|stretch| stretch.offsets.contains(offset)).count() >= CIRCLE
    });
    let crash = watched.crash_loop();
    // A program that commits every so many records leaves the last ones.
    let is_little = !has_habit || backlog.uncommitted <= 2 * backlog.step;
    if backlog.unfetched == 0 && is_little && (circle.is_none() || group.commits == Commits::Never) && crash.is_none() {
        let enough_ns = match times.len() {
            // Without a commit its promise cannot be judged.
            0 if has_promised => u64::MAX,
            ..HABIT => FIRST_COMMIT,
            _ => SECOND.max(2 * interval_ns),
        };
        let undone = format!("the group {name} had not committed its last {left} when it was stopped");
        return Some(match backlog.jump {
            _ if !is_due && quiet_ns < enough_ns => State::Waiting,
            Some((log, from, to)) => State::Unproved(format!(
                "the group {name} has committed {} offset {from}, and goes on at {to}: its next commit skips records \
                 that nobody has fetched. Longer phases would prove it",
                case.logs[log].name()
            )),
            None if group.commits == Commits::Never => State::CaughtUp(None),
            None if has_habit => State::CaughtUp(Some(undone)),
            None => State::Unclear(undone),
        });
    }
    if !is_due {
        return Some(State::Waiting);
    }
    let half_ns = (wait.now_ns - wait.since_ns) / 2;
    let sent_ns = case.own_sends().next_back().and_then(Send::done_ns);
    let works = sent_ns.max(case.program().said.last().map(|said| said.at_ns)) > Some(wait.now_ns - half_ns);
    // A member that was killed in a rebalance can hold its group up for two sessions.
    let is_present = |process: Option<_>| process.is_some_and(|process| case.instances.is_present(process));
    let is_owned = |log: &LogId| is_present(group.shares.get(log).and_then(|share| share.owner.as_ref()?.process));
    let awaits_assignment = is_present(group.joiner) && !has_left && !backlog.firsts.keys().any(is_owned);
    let has_excuse = (works || awaits_assignment) && crash.is_none() && circle.is_none();
    if quiet_ns < half_ns.max(2 * interval_ns) || has_excuse {
        return Some(State::Unclear(format!("the group {name} was still {left} behind, and at work; see `patience`")));
    }
    Some(State::Stalled(Box::new(violation(watched, (&name, group), &backlog, circle)?)))
}

/// `circle`: a partition and an offset that the group reads again and again.
fn violation(
    watched: Watched<'_>,
    (name, group): (&str, &Group),
    backlog: &Backlog,
    circle: Option<(&LogId, &i64)>,
) -> Option<Violation> {
    let Watched { case, wait, .. } = watched;
    let (log, offset) = circle.or(backlog.firsts.first_key_value())?;
    let claim = format!(
        "the group {name} of {} has not moved for {}, and is {} behind from {} offset {offset} on",
        case.name(),
        duration(wait.now_ns - backlog.moved_ns().max(wait.since_ns)),
        backlog.size(),
        case.logs[*log].name()
    );
    let (request_ns, has_left) = group.last_request;
    let last_commit =
        backlog.commits_ns.last().map(|at_ns| line(*at_ns, case.name(), "moves an offset for the last time"));
    let story =
        last_commit.into_iter().chain(has_left.then(|| line(request_ns, case.name(), "leaves the group"))).collect();
    Some(match watched.crash_loop() {
        Some(crash) => watched.crashing(claim, story, crash),
        None if circle.is_some() => watched.accusation(claim, story).cure(
            "It reads these records again and again. Handle a poll's records within max.poll.interval.ms (lower \
             max.poll.records), and do not retry a record for ever.",
        ),
        None if has_left => watched.accusation(claim, story).cure(
            "Keep polling after an error, and within max.poll.interval.ms. A process whose consumer has ended should exit.",
        ),
        None if backlog.unfetched > 0 => watched.accusation(claim, story).cure(
            "It fetches no more. Keep polling after an error, resume what was paused, or exit to be started again.",
        ),
        None => watched.accusation(claim, story).cure(
            "Its client fetches, but nothing is committed: look for a loop that has ended, or a call that never returns.",
        ),
    })
}
