//! The timeouts of a scenario, and the bounds that follow from them.
//!
//! `timers = "fast"` scales Kafka's timeouts together and keeps their order. [`bound`] is the longest unavailability
//! that the configuration explains; the report shows it with its terms.

use std::time::Duration;

use client::{ClientConfig, GroupProtocol};
use runtime::Address;
use serde::Serialize;

use crate::derived::buffers;
use crate::derived::hardware::{machine_of, world_config};
use crate::derived::node;
use crate::fault::FaultKind;
use crate::fault::{Action, FaultLine, NetworkAction};
use crate::model::{Group, Load, Scenario, Timers, Work};
use crate::parse::property::is_throttled_rate;
pub use protocol::run_time::{SECOND, nanos};

pub use crate::derived::node::{FAST, properties};

/// The longest unavailability that the configuration explains, and its terms.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Bound {
    /// The sum of the terms.
    pub total_ns: u64,
    /// The name of each term, and its time in ns.
    pub terms: Vec<(String, u64)>,
}

impl Bound {
    /// Adds terms.
    #[must_use]
    pub fn and(mut self, more: impl IntoIterator<Item = (String, u64)>) -> Self {
        self.terms.extend(more);
        self.total_ns = self.terms.iter().map(|(_, nanos)| nanos).sum();
        self
    }
}

/// Timeouts of clients in ms.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClientTimers {
    /// For opening a connection.
    pub connect: u64,
    pub request: u64,
    /// Before the first retry.
    pub backoff: u64,
    /// The longest time before a retry.
    pub backoff_max: u64,
}

pub(crate) fn client_timers(timers: Timers) -> ClientTimers {
    match timers {
        Timers::Fast => ClientTimers { connect: 500, request: 1_000, backoff: 50, backoff_max: 500 },
        Timers::Kafka => ClientTimers { connect: 10_000, request: 30_000, backoff: 100, backoff_max: 1_000 },
    }
}

/// A number of the configuration; the highest one if the hosts differ.
pub fn number(scenario: &Scenario, name: &str) -> i64 {
    node::numbers(scenario, name).max().unwrap_or(0)
}

/// The longest `request.timeout.ms` of any client, in ns.
pub fn request_timeout(scenario: &Scenario) -> u64 {
    let of_loads = scenario.loads.iter().map(|load| load.options.shape.request_timeout);
    of_loads.fold(client_timers(scenario.cluster.timers).request * 1_000_000, u64::max)
}

/// How long a record may wait for room in its producer's buffer, in ns.
fn max_block(scenario: &Scenario) -> u64 {
    let usual = if scenario.cluster.conduct().is_kafka() { nanos(client::MAX_BLOCK) } else { 0 };
    let of_loads = scenario.loads.iter().filter_map(|load| load.options.shape.number("max.block.ms"));
    of_loads.fold(usual, |most, ms| most.max(ms.min(3_600_000) * 1_000_000))
}

/// How long a send may take for its outcome after everything has healed, in ns.
pub fn outcome_bound(scenario: &Scenario) -> u64 {
    let longest_wait = scenario
        .loads
        .iter()
        .map(|load| match &load.work {
            Work::Produce(produce) => produce.timeout,
            Work::Echo { timeout, .. } => *timeout,
            Work::Consume { .. } | Work::Fuzzer { .. } => 0,
        })
        .max()
        .unwrap_or(0);
    // A send whose delivery timeout is over still waits for the end of its request.
    max_block(scenario) + longest_wait + 2 * SECOND
}

/// How long after the end of its session a broker may be fenced, in ns: Kafka checks eight times in a session.
pub fn fencing_delay(scenario: &Scenario) -> u64 {
    if scenario.has_kafkas_timers() { ms(scenario, "broker.session.timeout.ms") / 8 } else { 0 }
}

