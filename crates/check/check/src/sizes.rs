//! How many bytes a log may hold behind a record, for `retention.bytes`.

use collections::{SortedMap, StableSort};
use history::topics::named;
use history::{Run, SendOutcome};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

/// The most bytes that a record takes besides its value: those of its batch and its key.
const AROUND: u64 = 200;

/// The bytes that sends may have put into the partitions.
#[derive(Default)]
pub(crate) struct Sizes<'a> {
    /// The offsets of acknowledged records in order, each with the bytes from there on.
    placed: SortedMap<&'a TopicPartition, Vec<(Offset, u64)>>,
    /// The number and the bytes of records with acks=0.
    unplaced: SortedMap<&'a TopicPartition, (i64, u64)>,
    /// The same for sends with an unknown outcome, by the name that clients use.
    unknown: SortedMap<TopicPartition, (i64, u64)>,
    /// The times at which the acknowledged records were to be sent in order, each with the bytes from there on.
    intended: SortedMap<&'a TopicPartition, Vec<(Time, u64)>>,
    largest: u64,
}

impl<'a> Sizes<'a> {
    pub(crate) fn of(run: &'a Run<'_>) -> Self {
        let mut sizes = Self::default();
        for send in run.history.sends.iter() {
            let bytes = u64::from(send.size) + AROUND;
            sizes.largest = sizes.largest.max(bytes);
            let (count, sum) = match send.outcome {
                SendOutcome::Failed(_) => continue,
                SendOutcome::Ok(Offset::NONE) => sizes.unplaced.entry(send.partition).or_default(),
                SendOutcome::Ok(offset) => {
                    sizes.placed.entry(send.partition).or_default().push((offset, bytes));
                    sizes.intended.entry(send.partition).or_default().push((Time(send.intended_ns), bytes));
                    continue;
                }
                SendOutcome::Unknown(_) | SendOutcome::Unresolved => {
                    sizes.unknown.entry(named(send.partition)).or_default()
                }
            };
            *count += 1;
            *sum += bytes;
        }
        for list in sizes.placed.values_mut() {
            sum_up(list);
        }
        for list in sizes.intended.values_mut() {
            sum_up(list);
        }
        sizes
    }

    /// The most bytes that may have lain behind an offset at a time. `log_end` is where the log ended then.
    pub(crate) fn behind(
        &self,
        run: &Run<'_>,
        partition: &TopicPartition,
        offset: Offset,
        at: Time,
        log_end: Option<Offset>,
    ) -> u64 {
        let (mut count, mut sum) = after(self.placed.get(partition), &offset);
        let mut unsent = 0;
        // After an election that lost records, later ones may have lower offsets.
        if run.log_facts.of(partition).elections.is_empty() {
            let (sends, bytes) = after(self.intended.get(partition), &at);
            unsent = sends;
            sum = sum.saturating_sub(bytes);
        }
        for (sends, bytes) in self.unplaced.get(partition).into_iter().chain(self.unknown.get(&named(partition))) {
            count += sends;
            sum += bytes;
        }
        // The other offsets have markers, or copies of records whose producer is not idempotent.
        let end = run.read_back.partitions.get(partition).map_or(offset, |read| read.end);
        // Those that were cut off later have counted too.
        let end = log_end.map_or(end.0, |then| then.0.saturating_add(unsent).max(end.0));
        let others = (end - offset.0 - 1).saturating_sub(count).max(0).cast_unsigned();
        sum.saturating_add(others.saturating_mul(self.largest))
    }
}

/// Sorts the entries, and adds to each the bytes of the later ones.
fn sum_up<K: Ord>(list: &mut [(K, u64)]) {
    list.stable_sort();
    for index in (1..list.len()).rev() {
        list[index - 1].1 += list[index].1;
    }
}

/// The number and the bytes of the entries behind a key.
fn after<K: Ord>(list: Option<&Vec<(K, u64)>>, key: &K) -> (i64, u64) {
    let list = list.map_or(&[][..], Vec::as_slice);
    let later = &list[list.partition_point(|(at, _)| at <= key)..];
    (later.len() as i64, later.first().map_or(0, |(_, bytes)| *bytes))
}
