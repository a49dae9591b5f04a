//! `stalled`: whether the writers and groups of programs get on after the faults. It also says how long to wait.
//!
//! Silence alone proves nothing, since a program may have finished. An accusation needs work that is left undone.

use std::collections::BTreeSet;

use check::{StoryLine, Violation};
use history::counted;
use protocol::topics::OFFSETS_TOPIC;
use report::{Commits, GroupProtocol, duration};
use scenario::Life;

use crate::case::{Case, Ending};
use crate::checks::retries::outcome;
use crate::model::groups::Group;
use crate::model::log::Fate;
use crate::model::logs::LogId;
use crate::model::sends::Send;
use crate::model::traffic::Traffic;
use crate::sheet::Sheet;
use crate::words::{Accusation, SECOND, last_words, line, shown};

const SLUG: &str = "stalled";

/// So many acknowledged requests make a steady writer.
const STEADY: usize = 10;
/// So many commits show how a group commits.
const HABIT: usize = 3;
/// A little more than the interval of automatic commits.
const FIRST_COMMIT: u64 = 6 * SECOND;

/// The time since all faults have ended and the cluster is whole.
#[derive(Clone, Copy)]
pub struct Wait {
    pub since_ns: u64,
    pub now_ns: u64,
}

/// How far a writer or a group has come.
enum State {
    Waiting,
    /// With a warning, if a little work is left.
    CaughtUp(Option<String>),
    Unclear(String),
    Stalled(Box<Violation>),
}

/// How far all programs have come, by program.
pub struct Standing(Vec<(Wait, Vec<State>)>);

impl Standing {
    pub fn of(traffic: &Traffic, ending: Ending<'_>, wait: Wait) -> Self {
        let fates =
            traffic.logs.all.iter().map(|log| if log.topic() == OFFSETS_TOPIC { log.fates() } else { Vec::new() });
        let fates: Vec<_> = fates.collect();
        let of = |index| {
            let case = Case { traffic, ending, fates: &fates, index };
            let is_due =
                wait.now_ns - wait.since_ns >= case.subject().patience.saturating_add(case.longest_session_ns());
            let watched = Watched { case, wait, is_due };
            let groups = traffic.groups.of(index).filter_map(|(name, group)| watched.group(name, group));
            let is_service = case.subject().life == Life::Service;
            (wait, if is_service { groups.chain(watched.writer()).collect() } else { Vec::new() })
        };
        Self((0..traffic.instances.programs.len()).map(of).collect())
    }

    /// Whether more time would change nothing.
    pub fn is_final(&self) -> bool {
        !self.0.iter().flat_map(|(_, states)| states).any(|state| matches!(state, State::Waiting))
    }

    pub(crate) fn judge(&self, case: Case<'_>, sheet: &mut Sheet) {
        let Some((wait, states)) = self.0.get(case.index) else { return };
        let behind_ns = case.instances.behind_ns(wait.since_ns, wait.now_ns);
        for state in states {
            match state {
                State::Waiting => {}
                State::CaughtUp(warning) => {
                    sheet.judged(SLUG, 1);
                    warning.iter().for_each(|text| sheet.warn(text.clone()));
                }
                State::Unclear(why) => sheet.unjudged(SLUG, why),
                State::Stalled(violation) if behind_ns > 0 => {
                    let behind = duration(behind_ns);
                    sheet.inconclusive(
                        SLUG,
                        format!("{}, but the machine was busy: the cluster fell {behind} behind", violation.claim),
                    );
                }
                State::Stalled(violation) => sheet.accuse(SLUG, (**violation).clone()),
            }
        }
    }
}

#[derive(Clone, Copy)]
struct Watched<'a> {
    case: Case<'a>,
    wait: Wait,
    /// Whether its time is up.
    is_due: bool,
}

/// What a group has left undone of the records that were there when the wait began.
#[derive(Default)]
struct Backlog {
    unfetched: i64,
    uncommitted: i64,
    /// The sum over its partitions of what a commit usually adds.
    step: i64,
    /// When commits moved an offset on.
    commits_ns: BTreeSet<u64>,
    fetched_ns: u64,
    /// Until when a transaction from before the wait held it up.
    blocked_ns: u64,
    /// A partition with a backlog, and the offset at which that begins.
    first: Option<(LogId, i64)>,
}

fn median<T: Ord + Copy + Default>(mut values: Vec<T>) -> T {
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or_default()
}

