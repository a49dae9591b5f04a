//! The groups and transactional ids that have been affected by a data-loss event, and what that leaves unchecked.
//!
//! One has crossed if the data-loss event took a batch of it: a record of its coordinator, or a batch or marker of one
//! of its producers. The history of a group counts again when the data-loss event has closed. That of a transactional
//! id never does, since partitions and the coordinator may disagree about its epochs for good.

use std::cell::{Cell, RefCell};

use collections::{SortedMap, SortedSet, StableSort};
use history::{LogFacts, Rollback, Run, Transaction, Upset, UpsetBy};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Str, TopicPartition};

use crate::data_loss::DataLoss;
use crate::model::coordinators::requests::Begun;
use crate::model::partition::Partitions;
use crate::model::partition::committed::BatchId;
use crate::model::partition::data_loss::Election;

/// A batch that a coordinator has written.
#[derive(Default)]
pub struct Written {
    pub at: Time,
    pub groups: SortedSet<Str>,
    pub ids: SortedSet<Str>,
}

/// What has crossed one data-loss event, each with the time at which its first lost batch was written.
#[derive(Default)]
struct Crossed {
    groups: SortedMap<Str, Time>,
    ids: SortedMap<Str, Time>,
}

#[derive(Default)]
pub struct Crossings {
    pub written: SortedMap<(TopicPartition, BatchId), Written>,
    /// The transactional id of each producer id.
    pub owners: SortedMap<i64, Str>,
    /// The transactional ids that have crossed any data-loss event, cached as of this count of losses.
    ids: RefCell<SortedMap<Str, Time>>,
    losses: Cell<u64>,
}

fn note(first: &mut SortedMap<Str, Time>, name: &Str, at: Time) {
    let known = first.entry(name.clone()).or_insert(at);
    *known = at.min(*known);
}

fn all_data_losses(partitions: &Partitions) -> impl Iterator<Item = (&TopicPartition, &Election)> {
    partitions.iter().flat_map(|it| it.committed.data_losses().map(|data_loss| (&it.name, data_loss)))
}

impl Crossings {
    fn crossed(&self, partition: &TopicPartition, data_loss: &Election) -> Crossed {
        let mut crossed = Crossed::default();
        for (id, lost) in &data_loss.lost {
            if let Some(owner) = lost.producer.and_then(|producer| self.owners.get(&producer)) {
                note(&mut crossed.ids, owner, lost.written_at);
            }
            let Some(written) = self.written.get(&(partition.clone(), *id)) else { continue };
            for group in &written.groups {
                note(&mut crossed.groups, group, written.at);
            }
            for id in &written.ids {
                note(&mut crossed.ids, id, written.at);
            }
        }
        crossed
    }

    fn update(&self, partitions: &Partitions) {
        let losses = partitions.iter().map(|partition| partition.committed.losses).sum();
        if self.losses.replace(losses) == losses {
            return;
        }
        for (partition, data_loss) in all_data_losses(partitions) {
            for (id, written_at) in self.crossed(partition, data_loss).ids {
                note(&mut self.ids.borrow_mut(), &id, written_at);
            }
        }
    }

    /// Whether a transactional id has been affected by a data-loss event.
    pub fn has_crossed(&self, partitions: &Partitions, id: &Str) -> bool {
        self.update(partitions);
        self.ids.borrow().contains_key(id)
    }

    /// The same for the transactional id of a producer. The facts must have been added.
    pub fn has_producer_crossed(&self, producer: i64) -> bool {
        self.owners.get(&producer).is_some_and(|id| self.ids.borrow().contains_key(id))
    }

    /// Whether a transactional id has been affected by a data-loss event, and no data-loss event is open.
    pub fn is_past(&self, partitions: &Partitions, id: &Str) -> bool {
        self.has_crossed(partitions, id)
            && all_data_losses(partitions).all(|(_, data_loss)| data_loss.closed_at.is_some())
    }

    /// In the order in which they opened.
    pub fn data_losses(&self, partitions: &Partitions) -> Vec<DataLoss> {
        let mut data_losses = Vec::new();
        for (partition, data_loss) in all_data_losses(partitions) {
            let crossed = self.crossed(partition, data_loss);
            let batches = data_loss.lost.iter().filter(|(_, lost)| !lost.is_marker);
            data_losses.push(DataLoss {
                partition: partition.clone(),
                opened_at: data_loss.opened_at,
                closed_at: data_loss.closed_at,
                is_unclean: data_loss.loss.is_unclean,
                offsets: data_loss.loss.offsets.clone(),
                records: batches.map(|((base, _), lost)| lost.last.0.abs_diff(base.0) + 1).sum(),
                groups: crossed.groups.into_keys().collect(),
                transactional_ids: crossed.ids.into_keys().collect(),
            });
        }
        data_losses.stable_sort_by_key(|data_loss| data_loss.opened_at);
        data_losses
    }

    /// A data-loss event takes each of its groups back from its closing to their first lost batch, or to any earlier
    /// time if lost batches had taken the place of older records.
    pub fn add_rollbacks(&self, partitions: &Partitions, run: &mut Run<'_>) {
        for (partition, data_loss) in all_data_losses(partitions) {
            let Time(opened_ns) = data_loss.opened_at;
            let closed_ns = data_loss.closed_at.map_or(run.ended_ns, |at| at.0).max(data_loss.loss.at_ns);
            for (group, written_at) in self.crossed(partition, data_loss).groups {
                let mut rollback = Rollback::new(closed_ns, opened_ns, opened_ns);
                rollback.written_ns = if data_loss.is_compacted { 0 } else { written_at.0 };
                run.group_facts.entry(group.to_string()).or_default().rollbacks.push(rollback);
            }
        }
    }

