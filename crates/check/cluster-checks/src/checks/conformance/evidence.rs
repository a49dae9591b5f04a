//! Collects the events that can explain a response which a protocol fuzzer did not expect.

use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::hosts::host_of;
use history::topics::named;
use history_checks::Reason;
use history_checks::data_loss::TRANSACTIONAL_ID_LOST_DATA;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::run_time::Time;
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, ErrorCode, NodeId, Offset, TopicPartition};
use runtime::observation::{QuorumRole, ReplicaRole};
use runtime::surprise::{Exchange, Excuse, Subject, Surprise};
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::checks::conformance::leaders::{LeaderHistory, LeaderTerm};
use crate::disk::damage::{DamagedFile, LogFile};
use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::model::Model;
use crate::model::clock::SLACK;
use crate::model::partition::committed::CommittedLog;
use crate::placement::coordinator_partition;

history_checks::reasons! {
    /// Used by `api-conduct`. Covers one response that data loss would explain. A permitted data-loss event must have
    /// been in effect at some time since the client began to rely on the partition.
    DATA_LOSS: Unchecked = "client-partition-lost-data",
        "a partition that the client relied on had a permitted data-loss event";
}

/// What has happened to the requests of one client. Each time is that of the latest such event.
#[derive(Default)]
struct ClientRequests {
    /// The latest send time among the requests that have arrived.
    newest_sent_at: Time,
    /// When a request arrived after a request that was sent much later.
    reordered_at: Option<Time>,
    /// When a request arrived after a long delay in the network.
    delayed_at: Option<Time>,
    /// When the client got a response from a process whose node id a duplicate broker had taken over.
    superseded_response_at: Option<Time>,
    /// Each JoinGroup that was rejected with GROUP_MAX_SIZE_REACHED: the cause that identifies the member, and the
    /// time.
    group_full_rejections: Vec<(Excuse, Time)>,
}