impl<'a> Watched<'a> {
    /// Only a program that reads nothing has a reason to write on when the loads have ended.
    fn writer(self) -> Option<State> {
        let Self { case, wait, .. } = self;
        let last = case.own_sends().next_back().filter(|_| case.fetches.of(case.index).next().is_none())?;
        if case.own_sends().rev().any(|send| send.done_ns() >= Some(wait.since_ns)) {
            return Some(State::CaughtUp(None));
        }
        let done: Vec<u64> = case.own_sends().filter_map(Send::done_ns).collect();
        let (first_ns, last_ns) = (*done.iter().min()?, *done.iter().max()?);
        let pace_ns = (last_ns - first_ns) / done.len() as u64;
        let began =
            || case.ending.faults.iter().filter(|fault| fault.start_ns <= last.at_ns + 2 * pace_ns + SECOND / 10);
        let failed = self.given_up(last).filter(|_| began().next().is_some());
        let fault = began().rfind(|fault| fault.end_ns >= last_ns);
        let crash = self.crash_loop();
        if crash.is_none() && (done.len() < STEADY || failed.is_none() && fault.is_none()) {
            return Some(State::CaughtUp(None));
        }
        if !self.is_due {
            return Some(State::Waiting);
        }
        let silent = duration(wait.now_ns - last_ns);
        let claim = format!("{} has written nothing for {silent}", case.name());
        let mut story = vec![line(last_ns, case.name(), "gets its last acknowledgement")];
        let violation = match (crash, failed.filter(|_| wait.now_ns - last_ns > 10 * pace_ns)) {
            (Some(crash), _) => self.crashing(claim, story, crash),
            (None, Some(send)) => {
                story.push(case.by(
                    send.at_ns,
                    send.by,
                    format!("sends to {}, but {}", case.logs[send.log].name(), outcome(send)),
                ));
                self.accusation(claim, story)
                    .cure("Go on after a failed send. After a fatal error, make a new producer or exit.")
            }
            (None, None) => {
                let during = fault.map_or(String::new(), |fault| format!(" during `{}`", fault.what));
                return Some(State::Unclear(format!(
                    "it fell silent{during}, {silent} ago; it may have finished, or hang"
                )));
            }
        };
        Some(State::Stalled(Box::new(violation)))
    }