    /// Adds the lost markers, and upsets each transaction of an id from the one of its first lost batch on.
    pub fn add_facts(
        &self,
        partitions: &Partitions,
        begun: &Begun,
        transactions: &[Transaction],
        facts: &mut LogFacts,
    ) {
        for (partition, data_loss) in all_data_losses(partitions) {
            match &*partition.topic {
                OFFSETS_TOPIC => instrument::sometimes!("border_in_groups"),
                TRANSACTIONS_TOPIC => instrument::sometimes!("border_in_transactions"),
                _ => instrument::sometimes!("border_in_topic"),
            }
            for ((offset, _), lost) in data_loss.lost.iter().filter(|(_, lost)| lost.is_marker) {
                if let Some(upset) = lost.producer.and_then(|id| begun.upset(id, lost.written_at, UpsetBy::Loss)) {
                    facts.of_mut(partition).lost_markers.push((*offset, upset));
                }
            }
        }
        self.update(partitions);
        let ids = self.ids.borrow();
        // By id: when its coordinator had last begun a transaction by then. A client begins it earlier.
        let mut begun_at: SortedMap<&Str, Time> = ids.keys().map(|id| (id, Time::ZERO)).collect();
        for (producer, id) in &self.owners {
            if let Some(latest) = begun_at.get_mut(id)
                && let Some(last) = begun.upset(*producer, ids[id], UpsetBy::Loss)
            {
                *latest = Time(last.at_ns).max(*latest);
            }
        }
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
    use crate::model::partition::tests::Story;

    /// Every 10 ms from then on a batch is written: of the group `kept`, of producer 8, of the group `lost`, and a
    /// marker of producer 7. The last two are lost at 50 ms, and their leader ends at 60 ms.
    fn scene(is_allowed: bool) -> (Story, Crossings) {
        let mut story = Story::new(TopicPartition::new("own", 0), is_allowed);
        let mut crossings = Crossings::default();
        story.at(10).append(&[1, 2], 0, None).at(20).append(&[1, 2], 1, Some((8, 0)));
        story.at(30).append(&[1], 2, None).at(40).append(&[1], 3, Some((7, -1))).commit(0, 4);
        story.at(50).elect(2, 2, 2);
        for (offset, ms, group) in [(0, 10, "kept"), (2, 30, "lost")] {
            let written = Written { at: Time(ms * MILLISECOND), groups: [group.into()].into(), ..Written::default() };
            crossings.written.insert((story.partition.clone(), (Offset(offset), LeaderEpoch(1))), written);
        }
        crossings.owners.extend([(6, "seven".into()), (7, "seven".into()), (8, "eight".into())]);
        (story, crossings)
    }

    #[test]
    fn only_what_has_a_lost_batch_crosses() {
        let (mut story, crossings) = scene(true);
        let data_losses = crossings.data_losses(&story.model.partitions);
        assert_eq!((data_losses.len(), data_losses[0].records), (1, 1));
        assert_eq!(data_losses[0].groups, ["lost"]);
        assert_eq!(data_losses[0].transactional_ids, ["seven"]);
        assert!(!crossings.is_past(&story.model.partitions, &"seven".into()), "the former leader acts");
        story.at(60).kill(1);
        assert_eq!(["seven", "eight"].map(|id| crossings.is_past(&story.model.partitions, &id.into())), [true, false]);
        assert_eq!([6, 7, 8].map(|producer| crossings.has_producer_crossed(producer)), [true, true, false]);
    }

    #[test]
    fn nothing_crosses_in_a_loss_that_is_not_allowed() {
        let (story, crossings) = scene(false);
        assert_eq!(crossings.data_losses(&story.model.partitions), []);
        assert!(!crossings.has_crossed(&story.model.partitions, &"seven".into()));
    }

    #[test]
    fn a_group_goes_back_from_the_closing_to_its_first_lost_batch() {
        let span = |compacted: i64| {
            let (mut story, crossings) = scene(true);
            story.compact(1, compacted).at(60).kill(1);
            let mut run = Run::default();
            crossings.add_rollbacks(&story.model.partitions, &mut run);
            assert!(!run.group_facts.contains_key("kept"));
            let rollback = run.group_facts["lost"].rollbacks[0];
            [rollback.written_ns, rollback.elected_ns, rollback.lost_ns].map(|ns| ns / MILLISECOND)
        };
        assert_eq!([2, 3].map(span), [[30, 50, 60], [0, 50, 60]]);
    }

    #[test]
    fn the_transactions_of_an_id_are_upset_from_the_one_of_its_first_lost_batch_on() {
        let (story, crossings) = scene(true);
        let mut begun = Begun::default();
        let mut transactions = Vec::new();
        for (producer, ms) in [(7, 5), (7, 15), (8, 16), (7, 39), (6, 70), (8, 80)] {
            let id = crossings.owners[&producer].clone();
            let began_ns = ms * MILLISECOND;
            transactions.push(Transaction { id, producer: (producer, 0), began_ns, ..Transaction::default() });
            begun.add((producer, 0), Time(began_ns + 2 * MILLISECOND));
        }
        let mut facts = LogFacts::default();
        crossings.add_facts(&story.model.partitions, &begun, &transactions, &mut facts);
        assert_eq!(Vec::from_iter(facts.upsets.iter().map(|it| it.at_ns / MILLISECOND)), [70, 39, 15]);
        let marker = (Offset(3), Upset::new((7, 0), 17 * MILLISECOND, UpsetBy::Loss));
        assert_eq!(facts.of(&story.partition).lost_markers, [marker]);
    }
}
