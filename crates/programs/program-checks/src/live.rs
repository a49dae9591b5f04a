//! Whether a program works, while the run goes on. The answers decide when faults begin; they accuse nobody.

use std::time::Duration;

use protocol::run_time::Time;
use protocol::{ApiKey, Str, TopicPartition};
use report::{Activity, CaseRow, Commits, GroupProtocol};

use crate::checks::external_inputs;
use crate::model::fetches::Fetched;
use crate::model::groups::Group;
use crate::model::instances::{Standstill, StandstillCause};
use crate::model::log::Log;
use crate::model::logs::LogId;
use crate::model::traffic::Traffic;
use crate::progress::group::COMMITS_MIN;
use crate::view::{Ending, ProgramView};
use crate::{activity, last_requests};

/// A member that has not committed by then keeps its offsets elsewhere. Kafka Connect commits once a minute.
const FIRST_COMMIT_MAX: Duration = Duration::from_secs(70);
/// A commit so soon after the first record may be a part of the start, and says nothing about the interval.
const EARLY_COMMIT: Duration = Duration::from_secs(2);
/// A program that has waited so long for topics without records gets none.
const UNFED: Duration = Duration::from_secs(4);
/// The same beside a load, whose topic it may come to later.
const UNREAD: Duration = Duration::from_secs(60);
/// A consumer that assigns its own partitions shows its group only when it commits, by default after 5 s.
const FIRST_AUTO_COMMIT: Duration = Duration::from_secs(6);
/// So many batches behind a bad input show that a program has stopped there.
const HELD_MIN: usize = 2;
/// A program that fails at a record does so within this time.
const SETTLING: Duration = Duration::from_secs(2);

/// A program at one moment of its run.
#[derive(Clone, Copy)]
pub struct Live<'a> {
    /// Without the outcomes of batches.
    view: ProgramView<'a>,
    now: Time,
}

impl Traffic {
    pub(crate) fn index_of(&self, name: &str) -> usize {
        self.instances.programs.iter().position(|it| it.subject.name == name).expect("the program is followed")
    }

    pub fn live(&self, name: &str, now: Time) -> Live<'_> {
        Live {
            view: ProgramView { traffic: self, ending: Ending::default(), outcomes: &[], index: self.index_of(name) },
            now,
        }
    }

    /// One line `PROGRAM TOPIC PARTITION OFFSET` for each partition that a program reads, with its first position.
    pub fn first_offsets(&self) -> String {
        let mut lines = Vec::new();
        for ((program, log), fetched) in &self.fetches.all {
            let first = fetched.stretches.first().map(|stretch| stretch.offsets.start);
            if let Some(offset) = first.or_else(|| fetched.positions.values().min().copied()) {
                let name = &self.instances.programs[*program].subject.name;
                let log = &self.logs[*log];
                lines.push(format!("{name} {} {} {offset}", log.topic(), log.partition.partition));
            }
        }
        lines.join("\n")
    }

    /// The cases that were begun on a program.
    pub fn cases(&mut self, name: &str) -> &mut Vec<CaseRow> {
        let index = self.index_of(name);
        &mut self.instances.programs[index].cases
    }

    /// Returns the member id and the group of each member whose process has ended, or runs on the host `paused`.
    /// Each member is returned once.
    pub fn take_absent_members(&mut self, name: &str, paused: Option<&str>) -> Vec<(Str, Str)> {
        let index = self.index_of(name);
        let running = self.instances.of(index).filter(|instance| Some(&*instance.host) != paused);
        let running: Vec<_> = running.map(|instance| instance.process).collect();

        let mut members = Vec::new();
        for (process, requests) in &mut self.instances.requests {
            if process.program == index && !running.contains(process) {
                members.extend(std::mem::take(&mut requests.memberships));
            }
        }
        members
    }

    /// The program has not got past its last bad input in the time that a case gives it.
    pub fn note_held(&mut self, name: &str, now: Time) {
        let view = self.live(name, now).view;
        // A program may skip a record without a commit, so only records that wait behind it show that it has stopped.
        let is_held = view.last_bad_input().is_some_and(|it| view.logs[it.log].tail(it.offset + 1).len() >= HELD_MIN);
        let index = view.index;
        self.instances.programs[index].is_held_by_bad_input = is_held;
    }

    /// The program has made no progress in this time, although it could have.
    pub fn note_standstill(&mut self, name: &str, cause: StandstillCause, since: Time, until: Time) {
        let view = self.live(name, until).view;
        let index = view.index;
        let story = last_requests::of_program(view);
        self.instances.programs[index].standstills.push(Standstill { cause, since, until, story });
    }
}

