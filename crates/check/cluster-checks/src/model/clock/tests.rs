//! Tests the exact deadline after each kind of suspension and restart. All times are in ms.
//!
//! Every wait begins at 1,000, and the slack is 50. An undisturbed wait of 500 therefore has the deadline 1,550.

use protocol::run_time::MILLISECOND;
use protocol::{LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp};
use runtime::DiskFaultKind;

use super::*;
use crate::tests::role_event;

const fn at(ms: u64) -> Time {
    Time(ms * MILLISECOND)
}

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn partition(number: i32) -> TopicPartition {
    TopicPartition::new("orders", number)
}

/// Feeds the events and facts of the host `b1` to the clocks.
#[derive(Default)]
struct Host(AdjustedClocks);

impl Host {
    fn fact(mut self, now: u64, what: Fact) -> Self {
        self.0.observe_fact(&StampedFact::new(0, at(now).0, "b1".into(), NodeId(1), what));
        self
    }

    fn event(mut self, now: u64, what: Observation) -> Self {
        self.0.observe(&Stamped { id: 0, at_ns: at(now).0, host: "b1".into(), node: NodeId(1), cause: 0, what });
        self
    }

    fn hindered(self, by: Hindrance, from: u64, until: u64) -> Self {
        self.fact(from, Fact::Hindered { by, begins: true }).fact(until, Fact::Hindered { by, begins: false })
    }

    fn disk_works(self, from: u64, until: u64) -> Self {
        self.fact(from, Fact::Busy { from: at(from), until: at(until), is_disk: true })
    }

    fn disk_fails(self, now: u64) -> Self {
        self.event(now, Observation::DiskFault { fault: DiskFaultKind::WriteError, path: String::new(), error: true })
    }

    /// The deadline of a wait for `orders/0` that begins at 1,000 and may take `bound`.
    fn deadline(&self, bound: u64) -> Deadline {
        let clock = self.0.for_host("b1");
        clock.deadline(at(1_000), ms(bound), clock.last_restart_of(&partition(0)))
    }
}

#[test]
fn an_undisturbed_wait_ends_after_its_bound_plus_one_slack() {
    for bound in [0, 20, 50, 500] {
        assert_eq!(Host::default().deadline(bound).at, at(1_050 + bound));
    }
}

#[test]
fn a_pause_or_disk_stall_extends_the_deadline_by_its_overlap_with_the_wait() {
    for by in [Hindrance::Standstill, Hindrance::DiskStall] {
        let ends_at = |from, until| Host::default().hindered(by, from, until).deadline(500).at;
        assert_eq!(ends_at(1_200, 3_200), at(3_550));
        assert_eq!(ends_at(900, 1_010), at(1_560));
        assert_eq!(ends_at(1_549, 3_000), at(3_001));
        assert_eq!(ends_at(100, 1_000), at(1_550), "the fault ended before the wait began");
        assert_eq!(ends_at(1_550, 3_000), at(1_550), "the fault began after the deadline");

        // A fault that has not ended yet postpones the deadline indefinitely, if it began before the deadline.
        let open = |from| Host::default().fact(from, Fact::Hindered { by, begins: true }).deadline(500).at;
        assert_eq!([1_010, 1_549, 1_550].map(open), [Time::NEVER, Time::NEVER, at(1_550)]);
    }
}

#[test]
fn busy_time_extends_the_deadline_by_its_length_and_overlaps_count_once() {
    assert_eq!(Host::default().disk_works(1_010, 1_021).deadline(0).at, at(1_061));
    assert_eq!(Host::default().disk_works(1_010, 1_021).disk_works(1_015, 1_026).deadline(0).at, at(1_066));
    assert_eq!(Host::default().disk_works(1_400, 1_411).deadline(0).at, at(1_050));
    // Unlike disk work, a wait for a CPU core is reported only when it ends.
    let waited = Fact::Busy { from: at(1_005), until: at(1_030), is_disk: false };
    assert_eq!(Host::default().disk_works(1_010, 1_021).fact(1_030, waited).deadline(0).at, at(1_075));
}

#[test]
fn only_disk_work_of_at_least_the_slack_extends_a_running_timer() {
    assert_eq!(Host::default().disk_works(1_200, 1_249).deadline(500).at, at(1_550));
    assert_eq!(Host::default().disk_works(1_200, 1_250).deadline(500).at, at(1_600));
    // Short work does count while the host sets the timer, and while it acts on the timer.
    assert_eq!(Host::default().disk_works(1_010, 1_021).disk_works(1_540, 1_551).deadline(500).at, at(1_572));
}

