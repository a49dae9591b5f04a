//! The groups and transactional ids that a data-loss event has affected, and which checks must skip them.
//!
//! A group or transactional id is *affected* if the event lost one of its batches: a record of its coordinator, or a
//! batch or marker of one of its producers. A group is checked again once the event has closed. A transactional id
//! never is, since its partitions and its coordinator may disagree about its epochs permanently.

use std::cell::{Cell, RefCell};

use collections::{SortedMap, SortedSet, StableSort};
use history::{LogFacts, Rollback, Run, Transaction, Upset, UpsetBy};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Str, TopicPartition};

use crate::data_loss::DataLoss;
use crate::model::coordinators::requests::BegunTransactions;
use crate::model::partition::Partitions;
use crate::model::partition::committed::BatchId;
use crate::model::partition::data_loss::Election;

/// The groups and transactional ids that have records in a batch of a coordinator.
#[derive(Default)]
pub struct CoordinatorBatch {
    pub at: Time,
    pub groups: SortedSet<Str>,
    pub transactional_ids: SortedSet<Str>,
}

/// The groups and transactional ids that one data-loss event has affected, each with the write time of its first lost
/// batch.
#[derive(Default)]
struct Affected {
    groups: SortedMap<Str, Time>,
    ids: SortedMap<Str, Time>,
}

#[derive(Default)]
pub struct LossImpact {
    /// Every batch that a coordinator has written.
    pub coordinator_batches: SortedMap<(TopicPartition, BatchId), CoordinatorBatch>,
    /// The transactional id of each producer id.
    pub producer_owners: SortedMap<i64, Str>,
    /// A cache of the transactional ids that any data-loss event has affected, with the write time of the first lost
    /// batch.
    affected_ids: RefCell<SortedMap<Str, Time>>,
    /// The sum of the partitions' loss versions when the cache was last refreshed.
    cached_loss_version: Cell<u64>,
}

fn keep_earliest(first: &mut SortedMap<Str, Time>, name: &Str, at: Time) {
    let known = first.entry(name.clone()).or_insert(at);
    *known = at.min(*known);
}

fn all_data_losses(partitions: &Partitions) -> impl Iterator<Item = (&TopicPartition, &Election)> {
    partitions.iter().flat_map(|it| it.committed.data_losses().map(|data_loss| (&it.name, data_loss)))
}

impl LossImpact {
    fn affected_by(&self, partition: &TopicPartition, data_loss: &Election) -> Affected {
        let mut affected = Affected::default();
        for (id, lost) in &data_loss.lost_batches {
            if let Some(owner) = lost.producer.and_then(|producer| self.producer_owners.get(&producer)) {
                keep_earliest(&mut affected.ids, owner, lost.written_at);
            }
            let Some(written) = self.coordinator_batches.get(&(partition.clone(), *id)) else { continue };
            for group in &written.groups {
                keep_earliest(&mut affected.groups, group, written.at);
            }
            for id in &written.transactional_ids {
                keep_earliest(&mut affected.ids, id, written.at);
            }
        }
        affected
    }

    fn refresh_cache(&self, partitions: &Partitions) {
        let losses = partitions.iter().map(|partition| partition.committed.loss_version).sum();
        if self.cached_loss_version.replace(losses) == losses {
            return;
        }
        for (partition, data_loss) in all_data_losses(partitions) {
            for (id, written_at) in self.affected_by(partition, data_loss).ids {
                keep_earliest(&mut self.affected_ids.borrow_mut(), &id, written_at);
            }
        }
    }

    /// Whether a transactional id has been affected by a data-loss event.
    pub(crate) fn is_id_affected(&self, partitions: &Partitions, id: &Str) -> bool {
        self.refresh_cache(partitions);
        self.affected_ids.borrow().contains_key(id)
    }

    /// Whether the transactional id of a producer has been affected. This reads only the cache, so [`Self::add_facts`]
    /// must have run.
    pub(crate) fn is_producer_affected(&self, producer: i64) -> bool {
        self.producer_owners.get(&producer).is_some_and(|id| self.affected_ids.borrow().contains_key(id))
    }

    /// Whether a transactional id has been affected by a data-loss event, and no data-loss event is open.
    pub(crate) fn is_id_past_loss(&self, partitions: &Partitions, id: &Str) -> bool {
        self.is_id_affected(partitions, id)
            && all_data_losses(partitions).all(|(_, data_loss)| data_loss.closed_at.is_some())
    }