/// The timeouts of a load's clients.
pub(crate) fn client_of(scenario: &Scenario, load: &Load) -> ClientConfig {
    let mut config = client_config(scenario.cluster.timers, "", Vec::new());
    load.options.shape.configure(&mut config);
    config
}

/// The longest value of a timeout among all clients, in ns.
fn longest(scenario: &Scenario, timeout: impl Fn(&ClientConfig) -> Duration) -> u64 {
    let usual = timeout(&client_config(scenario.cluster.timers, "", Vec::new()));
    nanos(scenario.loads.iter().map(|load| timeout(&client_of(scenario, load))).fold(usual, Duration::max))
}

/// The shortest session of the members of a group, in ns.
pub fn session_of(scenario: &Scenario, group: &Group) -> u64 {
    let loads = scenario.loads.iter().filter(|load| load.group().is_some_and(|it| it.name == group.name));
    let classic = loads.map(|load| nanos(client_of(scenario, load).session_timeout)).min();
    match classic {
        Some(session) if group.protocol == GroupProtocol::Classic => session,
        _ => group_session(scenario, group.protocol),
    }
}

/// How long a member of any group may be silent before it is removed, in ns.
pub(crate) fn group_session(scenario: &Scenario, protocol: GroupProtocol) -> u64 {
    match protocol {
        GroupProtocol::Classic => longest(scenario, |client| client.session_timeout),
        GroupProtocol::Consumer => ms(scenario, "group.consumer.session.timeout.ms"),
    }
}

/// How long a group may take after everything has healed: a member may wait for the response of a coordinator that is
/// gone, and then the session of a former member may have to end.
pub fn group_bound(scenario: &Scenario) -> u64 {
    let sessions = scenario.groups().map(|group| group_session(scenario, group.protocol));
    let adds_partitions =
        scenario.faults.iter().any(|line| line.action.kind() == FaultKind::AddPartitions && !line.is_generated());
    let to_see_partitions = if adds_partitions { longest(scenario, |client| client.metadata_max_age) } else { 0 };
    longest(scenario, |client| client.max_poll_interval)
        + 2 * request_timeout(scenario)
        + 2 * sessions.max().unwrap_or(0)
        + to_see_partitions
}

/// The longest time that a group may wait for its members in one state of a rebalance. Static members that are away may
/// hold it up twice.
pub fn rebalance(scenario: &Scenario) -> u64 {
    2 * longest(scenario, |client| client.max_poll_interval) + group_session(scenario, GroupProtocol::Classic)
}

/// How long transactions may stay open after the cluster has recovered: a producer may be in a call that it repeats,
/// and a new coordinator may count the timeout from its first check.
pub fn transaction_bound(scenario: &Scenario) -> Duration {
    let client = client_config(scenario.cluster.timers, "", Vec::new());
    let timeout = scenario
        .transacting()
        .map(|load| load.options.transaction_timeout)
        .fold(nanos(client.transaction_timeout), u64::max);
    client.default_api_timeout + until_aborted(scenario, timeout)
}

/// How long a transaction may stay open after its producer's last call.
pub fn transaction_expiry(scenario: &Scenario) -> Duration {
    let client = client_config(scenario.cluster.timers, "", Vec::new());
    let timeout = |given: u64| if given == 0 { nanos(client.transaction_timeout) } else { given };
    let longest = scenario.transacting().map(|load| timeout(load.options.transaction_timeout)).max().unwrap_or(0);
    expiry_after(scenario, Duration::from_nanos(longest))
}

/// The same for a transaction with this timeout.
pub fn expiry_after(scenario: &Scenario, timeout: Duration) -> Duration {
    Duration::from_nanos(request_timeout(scenario)) + until_aborted(scenario, nanos(timeout))
}

/// How long a coordinator takes at most to abort a transaction with this timeout.
fn until_aborted(scenario: &Scenario, timeout_ns: u64) -> Duration {
    let check = ms(scenario, "transaction.abort.timed.out.transaction.cleanup.interval.ms");
    Duration::from_nanos(timeout_ns.saturating_add(2 * check))
}