impl<'a> Live<'a> {
    /// `min.insync.replicas` of a partition; 0 if it has had no record.
    pub fn min_isr(self, partition: &TopicPartition) -> usize {
        self.view.logs.all.iter().find(|log| log.partition == *partition).map_or(0, |log| log.min_isr as usize)
    }

    /// `consumer_session`: that of groups of KIP-848.
    pub fn activity(self, consumer_session: Duration) -> Activity {
        let ending = Ending { consumer_session, ..Ending::default() };
        let outcomes: Vec<_> = self.view.logs.all.iter().map(Log::outcomes).collect();
        activity::of(ProgramView { outcomes: &outcomes, ending, ..self.view })
    }

    /// Whether it has yet to write a record for one of its `inputs`.
    pub fn has_pending_inputs(self) -> bool {
        let outcomes: Vec<_> = self.view.logs.all.iter().map(Log::outcomes).collect();
        external_inputs::are_pending(ProgramView { outcomes: &outcomes, ..self.view })
    }

    /// Whether each instance has connected, and the program has read, written and committed, as far as it does that.
    pub fn has_begun(self) -> bool {
        let view = self.view;
        if view.instances.is_driver(view.index) {
            return true;
        }
        let is_job = view.program().exits.iter().any(|exit| exit.is_success);
        if !is_job && self.is_starting() || !self.has_worked_since(Time::ZERO, false) {
            return false;
        }
        let read_at = self.inputs().filter_map(|(_, fetched)| Some(fetched.stretches.first()?.at)).min();
        // A framework may write and read topics of its own before it comes to its inputs.
        if read_at.is_none() && view.is_reader() && self.has_load() {
            return false;
        }
        if read_at.is_some_and(|at| self.now - at < self.time_for_first_commit()) {
            return false;
        }
        for (_, group) in view.groups.of(view.index).filter(|(_, group)| group.protocol != GroupProtocol::Other) {
            let Some(read_at) = read_at else { return false };
            if self.has_nothing_to_read(group) {
                continue;
            }

            let is_committed = |(log, _): (LogId, &Fetched)| group.shares.get(&log).is_none_or(|it| it.highest > 0);
            let shows_interval =
                group.advances.len() >= COMMITS_MIN || group.advances.last() > Some(&(read_at + EARLY_COMMIT));
            let never_commits = view.subject().keeps_offsets_elsewhere || self.now - read_at > FIRST_COMMIT_MAX;
            if !(never_commits || shows_interval && self.inputs().all(is_committed)) {
                return false;
            }
        }
        read_at.is_some_and(|at| self.now - at > FIRST_COMMIT_MAX)
            || view.queues.of(view.index).all(|(_, queue)| queue.programs[&view.index].acknowledged_at.is_some())
    }

    /// How long a reader that has no group yet may take to show one.
    fn time_for_first_commit(self) -> Duration {
        let view = self.view;
        let has_group = view.groups.of(view.index).next().is_some() || view.queues.of(view.index).next().is_some();
        if has_group || view.subject().keeps_offsets_elsewhere {
            Duration::ZERO
        } else if view.instances.connected(view.index).any(|(_, it)| it.by_api.contains_key(&ApiKey::OffsetFetch)) {
            FIRST_COMMIT_MAX
        } else {
            FIRST_AUTO_COMMIT
        }
    }

    /// Whether more time would not let it begin: its topics get no records, or it ends again and again.
    pub fn cannot_begin(self) -> bool {
        let program = self.view.program();
        let longest = if self.has_load() { UNREAD } else { UNFED };
        let waits_in_vain =
            self.inputs().next().is_none() && program.asked_at.is_some_and(|at| self.now - at > longest);
        waits_in_vain || program.exits.iter().filter(|exit| !exit.is_success).count() >= 3 || program.exits.len() >= 10
    }

    /// Whether an instance has not connected yet, or waits for the end of a rebalance.
    pub fn is_starting(self) -> bool {
        let instances = &self.view.instances;
        let mut requests = instances.of(self.view.index).map(|instance| instances.requests.get(&instance.process));
        requests.any(|requests| requests.is_none_or(|it| it.joining_since().is_some()))
    }

