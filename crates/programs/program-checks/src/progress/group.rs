//! Whether the lag of a group falls after the faults.

use std::time::Duration;

use collections::{SortedMap, SortedSet, StableSort};
use history_checks::Violation;
use protocol::run_time::Time;
use report::{Commits, GroupProtocol};
use wording::counted;

use crate::model::groups::Group;
use crate::model::log::BatchOutcome;
use crate::model::logs::LogId;
use crate::pace;
use crate::progress::library;
use crate::progress::watched::{State, Wait, Watched};
use crate::view::ProgramView;
use crate::words::{duration, line, shown};

history_checks::rules! {
    READS_AGAIN = "stalled/reads-again",
        "The program keeps rereading these records. Process each poll within max.poll.interval.ms (lower \
         max.poll.records), and do not retry a record forever.";
    LEFT_GROUP = "stalled/left-group",
        "Keep polling after an error, at least every max.poll.interval.ms. A process whose consumer has stopped \
         should exit.";
    NO_FETCH = "stalled/no-fetch",
        "The program stopped fetching. Keep polling after an error, resume paused partitions, or exit in order to be \
         restarted.";
    NO_COMMIT = "stalled/no-commit",
        "The consumer fetches but never commits. Look for a processing loop that has exited, or a call that never \
         returns.";
}

/// So many commits show how a group commits.
pub(crate) const COMMITS_MIN: usize = 3;
/// So many responses with records show that a member polls.
const POLLS_MIN: u64 = 3;
/// A little more than the interval of automatic commits.
const FIRST_COMMIT: Duration = Duration::from_secs(6);
/// A group that reads a record so often during the wait goes in a circle.
const CIRCLE: usize = 3;
/// So many exits without a commit show that a program will not recover.
pub const HOPELESS_EXITS: usize = 6;
/// The default of `max.poll.records`.
const POLL_RECORDS: i64 = 500;

/// What a group has left undone of the records that were there when the wait began.
#[derive(Default)]
struct Backlog {
    unfetched: i64,
    uncommitted: i64,
    /// The uncommitted records that were written after the program's last visible effect.
    unprocessed: i64,
    /// The sum over its partitions of what a commit usually adds.
    step: i64,
    /// When commits moved an offset on.
    commit_times: SortedSet<Time>,
    /// When it last got records that it had never got.
    fetched_at: Time,
    /// Until when a transaction from before the wait held it up.
    blocked_until: Time,
    /// Each partition with a backlog, and the offset at which that begins.
    firsts: SortedMap<LogId, i64>,
    jump: Option<Jump>,
}

/// A group has never fetched a record between its committed offset and its position.
#[derive(Clone, Copy)]
struct Jump {
    log: LogId,
    committed: i64,
    position: i64,
}

