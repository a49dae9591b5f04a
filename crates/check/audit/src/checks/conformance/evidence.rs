//! The events that may explain a response which a client did not expect.

use std::sync::Arc;
use std::time::Duration;

use check::Reason;
use check::lost::ID_CROSSED;
use collections::{SortedMap, SortedSet};
use history::hosts::host_of;
use history::topics::named;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::run_time::Time;
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, ErrorCode, NodeId, Offset, TopicPartition};
use runtime::observation::{QuorumRole, ReplicaRole};
use runtime::surprise::{Exchange, Excuse, Subject, Surprise};
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::checks::conformance::leaders::{Leaders, Term};
use crate::disk::damage::{DamagedFile, LogFile};
use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::model::Model;
use crate::model::clock::SLACK;
use crate::model::partition::committed::CommittedLog;
use crate::placement::coordinator_partition;

check::reasons! {
    /// Used by `api-conduct`. Covers one response that data loss would explain. A permitted data-loss event must have
    /// been in effect at some time since the client began to rely on the partition.
    DATA_LOSS: Unchecked = "client-partition-lost-data",
        "a partition that the client relied on had a permitted data-loss event";
}

/// What has happened to the requests of one host. Each time is that of the last such event.
#[derive(Default)]
struct Requests {
    /// When the newest request that has arrived was written.
    newest_at: Time,
    late_at: Option<Time>,
    slow_at: Option<Time>,
    /// A process responded whose duplicate broker has taken its place.
    displaced_at: Option<Time>,
    /// Each refusal of a member by a full group, with its time.
    turned_away: Vec<(Excuse, Time)>,
}

#[derive(Default)]
pub struct Evidence {
    leaders: SortedMap<TopicPartition, Leaders>,
    requests: SortedMap<Arc<str>, Requests>,
    /// When an operation last failed on the disk of each node.
    disk_errors: SortedMap<NodeId, Time>,
    /// By node: the logs in which a fault has damaged a segment or an index, by the names that clients use.
    damaged: SortedMap<NodeId, SortedSet<TopicPartition>>,
    /// The checksums of the forwarded requests that have arrived, and when one last arrived again.
    forwarded: SortedSet<u32>,
    repeated_at: Option<Time>,
}

impl Evidence {
    pub fn observe(&mut self, event: &Stamped) {
        let node = event.node;
        let at = event.at();
        match &event.what {
            Observation::ReplicaRole {
                partition,
                role: ReplicaRole::Leader,
                leader_epoch,
                log_end_offset,
                high_watermark,
                ..
            } => {
                self.of(partition).leads(node, *leader_epoch, *log_end_offset, at);
                self.of(partition).commits(node, *high_watermark, at);
            }
            Observation::ReplicaRole { partition, .. } => self.of(partition).ends(node, at),
            Observation::LogRemoved { partition } => {
                self.of(partition).ends(node, at);
                self.damaged.entry(node).or_default().remove(&named(partition));
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } => {
                self.of(partition).commits(node, *to, at);
            }
            Observation::QuorumState { role, epoch, .. } => {
                let leaders = self.of(&TopicPartition::new(METADATA_TOPIC, 0));
                match role {
                    QuorumRole::Leader => leaders.leads(node, *epoch, Offset::ZERO, at),
                    _ => leaders.ends(node, at),
                }
            }
            Observation::ProcessEnded { .. } => {
                for it in self.leaders.values_mut() {
                    it.ends(node, at);
                }
            }
            Observation::DiskFault { error: true, .. } => _ = self.disk_errors.insert(node, at),
            Observation::DiskFault { path, .. } => {
                if let DamagedFile::OfLog(partition, LogFile::Segment(_) | LogFile::Index(_)) = DamagedFile::at(path) {
                    self.damaged.entry(node).or_default().insert(partition);
                }
            }
            Observation::DiskReplaced => drop(self.damaged.remove(&node)),
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageRead(message) if !message.frame.is_answer => self.arrived(message, fact.at()),
            Fact::Coordinator { partition, step: CoordinatorStep::Serves, .. } => {
                self.of(partition).loaded(fact.node, fact.at())
            }
            Fact::Coordinator { step: CoordinatorStep::Refused(_), .. } => {
                _ = self.disk_errors.insert(fact.node, fact.at())
            }
            Fact::MessageWritten(message) if message.frame.is_answer && fact.node.is_none() => {
                self.requests.entry(message.route.to.clone()).or_default().displaced_at = Some(fact.at());
            }
            // An error that a fault forces removes nobody.
            Fact::MessageWritten(message) if message.frame.api == ApiKey::JoinGroup && !fact.is_forced => {
                self.join_answered(message, fact.at());
            }
            _ => {}
        }
    }