    /// Describes all data-loss events, in the order in which they opened.
    pub fn data_losses(&self, partitions: &Partitions) -> Vec<DataLoss> {
        let mut data_losses = Vec::new();
        for (partition, data_loss) in all_data_losses(partitions) {
            let affected = self.affected_by(partition, data_loss);
            let batches = data_loss.lost_batches.iter().filter(|(_, lost)| !lost.is_marker);
            data_losses.push(DataLoss {
                partition: partition.clone(),
                opened_at: data_loss.opened_at,
                closed_at: data_loss.closed_at,
                is_unclean: data_loss.loss.is_unclean,
                offsets: data_loss.loss.offsets.clone(),
                records: batches.map(|((base, _), lost)| lost.last.0.abs_diff(base.0) + 1).sum(),
                groups: affected.groups.into_keys().collect(),
                transactional_ids: affected.ids.into_keys().collect(),
            });
        }
        data_losses.stable_sort_by_key(|data_loss| data_loss.opened_at);
        data_losses
    }

    /// Tells the black-box checks how far each affected group may roll back: from the closing of the event to the
    /// group's first lost batch. If compaction had removed older records in favour of the lost ones, the group may go
    /// back to any earlier time.
    pub(crate) fn add_rollbacks(&self, partitions: &Partitions, run: &mut Run<'_>) {
        for (partition, data_loss) in all_data_losses(partitions) {
            let Time(opened_ns) = data_loss.opened_at;
            let closed_ns = data_loss.closed_at.map_or(run.ended_ns, |at| at.0).max(data_loss.loss.at_ns);
            for (group, written_at) in self.affected_by(partition, data_loss).groups {
                let mut rollback = Rollback::new(closed_ns, opened_ns, opened_ns);
                rollback.written_ns = if data_loss.is_compacted { 0 } else { written_at.0 };
                run.group_facts.entry(group.to_string()).or_default().rollbacks.push(rollback);
            }
        }
    }

