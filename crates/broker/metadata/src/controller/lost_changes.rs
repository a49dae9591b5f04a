//! Continues a cluster whose latest metadata changes are lost, as after restoring its only controller from a backup.
//!
//! The partitions' logs still have the producer ids and leader epochs that those changes assigned. If a new producer
//! got such an id, leaders would drop its records as duplicates. A leader with a lower epoch than its log would make
//! the log look corrupt. So the controller skips more ids and epochs than the lost changes can have used.
//!
//! The ISRs may be outdated too, so each partition loses its leader until the logs of its replicas are compared.

use protocol::messages::producer_ids_record::ProducerIdsRecord;
use protocol::{LeaderEpoch, NodeId, PartitionEpoch};

use super::Work;
use super::log_comparison::ComparedLogs;
use crate::partition::PartitionRegistration;

/// 2026-01-01, from which the clock is counted. Epochs that follow it last until 2060.
const CLOCK_ORIGIN_MS: i64 = 1_767_225_600_000;
const PRODUCER_IDS_PER_SECOND: i64 = 1_000_000;
const EPOCHS_PER_SECOND: i64 = 2;
/// If a counter is ahead of the clock, it skips what it would get in this time.
const FALLBACK_SECONDS: i64 = 500_000;

impl Work<'_> {
    pub(super) fn make_up_for_lost_changes(&mut self) {
        // A block of ids must belong to a registered broker.
        let registered = self.state.brokers.iter().next().map(|(id, broker)| (*id, broker.epoch));
        if let Some((id, epoch)) = registered {
            let next_producer_id = self.skip_ahead(*self.state.next_producer_id.get(), PRODUCER_IDS_PER_SECOND);
            let record =
                ProducerIdsRecord { broker_id: id.0, broker_epoch: epoch.0, next_producer_id, ..Default::default() };
            self.push(record.into());
        }

        let partitions = self.state.partitions.iter();
        let records = partitions.map(|(id, old)| self.without_leader(old).record(id.topic_id, id.partition));
        for record in Vec::from_iter(records) {
            self.push(record.into());
        }

        self.active.logs = ComparedLogs::new(self.state, self.now.mono, self.config.session_timeout);
        self.active.logs.distrusts_isrs = true;
    }

    /// The next value of a counter. It follows the clock, because a fixed step would give the same value whenever the
    /// same backup is restored.
    fn skip_ahead(&self, counter: i64, per_second: i64) -> i64 {
        let by_clock = (self.now.wall.0 - CLOCK_ORIGIN_MS).saturating_mul(per_second) / 1000;
        if by_clock > counter { by_clock } else { counter.saturating_add(FALLBACK_SECONDS * per_second) }
    }

    /// The partition with later epochs, and with one candidate whose log the others are compared with.
    fn without_leader(&self, old: &PartitionRegistration) -> PartitionRegistration {
        let skip_epochs = |epoch: i32| i32::try_from(self.skip_ahead(epoch.into(), EPOCHS_PER_SECOND)).unwrap_or(epoch);
        let mut new = PartitionRegistration {
            leader: NodeId::NONE,
            leader_epoch: LeaderEpoch(skip_epochs(old.leader_epoch.0)),
            partition_epoch: PartitionEpoch(skip_epochs(old.partition_epoch.0)),
            isr: Vec::new(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            ..old.clone()
        };

        let candidate = old.isr.iter().chain(&old.elr).chain(&old.last_known_elr).take(1);
        if self.state.has_elr() {
            new.last_known_elr.extend(candidate);
        } else {
            new.isr.extend(candidate);
        }
        new
    }
}