#[test]
fn a_slow_clock_stretches_the_timer_but_not_the_slack_and_a_fast_clock_may_end_a_timer_early() {
    let slow = Host::default().fact(500, Fact::TimersSet { drift_ppm: -500_000 });
    assert_eq!([0, 20, 500].map(|bound| slow.deadline(bound).at), [at(1_050), at(1_090), at(2_050)]);
    assert_eq!(slow.fact(1_400, Fact::TimersSet { drift_ppm: 0 }).deadline(500).at, at(1_750));

    let fast = Host::default().fact(500, Fact::TimersSet { drift_ppm: 1_000_000 });
    assert_eq!(fast.deadline(500).at, at(1_550));
    assert_eq!(
        [1_249, 1_250].map(|now| fast.0.for_host("b1").may_have_elapsed(at(1_000), ms(500), at(now))),
        [false, true]
    );
}

#[test]
fn a_wait_restarts_one_second_after_a_disk_error() {
    assert_eq!(Host::default().disk_fails(1_200).deadline(500).at, at(2_750));
    assert_eq!(Host::default().disk_fails(1).deadline(0).at, at(1_051));
    assert_eq!(Host::default().disk_fails(0).deadline(0).at, at(1_050));
    assert_eq!(Host::default().hindered(Hindrance::FullDisk, 1_000, 5_000).deadline(0).at, at(6_050));
    let full = Host::default().fact(1_010, Fact::Hindered { by: Hindrance::FullDisk, begins: true });
    assert_eq!(full.deadline(500).at, Time::NEVER);
    // The process may learn of the error only after a pause that begins within that second.
    let paused = |from| Host::default().disk_fails(1_000).hindered(Hindrance::Standstill, from, 5_000).deadline(0).at;
    assert_eq!([1_999, 2_000].map(paused), [at(6_050), at(5_050)]);
}

#[test]
fn a_wait_restarts_at_a_process_start_and_at_a_role_change_or_rejected_write_of_its_own_partition() {
    assert_eq!(Host::default().event(1_300, Observation::ProcessStarted).deadline(500).at, at(1_850));

    // Only the first role and becoming the leader restart the wait. The wait is for partition 0.
    let role = |number, role| role_event(partition(number), role, LeaderEpoch(1), Offset::ZERO);
    let opened = |now| Host::default().event(now, role(0, ReplicaRole::Follower));
    assert_eq!(opened(1_300).deadline(500).at, at(1_850));
    let after_role = |number, kind| opened(0).event(1_300, role(number, kind)).deadline(500).at;
    assert_eq!([0, 1].map(|number| after_role(number, ReplicaRole::Leader)), [at(1_850), at(1_550)]);
    assert_eq!(after_role(0, ReplicaRole::Follower), at(1_550));

    // After a rejected write, the wait restarts one second later.
    let refusal = |number| Fact::Coordinator {
        partition: partition(number),
        now: Now { mono: Monotonic::default(), wall: Timestamp(0) },
        step: CoordinatorStep::Refused(Offset::ZERO),
    };
    let after_refusal = |number| Host::default().fact(1_300, refusal(number)).deadline(500).at;
    assert_eq!([0, 1].map(after_refusal), [at(2_850), at(1_550)]);
}

#[test]
fn the_earliest_decision_time_moves_back_by_the_disk_work_before_the_report() {
    let host = Host::default().disk_works(800, 900).disk_works(960, 990).disk_works(995, 1_020);
    assert_eq!(host.0.for_host("b1").earliest_decision(at(1_000), SLACK), at(915));
    assert_eq!(host.0.for_host("b2").earliest_decision(at(1_000), SLACK), at(950));
}

#[test]
fn a_deadline_describes_its_restart_and_suspensions() {
    assert_eq!(Host::default().deadline(0).to_string(), "was never suspended, and expired at 1.050s");
    let host = Host::default().disk_fails(100).disk_works(1_110, 1_121).hindered(Hindrance::Standstill, 1_130, 1_330);
    assert_eq!(
        host.deadline(0).to_string(),
        "restarted at 1.100s after a disk error, then was suspended for 0.211s because of a process pause and \
         disk I/O, and expired at 1.361s"
    );
}

#[test]
fn dropped_suspensions_extend_an_old_wait_by_a_fixed_time() {
    let mut host = Host::default().hindered(Hindrance::Standstill, 5_000, 7_000);
    for number in 0..3 * suspensions::MAX_SUSPENSIONS as u64 {
        host = host.disk_works(7_000 + 20 * number, 7_011 + 20 * number);
    }
    assert_eq!(host.0.for_host("b1").all_suspensions.len(), suspensions::MAX_SUSPENSIONS);
    assert_eq!(host.deadline(10_000).at, at(15_050), "the dropped suspensions add four seconds");
}
