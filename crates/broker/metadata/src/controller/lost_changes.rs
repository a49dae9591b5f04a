//! Continues a cluster whose latest metadata changes are lost, as after restoring its only controller from a backup.
//!
//! The partitions' logs still have the producer ids and leader epochs that those changes assigned. If a new producer
//! got such an id, leaders would drop its records as duplicates. A leader with a lower epoch than its log would make
//! the log look corrupt. So the controller skips more ids and epochs than the lost changes can have used.

use protocol::messages::producer_ids_record::ProducerIdsRecord;

use super::Work;

const SKIPPED_PRODUCER_IDS: i64 = 1 << 32;
const SKIPPED_EPOCHS: i32 = 1_000_000;

impl Work<'_> {
    pub(super) fn skip_lost_ids_and_epochs(&mut self) {
        // A block of ids must belong to a registered broker.
        let registered = self.state.brokers.iter().next().map(|(id, broker)| (*id, broker.epoch));
        if let Some((id, epoch)) = registered {
            let record = ProducerIdsRecord {
                broker_id: id.0,
                broker_epoch: epoch.0,
                next_producer_id: self.state.next_producer_id.get().saturating_add(SKIPPED_PRODUCER_IDS),
                ..Default::default()
            };
            self.push(record.into());
        }

        let partitions = self.state.partitions.iter().map(|(id, it)| it.record(id.topic_id, id.partition));
        for mut record in Vec::from_iter(partitions) {
            record.leader_epoch = record.leader_epoch.saturating_add(SKIPPED_EPOCHS);
            record.partition_epoch = record.partition_epoch.saturating_add(SKIPPED_EPOCHS);
            self.push(record.into());
        }
    }
}
