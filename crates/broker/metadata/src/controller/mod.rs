//! [`Controller`]: the replicated machine that owns the cluster's metadata.
//!
//! It is the host of the metadata quorum (see [`Event`]). While it leads, it turns requests into records, replays each
//! at once into its state and asks for their append; the response is sent when they are committed. Otherwise it replays
//! the records of the leader. [`Event::Lost`] reverts state that is ahead of the log.
//!
//! | file | contents |
//! |---|---|
//! | `cluster`, `session` | brokers: registration, heartbeats, sessions, fencing, controlled shutdown |
//! | `topics`, `placement` | CreateTopics |
//! | `deletion`, `partitions`, `alter_configs` | DeleteTopics, CreatePartitions, changes of configurations |
//! | `access` | changes of ACLs, quotas and users |
//! | `room`, `replica_limit` | the limits of brokers for their replicas |
//! | `alter_partition` | changes of the ISR, which leaders ask for |
//! | `reassignment`, `assignment` | partitions that move to other replicas |
//! | `directories`, `missing` | the log directories of brokers and replicas; replicas that have lost their log |
//! | `producer_ids` | blocks of producer ids |
//! | `elections`, `leaders` | the leaders of partitions when brokers come and go; ElectLeaders |
//! | `log_comparison`, `log_reports` | the election of a replica whose log is in doubt |
//! | `bootstrap`, `features` | the first records of a cluster; changes of its features' levels |
//! | `state` | the replicated state |
//! | `event`, `replies` | the interface to the host; its queue of responses that wait |
//!
//! Soft state (sessions, periodic tasks) is created with the election and dropped with its loss. At a new controller
//! every unfenced broker starts with a new session.

mod access;
mod alter_configs;
mod alter_partition;
mod assignment;
pub mod bootstrap;
mod cluster;
mod corrupt_replicas;
mod deletion;
mod directories;
mod elections;
mod event;
pub mod features;
mod leaders;
mod log_comparison;
mod log_reports;
mod lost_changes;
mod missing;
mod partitions;
mod placement;
mod producer_ids;
mod reassignment;
mod replica_limit;
mod replies;
mod request;
mod room;
mod session;
mod state;
#[cfg(test)]
mod tests;
mod topics;

use std::collections::VecDeque;
use std::time::Duration;

use collections::SortedMap;
use instrument::{Scale, Timer, TimerKind, inject};
use protocol::messages::abort_transaction_record::AbortTransactionRecord;
use protocol::messages::no_op_record::NoOpRecord;
use protocol::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse};
use protocol::{ErrorCode, LeaderEpoch, MetadataRecord as Record, Monotonic, NodeId, Now, Offset, Str};
use rand_chacha::ChaCha8Rng;

pub use access::{AccessChange, Draft};
pub use corrupt_replicas::CorruptReplicas;
pub use event::{AppendId, Config, Effect, Effects, Event, RequestId, View};
use log_comparison::ComparedLogs;
pub use log_reports::{LogReport, LogReports};
pub use replica_limit::ReplicaLimit;
pub use replies::Replies;
pub use request::{Request, Response};
use session::Session;
use state::State;

use crate::digest::Digest;
use crate::feature::METADATA_VERSION;
use crate::level::MetadataVersion;

const IDLE: Timer =
    Timer::of(TimerKind::Repeat, "metadata.max.idle.interval.ms", "the next record of an idle controller");
const BALANCE: Timer =
    Timer::of(TimerKind::Repeat, "leader.imbalance.check.interval.seconds", "the next election of preferred leaders");
const UNCLEAN: Timer =
    Timer::of(TimerKind::Repeat, "wavetank.world.unclean.election.ms", "the next check for leaderless partitions");

/// The number of ids in a block of producer ids (KIP-730).
pub(crate) const PRODUCER_IDS_BLOCK: i32 = 1000;

/// The most records in one batch.
const BATCH_RECORDS_MAX: usize = 10_000;

/// The pause of a periodic task that may have more to do.
const MORE_WORK_PAUSE: Duration = Duration::from_millis(10);