    pub fn has_started_since(self, since: Time) -> bool {
        self.view.instances.of(self.view.index).any(|instance| instance.started_at > since)
    }

    pub fn count_exits_since(self, since: Time) -> usize {
        self.view.program().exits.iter().filter(|exit| Time(exit.at_ns) > since).count()
    }

    /// Whether it has finished a record behind the bad input that it got after `since`. `None` without such an input.
    pub fn has_passed_bad_input(self, since: Time) -> Option<bool> {
        let view = self.view;
        let input = view.last_bad_input().filter(|input| input.at >= since)?;
        let shares = view.groups.of(view.index).filter(|(_, group)| group.commits != Commits::Never);
        let committed = shares.filter_map(|(_, group)| Some(group.shares.get(&input.log)?.highest)).min();
        Some(match committed {
            Some(offset) if !view.subject().keeps_offsets_elsewhere => offset > input.offset + 1,
            _ => self.has_worked_since(input.at + SETTLING, false),
        })
    }

    /// When a commit last moved an offset.
    pub fn last_commit_at(self) -> Option<Time> {
        self.view.groups.of(self.view.index).filter_map(|(_, group)| group.advances.last().copied()).max()
    }

    /// How often it has begun again at a committed offset, each time after working for longer than its group allows.
    pub fn count_rereads_since(self, since: Time) -> usize {
        let mut most = 0;
        for (_, group) in self.view.groups.of(self.view.index) {
            let allowed = group.rebalance_timeout.max(2 * self.view.session(group));
            for (log, share) in &group.shares {
                let stretches = self.view.fetched(*log).into_iter().flat_map(|it| it.between(since, self.now));
                let times = Vec::from_iter(stretches.filter(|it| it.offsets.start == share.highest).map(|it| it.at));
                most = most.max(times.windows(2).filter(|pair| pair[1] - pair[0] >= allowed).count());
            }
        }
        most
    }

    /// Whether it has read on in each of its partitions, has written, and `with_commit` has moved an offset, as far as
    /// it does these things. Reading alone is no work if the program also commits or has effects, because clients
    /// prefetch.
    pub fn has_worked_since(self, since: Time, with_commit: bool) -> bool {
        let view = self.view;
        let mut has_read = false;
        for (log, fetched) in self.inputs() {
            let (moved_at, offset) = fetched.farthest;
            has_read |= moved_at > since;
            if moved_at <= since && view.logs[log].tail(offset).iter().any(|(_, outcome)| outcome.is_visible()) {
                return false;
            }
        }
        let must_read = self.inputs().next().is_some() || view.subject().pipeline.is_some();
        let must_write = !must_read || view.subject().pipeline.is_some();
        if must_read && !has_read || must_write && !self.has_written_since(since, with_commit) {
            return false;
        }

        let committing = view.groups.of(view.index).filter(|(_, group)| group.commits != Commits::Never);
        let committed_at = committing.map(|(_, group)| group.advances.last().copied()).max();
        let worked_at = match committed_at {
            Some(at) if with_commit => return !must_read || at > Some(since),
            _ => committed_at.flatten().max(view.last_effect_at()),
        };
        !must_read || worked_at.is_none_or(|at| at > since)
    }

    fn has_written_since(self, since: Time, with_commit: bool) -> bool {
        let later = self.view.own_sends().rev().take_while(|send| send.at > since);
        later.filter(|send| send.done_at().is_some()).any(|send| {
            let ends = self.view.instances.requests[&send.by].by_api.get(&ApiKey::EndTxn);
            !with_commit || send.transaction.is_none() || ends.is_some_and(|ends| ends.succeeded_at > Some(send.at))
        })
    }

    /// Whether all topics of a group are empty, as retry topics are before the first fault.
    fn has_nothing_to_read(self, group: &Group) -> bool {
        let Some(topics) = &group.subscription else { return false };
        self.view.logs.all.iter().all(|log| log.writes.is_empty() || !topics.contains(log.topic()))
    }

    fn has_load(self) -> bool {
        self.view.logs.all.iter().any(Log::is_fed)
    }

    /// The partitions that it fetches, and that others write.
    fn inputs(self) -> impl Iterator<Item = (LogId, &'a Fetched)> {
        let traffic = self.view.traffic;
        traffic.fetches.of(self.view.index).filter(move |(log, _)| self.view.is_input(*log))
    }
}