impl Backlog {
    fn add<'a>(&mut self, Watched { view, wait, .. }: Watched<'a>, group: &'a Group, id: LogId, has_guarantee: bool) {
        let log = &view.logs[id];
        let share = group.shares.get(&id);
        let fetched = view.fetched(id);
        let mut commits = share.map_or_else(Vec::new, |share| view.effective(share));
        commits.retain(|commit| commit.offset >= 0);
        let mut peak = None;
        let mut steps = Vec::new();
        let first_position = fetched.and_then(|fetched| fetched.stretches.first()).map(|it| it.offsets.start);
        for commit in &commits {
            if peak < Some(commit.offset) {
                if let Some(before) = peak.or(first_position).filter(|before| *before < commit.offset) {
                    steps.push(commit.offset - before);
                }
                peak = Some(commit.offset);
                self.commit_times.insert(commit.at);
            }
        }
        self.step += median(steps);
        let mut reached = peak;
        let mut begun = None;
        if let Some(fetched) = fetched {
            self.fetched_at = self.fetched_at.max(fetched.farthest.0);
            for (by, offset) in &fetched.positions {
                if view.instances.is_present(*by) {
                    reached = reached.max(Some(*offset));
                }
            }
            reached = reached.or(Some(fetched.farthest.1));
            begun = fetched.stretches.last().map(|stretch| stretch.offsets.start);
        }
        let position = reached.unwrap_or(0).max(log.start_at(wait.now));
        let is_to_commit = has_guarantee || group.commits != Commits::Never;
        let done = match peak.or(begun) {
            Some(offset) if is_to_commit => offset.max(log.start_at(wait.now)),
            _ => position,
        };
        if let Some(share) = share {
            for commit in &share.commits {
                let (home, index) = commit.write;
                self.note_blocking(wait, view.logs[home].writes[index].at, view.outcomes[home][index]);
            }
        }
        let last_effect_at = view.last_effect_at().unwrap_or(Time::NEVER);
        for (index, outcome) in log.tail(done) {
            let write = &log.writes[index];
            self.note_blocking(wait, write.at, outcome);
            if outcome.is_visible() && write.at < wait.since {
                let first = write.offsets.start.max(done);
                self.unfetched += (write.offsets.end - write.offsets.start.max(position)).max(0);
                self.uncommitted += (write.offsets.end - first).max(0);
                if write.at > last_effect_at {
                    self.unprocessed += (write.offsets.end - first).max(0);
                }
                // The first record is the one that a consumer gets if it goes on at the committed offset.
                if !self.firsts.contains_key(&id)
                    && peak.is_some()
                    && log.cleaned <= first
                    && first < position
                    && !fetched.is_some_and(|fetched| fetched.contains(first))
                {
                    self.jump = Some(Jump { log: id, committed: done, position });
                }
                self.firsts.entry(id).or_insert(first);
            }
        }
    }

    /// A batch from before the wait holds the group up until it has its outcome.
    fn note_blocking(&mut self, wait: Wait, written_at: Time, outcome: BatchOutcome) {
        if written_at >= wait.since {
            return;
        }
        match outcome {
            BatchOutcome::Open => self.blocked_until = wait.now,
            BatchOutcome::Aborted(at) | BatchOutcome::Visible(at) => self.blocked_until = self.blocked_until.max(at),
            _ => {}
        }
    }

    /// The usual time between two commits.
    fn commit_interval(&self) -> Duration {
        let mut intervals = Vec::new();
        for (one, next) in self.commit_times.iter().zip(self.commit_times.iter().skip(1)) {
            intervals.push(*next - *one);
        }
        median(intervals)
    }

    /// When it last got on. A client prefetches even if nothing takes its records, so a fetch counts only for a group
    /// that has never committed.
    fn moved_at(&self) -> Time {
        self.commit_times.last().copied().unwrap_or(self.fetched_at)
    }

    fn size(&self) -> String {
        counted(self.unfetched.max(self.uncommitted), "record")
    }
}

fn median<T: Ord + Copy + Default>(mut values: Vec<T>) -> T {
    values.stable_sort();
    values.get(values.len() / 2).copied().unwrap_or_default()
}

/// The partitions that a group is to read.
fn partitions_to_read(view: ProgramView<'_>, group: &Group) -> Vec<LogId> {
    let has_assigned = group.shares.values().any(|share| share.was_assigned);
    let mut partitions = Vec::new();
    for (id, log) in view.logs.all.iter().enumerate() {
        // After an unclean election a consumer may wait above the end of the log.
        if log.is_deleted || log.had_unclean_election() {
            continue;
        }
        let is_subscribed = group.subscription.as_ref().map(|topics| topics.contains(log.topic()));
        let must_read = match (group.protocol, group.shares.get(&id)) {
            (GroupProtocol::Manual, share) => share.is_some() && view.fetched(id).is_some(),
            (GroupProtocol::Other, _) => false,
            (_, Some(share)) if has_assigned => share.was_assigned && is_subscribed != Some(false),
            (_, None) if has_assigned => false,
            _ => is_subscribed == Some(true),
        };
        if must_read {
            partitions.push(id);
        }
    }
    partitions
}

/// How often the program has fetched an offset during the wait.
fn times_fetched(Watched { view, wait, .. }: Watched<'_>, log: LogId, offset: i64) -> usize {
    let Some(fetched) = view.fetched(log) else { return 0 };
    fetched.between(wait.since, wait.now).filter(|stretch| stretch.offsets.contains(&offset)).count()
}