/// The timeouts of a client.
pub fn client_config(timers: Timers, name: &str, bootstrap: Vec<Address>) -> ClientConfig {
    match timers {
        Timers::Fast => ClientConfig::fast(name, bootstrap),
        Timers::Kafka => ClientConfig::new(name, bootstrap),
    }
}

/// A time of the configuration in ns. It is at most a year, so that sums of times do not overflow.
pub fn ms(scenario: &Scenario, name: &str) -> u64 {
    number(scenario, name).clamp(0, 365 * 24 * 3_600_000).unsigned_abs() * 1_000_000
}

/// How many rounds an election may take before it counts as a split vote.
pub const ROUNDS: u64 = 2;

/// The longest unavailability of a partition after the loss of its leader, with or without the loss of the
/// controller.
pub fn bound(scenario: &Scenario, controller_lost: bool) -> Bound {
    let mut terms: Vec<(String, u64)> = Vec::new();
    let mut term = |name: &str, nanos: u64| terms.push((name.to_owned(), nanos));
    let election = ms(scenario, "controller.quorum.election.timeout.ms");
    let fetch = ms(scenario, "controller.quorum.fetch.timeout.ms");
    if controller_lost {
        term("quorum fetch timeout", fetch);
        term("2 rounds of (2 election + fetch timeouts)", ROUNDS * (2 * election + fetch));
    }
    term("broker session", ms(scenario, "broker.session.timeout.ms"));
    if scenario.has_kafkas_timers() {
        term("check of sessions", fencing_delay(scenario));
        if controller_lost {
            term("split vote", 2 * election);
        }
    }
    term("append linger", ms(scenario, "controller.quorum.append.linger.ms"));
    // The metadata fetches of brokers wait at the controller. The response to the next one carries the high watermark.
    let latency = scenario.hardware.link.latency.unwrap_or(100_000) + scenario.hardware.link.jitter.unwrap_or(0);
    let latency = latency.max(scenario.hardware.costs.between_racks.longest_flight());
    term("metadata fetch", ms(scenario, "controller.quorum.retry.backoff.ms") + 4 * latency);
    term("client request timeout", request_timeout(scenario));
    let backoff = |it: &ClientConfig| {
        it.retry_backoff.max(it.retry_backoff_max).max(it.reconnect_backoff).max(it.reconnect_backoff_max)
    };
    term("client back-off", longest(scenario, backoff));
    term("replica fetch back-off", ms(scenario, "replica.fetch.backoff.ms"));
    Bound { total_ns: terms.iter().map(|(_, nanos)| nanos).sum(), terms }
}

/// The longest time until a record is acknowledged while enough replicas can be reached, in ns: a failover, or the
/// removal of a follower that keeps its session and does not fetch. A leader looks for those twice in
/// `replica.lag.time.max.ms`. If a link fails for good, a new leader may have to remove the follower behind it, so one
/// may follow the other.
pub fn service_bound(scenario: &Scenario) -> u64 {
    let without_session = bound(scenario, false).total_ns - ms(scenario, "broker.session.timeout.ms");
    let failover = bound(scenario, true).total_ns;
    let removal = ms(scenario, "replica.lag.time.max.ms") * 3 / 2;
    let stays = |fault: &FaultLine| {
        let fails = matches!(
            fault.action,
            Action::Network(NetworkAction::Cut(_) | NetworkAction::LostMessage { nth: None, .. })
        );
        fails && fault.lasts.is_none() && fault.within_budget
    };
    if scenario.faults.iter().any(stays) { failover + removal } else { failover.max(without_session + removal) }
}

/// The most that the loads may have written so far, for one replica of all partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Written {
    pub records: u64,
    /// The size of the batches.
    pub bytes: u64,
    pub within_ns: u64,
}

