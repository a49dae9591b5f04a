//! Finds what delayed the requests of a producer or consumer to a partition that was able to serve them.

use std::ops::Range;

use client::ClientConfig;
use history::exchanges::Trouble;
use history::hosts::host_of;
use protocol::run_time::{Time, nanos};
use protocol::{ErrorCode, TopicPartition};
use report::measure::ReaderRow;
use report::measure::bottleneck::Resource;
use report::{count, duration};
use scenario::{FaultKind, Load};

use crate::mechanisms::mechanism::{Kind, Mechanism};
use crate::mechanisms::resources::Resources;
use crate::mechanisms::run::{Run, millis_setting, slow_wait_ns};

/// A socket buffer limits its connection from this utilization on. In basis points: 60 %. The value is well below 100 %
/// because even such a buffer is empty between a response and the next request.
const FULL_BUFFER_BP: f64 = 6_000.0;
/// An error must occur at least this often to explain the time between its first and its last occurrence.
const MIN_RETRIES: u64 = 3;

/// The requests that the clients of one workload sent to one partition while a record was waiting.
pub(super) struct Requests<'a> {
    pub run: &'a Run<'a>,
    pub load: &'a Load,
    pub config: &'a ClientConfig,
    pub hosts: &'a [String],
    pub partition: &'a TopicPartition,
    pub is_producer: bool,
    /// The record's whole wait.
    pub time: Range<u64>,
}

