//! Records that a leader acknowledged without storing them, because it took them for a retry.
//!
//! A coordinator that has lost a producer's epoch gives it out again, and the sequence numbers start over. A partition
//! that has kept a batch with that epoch and those numbers answers with its offset, also in Kafka.

use collections::{SortedMap, SortedSet};
use history::{Run, SendOutcome, SendRef, Transaction, UpsetBy, Value};
use protocol::TopicPartition;

use crate::lost::taken;

/// The ids of those sends.
pub fn sends(run: &Run<'_>) -> SortedSet<u64> {
    let upsets = run.log_facts.upsets.iter().filter(|it| it.by == UpsetBy::Loss);
    let losses = SortedSet::from_iter(upsets.map(|it| (it.producer, it.at_ns)));
    let mut upset: SortedMap<_, Vec<&Transaction>> =
        losses.iter().map(|(producer, _)| (*producer, Vec::new())).collect();
    for transaction in &run.history.transactions {
        if let Some(all) = upset.get_mut(&transaction.producer) {
            all.push(transaction);
        }
    }
    let mut mistaken = SortedSet::new();
    for (producer, all) in upset {
        // By partition and sequence number: the records from the times that the epoch was given out and lost.
        let mut earlier: SortedMap<(&TopicPartition, usize), Vec<SendRef<'_>>> = SortedMap::new();
        let mut since_ns = 0;
        for given in all.chunk_by(|_, next| next.shares_epoch) {
            // Before its first transaction, only the states that give out an epoch name it.
            let next = losses.range((producer, since_ns)..).next();
            let is_lost = next.is_some_and(|next| *next <= (producer, given[0].began_ns));
            since_ns = given[0].began_ns;
            let mut numbers: SortedMap<&TopicPartition, usize> = SortedMap::new();
            for send in given.iter().flat_map(|it| &it.sends).map(|id| run.history.sends.at(*id as usize)) {
                let number = numbers.entry(send.partition).or_default();
                let same = earlier.entry((send.partition, *number)).or_default();
                *number += 1;
                if same.iter().any(|first| has_offset_of(run, send, *first)) {
                    mistaken.insert(send.id);
                } else if is_lost {
                    same.push(send);
                }
            }
        }
    }
    mistaken
}

/// Whether `send` was acknowledged with an offset at which the log had kept `first`.
fn has_offset_of(run: &Run<'_>, send: SendRef<'_>, first: SendRef<'_>) -> bool {
    let SendOutcome::Ok(offset) = send.outcome else { return false };
    let partition = send.partition;
    let found = run.read_back.partitions.get(partition).and_then(|read| read.at(offset));
    match found.or_else(|| run.log_facts.of(partition).deleted_at(offset)) {
        Some(value) => value == Value::Of(first.id),
        None => first.outcome == send.outcome && taken(run, partition, offset..=offset, first.sent_ns).is_none(),
    }
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{Keep, LossyElection, Upset};
    use protocol::{LeaderEpoch, Offset};

    use super::*;
    use crate::tests::Fixture;

    /// Records 0 and 1 are written in an epoch that is lost. In the same epoch, record 2 gets the offset of record 0.
    fn fixture() -> Fixture {
        let mut fixture = Fixture::new(Keep::Nothing);
        for (id, offset) in [(0, 0), (1, 1), (2, 0)] {
            fixture.acknowledged(id, offset);
        }
        fixture.read_back(&[0, 1]);
        fixture.run.setup.transacted.push("orders".to_owned());
        for (began_ns, sends) in [(10, vec![0, 1]), (50, vec![2])] {
            let transaction = Transaction { producer: (7, 5), began_ns, sends, ..Transaction::default() };
            fixture.run.history.to_mut().transactions.push(transaction);
        }
        fixture.run.log_facts.to_mut().upsets.push(Upset::new((7, 5), 10, UpsetBy::Loss));
        fixture
    }

    fn is_mistaken(change: impl FnOnce(&mut Fixture)) -> bool {
        let mut fixture = fixture();
        change(&mut fixture);
        sends(&fixture.run).contains(&2)
    }

    // uses: transactional-id-lost-data
    #[test]
    fn the_record_is_exempted_and_counted() {
        assert_eq!(["C-ACK", "C-OFF", "C-TXN-ISO"].map(|id| fixture().exempted(id)), [Some(1); 3]);
    }

    #[test]
    fn the_epoch_was_lost_and_given_out_again() {
        assert!(is_mistaken(|_| {}));
        assert!(!is_mistaken(|it| it.run.log_facts.to_mut().upsets[0].at_ns = 11));
        assert!(!is_mistaken(|it| it.run.log_facts.to_mut().upsets[0].producer = (7, 4)));
        assert!(!is_mistaken(|it| it.run.log_facts.to_mut().upsets[0].by = UpsetBy::LateRequest));
        assert!(!is_mistaken(|it| it.run.history.to_mut().transactions[1].producer = (7, 6)));
        assert!(!is_mistaken(|it| it.run.history.to_mut().transactions[1].shares_epoch = true));
    }

    #[test]
    fn the_offset_had_kept_the_record_with_the_same_number() {
        assert!(!is_mistaken(|it| it
            .run
            .history
            .to_mut()
            .sends
            .change(2, |send| send.outcome = SendOutcome::Ok(Offset(1)))));
        assert!(!is_mistaken(|it| it.read_back(&[2])));
        assert!(is_mistaken(|it| it.read_back(&[])));
        assert!(!is_mistaken(|it| {
            it.read_back(&[]);
            it.run.history.to_mut().sends.change(0, |send| send.outcome = SendOutcome::Unknown(-1));
        }));
        assert!(!is_mistaken(|it| {
            it.read_back(&[]);
            let election = LossyElection::new(LeaderEpoch(2), Offset(0)..Offset(2), 20, true);
            it.run.log_facts.to_mut().of_mut(&orders()).elections.push(election);
        }));
    }
}