    /// Tells the black-box checks about the lost markers, and about the transactions that are no longer guaranteed
    /// ([`Upset`]). For each affected transactional id, these are the transaction of its first lost batch and all later
    /// ones.
    pub fn add_facts(
        &self,
        partitions: &Partitions,
        begun: &BegunTransactions,
        transactions: &[Transaction],
        facts: &mut LogFacts,
    ) {
        for (partition, data_loss) in all_data_losses(partitions) {
            match &*partition.topic {
                OFFSETS_TOPIC => instrument::sometimes!("border_in_groups"),
                TRANSACTIONS_TOPIC => instrument::sometimes!("border_in_transactions"),
                _ => instrument::sometimes!("border_in_topic"),
            }
            for ((offset, _), lost) in data_loss.lost_batches.iter().filter(|(_, lost)| lost.is_marker) {
                if let Some(upset) = lost.producer.and_then(|id| begun.upset_at(id, lost.written_at, UpsetBy::Loss)) {
                    facts.of_mut(partition).lost_markers.push((*offset, upset));
                }
            }
        }

        self.refresh_cache(partitions);
        let ids = self.affected_ids.borrow();
        // For each id: when its coordinator began the transaction of the first lost batch.
        let mut begun_at: SortedMap<&Str, Time> = ids.keys().map(|id| (id, Time::ZERO)).collect();
        for (producer, id) in &self.producer_owners {
            if let Some(latest) = begun_at.get_mut(id)
                && let Some(last) = begun.upset_at(*producer, ids[id], UpsetBy::Loss)
            {
                *latest = Time(last.at_ns).max(*latest);
            }
        }

        // A client begins a transaction before its coordinator does. Going backwards, the first transaction that a
        // client began by that time is therefore the one with the lost batch.
        for transaction in transactions.iter().rev() {
            let Some(at) = begun_at.get(&transaction.id) else { continue };
            facts.upsets.push(Upset::new(transaction.producer, transaction.began_ns, UpsetBy::Loss));
            if Time(transaction.began_ns) <= *at {
                begun_at.remove(&transaction.id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::run_time::MILLISECOND;
    use protocol::{LeaderEpoch, Offset};

    use super::*;
    use crate::model::partition::tests::PartitionFixture;

    /// The leader writes four batches, at 10, 20, 30 and 40 ms: of the group `kept`, of producer 8, of the group
    /// `lost`, and a marker of producer 7. An election at 50 ms loses the last two.
    ///
    /// The transactional id `seven` has the producers 6 and 7, and `eight` has producer 8.
    fn lose_last_two_batches(is_allowed: bool) -> (PartitionFixture, LossImpact) {
        let mut fixture = PartitionFixture::new(TopicPartition::new("own", 0), is_allowed);
        let mut impact = LossImpact::default();
        fixture.at(10).append(&[1, 2], 0, None).at(20).append(&[1, 2], 1, Some((8, 0)));
        fixture.at(30).append(&[1], 2, None).at(40).append(&[1], 3, Some((7, -1))).commit(0, 4);
        fixture.at(50).elect(2, 2, 2);
        for (offset, ms, group) in [(0, 10, "kept"), (2, 30, "lost")] {
            let written = CoordinatorBatch {
                at: Time(ms * MILLISECOND),
                groups: [group.into()].into(),
                ..CoordinatorBatch::default()
            };
            impact.coordinator_batches.insert((fixture.partition.clone(), (Offset(offset), LeaderEpoch(1))), written);
        }
        impact.producer_owners.extend([(6, "seven".into()), (7, "seven".into()), (8, "eight".into())]);
        (fixture, impact)
    }

    #[test]
    fn only_groups_and_transactional_ids_with_a_lost_batch_are_affected() {
        let (mut fixture, impact) = lose_last_two_batches(true);
        let data_losses = impact.data_losses(&fixture.model.partitions);
        assert_eq!((data_losses.len(), data_losses[0].records), (1, 1));
        assert_eq!(data_losses[0].groups, ["lost"]);
        assert_eq!(data_losses[0].transactional_ids, ["seven"]);
        assert!(
            !impact.is_id_past_loss(&fixture.model.partitions, &"seven".into()),
            "the former leader is still running"
        );
        fixture.at(60).kill(1);
        assert_eq!(
            ["seven", "eight"].map(|id| impact.is_id_past_loss(&fixture.model.partitions, &id.into())),
            [true, false]
        );
        assert_eq!([6, 7, 8].map(|producer| impact.is_producer_affected(producer)), [true, true, false]);
    }

    #[test]
    fn a_loss_that_is_not_permitted_affects_nothing() {
        let (fixture, impact) = lose_last_two_batches(false);
        assert_eq!(impact.data_losses(&fixture.model.partitions), []);
        assert!(!impact.is_id_affected(&fixture.model.partitions, &"seven".into()));
    }

    #[test]
    fn a_group_may_roll_back_to_its_first_lost_batch_or_further_if_that_batch_was_compacted() {
        let rollback_ms = |compacted_below: i64| {
            let (mut fixture, impact) = lose_last_two_batches(true);
            fixture.compact(1, compacted_below).at(60).kill(1);
            let mut run = Run::default();
            impact.add_rollbacks(&fixture.model.partitions, &mut run);
            assert!(!run.group_facts.contains_key("kept"));
            let rollback = run.group_facts["lost"].rollbacks[0];
            [rollback.written_ns, rollback.elected_ns, rollback.lost_ns].map(|ns| ns / MILLISECOND)
        };
        // The times are those of the first lost write, of the election, and of the former leader's end.
        assert_eq!(rollback_ms(2), [30, 50, 60]);
        assert_eq!(rollback_ms(3), [0, 50, 60], "compaction has passed the lost batch at offset 2");
    }

    #[test]
    fn the_transaction_with_the_lost_batch_and_all_later_ones_of_its_id_lose_their_guarantees() {
        let (fixture, impact) = lose_last_two_batches(true);
        let mut begun = BegunTransactions::default();
        let mut transactions = Vec::new();
        // The coordinator begins each transaction 2 ms after the client. The lost marker of 40 ms therefore ends the
        // transaction of 15 ms.
        for (producer, ms) in [(7, 5), (7, 15), (8, 16), (7, 39), (6, 70), (8, 80)] {
            let id = impact.producer_owners[&producer].clone();
            let began_ns = ms * MILLISECOND;
            transactions.push(Transaction { id, producer: (producer, 0), began_ns, ..Transaction::default() });
            begun.add((producer, 0), Time(began_ns + 2 * MILLISECOND));
        }
        let mut facts = LogFacts::default();
        impact.add_facts(&fixture.model.partitions, &begun, &transactions, &mut facts);
        assert_eq!(Vec::from_iter(facts.upsets.iter().map(|it| it.at_ns / MILLISECOND)), [70, 39, 15]);
        let marker = (Offset(3), Upset::new((7, 0), 17 * MILLISECOND, UpsetBy::Loss));
        assert_eq!(facts.of(&fixture.partition).lost_markers, [marker]);
    }
}