/// Whether the program reads one of these partitions in a later group. It may take a new group at each start.
fn is_replaced(view: ProgramView<'_>, group: &Group, logs: &[LogId]) -> bool {
    for (_, other) in view.traffic.groups.of(view.index) {
        if other.last_request > group.last_request
            && partitions_to_read(view, other).iter().any(|log| logs.contains(log))
        {
            return true;
        }
    }
    false
}

/// Whether the program has another group, which it has not left.
fn is_in_another_group(view: ProgramView<'_>, group: &Group) -> bool {
    for (_, other) in view.traffic.groups.of(view.index) {
        let (_, has_left) = other.last_request;
        if !has_left && !std::ptr::eq(other, group) {
            return true;
        }
    }
    false
}

/// Whether a present process waits in a rebalance, or has lately asked to join while none owns a part of the backlog.
fn awaits_assignment(Watched { view, wait, .. }: Watched<'_>, group: &Group, backlog: &Backlog) -> bool {
    let (request_at, has_left) = group.last_request;
    let Some(joiner) = group.joiner else { return false };
    if has_left || !view.instances.is_present(joiner) {
        return false;
    }
    // A coordinator responds within the rebalance timeout. A member that has its response must ask again.
    let joining_since = view.instances.requests.get(&joiner).and_then(|requests| requests.joining_since());
    if joining_since.is_some_and(|at| wait.now - at < group.rebalance_timeout) {
        return true;
    }
    if wait.now - request_at > wait.length() / 2 {
        return false;
    }
    for log in backlog.firsts.keys() {
        if let Some(share) = group.shares.get(log)
            && let Some(owner) = &share.owner
            && let Some(process) = owner.process
            && view.instances.is_present(process)
        {
            return false;
        }
    }
    true
}

/// How long the group may need, at its own pace, until its next commit. That follows one poll or its usual number of
/// records, however many more the client has prefetched.
fn time_for_fetched(view: ProgramView<'_>, group: &Group, backlog: &Backlog) -> Duration {
    let fetched = (backlog.uncommitted - backlog.unfetched).min(POLL_RECORDS.max(backlog.step));
    let fetched = u32::try_from(fetched).unwrap_or(0);
    let polls = backlog.firsts.keys().filter_map(|log| view.fetched(*log)).map(|it| it.advances).max().unwrap_or(0);
    match pace::record_time(view, group) {
        Some(each) => each.saturating_mul(fetched),
        // It may still work on its first poll.
        None if (1..POLLS_MIN).contains(&polls) => group.rebalance_timeout,
        None => Duration::ZERO,
    }
}