    /// A failed send that was among the last ones, or the last to its partition, and was not made up for.
    fn given_up(self, last: &Send) -> Option<&'a Send> {
        let (case, mut logs, mut done) = (self.case, BTreeSet::new(), BTreeSet::new());
        case.own_sends().rev().take_while(|send| send.at_ns + 60 * SECOND >= last.at_ns).find(|send| {
            let is_last = logs.insert(send.log) || send.at_ns + SECOND >= last.at_ns;
            let mut contents = send.records.clone().map(|id| case.records[id].content);
            if send.done_ns().is_some() {
                done.extend(contents);
                return false;
            }
            is_last && send.by == last.by && contents.any(|content| !done.contains(&content))
        })
    }

    /// The last exit of a program that has failed again and again during the wait.
    fn crash_loop(self) -> Option<StoryLine> {
        let exits = || self.case.program().exits.iter().filter(|it| !it.is_success && it.at_ns >= self.wait.since_ns);
        let last = exits().next_back().filter(|_| exits().count() > 1)?;
        Some(line(last.at_ns, &last.host, format!("{}{}", shown(&last.how), last_words(&last.last_lines))))
    }

    fn crashing(self, claim: String, story: Vec<StoryLine>, crash: StoryLine) -> Violation {
        let mut accusation = self.accusation(claim, story);
        accusation.story.push(crash);
        accusation.cure("It fails again after each start. Its last lines say why.")
    }

    fn accusation(self, claim: String, story: Vec<StoryLine>) -> Accusation {
        let at_ns = story.iter().map(|line| line.at_ns).max().unwrap_or(self.wait.since_ns);
        let next = self.case.instances.incidents.iter().find(|it| it.at_ns > at_ns && it.at_ns < self.wait.since_ns);
        let mut story = self.case.with_incidents(story);
        story.extend(next.cloned());
        story.push(line(self.wait.since_ns, "", "all faults have ended, and the cluster is whole"));
        Accusation { claim, count: 1, at_ns, story }
    }

    /// The partitions that a group is to read.
    fn duties(self, group: &Group) -> Vec<LogId> {
        let logs = &self.case.traffic.logs;
        let is_subscribed = |log: LogId| group.subscription.as_ref().map(|topics| topics.contains(logs[log].topic()));
        let has_assigned = group.shares.values().any(|share| share.was_assigned);
        let is_duty = |log: &LogId| match (group.protocol, group.shares.get(log)) {
            (GroupProtocol::Manual, share) => {
                share.is_some() && self.case.fetches.all.contains_key(&(self.case.index, *log))
            }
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

    fn group(self, name: &str, group: &'a Group) -> Option<State> {
        let Self { case, wait, .. } = self;
        let duties = self.duties(group);
        let others =
            || case.traffic.groups.of(case.index).map(|(_, other)| other).filter(|it| !std::ptr::eq(*it, group));
        // A program may take a new group at each start.
        let is_replaced = others().any(|other| {
            other.last_request > group.last_request && self.duties(other).iter().any(|log| duties.contains(log))
        });
        let is_named = case.subject().group.as_deref() == Some(name);
        if duties.is_empty() || group.has_others || group.programs.len() > 1 || is_replaced && !is_named {
            return None;
        }
        let has_promised = duties.iter().any(|log| case.subject().must_handle(case.logs[*log].topic()));
        let mut backlog = Backlog::default();
        duties.iter().for_each(|log| self.add(&mut backlog, group, *log, has_promised));
        let Some((log, offset)) = backlog.first else { return Some(State::CaughtUp(None)) };
        let (name, left) = (shown(name), counted(backlog.unfetched.max(backlog.uncommitted), "record"));
        let (request_ns, has_left) = group.last_request;
        let was_calm = case.ending.faults.iter().all(|fault| fault.start_ns > request_ns);
        if has_left && !has_promised && (was_calm || others().any(|other| !other.last_request.1)) {
            return Some(State::Unclear(format!("it left the group {name} before {left}; it may have finished")));
        }
        let times: Vec<u64> = backlog.commits_ns.iter().copied().collect();
        let interval_ns = median(times.windows(2).map(|two| two[1] - two[0]).collect());
        let moved_ns = times.last().copied().unwrap_or(0).max(backlog.fetched_ns);
        let quiet_ns = wait.now_ns - moved_ns.max(backlog.blocked_ns).max(wait.since_ns);
        let has_habit = times.len() >= HABIT;
        // A program that commits every so many records leaves the last ones.
        if backlog.unfetched == 0 && (!has_habit || backlog.uncommitted <= 2 * backlog.step) {
            let is_over = self.is_due || quiet_ns >= if has_habit { SECOND.max(2 * interval_ns) } else { FIRST_COMMIT };
            let warning =
                has_habit.then(|| format!("the group {name} had not committed its last {left} when it was stopped"));
            return Some(if is_over { State::CaughtUp(warning) } else { State::Waiting });
        }
        if !self.is_due {
            return Some(State::Waiting);
        }
        let half_ns = (wait.now_ns - wait.since_ns) / 2;
        let sent_ns = case.own_sends().next_back().and_then(Send::done_ns);
        let works = sent_ns.max(case.program().said.last().map(|said| said.at_ns)) > Some(wait.now_ns - half_ns);
        let crash = self.crash_loop();
        if quiet_ns < half_ns.max(2 * interval_ns) || works && crash.is_none() {
            return Some(State::Unclear(format!(
                "the group {name} was still {left} behind, and at work; see `patience`"
            )));
        }
        let claim = format!(
            "the group {name} of {} has not moved for {}, and is {left} behind from {} offset {offset} on",
            case.name(),
            duration(wait.now_ns - moved_ns.max(wait.since_ns)),
            case.logs[log].name()
        );
        let mut story =
            Vec::from_iter(times.last().map(|at_ns| line(*at_ns, case.name(), "moves an offset for the last time")));
        story.extend(has_left.then(|| line(request_ns, case.name(), "leaves the group")));
        Some(State::Stalled(Box::new(match crash {
            Some(crash) => self.crashing(claim, story, crash),
            None if has_left => self.accusation(claim, story).cure(
                "Keep polling after an error, and within max.poll.interval.ms. A process whose consumer has ended should exit.",
            ),
            None if backlog.unfetched > 0 => self.accusation(claim, story).cure(
                "It fetches no more. Keep polling after an error, resume what was paused, or exit so that it is started again.",
            ),
            None => self.accusation(claim, story).cure(
                "Its client fetches, but nothing is committed: look for a loop that has ended, or a call that waits for ever.",
            ),
        })))
    }

    fn add(self, backlog: &mut Backlog, group: &'a Group, id: LogId, has_promised: bool) {
        let Self { case, wait, .. } = self;
        let (log, share, fetched) = (&case.logs[id], group.shares.get(&id), case.fetches.all.get(&(case.index, id)));
        let mut commits = share.map_or_else(Vec::new, |share| case.effective(share));
        commits.retain(|(_, commit)| commit.offset >= 0);
        let (mut peak, mut steps) = (None, Vec::new());
        for (at_ns, commit) in &commits {
            if peak < Some(commit.offset) {
                steps.extend(peak.replace(commit.offset).map(|before| commit.offset - before));
                backlog.commits_ns.insert(*at_ns);
            }
        }
        backlog.step += median(steps);
        backlog.fetched_ns = backlog.fetched_ns.max(fetched.map_or(0, |fetched| fetched.farthest.0));
        let present = fetched.iter().flat_map(|it| &it.positions).filter(|(by, _)| case.instances.is_present(**by));
        let reached = present.map(|(_, offset)| *offset).max().max(peak).or(fetched.map(|it| it.farthest.1));
        let position = reached.unwrap_or(0).max(log.start_at(wait.now_ns));
        let begun = fetched.and_then(|fetched| fetched.stretches.last()).map(|stretch| stretch.offsets.start);
        let is_to_commit = has_promised || group.commits != Commits::Never;
        let done = peak.or(begun).filter(|_| is_to_commit).unwrap_or(position).max(log.start_at(wait.now_ns));
        let mut block = |written_ns: u64, fate| match fate {
            _ if written_ns >= wait.since_ns => {}
            Fate::Open => backlog.blocked_ns = wait.now_ns,
            Fate::Aborted(at_ns) | Fate::Visible(at_ns) => backlog.blocked_ns = backlog.blocked_ns.max(at_ns),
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
                backlog.unfetched += above(position);
                backlog.uncommitted += above(done);
                backlog.first.get_or_insert((id, write.offsets.start.max(done)));
            }
        }
    }
}