/// The controller of one node. See the module's documentation.
#[derive(Debug)]
pub struct Controller {
    config: Config,
    /// The replicated state.
    state: State,
    /// Soft state, which exists while this node leads.
    active: Option<Active>,
    rng: ChaCha8Rng,
    next_ticket: u64,
    /// Whether sessions end as in Apache Kafka; see [`Controller::like_kafka`].
    is_like_kafka: bool,
}

/// The state that only a leading controller has.
#[derive(Debug)]
struct Active {
    epoch: LeaderEpoch,
    next_offset: Offset,
    /// The records of the current operation, which are replayed already.
    batch: Vec<Record>,
    /// Appends without an [`Event::Appended`], each with the offset that its last record must get.
    appends: VecDeque<(AppendId, Offset)>,
    /// The sessions by broker.
    sessions: SortedMap<NodeId, Session>,
    /// What the last heartbeat of each broker has listed.
    corrupt: SortedMap<NodeId, CorruptReplicas>,
    logs: ComparedLogs,
    /// When sessions are checked next. `None` if each ends at its exact deadline.
    next_check: Option<Monotonic>,
    next_idle: Monotonic,
    next_balance: Monotonic,
    next_unclean: Monotonic,
}

impl Controller {
    /// A controller with an empty log, which does not lead.
    pub fn new(config: Config, rng: ChaCha8Rng) -> Self {
        Self { config, state: State::new(), active: None, rng, next_ticket: 0, is_like_kafka: false }
    }

    /// The same controller with the sessions of Apache Kafka: it looks for expired ones eight times in a session, and
    /// neither a controlled shutdown nor [`Config::lone_broker`] ends one early.
    #[must_use]
    pub const fn like_kafka(mut self) -> Self {
        self.is_like_kafka = true;
        self.config.lone_broker = None;
        self
    }

    /// Replays a committed record that this controller did not write while leading. The record is final, whether or not
    /// [`Event::Committed`] has come.
    ///
    /// # Panics
    /// If the controller leads, or if the record contradicts the state.
    pub fn replay(&mut self, offset: Offset, record: &Record) {
        assert!(self.active.is_none(), "replay at offset {offset} while leading");
        self.state.replay(offset, record);
        self.state.commit(offset);
    }