    fn join_answered(&mut self, response: &WireMessage, at: Time) -> Option<()> {
        let join: &JoinGroupRequest = response.request.as_ref()?.decode()?;
        if response.decode::<JoinGroupResponse>()?.error_code == ErrorCode::GroupMaxSizeReached.code() {
            let requests = self.requests.entry(response.route.to.clone()).or_default();
            requests.turned_away.push((Excuse::turned_away(&join.member_id), at));
        }
        Some(())
    }

    fn arrived(&mut self, request: &WireMessage, at: Time) {
        let requests = self.requests.entry(request.route.from.clone()).or_default();
        let due_at = request.written_at() + Duration::from_nanos(Exchange::PROMPT_NS);
        if due_at < at {
            requests.slow_at = Some(at);
        }
        if due_at <= requests.newest_at {
            requests.late_at = Some(at);
        }
        requests.newest_at = requests.newest_at.max(request.written_at());
        if request.frame.api == ApiKey::Envelope && !self.forwarded.insert(crc32c::crc32c(&request.body.to_vec())) {
            self.repeated_at = Some(at);
        }
    }

    fn of(&mut self, partition: &TopicPartition) -> &mut Leaders {
        self.leaders.entry(partition.clone()).or_default()
    }

    /// The partitions that have the state of a subject.
    pub fn partitions(&self, subject: &Subject) -> Vec<TopicPartition> {
        let keys = [(OFFSETS_TOPIC, &subject.group), (TRANSACTIONS_TOPIC, &subject.transactional_id)];
        let internal = keys.into_iter().filter_map(|(topic, key)| {
            let count = self.leaders.keys().filter(|partition| partition.topic == topic).count();
            Some(TopicPartition::new(topic, coordinator_partition(key.as_ref()?, count.try_into().ok()?)?))
        });
        subject.partitions.iter().cloned().chain(internal).collect()
    }

    /// Whether an event of this kind concerns the surprise of a client.
    pub fn has(&self, model: &Model, exemption: Excuse, client: &str, surprise: &Surprise) -> bool {
        let Surprise { breach, subject, exchanges, .. } = surprise;
        let since = Time(breach.since_ns);
        let is_since = |at: Option<Time>| at.is_some_and(|at| at >= since);
        let partitions = self.partitions(subject);
        let leaders = || partitions.iter().filter_map(|partition| self.leaders.get(partition));
        let terms = || leaders().flat_map(|leaders| leaders.terms_since(since));
        let timers = |from: Time, to: Time| {
            terms().map(move |it| (&model.clocks.of(&host_of(it.node)).timers, it.within(from, to)))
        };
        let requests = self.requests.get(client);
        let last = &exchanges[exchanges.len().saturating_sub(1)..];
        let was_behind =
            |it: &Exchange| terms().any(|term| is_asked(term, it) && term.caught_up_at >= Time(it.sent_ns));
        let has_failed_over = |from: Time| {
            let mut terms = leaders().flat_map(|leaders| leaders.terms_since(from));
            terms.any(|term| term.from >= from || self.disk_errors.get(&term.node) >= Some(&from))
        };
        match exemption {
            Excuse::Expiry => is_since(self.last_expiry(model, subject)),
            Excuse::LateRequest => is_since(requests.and_then(|it| it.late_at)),
            Excuse::SlowRequest => is_since(requests.and_then(|it| it.slow_at)),
            Excuse::TurnedAway { .. } => {
                requests.is_some_and(|it| it.turned_away.iter().any(|(of, at)| *of == exemption && *at >= since))
            }
            Excuse::DamagedSegment => {
                let damaged = last.first().and_then(|exchange| self.damaged.get(&exchange.node));
                damaged.is_some_and(|logs| partitions.iter().any(|partition| logs.contains(&named(partition))))
            }
            Excuse::RepeatedForward => is_since(self.repeated_at),
            Excuse::FormerLeader => self.was_replaced(client, &partitions, last),
            Excuse::FormerLeaderEarlier => {
                let earlier = &exchanges[exchanges.partition_point(|exchange| Time(exchange.heard_ns) < since)..];
                self.was_replaced(client, &partitions, earlier)
            }
            Excuse::FormerCoordinatorAsked => last.iter().any(|exchange| {
                let homes = partitions.iter().filter(|partition| partition.topic == TRANSACTIONS_TOPIC);
                let leaders = homes.filter_map(|home| self.leaders.get(home));
                let mut terms = leaders.flat_map(|leaders| leaders.terms_since(Time(exchange.sent_ns)));
                terms.any(|term| term.replaced_at <= Time(exchange.heard_ns))
            }),
            Excuse::NewLeader => last.iter().any(was_behind),
            Excuse::NewLeaderEarlier { sent_ns } => exchanges.iter().filter(|it| it.sent_ns == sent_ns).any(was_behind),
            Excuse::Failover => has_failed_over(since),
            Excuse::LeaveUndone { from_ns } => has_failed_over(Time(from_ns)),
            Excuse::SessionRenewed { from_ns, hold_ns, until_ns } => {
                let from = Time(from_ns);
                let hold = Duration::from_nanos(hold_ns);
                let mut later = Vec::from_iter(leaders().flat_map(|leaders| leaders.terms_since(from)));
                later.retain(|term| term.from > from);
                later.sort_unstable_by_key(|term| term.from);
                let mut renewed_until = None;
                for term in later {
                    if term.from <= renewed_until.unwrap_or(from + hold) {
                        let deadline = model.clocks.of(&host_of(term.node)).deadline(term.from, hold, None);
                        // A host that stands has renewed the session only until the next one leads.
                        renewed_until = Some(deadline.at.min(term.until + hold + SLACK));
                    }
                }
                Some(Time(until_ns)) <= renewed_until
            }
            Excuse::FastTimer { from_ns, due_ns, seen_ns } => {
                let due_at = Time(due_ns);
                let seen_at = Time(seen_ns);
                timers(Time(from_ns), seen_at).any(|(it, (from, to))| due_at <= seen_at + it.gained(from, to))
            }
            Excuse::SlowTimer { from_ns, due_ns, seen_ns } => {
                let due_at = Time(due_ns);
                let seen_at = Time(seen_ns);
                timers(Time(from_ns), seen_at).any(|(it, (from, to))| seen_at <= due_at + it.lost(from, to))
            }
            Excuse::SlowSession { from_ns, due_ns, seen_ns } => {
                let due_at = Time(due_ns);
                let seen_at = Time(seen_ns);
                let set_at = Time(from_ns);
                terms().any(|term| {
                    let begins = term.session_begins(set_at);
                    let (from, to) = term.within(begins, seen_at);
                    let lost = model.clocks.of(&host_of(term.node)).timers.lost(from, to);
                    seen_at <= due_at + (begins - set_at) + lost
                })
            }
            Excuse::ClockMoved { from_ns, seen_ns, by_ns } => leaders().any(|leaders| {
                let from = Time(from_ns);
                let seen_at = Time(seen_ns);
                let nodes = leaders.terms_since(from).map(|term| (term.node, term.within(from, seen_at)));
                model.wall_clocks.have_moved(nodes, by_ns)
            }),
            _ => false,
        }
    }