/// `None` if the group has nothing to read, or is not the program's alone.
pub(super) fn state<'a>(watched: Watched<'a>, name: &str, group: &'a Group) -> Option<State> {
    let Watched { view, wait, is_due } = watched;
    let logs = partitions_to_read(view, group);
    let is_former = view.subject().group.as_deref() != Some(name) && is_replaced(view, group, &logs);
    if logs.is_empty() || group.has_others || group.programs.len() > 1 || is_former {
        return None;
    }
    let has_guarantee = logs.iter().any(|log| view.subject().must_handle(view.logs[*log].topic()));
    let mut backlog = Backlog::default();
    for log in &logs {
        backlog.add(watched, group, *log, has_guarantee);
    }
    if backlog.firsts.is_empty() {
        return Some(State::CaughtUp(None));
    }
    let name = shown(name);
    let left = backlog.size();
    let (request_at, has_left) = group.last_request;
    let was_calm = view.ending.faults.iter().all(|fault| Time(fault.start_ns) > request_at);
    // Its other partitions may go on, and what waits behind a bad input would then look like its last records.
    let is_held =
        view.holding_input().is_some_and(|it| backlog.firsts.get(&it.log).is_some_and(|first| *first <= it.offset + 1));
    if has_left && !has_guarantee && !is_held && (was_calm || is_in_another_group(view, group)) {
        return Some(State::Unclear(format!(
            "the program left the group {name} with {left} remaining; it may have finished"
        )));
    }
    let times = &backlog.commit_times;
    let interval = backlog.commit_interval();
    let quiet = wait.now - backlog.moved_at().max(backlog.blocked_until).max(wait.since);
    let commits_regularly = times.len() >= COMMITS_MIN;
    let circle = backlog.firsts.iter().find(|(log, offset)| times_fetched(watched, **log, **offset) >= CIRCLE);
    let crash = watched.crash_loop();
    // A program that commits every so many records leaves the last ones. Until its commits show how many that are, only
    // records without an effect are known to be left undone.
    let is_little = match times.len() {
        _ if is_held => false,
        COMMITS_MIN.. => backlog.uncommitted <= 2 * backlog.step,
        1.. if has_guarantee => backlog.unprocessed <= 2 * backlog.step,
        _ => true,
    };
    if backlog.unfetched == 0 && is_little && (circle.is_none() || group.commits == Commits::Never) && crash.is_none() {
        let enough = match times.len() {
            // Without a commit its guarantee cannot be checked.
            0 if has_guarantee => Duration::MAX,
            ..COMMITS_MIN => FIRST_COMMIT.max(2 * pace::commit_interval(view).unwrap_or_default()),
            _ => Duration::from_secs(1).max(2 * interval),
        };
        let undone = format!("the group {name} had not committed its last {left} when it was stopped");
        return Some(match backlog.jump {
            // Records that have just arrived get their time too.
            _ if !is_due && quiet.min(wait.now - backlog.fetched_at) < enough => State::Waiting,
            Some(Jump { log, committed: from, position: to }) => State::Unproved(format!(
                "the group {name} committed {} offset {from} but resumed at {to}, so its next commit will skip \
                 records that were never fetched. Use longer phases to confirm this",
                view.logs[log].name()
            )),
            None if group.commits == Commits::Never => State::CaughtUp(None),
            None if commits_regularly => State::CaughtUp(Some(undone)),
            None => State::Unclear(undone),
        });
    }
    let half = wait.length() / 2;
    // Each start costs real time, and more of them would not get the program past its bad input.
    let exits = view.program().exits.iter().filter(|exit| Time(exit.at_ns) > wait.now - quiet).count();
    let is_hopeless = is_held && exits >= HOPELESS_EXITS && quiet >= half.max(2 * interval);
    if !is_due && !is_hopeless {
        return Some(State::Waiting);
    }
    let works = view.last_effect_at() > Some(wait.now - half);
    // A member that was killed in a rebalance can hold its group up for two sessions.
    let is_occupied = works
        || awaits_assignment(watched, group, &backlog)
        || !has_left && quiet < time_for_fetched(view, group, &backlog);
    let has_exemption = is_occupied && crash.is_none() && circle.is_none();
    if quiet < half.max(2 * interval) || has_exemption {
        return Some(State::Unclear(format!(
            "the group {name} was still {left} behind and making progress; raise `patience` to wait longer"
        )));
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
    let Watched { view, wait, .. } = watched;
    let (log, offset) = circle.or(backlog.firsts.first_key_value())?;
    let claim = format!(
        "the group {name} of {} has made no progress for {}, and is {} behind, starting at {} offset {offset}",
        view.name(),
        duration(wait.now - backlog.moved_at().max(wait.since)),
        backlog.size(),
        view.logs[*log].name()
    );
    let (request_at, has_left) = group.last_request;
    let mut story = Vec::new();
    if let Some(at) = backlog.commit_times.last() {
        story.push(line(*at, view.name(), "advances a committed offset for the last time"));
    }
    if has_left {
        story.push(line(request_at, view.name(), "leaves the group"));
    }
    Some(match watched.crash_loop() {
        Some(crash) => watched.crashing(claim, story, crash),
        None if circle.is_some() => watched.evidence(claim, story).fix(READS_AGAIN),
        None if has_left => watched.evidence(claim, story).fix(LEFT_GROUP),
        None if backlog.firsts.keys().all(|log| library::has_abandoned_offset_fetch(view, group, *log)) => {
            watched.evidence(format!("known librdkafka bug: {claim}"), story).fix(library::OFFSET_FETCH)
        }
        None if backlog.unfetched > 0 => watched.evidence(claim, story).fix(NO_FETCH),
        None => watched.evidence(claim, story).fix(NO_COMMIT),
    })
}