/// The events of a run that can explain an unexpected response.
#[derive(Default)]
pub struct Evidence {
    leaders: SortedMap<TopicPartition, LeaderHistory>,
    /// By the client's host.
    requests: SortedMap<Arc<str>, ClientRequests>,
    /// When an operation last failed on the disk of each node.
    disk_errors: SortedMap<NodeId, Time>,
    /// By node: the partitions in which a fault has corrupted a segment or an index, with the clients' topic names.
    corrupt_logs: SortedMap<NodeId, SortedSet<TopicPartition>>,
    /// The checksums of the Envelope requests that controllers have received.
    envelope_checksums: SortedSet<u32>,
    /// When a controller last received an Envelope request for the second time.
    duplicate_envelope_at: Option<Time>,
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
                self.leaders_of(partition).start_term(node, *leader_epoch, *log_end_offset, at);
                self.leaders_of(partition).record_high_watermark(node, *high_watermark, at);
            }
            Observation::ReplicaRole { partition, .. } => self.leaders_of(partition).end_term(node, at),
            Observation::LogRemoved { partition } => {
                self.leaders_of(partition).end_term(node, at);
                self.corrupt_logs.entry(node).or_default().remove(&named(partition));
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } => {
                self.leaders_of(partition).record_high_watermark(node, *to, at);
            }
            Observation::QuorumState { role, epoch, .. } => {
                let leaders = self.leaders_of(&TopicPartition::new(METADATA_TOPIC, 0));
                match role {
                    QuorumRole::Leader => leaders.start_term(node, *epoch, Offset::ZERO, at),
                    _ => leaders.end_term(node, at),
                }
            }
            Observation::ProcessEnded { .. } => {
                for it in self.leaders.values_mut() {
                    it.end_term(node, at);
                }
            }
            Observation::DiskFault { error: true, .. } => _ = self.disk_errors.insert(node, at),
            Observation::DiskFault { path, .. } => {
                if let DamagedFile::InLog(partition, LogFile::Segment(_) | LogFile::Index(_)) =
                    DamagedFile::from_path(path)
                {
                    self.corrupt_logs.entry(node).or_default().insert(partition);
                }
            }
            Observation::DiskReplaced => drop(self.corrupt_logs.remove(&node)),
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageRead(message) if !message.frame.is_answer => self.record_request_arrival(message, fact.at()),
            Fact::Coordinator { partition, step: CoordinatorStep::Serves, .. } => {
                self.leaders_of(partition).record_coordinator_load(fact.node, fact.at())
            }
            Fact::Coordinator { step: CoordinatorStep::Refused(_), .. } => {
                _ = self.disk_errors.insert(fact.node, fact.at())
            }
            Fact::MessageWritten(message) if message.frame.is_answer && fact.node.is_none() => {
                self.requests.entry(message.route.to.clone()).or_default().superseded_response_at = Some(fact.at());
            }
            // An error that a fault injects does not remove the member from its group.
            Fact::MessageWritten(message) if message.frame.api == ApiKey::JoinGroup && !fact.is_forced => {
                self.record_join_response(message, fact.at());
            }
            _ => {}
        }
    }

    fn record_join_response(&mut self, response: &WireMessage, at: Time) -> Option<()> {
        let join: &JoinGroupRequest = response.request.as_ref()?.decode()?;
        if response.decode::<JoinGroupResponse>()?.error_code == ErrorCode::GroupMaxSizeReached.code() {
            let requests = self.requests.entry(response.route.to.clone()).or_default();
            requests.group_full_rejections.push((Excuse::turned_away(&join.member_id), at));
        }
        Some(())
    }

    fn record_request_arrival(&mut self, request: &WireMessage, at: Time) {
        let requests = self.requests.entry(request.route.from.clone()).or_default();
        let due_at = request.written_at() + Duration::from_nanos(Exchange::PROMPT_NS);
        if due_at < at {
            requests.delayed_at = Some(at);
        }
        if due_at <= requests.newest_sent_at {
            requests.reordered_at = Some(at);
        }
        requests.newest_sent_at = requests.newest_sent_at.max(request.written_at());

        if request.frame.api == ApiKey::Envelope
            && !self.envelope_checksums.insert(crc32c::crc32c(&request.body.to_vec()))
        {
            self.duplicate_envelope_at = Some(at);
        }
    }

    fn leaders_of(&mut self, partition: &TopicPartition) -> &mut LeaderHistory {
        self.leaders.entry(partition.clone()).or_default()
    }

    /// The partitions on which a fuzzer's expectation depends: the topic partitions that it uses, and the partitions of
    /// the internal topics that store its group and its transactional id.
    pub fn partitions(&self, subject: &Subject) -> Vec<TopicPartition> {
        let keys = [(OFFSETS_TOPIC, &subject.group), (TRANSACTIONS_TOPIC, &subject.transactional_id)];
        let internal = keys.into_iter().filter_map(|(topic, key)| {
            let count = self.leaders.keys().filter(|partition| partition.topic == topic).count();
            Some(TopicPartition::new(topic, coordinator_partition(key.as_ref()?, count.try_into().ok()?)?))
        });
        subject.partitions.iter().cloned().chain(internal).collect()
    }

    /// Whether an event of the kind `cause` has happened, and can explain the unexpected response that `client` got.
    pub(crate) fn has_occurred(&self, model: &Model, cause: Excuse, client: &str, surprise: &Surprise) -> bool {
        let Surprise { breach, subject, exchanges, .. } = surprise;
        let since = Time(breach.since_ns);
        let happened_since = |at: Option<Time>| at.is_some_and(|at| at >= since);
        let requests = self.requests.get(client);
        // The exchange with the unexpected response, as a slice.
        let last = &exchanges[exchanges.len().saturating_sub(1)..];

        // Only the leaders of the partitions on which the expectation depends can explain the response.
        let partitions = self.partitions(subject);
        let leaders = || partitions.iter().filter_map(|partition| self.leaders.get(partition));
        let terms = || leaders().flat_map(|leaders| leaders.terms_since(since));
        let timers = |from: Time, to: Time| {
            terms().map(move |it| (&model.clocks.for_host(&host_of(it.node)).monotonic, it.overlap(from, to)))
        };
        let was_behind =
            |it: &Exchange| terms().any(|term| may_have_reached(term, it) && term.caught_up_at >= Time(it.sent_ns));
        let has_failed_over = |from: Time| {
            let mut terms = leaders().flat_map(|leaders| leaders.terms_since(from));
            terms.any(|term| term.from >= from || self.disk_errors.get(&term.node) >= Some(&from))
        };

        match cause {
            Excuse::Expiry => happened_since(self.last_expiry(model, subject)),
            Excuse::LateRequest => happened_since(requests.and_then(|it| it.reordered_at)),
            Excuse::SlowRequest => happened_since(requests.and_then(|it| it.delayed_at)),
            Excuse::TurnedAway { .. } => requests.is_some_and(|it| {
                it.group_full_rejections.iter().any(|(rejection, at)| *rejection == cause && *at >= since)
            }),
            Excuse::DamagedSegment => {
                let corrupt_logs = last.first().and_then(|exchange| self.corrupt_logs.get(&exchange.node));
                corrupt_logs.is_some_and(|logs| partitions.iter().any(|partition| logs.contains(&named(partition))))
            }
            Excuse::RepeatedForward => happened_since(self.duplicate_envelope_at),
            Excuse::FormerLeader => self.came_from_stale_leader(client, &partitions, last),
            Excuse::FormerLeaderEarlier => {
                let earlier = &exchanges[exchanges.partition_point(|exchange| Time(exchange.heard_ns) < since)..];
                self.came_from_stale_leader(client, &partitions, earlier)
            }
            Excuse::FormerCoordinatorAsked => last.iter().any(|exchange| {
                let state_partitions = partitions.iter().filter(|partition| partition.topic == TRANSACTIONS_TOPIC);
                let leaders = state_partitions.filter_map(|partition| self.leaders.get(partition));
                let mut terms = leaders.flat_map(|leaders| leaders.terms_since(Time(exchange.sent_ns)));
                terms.any(|term| term.replaced_at <= Time(exchange.heard_ns))
            }),
            Excuse::NewLeader => last.iter().any(was_behind),
            Excuse::NewLeaderEarlier { sent_ns } => exchanges.iter().filter(|it| it.sent_ns == sent_ns).any(was_behind),
            Excuse::Failover => has_failed_over(since),
            Excuse::LeaveUndone { from_ns } => has_failed_over(Time(from_ns)),
            Excuse::SessionRenewed { from_ns, hold_ns, until_ns } => {
                let from = Time(from_ns);
                let later_terms =
                    leaders().flat_map(|leaders| leaders.terms_since(from)).filter(|term| term.from > from);
                let expiry = renewed_session_end(model, later_terms.collect(), from, Duration::from_nanos(hold_ns));
                Some(Time(until_ns)) <= expiry
            }
            Excuse::FastTimer { from_ns, due_ns, seen_ns } => {
                let due_at = Time(due_ns);
                let seen_at = Time(seen_ns);
                timers(Time(from_ns), seen_at).any(|(it, (from, to))| due_at <= seen_at + it.time_gained(from, to))
            }
            Excuse::SlowTimer { from_ns, due_ns, seen_ns } => {
                let due_at = Time(due_ns);
                let seen_at = Time(seen_ns);
                timers(Time(from_ns), seen_at).any(|(it, (from, to))| seen_at <= due_at + it.time_lost(from, to))
            }
            Excuse::SlowSession { from_ns, due_ns, seen_ns } => {
                let due_at = Time(due_ns);
                let seen_at = Time(seen_ns);
                let set_at = Time(from_ns);
                terms().any(|term| {
                    let session_started_at = term.session_start(set_at);
                    let (from, to) = term.overlap(session_started_at, seen_at);
                    let lost = model.clocks.for_host(&host_of(term.node)).monotonic.time_lost(from, to);
                    seen_at <= due_at + (session_started_at - set_at) + lost
                })
            }
            Excuse::ClockMoved { from_ns, seen_ns, by_ns } => leaders().any(|leaders| {
                let from = Time(from_ns);
                let seen_at = Time(seen_ns);
                let nodes = leaders.terms_since(from).map(|term| (term.node, term.overlap(from, seen_at)));
                model.wall_clocks.has_error_changed_by(nodes, by_ns)
            }),
            _ => false,
        }
    }

    /// Why an unexpected response that data loss would explain cannot be checked. Either a permitted data-loss event
    /// has affected the fuzzer's transactional id, or one of its partitions has had such an event since the fuzzer
    /// began to rely on the partition.
    pub(crate) fn data_loss_reason(&self, model: &Model, surprise: &Surprise) -> Option<Reason> {
        let Surprise { breach, subject, .. } = surprise;
        if !breach.excuses.contains(&Excuse::Loss) {
            return None;
        }

        let crossings = &model.coordinators.loss_impact;
        if subject.transactional_id.as_ref().is_some_and(|id| crossings.is_id_affected(&model.partitions, id)) {
            return Some(TRANSACTIONAL_ID_LOST_DATA);
        }

        let partitions = self.partitions(subject);
        let mut data_losses =
            partitions.iter().filter_map(|it| model.committed_log(it)).flat_map(CommittedLog::data_losses);
        data_losses.any(|data_loss| data_loss.served_until >= Time(breach.since_ns)).then_some(DATA_LOSS)
    }

    /// When the group's offsets, the transactional id or the producer state of a subject last expired.
    fn last_expiry(&self, model: &Model, subject: &Subject) -> Option<Time> {
        let coordinators = &model.coordinators;
        let producer_expiry = |partition: &TopicPartition| {
            coordinators.producer_expirations.get(&(partition.clone(), subject.producer_id?))?.last()
        };
        let names = subject.group.iter().chain(&subject.transactional_id);
        names
            .filter_map(|name| coordinators.last_expired_at.get(name))
            .chain(subject.partitions.iter().filter_map(producer_expiry))
            .max()
            .copied()
    }

    /// Whether any of these responses came from a leader of the partitions that had already been replaced.
    fn came_from_stale_leader(&self, client: &str, partitions: &[TopicPartition], exchanges: &[Exchange]) -> bool {
        let superseded_response_at = self.requests.get(client).and_then(|requests| requests.superseded_response_at);
        exchanges.iter().filter(|exchange| exchange.is_answered).any(|exchange| {
            let had_stale_leader = |partition: &TopicPartition| {
                // Any broker may have forwarded a request to a controller.
                let is_forwarded = partition.topic == METADATA_TOPIC;
                let mut terms =
                    self.leaders.get(partition).into_iter().flat_map(|it| it.terms_since(Time(exchange.sent_ns)));
                terms.any(|term| {
                    (is_forwarded || may_have_reached(term, exchange)) && term.replaced_at <= Time(exchange.heard_ns)
                })
            };
            superseded_response_at.is_some_and(|at| at >= Time(exchange.sent_ns))
                || partitions.iter().any(had_stale_leader)
        })
    }
}

/// When the session of a silent member ends at the latest, if every new coordinator restarts the session.
///
/// The session began at `from`, and `later_terms` are the leader terms that began afterwards. For example, with a
/// timeout of 10 s and failovers after 8 s and 16 s, the session lasts for 26 s. `None` if no failover came in time.
fn renewed_session_end(
    model: &Model,
    mut later_terms: Vec<&LeaderTerm>,
    from: Time,
    timeout: Duration,
) -> Option<Time> {
    later_terms.sort_unstable_by_key(|term| term.from);
    let mut session_end = None;
    for term in later_terms {
        if term.from <= session_end.unwrap_or(from + timeout) {
            let deadline = model.clocks.for_host(&host_of(term.node)).deadline(term.from, timeout, None);
            // The deadline of a paused host can be arbitrarily late, but its term counts only until the term ends.
            session_end = Some(deadline.at.min(term.until + timeout + SLACK));
        }
    }
    session_end
}

/// Whether the request of an exchange may have reached the leader of a term.
fn may_have_reached(term: &LeaderTerm, exchange: &Exchange) -> bool {
    term.node == exchange.node && term.from <= Time(exchange.heard_ns) && Time(exchange.sent_ns) <= term.until
}
