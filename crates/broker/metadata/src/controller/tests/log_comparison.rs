//! Elections after all replicas of a partition have failed.

use super::*;

/// A log that ends at `end`, with the first offset of each leader epoch.
type Log = (i64, &'static [(i32, i64)]);

const WHOLE: Log = (100, &[(0, 0)]);
const SHORT: Log = (40, &[(0, 0)]);

/// A partition on the brokers 1 to 3, whose sessions have all expired. Kafka would elect broker 3.
struct Blackout {
    cluster: Cluster,
    id: TopicIdPartition,
    /// The brokers that have returned, with what they report.
    running: SortedMap<i32, LogReports>,
    /// What the brokers that return next have in their checkpoints.
    high_watermark: Offset,
}

impl Blackout {
    fn new(elr_version: i16) -> Self {
        Self::with_min_isr(elr_version, 1)
    }

    fn with_min_isr(elr_version: i16, min_isr: i64) -> Self {
        let bootstrap = bootstrap::records(elr_version, min_isr);
        let mut cluster = Cluster::with_brokers(Config { bootstrap, ..config() }, 3);
        let id = cluster.topic_on("orders", &[1, 2, 3]);
        cluster.advance(SESSION);
        cluster.tick();
        Self { cluster, id, running: SortedMap::new(), high_watermark: Offset::ZERO }
    }

    /// Starts a broker again, and returns the leader.
    fn restart(&mut self, broker: i32, is_clean: bool, (end, epochs): Log, is_in_doubt: bool) -> i32 {
        let previous_broker_epoch = if is_clean { self.cluster.broker_epoch(broker) } else { -1 };
        self.cluster.register(BrokerRegistrationRequest { previous_broker_epoch, ..Cluster::registration(broker, 99) });

        let leaderless_in = self.cluster.partition(self.id).leader_epoch;
        let epochs = epochs.iter().map(|(epoch, start)| (LeaderEpoch(*epoch), Offset(*start))).collect();
        let report =
            LogReport { is_in_doubt, leaderless_in, end: Offset(end), high_watermark: self.high_watermark, epochs };
        self.running.entry(broker).or_default().set(self.id, Some(report));
        self.wait(Duration::ZERO)
    }

    fn restart_after_crash(&mut self, broker: i32, log: Log) -> i32 {
        self.restart(broker, false, log, true)
    }

    /// Lets time pass, after which the running brokers send heartbeats. Returns the leader.
    fn wait(&mut self, duration: Duration) -> i32 {
        self.cluster.advance(duration);
        for (broker, reports) in &self.running {
            self.cluster.beat_with(*broker, |request| request.unknown_tagged_fields.extend(reports.field()));
        }
        if self.cluster.controller.deadline().is_some_and(|deadline| deadline <= self.cluster.now) {
            self.cluster.tick();
        }
        self.cluster.state(self.id).0
    }
}

#[test]
fn the_most_recent_log_that_continues_the_candidates_is_elected() {
    const LATER: Log = (90, &[(0, 0), (1, 80)]);
    const DIVERGED: Log = (120, &[(0, 0), (1, 30)]);
    const EXPIRED: Log = (100, &[(0, 60)]);
    for elr_version in [0, 1] {
        for (logs, expected) in [
            ([WHOLE, WHOLE, WHOLE], 3),
            ([SHORT, SHORT, WHOLE], 3),
            ([WHOLE, WHOLE, SHORT], 1),
            ([SHORT, WHOLE, (0, &[])], 2),
            ([WHOLE, LATER, SHORT], 2),
            ([DIVERGED, WHOLE, SHORT], 2),
            ([DIVERGED, SHORT, WHOLE], 3),
            ([SHORT, EXPIRED, SHORT], 2),
        ] {
            for order in [[1, 2, 3], [3, 2, 1], [2, 3, 1]] {
                let mut blackout = Blackout::new(elr_version);
                let leaders = order.map(|broker| blackout.restart_after_crash(broker, logs[broker as usize - 1]));
                assert_eq!(leaders, [-1, -1, expected], "{logs:?} in the order {order:?}, ELR version {elr_version}");
                assert_eq!(blackout.cluster.state(blackout.id).1, [expected]);
            }
        }
    }
}

#[test]
fn a_log_that_differs_from_the_candidates_is_elected_only_if_its_later_records_are_committed() {
    const DIVERGED: Log = (35, &[(0, 0), (1, 30)]);
    for (high_watermark, of_candidate, expected) in [(30, 30, 3), (31, 30, 1), (31, 31, 3)] {
        let mut blackout = Blackout { high_watermark: Offset(high_watermark), ..Blackout::new(1) };
        blackout.restart_after_crash(1, DIVERGED);
        blackout.restart_after_crash(2, DIVERGED);
        blackout.high_watermark = Offset(of_candidate);
        assert_eq!(blackout.restart_after_crash(3, SHORT), expected);
    }
}

#[test]
fn the_wait_for_a_replica_begins_with_the_candidates_return_and_ends_after_a_session() {
    let mut blackout = Blackout::new(1);
    blackout.restart_after_crash(2, WHOLE);
    assert_eq!(blackout.wait(3 * SESSION), -1, "Kafka waits for the candidate too");

    blackout.restart_after_crash(3, SHORT);
    assert_eq!(blackout.wait(SESSION - Duration::from_millis(1)), -1);
    assert_eq!(blackout.wait(Duration::from_millis(1)), 2);
}

#[test]
fn the_log_of_a_late_eligible_replica_is_compared_although_it_has_crashed() {
    let mut blackout = Blackout::with_min_isr(1, 2);
    blackout.restart_after_crash(1, SHORT);
    blackout.restart_after_crash(3, SHORT);
    assert_eq!(blackout.wait(3 * SESSION), -1, "broker 2 is eligible, so Kafka waits for it too");

    assert_eq!(blackout.restart_after_crash(2, WHOLE), 2);
}

#[test]
fn a_new_controller_goes_on_waiting() {
    let mut blackout = Blackout::new(1);
    blackout.restart_after_crash(3, SHORT);
    blackout.cluster.lose(0);
    blackout.cluster.elect();

    // Broker 1 is unfenced before the candidate has reported to this controller.
    assert_eq!(blackout.restart_after_crash(1, SHORT), -1);
    assert_eq!(blackout.restart_after_crash(2, WHOLE), 2);
}

#[test]
fn after_a_clean_shutdown_only_a_log_in_doubt_waits() {
    for elr_version in [0, 1] {
        assert_eq!(Blackout::new(elr_version).restart(3, true, WHOLE, false), 3);

        let mut blackout = Blackout::new(elr_version);
        assert_eq!(blackout.restart(3, true, SHORT, true), -1);
        assert_eq!(blackout.restart(2, true, WHOLE, false), -1);
        assert_eq!(blackout.restart(1, true, SHORT, false), 2);
    }
}

#[test]
fn a_broker_that_reports_nothing_is_elected_as_in_kafka() {
    let mut blackout = Blackout::new(1);
    blackout.cluster.start(3);
    assert_eq!(blackout.cluster.state(blackout.id).0, 3);
}

#[test]
fn an_incomplete_report_is_ignored() {
    let id = TopicIdPartition { topic_id: Uuid::from_halves(1, 2), partition: 3 };
    let mut reports = LogReports::default();
    reports.set(id, Some(LogReport { epochs: vec![(LeaderEpoch(4), Offset(5))], ..LogReport::IN_DOUBT }));
    let whole = reports.field().expect("there is a report");

    for length in 0..=whole.data.len() {
        let mut request = BrokerHeartbeatRequest::default();
        let data = whole.data.slice(..length);
        request.unknown_tagged_fields.push(protocol::codec::RawTaggedField { data, ..whole });
        let expected = if length == whole.data.len() { reports.clone() } else { LogReports::default() };
        assert_eq!(LogReports::of(&request), expected);
    }
}
