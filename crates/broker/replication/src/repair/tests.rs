//! Drives a repair through random facts and outcomes.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use protocol::Offset;

use super::*;

const OWN: NodeId = NodeId(1);
const TIMEOUT: Duration = Duration::from_secs(2);

/// The facts at one moment, and how an attempt ends if one is running then.
#[derive(Clone, Debug)]
struct Moment {
    elapsed: Duration,
    role: Role,
    partition_epoch: i32,
    isr: Vec<NodeId>,
    peers: Vec<NodeId>,
    has_corrupt_segments: bool,
    must_reopen: bool,
    is_being_cleaned: bool,
    can_close: bool,
    is_broker_stopping: bool,
    outcome: Option<AttemptOutcome>,
}

fn moments() -> impl Strategy<Value = Vec<Moment>> {
    let nodes = |ids: &[i32]| subsequence(ids.iter().copied().map(NodeId).collect::<Vec<_>>(), 0..=ids.len());
    let partition =
        (select(vec![Role::Leader, Role::Follower, Role::Offline]), 0..2, nodes(&[1, 2, 3]), nodes(&[2, 3]));
    let log = (prop::bool::weighted(0.8), prop::bool::weighted(0.8), prop::bool::weighted(0.2), any::<bool>());
    let outcome =
        prop::option::of(select(vec![AttemptOutcome::LogNotReady, AttemptOutcome::Failed, AttemptOutcome::Repaired]));

    let moment = (0..500_u64, partition, log, prop::bool::weighted(0.1), outcome).prop_map(
        |(millis, (role, partition_epoch, isr, peers), log, is_broker_stopping, outcome)| Moment {
            elapsed: Duration::from_millis(millis),
            role,
            partition_epoch,
            isr,
            peers,
            has_corrupt_segments: log.0,
            must_reopen: log.1,
            is_being_cleaned: log.2,
            can_close: log.3,
            is_broker_stopping,
            outcome,
        },
    );
    vec(moment, 0..60)
}

impl Moment {
    fn decide(&self, repair: &mut Repair, now: Monotonic, is_closed: bool) -> Vec<RepairAction> {
        let view = View {
            role: self.role,
            serving: true,
            leader: OWN,
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(self.partition_epoch),
            log_start_offset: Offset::ZERO,
            log_end_offset: Offset::ZERO,
            next_offset: Offset::ZERO,
            high_watermark: Offset::ZERO,
            last_stable_offset: Offset::ZERO,
            epoch_start: Offset::ZERO,
            isr: self.isr.clone().into(),
            maximal_isr: self.isr.clone().into(),
            min_isr: 1,
            fetch: None,
        };
        let facts = RepairFacts {
            node: OWN,
            view: &view,
            peers: &self.peers,
            has_corrupt_segments: self.has_corrupt_segments,
            must_reopen: self.must_reopen,
            is_being_cleaned: self.is_being_cleaned,
            can_close: self.can_close,
            is_closed,
            is_broker_stopping: self.is_broker_stopping,
        };

        let mut actions = Vec::from_iter(repair.decide(now, &facts));
        if actions == [RepairAction::DeclareOverdue] {
            actions.extend(repair.decide(now, &facts));
        }
        actions
    }

    fn allows_attempt(&self) -> bool {
        let is_hindered = self.is_being_cleaned || self.is_broker_stopping || self.role == Role::Offline;
        self.has_corrupt_segments && !self.peers.is_empty() && !is_hindered
    }
}

proptest! {
    #[test]
    fn each_action_is_safe_and_no_attempt_is_late(moments in moments()) {
        let began = Monotonic(0);
        let mut now = began;
        let mut repair = Repair::new(now, TIMEOUT);
        let (mut is_attempting, mut is_closed, mut overdue_count, mut idle_since) = (false, false, 0, now);

        for moment in moments {
            now = now + moment.elapsed;
            if let Some(outcome) = moment.outcome.filter(|_| is_attempting) {
                repair.end_attempt(now, outcome);
                (is_attempting, idle_since) = (false, now);
            }

            for action in moment.decide(&mut repair, now, is_closed) {
                prop_assert!(!is_attempting || action == RepairAction::DeclareOverdue, "{action:?} during an attempt");
                match action {
                    RepairAction::DeclareOverdue => overdue_count += 1,
                    RepairAction::Attempt { peers, .. } => {
                        prop_assert!(moment.allows_attempt() && !is_closed);
                        prop_assert_eq!(peers.len(), moment.peers.len());
                        prop_assert!(peers.is_sorted_by_key(|peer| !peer.is_in_sync));
                        for peer in peers {
                            prop_assert_eq!(peer.is_in_sync, moment.isr.contains(&OWN) && moment.isr.contains(&peer.node));
                        }
                        is_attempting = true;
                    }
                    RepairAction::Close => {
                        prop_assert!(moment.role == Role::Follower && moment.can_close && !moment.has_corrupt_segments);
                        is_closed = true;
                    }
                    RepairAction::Reopen => {
                        prop_assert!(is_closed);
                        return Ok(());
                    }
                    RepairAction::Finish => {
                        prop_assert!(!moment.has_corrupt_segments && !moment.must_reopen && !is_closed);
                        return Ok(());
                    }
                }
            }

            prop_assert_eq!(overdue_count, u32::from(now >= began + TIMEOUT));
            prop_assert!(repair.deadline().is_none_or(|at| at > now), "a past deadline keeps the driver busy");
            if !moment.has_corrupt_segments {
                idle_since = idle_since.max(now + FIRST_PAUSE);
            }
            if moment.allows_attempt() && !is_attempting && !is_closed {
                prop_assert!(repair.deadline().is_some() && now < idle_since + TIMEOUT, "no attempt will follow");
            }
        }
    }
}