    /// Why a surprise that rests on the history of its subject cannot be checked: its transactional id has crossed a
    /// data-loss event, or one of its partitions has had a data-loss event since.
    pub fn data_loss(&self, model: &Model, surprise: &Surprise) -> Option<Reason> {
        let Surprise { breach, subject, .. } = surprise;
        if !breach.excuses.contains(&Excuse::Loss) {
            return None;
        }
        let crossings = &model.coordinators.crossings;
        if subject.transactional_id.as_ref().is_some_and(|id| crossings.has_crossed(&model.partitions, id)) {
            return Some(ID_CROSSED);
        }
        let partitions = self.partitions(subject);
        let mut data_losses =
            partitions.iter().filter_map(|it| model.committed_log(it)).flat_map(CommittedLog::data_losses);
        data_losses.any(|data_loss| data_loss.served_until >= Time(breach.since_ns)).then_some(DATA_LOSS)
    }

    fn last_expiry(&self, model: &Model, subject: &Subject) -> Option<Time> {
        let coordinators = &model.coordinators;
        let forgotten =
            |partition: &TopicPartition| coordinators.forgotten.get(&(partition.clone(), subject.producer_id?))?.last();
        let names = subject.group.iter().chain(&subject.transactional_id);
        names
            .filter_map(|name| coordinators.expired.get(name))
            .chain(subject.partitions.iter().filter_map(forgotten))
            .max()
            .copied()
    }

    /// Whether one of these responses came from a leader of the partitions that had been replaced.
    fn was_replaced(&self, client: &str, partitions: &[TopicPartition], exchanges: &[Exchange]) -> bool {
        let displaced_at = self.requests.get(client).and_then(|requests| requests.displaced_at);
        exchanges.iter().filter(|exchange| exchange.is_answered).any(|exchange| {
            let is_former = |partition: &TopicPartition| {
                // Any broker may have forwarded a request to a controller.
                let is_forwarded = partition.topic == METADATA_TOPIC;
                let mut terms =
                    self.leaders.get(partition).into_iter().flat_map(|it| it.terms_since(Time(exchange.sent_ns)));
                terms.any(|term| {
                    (is_forwarded || is_asked(term, exchange)) && term.replaced_at <= Time(exchange.heard_ns)
                })
            };
            displaced_at.is_some_and(|at| at >= Time(exchange.sent_ns)) || partitions.iter().any(is_former)
        })
    }
}

/// Whether a request may have reached the leader of a term.
fn is_asked(term: &Term, exchange: &Exchange) -> bool {
    term.node == exchange.node && term.from <= Time(exchange.heard_ns) && Time(exchange.sent_ns) <= term.until
}