/// How long the cluster may take to recover after everything is healed. This covers an election; a new session of
/// every broker, since a new incarnation is refused until the old session ends; the recovery of logs; and followers
/// that catch up, one of which may have an empty disk.
pub fn progress_bound(scenario: &Scenario, written: Written) -> Bound {
    let more = [
        ("old session of a new incarnation", ms(scenario, "broker.session.timeout.ms")),
        ("replica lag", ms(scenario, "replica.lag.time.max.ms")),
        ("replica request timeout", ms(scenario, "replica.socket.timeout.ms")),
        ("connection set-up", longest(scenario, |client| client.connection_setup_timeout)),
    ];
    let more = more.map(|(name, nanos)| (name.to_owned(), nanos));
    bound(scenario, true)
        .and(more)
        .and(recovery(scenario, written))
        .and(copy(scenario, written))
        .and(costs(scenario, written))
}

/// What the slowest machine takes to copy everything, if all replicas share it.
fn costs(scenario: &Scenario, written: Written) -> Option<(String, u64)> {
    let Written { records, bytes, .. } = written;
    let at = |per_second: u64| bytes as f64 * 1e9 / per_second as f64;
    let of_host = |host: &String| {
        let machine = machine_of(scenario, host);
        let prices = machine.cpu.iter().flat_map(|cpu| cpu.prices);
        let cpu: f64 =
            prices.map(|it| it.per_record as f64 * records as f64 + it.per_kib as f64 * bytes as f64 / 1024.0).sum();
        let drive = machine.drive.map_or(0.0, |drive| {
            let syncs = 4 * segments(scenario, written) + records / size(scenario, "log.flush.interval.messages");
            at(drive.read_bytes_per_second)
                + at(drive.write_bytes_per_second)
                + syncs as f64 * (drive.sync.at(900_000) as f64 + 1e9 / drive.iops as f64)
        });
        (cpu + drive + machine.card.map_or(0.0, at)) as u64
    };
    let replicas = scenario.topics.iter().map(|topic| topic.replicas.value).max()?;
    let nanos = scenario.cluster.broker_hosts().iter().map(of_host).max()?.saturating_mul(replicas.into());
    (nanos > 0).then(|| ("CPU, disk and NIC for it".to_owned(), nanos))
}

/// The most segments. A segment has at least one batch, and two consecutive ones together hold more than
/// `log.segment.bytes`.
fn segments(scenario: &Scenario, written: Written) -> u64 {
    let Written { records, bytes, .. } = written;
    partitions(scenario, written) + records.min((2 * bytes).div_ceil(size(scenario, "log.segment.bytes")))
}

/// After an unclean stop, everything above the checkpointed recovery point is fsynced again: the file and the index of
/// one segment after the other. That is what was written between two checkpoints, at four times the mean rate.
fn recovery(scenario: &Scenario, written: Written) -> Option<(String, u64)> {
    let interval = ms(scenario, "log.flush.offset.checkpoint.interval.ms").saturating_mul(4);
    let part = |whole: u64| {
        let part =
            u128::from(whole) * u128::from(interval.min(written.within_ns)) / u128::from(written.within_ns.max(1));
        u64::try_from(part).expect("a part of it")
    };
    let share = Written { records: part(written.records), bytes: part(written.bytes), ..written };
    let disk = world_config(scenario).disk;
    let segments = segments(scenario, share);
    let each = 2 * nanos(disk.sync) + 4 * nanos(disk.read + disk.write);
    (written.records > 0).then(|| (format!("recovery of {segments} segments"), segments * each))
}

