//! The events that may explain a response which a client did not expect.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use history::hosts::{host_of, partition_of_file};
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, ErrorCode, NodeId, Offset, TopicPartition};
use runtime::observation::{ProducerBatch, QuorumRole, ReplicaRole};
use runtime::surprise::{Exchange, Excuse, Subject, Surprise};
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use super::leaders::{Leaders, Term};
use super::wall_clocks::{Setting, WallClocks};
use crate::event::{Stamped, StampedFact};
use crate::groups::witness::Shared;
use crate::timers::Timers;

/// What has happened to the requests of one host. Each time is that of the last such event.
#[derive(Default)]
struct Requests {
    /// When the newest request that has arrived was written.
    newest_ns: u64,
    late_ns: Option<u64>,
    slow_ns: Option<u64>,
    /// A process responded whose twin has taken its place.
    displaced_ns: Option<u64>,
    /// Each refusal of a member by a full group, with its time.
    turned_away: Vec<(Excuse, u64)>,
}

pub struct Evidence {
    /// It knows what has expired.
    witness: Shared,
    leaders: BTreeMap<TopicPartition, Leaders>,
    requests: BTreeMap<Arc<str>, Requests>,
    /// When an operation last failed on the disk of each node.
    disk_errors: BTreeMap<NodeId, u64>,
    clocks: WallClocks,
    /// The monotonic clocks of the hosts that have drifted.
    timers: BTreeMap<Arc<str>, Timers>,
    /// The checksums of the forwarded requests that have arrived, and when one last arrived again.
    forwarded: BTreeSet<u32>,
    repeated_ns: Option<u64>,
}

impl Evidence {
    pub fn new(witness: &Shared) -> Self {
        let (leaders, requests, disk_errors, clocks, timers, forwarded) = Default::default();
        Self { witness: witness.clone(), leaders, requests, disk_errors, clocks, timers, forwarded, repeated_ns: None }
    }