impl Requests<'_> {
    /// Finds what delayed these requests at `at_ns`.
    pub fn find_obstacle(&self, at_ns: u64) -> Option<Mechanism> {
        self.check_quota(at_ns)
            .or_else(|| self.check_link(at_ns))
            .or_else(|| self.check_former_leader(at_ns))
            .or_else(|| self.check_resources(at_ns))
            .or_else(|| self.check_errors(at_ns))
    }

    /// Checks whether brokers were throttling the workload at `at_ns`.
    fn check_quota(&self, at_ns: u64) -> Option<Mechanism> {
        let periods = &self.run.exchanges(self.load)?.throttled.periods;
        if periods.within(Time(at_ns), Time(at_ns + 1)).is_zero() {
            return None;
        }

        let total = duration(nanos(periods.within(Time::ZERO, Time(self.run.end_ns))));
        let detail = format!("brokers throttled {} for {total}", self.load.name.value);
        let key = if self.is_producer { "producer_byte_rate" } else { "consumer_byte_rate" };
        let quotas = self.run.plan.security.iter().flat_map(|security| &security.quotas);
        let configured_quotas = Vec::from_iter(quotas.flat_map(|(_, limits)| limits.keys()).map(|key| key.name()));
        let keys = [key, "request_percentage"].into_iter().filter(|key| configured_quotas.contains(key));
        Some(keys.fold(Mechanism::new(Kind::Quota, detail), Mechanism::with_setting))
    }

    /// Checks whether a fault affected the network link between a client and the partition's leader.
    pub fn check_link(&self, at_ns: u64) -> Option<Mechanism> {
        let leader = host_of(self.run.states.state_at(self.partition, at_ns)?.leader);
        let problem = self.hosts.iter().find_map(|host| self.run.link_problem(host, &leader, at_ns))?;
        if self.is_socket_buffer_full(at_ns) {
            let detail = format!("{problem}, and a connection carries only one buffer of data per round trip");
            let (of_client, of_broker) = if self.is_producer {
                ("send.buffer.bytes", "socket.receive.buffer.bytes")
            } else {
                ("receive.buffer.bytes", "socket.send.buffer.bytes")
            };
            return Some(Mechanism::new(Kind::SocketBuffer, detail).with_setting(of_client).with_setting(of_broker));
        }

        let detail = format!("{problem}; {leader} still led {}, so the client had no other broker", self.partition);
        if self.run.has_fault(&leader, FaultKind::ExpireCertificate, at_ns) {
            return Some(Mechanism::new(Kind::ClientLink, detail).with_setting("ssl.keystore.location"));
        }
        Some(
            Mechanism::new(Kind::ClientLink, detail)
                .with_setting(millis_setting("request.timeout.ms", self.config.request_timeout)),
        )
    }

    /// Whether a socket buffer of these clients was full for most of the time in which a link was slow.
    fn is_socket_buffer_full(&self, at_ns: u64) -> bool {
        let run = self.run;
        let fault = run.active_faults(at_ns).find(|span| span.is(FaultKind::SlowLink));
        let Some((fault, phase)) = fault.zip(run.phase_at(at_ns)) else { return false };

        let slow_ns = fault.end_ns.min(phase.end_ns) - fault.start_ns.max(phase.start_ns);
        let share = slow_ns as f64 / (phase.end_ns - phase.start_ns) as f64;
        run.result.measurements.usage.bottlenecks.iter().any(|bottleneck| {
            bottleneck.phase == phase.name
                && bottleneck.resource == Resource::SocketBuffer
                && self.hosts.contains(&bottleneck.host)
                && bottleneck.utilization_bp as f64 >= FULL_BUFFER_BP * share
        })
    }

    /// Checks whether the client was still waiting for a response from the previous leader. A broker that stops
    /// responding does not close its connections, so its clients wait for `request.timeout.ms`.
    fn check_former_leader(&self, at_ns: u64) -> Option<Mechanism> {
        let Self { run, partition, config, .. } = *self;
        let current = run.states.state_at(partition, at_ns)?.leader;
        let former = run
            .states
            .state_at(partition, at_ns.saturating_sub(nanos(config.request_timeout)).max(self.time.start))?
            .leader;
        let errors = &run.exchanges(self.load)?.errors;
        let has_timed_out = errors.iter().any(|it| it.trouble == Trouble::TimedOut && it.last_ns >= at_ns);
        if former == current || former.is_none() || !(has_timed_out || run.is_unresponsive(&host_of(former), at_ns)) {
            return None;
        }

        let detail = format!(
            "{} already led {partition}, but {} still waited for a response from {}",
            host_of(current),
            self.load.name.value,
            host_of(former)
        );
        Some(
            Mechanism::new(Kind::StaleLeader, detail)
                .with_setting(millis_setting("request.timeout.ms", config.request_timeout)),
        )
    }

    /// Checks whether the workload was retrying an error at `at_ns`. Of several errors, the most frequent is reported.
    fn check_errors(&self, at_ns: u64) -> Option<Mechanism> {
        let mut errors = Vec::new();
        for error in &self.run.exchanges(self.load)?.errors {
            // A client that is held up by an error gets it again after each backoff.
            let is_frequent = (error.last_ns - error.first_ns) / error.times.max(1)
                <= 2 * nanos(self.config.retry_backoff_max.max(self.config.reconnect_backoff_max));
            if let Trouble::Code(code) = error.trouble
                && !matches!(ErrorCode::from_code(code), ErrorCode::MemberIdRequired | ErrorCode::OffsetOutOfRange)
                && error.times >= MIN_RETRIES
                && is_frequent
                && (error.first_ns..error.last_ns).contains(&at_ns)
            {
                errors.push((error, ErrorCode::from_code(code)));
            }
        }

        let (error, code) = errors.into_iter().max_by_key(|(error, _)| error.times)?;
        let api = error.api.as_deref().unwrap_or("connections");
        let detail =
            format!("{api} of {} failed {} times with {}", self.load.name.value, count(error.times), code.name());
        let topic = &*self.partition.topic;
        Some(match code {
            ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => Mechanism::new(
                Kind::TooFewReplicas,
                detail,
            )
            .with_setting(self.run.topic_setting(topic, "min.insync.replicas", at_ns)),
            ErrorCode::UnknownTopicId | ErrorCode::UnknownTopicOrPartition => {
                Mechanism::new(Kind::MissingTopic, detail)
            }
            _ if self.is_producer && !code.is_retriable() => {
                explain_rejection(self.run, self.load, self.config, topic, code, at_ns)
            }
            _ => Mechanism::new(Kind::Retries, detail)
                .with_setting(millis_setting("retry.backoff.max.ms", self.config.retry_backoff_max)),
        })
    }

    /// Checks whether a resource was saturated, or loaded by extra traffic.
    fn check_resources(&self, at_ns: u64) -> Option<Mechanism> {
        let resources = Resources::of(self.run, self.load, &self.partition.topic, at_ns)?;
        resources.find_obstacle(self.is_unusual()).or_else(|| {
            let mut partitions = self.run.result.measurements.delivery.partitions.iter();
            let is_hot = partitions.any(|row| row.is_hot && row.partition == self.partition.to_string());
            resources.explain_saturation(&if is_hot {
                format!("; {} is a hot partition", self.partition)
            } else {
                String::new()
            })
        })
    }

    /// Whether the record's wait was far longer than those in the workload's best phase.
    fn is_unusual(&self) -> bool {
        let measurements = &self.run.result.measurements;
        let mut latencies = Vec::new();
        if self.is_producer {
            let rows = measurements.measured.phases.iter().filter(|row| row.load == self.load.name.value);
            latencies.extend(rows.map(|row| row.latency));
        } else {
            let readers = measurements.delivery.readers.iter().filter(|row| row.reader == self.load.reader());
            latencies.extend(readers.flat_map(ReaderRow::phase_rows).map(|row| row.e2e));
        }

        let usual = latencies.iter().filter(|latency| latency.samples > 0);
        let longest_usual_ns = usual.map(|it| slow_wait_ns(it.p50_us * 1_000).min(2 * it.p99_us * 1_000)).min();
        longest_usual_ns.is_none_or(|usual_ns| self.time.end.saturating_sub(self.time.start) > usual_ns)
    }
}

/// Names the settings by which a broker refuses the records of a workload with this error.
pub(super) fn explain_rejection(
    run: &Run<'_>,
    load: &Load,
    config: &ClientConfig,
    topic: &str,
    code: ErrorCode,
    at_ns: u64,
) -> Mechanism {
    let name = &load.name.value;
    let rejection = Mechanism::new(Kind::Rejection, format!("writes of {name} to {topic} failed with {}", code.name()));
    let of_topic = |key| run.topic_setting(topic, key, at_ns);
    match code {
        ErrorCode::MessageTooLarge => {
            rejection.with_setting(of_topic("max.message.bytes")).with_setting("message.max.bytes")
        }
        ErrorCode::RecordListTooLarge => rejection.with_setting(of_topic("segment.bytes")),
        ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => {
            rejection.with_setting(of_topic("min.insync.replicas"))
        }
        ErrorCode::InvalidTimestamp => {
            rejection.with_setting("message.timestamp.after.max.ms").with_setting("message.timestamp.before.max.ms")
        }
        ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced => rejection
            .with_setting("transactional.id")
            .with_setting(millis_setting("transaction.timeout.ms", config.transaction_timeout)),
        _ => match load.options.shape.number("retries") {
            Some(retries) => rejection.with_setting(format!("retries={retries}")),
            None => rejection,
        },
    }
}