/// A fetch returns `replica.fetch.max.bytes` or one batch, so two consecutive ones together return more than that.
/// The follower flushes as often as `log.flush.interval.messages` says. When it rolls a segment, it fsyncs the file
/// with its index, and then their names.
fn copy(scenario: &Scenario, written: Written) -> Vec<(String, u64)> {
    let Written { records, bytes, .. } = written;
    if records == 0 {
        return Vec::new();
    }
    let config = world_config(scenario);
    let fetches =
        partitions(scenario, written) + records.min((2 * bytes).div_ceil(size(scenario, "replica.fetch.max.bytes")));
    let flight = nanos(config.link.latency + config.link.jitter);
    let round_trip = 2 * flight.max(scenario.hardware.costs.between_racks.longest_flight());
    let fetch = round_trip + nanos(config.disk.read + config.disk.write);
    // A response that is larger than the socket buffers takes further round trips.
    let real_bytes = bytes.saturating_mul(scenario.scale.applied().map_or(1, |factors| factors.bytes));
    let windows = buffers::window_of_followers(scenario).map_or(0, |window| real_bytes / window);
    let flushes = records / size(scenario, "log.flush.interval.messages");
    let segments = segments(scenario, written);
    vec![
        (format!("copy in {fetches} fetches"), fetches * fetch + windows * round_trip),
        (format!("{flushes} flushes in it"), flushes * nanos(config.disk.sync)),
        (format!("{segments} rolls in it"), segments * 2 * nanos(config.disk.sync)),
    ]
}

/// The most partitions with records. An empty log is opened, but nothing of it is fsynced or copied.
fn partitions(scenario: &Scenario, written: Written) -> u64 {
    scenario.topics.iter().map(|topic| u64::from(topic.partitions)).sum::<u64>().min(written.records)
}

/// A size or a count to divide by: the lowest one of the hosts, and at least 1.
fn size(scenario: &Scenario, name: &str) -> u64 {
    node::numbers(scenario, name).min().unwrap_or(1).max(1).unsigned_abs()
}

/// From these numbers on, an idle cluster is expensive to simulate.
pub const MANY_REPLICAS: u64 = 500;
const MANY_CLIENTS: u64 = 100;

/// A run holds much data if recovering and copying it may take longer than this, in ns.
const LONG_COPY: u64 = 60 * SECOND;

/// The replicas of all partitions of the scenario's topics.
pub fn replicas(scenario: &Scenario) -> u64 {
    scenario.topics.iter().map(|topic| u64::from(topic.partitions) * u64::from(topic.replicas.value)).sum()
}

/// Whether a run is too large to idle until its recovery limit, which is `bound_ns`.
pub fn is_large(scenario: &Scenario, bound_ns: u64) -> bool {
    let clients: u64 = scenario.loads.iter().map(|load| u64::from(load.clients)).sum();
    !scenario.scale.is_full()
        || replicas(scenario) >= MANY_REPLICAS
        || clients >= MANY_CLIENTS
        || bound_ns > progress_bound(scenario, Written::default()).total_ns + LONG_COPY
}

/// Whether a replication throttle may make followers pause between their fetches.
pub fn throttles_replication(scenario: &Scenario) -> bool {
    let is_throttle = |name: &String| name == config::Config::THROTTLED_RATE || is_throttled_rate(name);
    let cluster = &scenario.cluster;
    let mut of_faults = scenario.faults.iter().map(|fault| &fault.action);
    cluster.host_config.values().chain([&cluster.config]).any(|config| config.keys().any(is_throttle))
        || of_faults.any(|action| matches!(action, Action::BrokerConfig(it) if it.config.keys().any(is_throttle)))
}

#[cfg(test)]
mod tests {
    use config::Numbers;

    use super::*;

    #[test]
    fn fast_timeouts_are_shorter_than_kafkas() {
        let default = Numbers::default();
        for (name, ms) in FAST {
            let kafka = default.get(name).unwrap_or_else(|| panic!("no property {name}"));
            assert!(*ms < kafka, "{name}: {ms} is not below {kafka}");
        }
    }