    pub fn observe(&mut self, event: &Stamped) {
        let Stamped { node, at_ns, .. } = *event;
        match &event.what {
            Observation::ReplicaRole {
                partition,
                role: ReplicaRole::Leader,
                leader_epoch,
                log_end_offset,
                high_watermark,
                ..
            } => {
                self.of(partition).leads(node, *leader_epoch, *log_end_offset, at_ns);
                self.of(partition).commits(node, *high_watermark, at_ns);
            }
            Observation::ReplicaRole { partition, .. } => self.of(partition).ends(node, at_ns),
            Observation::LogRemoved { partition } => self.of(partition).removes(node, at_ns),
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } => {
                self.of(partition).commits(node, *to, at_ns);
            }
            Observation::Appended { partition, base, leader_epoch, producer, .. } => {
                let leaders = self.of(partition);
                leaders.stores(node, *base, *leader_epoch);
                if let Some(batch) = producer {
                    leaders.appends(*batch, *base, at_ns);
                }
            }
            Observation::Served { partition, from, to, .. } => self.of(partition).serves(node, from.0..to.0, at_ns),
            Observation::PartitionCommitted { partition, leader, partition_epoch, isr, elr, .. } => {
                self.of(partition).registers(partition_epoch.0, *leader, [&isr[..], elr].concat(), at_ns);
            }
            Observation::QuorumState { role, epoch, .. } => {
                let leaders = self.of(&TopicPartition::new(METADATA_TOPIC, 0));
                match role {
                    QuorumRole::Leader => leaders.leads(node, *epoch, Offset::ZERO, at_ns),
                    _ => leaders.ends(node, at_ns),
                }
            }
            Observation::ProcessEnded { .. } => {
                for it in self.leaders.values_mut() {
                    it.ends(node, at_ns);
                }
            }
            Observation::DiskReplaced => {
                for it in self.leaders.values_mut() {
                    it.damaged.remove(&node);
                }
            }
            Observation::DiskFault { error: true, .. } => _ = self.disk_errors.insert(node, at_ns),
            Observation::DiskFault { path, .. } => {
                if let Some(partition) = &partition_of_file(path) {
                    self.of(partition).damaged.insert(node);
                }
            }
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageRead(message) if !message.frame.is_answer => self.arrived(message, fact.at_ns),
            &Fact::ClockSet { after_ns: ahead_ns, drift_ppm, .. } => {
                self.clocks.set(&fact.host, Setting { at_ns: fact.at_ns, ahead_ns, drift_ppm })
            }
            Fact::TimersSet { drift_ppm } => {
                self.timers.entry(fact.host.clone()).or_default().set(fact.at_ns, *drift_ppm)
            }
            Fact::Coordinator { step: CoordinatorStep::Refused(_), .. } => {
                _ = self.disk_errors.insert(fact.node, fact.at_ns)
            }
            Fact::MessageWritten(message) if message.frame.is_answer && fact.node.is_none() => {
                self.requests.entry(message.route.to.clone()).or_default().displaced_ns = Some(fact.at_ns);
            }
            // An error that a fault forces removes nobody.
            Fact::MessageWritten(message) if message.frame.api == ApiKey::JoinGroup && !fact.is_forced => {
                self.join_answered(message, fact.at_ns);
            }
            _ => {}
        }
    }

    fn join_answered(&mut self, response: &WireMessage, at_ns: u64) -> Option<()> {
        let join: &JoinGroupRequest = response.request.as_ref()?.decode()?;
        if response.decode::<JoinGroupResponse>()?.error_code == ErrorCode::GroupMaxSizeReached.code() {
            let requests = self.requests.entry(response.route.to.clone()).or_default();
            requests.turned_away.push((Excuse::turned_away(&join.member_id), at_ns));
        }
        Some(())
    }

    fn arrived(&mut self, request: &WireMessage, at_ns: u64) {
        let requests = self.requests.entry(request.route.from.clone()).or_default();
        let due_ns = request.written_ns + Exchange::PROMPT_NS;
        if due_ns < at_ns {
            requests.slow_ns = Some(at_ns);
        }
        if due_ns <= requests.newest_ns {
            requests.late_ns = Some(at_ns);
        }
        requests.newest_ns = requests.newest_ns.max(request.written_ns);
        if request.frame.api == ApiKey::Envelope && !self.forwarded.insert(crc32c::crc32c(&request.body.to_vec())) {
            self.repeated_ns = Some(at_ns);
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
            // Java's hash of a string, without its sign.
            let units = key.as_ref()?.encode_utf16();
            let hash = units.fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
            Some(TopicPartition::new(topic, hash.checked_abs().unwrap_or(0).checked_rem(count.try_into().ok()?)?))
        });
        subject.partitions.iter().cloned().chain(internal).collect()
    }

    /// Whether an event of this kind concerns the surprise of a client.
    pub fn has(&self, excuse: Excuse, client: &str, surprise: &Surprise) -> bool {
        let Surprise { breach, subject, exchanges, .. } = surprise;
        let since_ns = breach.since_ns;
        let is_since = |at_ns: Option<u64>| at_ns.is_some_and(|at_ns| at_ns >= since_ns);
        let partitions = self.partitions(subject);
        let leaders = || partitions.iter().filter_map(|partition| self.leaders.get(partition));
        let terms = || leaders().flat_map(|leaders| leaders.terms_since(since_ns));
        let timers = |from_ns: u64, to_ns: u64| {
            terms().filter_map(move |it| Some((self.timers.get(&*host_of(it.node))?, it.within(from_ns, to_ns))))
        };
        let requests = self.requests.get(client);
        let last = &exchanges[exchanges.len().saturating_sub(1)..];
        let was_behind = |it: &Exchange| terms().any(|term| is_asked(term, it) && term.caught_up_ns >= it.sent_ns);
        let is_reused = |partition: Option<i32>, producer: (i64, i16)| {
            self.keeps_lost_epoch(subject, partition, producer, |it| it.epoch == producer.1 && it.base_sequence == 0)
        };
        let has_failed_over = |from_ns: u64| {
            let mut terms = leaders().flat_map(|leaders| leaders.terms_since(from_ns));
            terms.any(|term| term.from_ns >= from_ns || self.disk_errors.get(&term.node) >= Some(&from_ns))
        };
        match excuse {
            Excuse::Loss => leaders().any(|leaders| {
                is_since(leaders.lost_ns) || leaders.terms_since(since_ns).any(|it| leaders.damaged.contains(&it.node))
            }),
            Excuse::LostRecordServed { offset } => {
                leaders().any(|it| is_since(it.lost_served_ns.get(&offset).copied()))
            }
            Excuse::EpochBehind { partition, producer } => {
                self.keeps_lost_epoch(subject, partition, producer, |it| it.epoch > producer.1)
            }
            Excuse::EpochReused { partition, producer } => is_reused(partition, producer),
            Excuse::EpochRepeated { partition, producer, offset } => {
                let first = self.own(subject, partition).and_then(|it| it.first_batch(producer));
                first.is_some_and(|(base, _)| base.0 == offset) && is_reused(Some(partition), producer)
            }
            Excuse::EpochOpen { partitions: marked, producer } => {
                let is_open = |number: i32| {
                    self.own(subject, number).is_some_and(|it| it.is_open(producer))
                        && is_reused(Some(number), producer)
                };
                marked.contains(&true) && (0..).zip(marked).all(|(number, is_marked)| !is_marked || is_open(number))
            }
            Excuse::MarkerLost { partition, producer } => {
                self.own(subject, partition).is_some_and(|it| it.is_reopened(producer))
            }
            Excuse::Expiry => is_since(self.last_expiry(subject)),
            Excuse::LateRequest => is_since(requests.and_then(|it| it.late_ns)),
            Excuse::SlowRequest => is_since(requests.and_then(|it| it.slow_ns)),
            Excuse::TurnedAway { .. } => {
                requests.is_some_and(|it| it.turned_away.iter().any(|(of, at_ns)| *of == excuse && *at_ns >= since_ns))
            }
            Excuse::RepeatedForward => is_since(self.repeated_ns),
            Excuse::FormerLeader => self.was_replaced(client, &partitions, last),
            Excuse::FormerLeaderEarlier => {
                let earlier = &exchanges[exchanges.partition_point(|exchange| exchange.heard_ns < since_ns)..];
                self.was_replaced(client, &partitions, earlier)
            }
            Excuse::NewLeader => last.iter().any(was_behind),
            Excuse::NewLeaderEarlier { sent_ns } => exchanges.iter().filter(|it| it.sent_ns == sent_ns).any(was_behind),
            Excuse::Failover => has_failed_over(since_ns),
            Excuse::LeaveUndone { from_ns } => has_failed_over(from_ns),
            Excuse::SessionRenewed { from_ns, hold_ns, until_ns } => {
                let mut starts: Vec<u64> =
                    leaders().flat_map(|leaders| leaders.terms_since(from_ns)).map(|term| term.from_ns).collect();
                starts.sort_unstable();
                let renew = |last: u64, start: u64| if start <= last + hold_ns { last.max(start) } else { last };
                let renewed_ns = starts.into_iter().fold(from_ns, renew);
                from_ns < renewed_ns && until_ns <= renewed_ns + hold_ns
            }
            Excuse::FastTimer { from_ns, due_ns, seen_ns } => {
                timers(from_ns, seen_ns).any(|(it, (from_ns, to_ns))| due_ns <= seen_ns + it.gained(from_ns, to_ns))
            }
            Excuse::SlowTimer { from_ns, due_ns, seen_ns } => {
                timers(from_ns, seen_ns).any(|(it, (from_ns, to_ns))| seen_ns <= due_ns + it.lost(from_ns, to_ns))
            }
            Excuse::ClockMoved { from_ns, seen_ns, by_ns } => leaders().any(|leaders| {
                let nodes = leaders.terms_since(from_ns).map(|term| (term.node, term.within(from_ns, seen_ns)));
                self.clocks.have_moved(nodes, by_ns)
            }),
            _ => false,
        }
    }

    fn own(&self, subject: &Subject, number: i32) -> Option<&Leaders> {
        self.leaders.get(subject.partitions.iter().find(|it| it.partition == number)?)
    }

    /// Whether these happened in this order: a partition of the subject, or that of its group, got a batch that
    /// `conflicts`; the log of transactions lost the epoch of that batch; the coordinator gave out the `refused` one.
    fn keeps_lost_epoch(
        &self,
        subject: &Subject,
        number: Option<i32>,
        refused: (i64, i16),
        conflicts: impl Fn(&ProducerBatch) -> bool,
    ) -> bool {
        let of_group = || self.leaders.get(self.partitions(subject).iter().find(|it| it.topic == OFFSETS_TOPIC)?);
        let Some(leaders) = number.map_or_else(of_group, |number| self.own(subject, number)) else { return false };
        let witness = self.witness.lock();
        let Some(given_ns) = witness.epoch_given_ns(refused) else { return false };
        leaders.epochs_of(refused.0).filter(|(kept, _)| conflicts(kept)).any(|(kept, kept_ns)| {
            witness.epoch_losses((kept.id, kept.epoch)).any(|lost| (kept_ns..=given_ns).contains(&lost.elected_ns))
        })
    }

    fn last_expiry(&self, subject: &Subject) -> Option<u64> {
        let witness = self.witness.lock();
        let forgotten =
            |partition: &TopicPartition| witness.forgotten.get(&(partition.clone(), subject.producer_id?))?.last();
        let names = subject.group.iter().chain(&subject.transactional_id);
        names
            .filter_map(|name| witness.expired.get(name))
            .chain(subject.partitions.iter().filter_map(forgotten))
            .max()
            .copied()
    }

    /// Whether one of these responses came from a leader of the partitions that had been replaced.
    fn was_replaced(&self, client: &str, partitions: &[TopicPartition], exchanges: &[Exchange]) -> bool {
        let displaced_ns = self.requests.get(client).and_then(|requests| requests.displaced_ns);
        exchanges.iter().filter(|exchange| exchange.is_answered).any(|exchange| {
            let is_former = |partition: &TopicPartition| {
                // Any broker may have forwarded a request to a controller.
                let is_forwarded = partition.topic == METADATA_TOPIC;
                let mut terms = self.leaders.get(partition).into_iter().flat_map(|it| it.terms_since(exchange.sent_ns));
                terms.any(|term| (is_forwarded || is_asked(term, exchange)) && term.replaced_ns <= exchange.heard_ns)
            };
            displaced_ns.is_some_and(|at_ns| at_ns >= exchange.sent_ns) || partitions.iter().any(is_former)
        })
    }
}

/// Whether a request may have reached the leader of a term.
fn is_asked(term: &Term, exchange: &Exchange) -> bool {
    term.node == exchange.node && term.from_ns <= exchange.heard_ns && exchange.sent_ns <= term.until_ns
}