    /// Replaces the state by that of a snapshot, which covers everything up to the record at `last`.
    ///
    /// # Panics
    /// If the controller leads, or if a record contradicts those before it.
    pub fn load(&mut self, last: Offset, records: impl IntoIterator<Item = Record>) {
        assert!(self.active.is_none(), "a snapshot up to offset {last} while leading");
        self.state.clear();
        for record in records {
            self.state.replay(last, &record);
        }
        self.state.commit(last);
    }

    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) {
        match event {
            Event::Elected { epoch, start } => self.elected(now, epoch, start, out),
            Event::Lost { epoch } => self.lost(epoch),
            Event::Committed { offset } => {
                if let Some(active) = &self.active {
                    assert!(offset <= active.next_offset, "offset {offset} is committed, never written");
                }
                self.state.commit(offset.plus(-1));
            }
            Event::Appended { ticket, last } => {
                let Some(active) = &mut self.active else { return };
                if active.appends.front().is_some_and(|(next, _)| *next <= ticket) {
                    let (expected, offset) = active.appends.pop_front().expect("looked at just now");
                    assert_eq!((ticket, last), (expected, offset), "an append got other offsets than were replayed");
                }
            }
            Event::Request { id, request } => match self.work(now) {
                Some(mut work) => work.request(id, request, out),
                None => {
                    let response = request.refused(ErrorCode::NotController);
                    out.push(Effect::Reply { to: id, response, after: Offset::NONE });
                }
            },
            Event::Tick => {
                if let Some(mut work) = self.work(now) {
                    work.tick(out);
                }
            }
        }
    }

    /// Writes what `change` puts into the draft. Returns the offset up to which everything must be committed before its
    /// response is sent, or `None` if this controller does not lead.
    pub fn change_access(
        &mut self,
        now: Now,
        change: impl FnOnce(&mut Draft<'_>),
        out: &mut Effects,
    ) -> Option<Offset> {
        let mut work = self.work(now)?;
        let mut draft = Draft::new(work.state, work.rng);
        change(&mut draft);
        for record in draft.records {
            work.push(record);
        }
        work.finish(None, out);
        Some(work.active.next_offset.plus(-1))
    }

    /// Appends a record that changes nothing, if this controller leads. The quorum may write one of its own instead.
    pub fn write_idle_record(&mut self, now: Now, out: &mut Effects) {
        if let Some(mut work) = self.work(now) {
            work.push(NoOpRecord::default().into());
            work.finish(None, out);
        }
    }

    /// Notes in which directories a broker has its replicas. The offset and `None` are those of
    /// [`Self::change_access`].
    pub fn assign_directories(
        &mut self,
        now: Now,
        request: &AssignReplicasToDirsRequest,
        out: &mut Effects,
    ) -> Option<(AssignReplicasToDirsResponse, Offset)> {
        let mut work = self.work(now)?;
        let response = work.assign_directories(request);
        work.finish(None, out);
        Some((response, work.active.next_offset.plus(-1)))
    }

    fn elected(&mut self, now: Now, epoch: LeaderEpoch, start: Offset, out: &mut Effects) {
        assert!(self.active.is_none(), "elected in epoch {epoch} while leading");
        assert!(start > self.state.committed(), "elected at {start}, below what was replayed");
        let later = |interval: Option<Duration>| interval.map_or(Monotonic::NEVER, |interval| now.mono + interval);
        // The control records below `start` do not change this state, but they are committed.
        self.state.commit(start.plus(-1));
        let dead =
            |id: NodeId, incarnation| self.config.lone_broker.is_some_and(|own| own.0 == id && own.1 != incarnation);
        let brokers = self.state.brokers.iter();
        let unfenced = brokers.filter(|(id, broker)| !broker.fenced && !dead(**id, broker.incarnation));
        self.active = Some(Active {
            epoch,
            next_offset: start,
            batch: Vec::new(),
            appends: VecDeque::new(),
            sessions: unfenced.map(|(id, broker)| (*id, Session::new(broker.epoch, now.mono))).collect(),
            corrupt: SortedMap::new(),
            logs: ComparedLogs::new(&self.state, now.mono, self.config.session_timeout),
            next_check: self.is_like_kafka.then(|| now.mono + session::check_interval(self.config.session_timeout)),
            next_idle: later(self.config.idle_interval),
            next_balance: later(self.config.leader_imbalance_check_interval),
            next_unclean: later(Some(Scale::UncleanElectionMs.limit_time(self.config.unclean_election_interval))),
        });
        let mut work = self.work(now).expect("active since just now");
        if work.state.in_transaction() {
            let reason = Some(Str::from_static("the active controller changed during the request"));
            work.push(AbortTransactionRecord { reason, ..Default::default() }.into());
        }
        if !work.state.features.contains_key(METADATA_VERSION) {
            for record in work.config.bootstrap.clone() {
                work.push(record);
            }
        }
        if work.config.has_lost_changes {
            work.make_up_for_lost_changes();
        }
        work.finish(None, out);
    }

    fn lost(&mut self, epoch: LeaderEpoch) {
        let active = self.active.take().expect("lost without having been elected");
        assert_eq!(active.epoch, epoch, "lost another epoch than was led");
        self.state.revert();
    }

    fn work(&mut self, now: Now) -> Option<Work<'_>> {
        Some(Work {
            now,
            config: &self.config,
            state: &mut self.state,
            active: self.active.as_mut()?,
            rng: &mut self.rng,
            next_ticket: &mut self.next_ticket,
            is_like_kafka: self.is_like_kafka,
        })
    }

    /// When [`Event::Tick`] is due.
    pub fn deadline(&self) -> Option<Monotonic> {
        let active = self.active.as_ref()?;
        let expiry = || session::next_expiry(&self.state, &active.sessions, self.config.session_timeout);
        let session = active.next_check.or_else(expiry);
        let next = active.next_idle.min(active.next_balance).min(active.next_unclean).min(active.logs.deadline());
        Some(session.map_or(next, |session| session.min(next))).filter(|at| *at != Monotonic::NEVER)
    }

    /// Puts off the next record that only shows that the controller is alive, as if it were written now.
    pub fn skip_idle_record(&mut self, now: Monotonic) {
        if let (Some(active), Some(interval)) = (&mut self.active, self.config.idle_interval) {
            active.next_idle = now + interval;
        }
    }

    pub fn view(&self) -> View {
        View {
            epoch: self.active.as_ref().map(|active| active.epoch),
            next_offset: self.active.as_ref().map_or(Offset::NONE, |active| active.next_offset),
            committed: self.state.committed(),
            brokers: self.state.brokers.len(),
            fenced: self.state.brokers.iter().filter(|(_, broker)| broker.fenced).count(),
            topics: self.state.topics.len(),
        }
    }

    /// The offset of the last record in its state if all of it is committed, otherwise `None`. [`Offset::NONE`] for the
    /// empty state.
    pub fn settled(&self) -> Option<Offset> {
        let committed = self.state.committed();
        let ahead = self.active.as_ref().is_some_and(|active| active.next_offset != committed.plus(1));
        (!ahead).then_some(committed)
    }

    /// The level at which the last records that it asked to append must be written.
    pub fn version(&self) -> MetadataVersion {
        self.state.version()
    }

    /// The digest of its state.
    pub fn digest(&self) -> Digest {
        self.state.digest()
    }

    /// Checks all invariants and panics if one does not hold.
    pub fn check_invariants(&self) {
        self.check_changed(&mut None);
    }

    /// Like [`Self::check_invariants`], but skips a state that has not changed since `checked`. With many partitions
    /// the check would cost more than all other work of a controller in an idle cluster.
    pub fn check_changed(&self, checked: &mut Option<u64>) {
        let changes = Some(self.state.changes());
        if *checked != changes {
            self.state.check_invariants();
            *checked = changes;
        }
        if let Some(active) = &self.active {
            assert!(active.batch.is_empty(), "records of an operation were never appended");
            assert!(active.next_offset > self.state.committed(), "committed beyond what was written");
            for (id, session) in &active.sessions {
                assert!(
                    self.state.brokers.get(id).is_some_and(|broker| broker.epoch == session.epoch),
                    "session of {id}"
                );
            }
        }
    }
}