    #[test]
    fn the_fast_timeouts_keep_kafkas_order() {
        let fast = |name: &str| FAST.iter().find(|(known, _)| *known == name).map(|(_, ms)| *ms).unwrap();
        assert!(fast("broker.heartbeat.interval.ms") * 4 <= fast("broker.session.timeout.ms"));
        assert!(fast("replica.fetch.wait.max.ms") < fast("replica.lag.time.max.ms"));
        assert!(fast("controller.quorum.election.timeout.ms") < fast("controller.quorum.fetch.timeout.ms"));
    }

    fn scenario(config: &str) -> Scenario {
        let text = format!(
            r#"schema = 1
name  = "bound"
about = "How long it may take."

[cluster]
brokers = 3
timers  = "fast"
config  = {{ "log.flush.interval.messages" = 1000000{config} }}

[hardware]
link = {{ latency = "1ms", jitter = "0us" }}
disk = {{ fsync = "10ms" }}

[topics.orders]
replicas = 3

[load.writers]
produce = "orders"
rate    = "10/s"

[timeline]
phases = [{{ name = "steady", for = "1s" }}]

[expect]
safety = "all"
"#
        );
        crate::good(&text)
    }

    const WRITTEN: Written = Written { records: 600, bytes: 120_000, within_ns: 60_000_000_000 };

    /// The count in a term's name, and its time in ns.
    fn term(config: &str, written: Written, word: &str) -> (u64, u64) {
        let bound = progress_bound(&scenario(config), written);
        let (name, nanos) = bound.terms.iter().find(|(name, _)| name.contains(word)).expect("a term of that name");
        let count = name.split(' ').find_map(|word| word.parse().ok()).expect("a term that counts");
        (count, *nanos)
    }

    #[test]
    fn the_bound_counts_fetches_and_rolls_by_size() {
        let (few, _) = term("", WRITTEN, "fetches");
        assert_eq!(few, 2, "one brings all there is, and one of the partition comes back empty");
        let (some, nanos) = term(r#", "replica.fetch.max.bytes" = 1000"#, WRITTEN, "fetches");
        assert_eq!(some, 241);
        assert!(nanos >= some * 2_000_000, "each takes a round trip: {nanos}");
        assert_eq!(term(r#", "replica.fetch.max.bytes" = 1"#, WRITTEN, "fetches").0, 601);
        assert_eq!(term(r#", "log.segment.bytes" = 2000"#, WRITTEN, "rolls"), (121, 121 * 20_000_000));
    }

    #[test]
    fn empty_partitions_do_not_raise_the_bound() {
        let mut wide = scenario("");
        wide.topics[0].partitions = 10_000;
        let one = Written { records: 1, bytes: 100, within_ns: 1 };
        assert_eq!(progress_bound(&wide, one), progress_bound(&scenario(""), one));
    }

    #[test]
    fn the_bound_counts_flushes() {
        assert_eq!(term("", WRITTEN, "flushes").1, 0);
        let mut slow = scenario("");
        slow.cluster.config.insert("log.flush.interval.messages".to_owned(), "1".to_owned());
        let bound = progress_bound(&slow, WRITTEN);
        assert!(bound.terms.contains(&("600 flushes in it".to_owned(), 6_000_000_000)), "{bound:?}");
    }

    #[test]
    fn the_bound_counts_recovery_since_the_last_checkpoint() {
        let small = r#", "log.segment.bytes" = 2000, "log.flush.offset.checkpoint.interval.ms" = "#;
        let (all, _) = term(&format!("{small}60000"), WRITTEN, "recovery");
        let (part, _) = term(&format!("{small}1500"), WRITTEN, "recovery");
        assert_eq!((all, part), (121, 13), "a tenth of it, and one segment of each partition");
    }

    #[test]
    fn without_records_the_bound_has_no_copy() {
        let bound = progress_bound(&scenario(""), Written::default());
        assert!(!bound.terms.iter().any(|(name, _)| name.contains("copy") || name.contains("recovery")), "{bound:?}");
    }
}