/// One operation of a leading controller, with everything that it may read and write.
struct Work<'a> {
    now: Now,
    config: &'a Config,
    state: &'a mut State,
    active: &'a mut Active,
    rng: &'a mut ChaCha8Rng,
    next_ticket: &'a mut u64,
    is_like_kafka: bool,
}

impl Work<'_> {
    fn request(&mut self, id: RequestId, request: Request, out: &mut Effects) {
        let response = match request {
            Request::BrokerRegistration(request) => Response::BrokerRegistration(self.register_broker(&request)),
            Request::BrokerHeartbeat(request) => Response::BrokerHeartbeat(self.heartbeat(&request)),
            Request::AlterPartition(request) => Response::AlterPartition(self.alter_partitions(&request)),
            Request::CreateTopics(request) => Response::CreateTopics(self.create_topics(&request)),
            Request::AllocateProducerIds(request) => {
                Response::AllocateProducerIds(self.allocate_producer_ids(&request))
            }
            Request::ControllerRegistration(request) => {
                Response::ControllerRegistration(self.register_controller(&request))
            }
            Request::DeleteTopics(request) => Response::DeleteTopics(self.delete_topics(&request)),
            Request::CreatePartitions(request) => Response::CreatePartitions(self.create_partitions(&request)),
            Request::IncrementalAlterConfigs(request) => {
                Response::IncrementalAlterConfigs(self.incremental_alter_configs(&request))
            }
            Request::AlterConfigs(request) => Response::AlterConfigs(self.alter_configs(&request)),
            Request::ElectLeaders(request) => Response::ElectLeaders(self.elect_leaders(&request)),
            Request::ListPartitionReassignments(request) => {
                Response::ListPartitionReassignments(self.list_partition_reassignments(&request))
            }
            Request::AlterPartitionReassignments(request) => {
                Response::AlterPartitionReassignments(self.alter_partition_reassignments(&request))
            }
            Request::UnregisterBroker(request) => Response::UnregisterBroker(self.unregister_broker(&request)),
            Request::UpdateFeatures(request) => Response::UpdateFeatures(self.update_features(&request)),
        };
        self.finish(Some((id, response)), out);
    }

    /// Adds a record to the operation's batch and replays it, so that the rest of the operation sees it (KAFKA-13173).
    fn push(&mut self, record: Record) {
        let record = self.state.version().fitted(record);
        let offset = self.active.next_offset;
        self.state.replay(offset, &record);
        if let Record::PartitionChange(change) = &record {
            self.active.logs.record_change(change, self.now.mono);
        }
        self.active.next_offset = offset.plus(1);
        self.active.batch.push(record);
    }

    /// Ends the operation. If it has records, they are appended and the reply waits for them. Otherwise the reply waits
    /// for everything that the operation may have read.
    fn finish(&mut self, reply: Option<(RequestId, Response)>, out: &mut Effects) {
        let mut records = std::mem::take(&mut self.active.batch);
        if records.is_empty() {
            if let Some((to, response)) = reply {
                let last = self.active.next_offset.plus(-1);
                let after = if last > self.state.committed() { last } else { Offset::NONE };
                out.push(Effect::Reply { to, response, after });
            }
            return;
        }
        let mut base = self.active.next_offset.plus(-(records.len() as i64));
        let mut reply = reply;
        while !records.is_empty() {
            // Only changes that need not be atomic have more records than a batch: those of all partitions of a broker
            // that comes or goes.
            let rest = records.split_off(records.len().min(BATCH_RECORDS_MAX));
            let ticket = AppendId(*self.next_ticket);
            *self.next_ticket += 1;
            let last = base.plus(records.len() as i64 - 1);
            self.active.appends.push_back((ticket, last));
            let replies = if rest.is_empty() { reply.take().into_iter().collect() } else { Vec::new() };
            out.push(Effect::Append { ticket, epoch: self.active.epoch, base, records, replies });
            base = last.plus(1);
            records = rest;
        }
    }

    fn tick(&mut self, out: &mut Effects) {
        let now = self.now.mono;
        match self.active.next_check {
            None => {
                while self.fence_one_expired() {
                    self.finish(None, out);
                }
            }
            Some(due) if now >= due => {
                let more = self.fence_one_expired();
                self.finish(None, out);
                let interval = session::check_interval(self.config.session_timeout);
                self.active.next_check = Some(now + if more { MORE_WORK_PAUSE } else { interval });
            }
            Some(_) => {}
        }
        if self.active.logs.expire_waits(now) {
            self.compare_logs();
            self.finish(None, out);
        }
        if let Some(interval) = self.config.idle_interval
            && now >= self.active.next_idle
        {
            IDLE.ran_out(interval);
            self.push(NoOpRecord::default().into());
            self.finish(None, out);
            self.active.next_idle = now + interval;
        }
        if let Some(interval) = self.config.leader_imbalance_check_interval
            && now >= self.active.next_balance
        {
            BALANCE.ran_out(interval);
            let more = self.elect_preferred_leaders();
            self.finish(None, out);
            self.active.next_balance = now + if more { MORE_WORK_PAUSE } else { interval };
            inject!(leaders_balanced_once, self.active.next_balance = Monotonic::NEVER);
        }
        if now >= self.active.next_unclean {
            let interval = Scale::UncleanElectionMs.limit_time(self.config.unclean_election_interval);
            UNCLEAN.ran_out(interval);
            self.elect_missing_leaders();
            self.finish(None, out);
            self.active.next_unclean = now + interval;
        }
    }
}
