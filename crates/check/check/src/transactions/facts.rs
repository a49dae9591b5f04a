//! What the history and the final read-back say about each transaction.

use collections::SortedMap;
use history::{Run, Seconds, SendOutcome, SendRef, Transaction, UpsetBy, Value};
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{Offset, TopicPartition};

use crate::judgement::Violation;
use crate::keyed::Keyed;
use crate::lost::upset_reason;
use crate::obstacle::{may_be_home, obstacle};
use crate::tally::Tally;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Check {
    Atomic,
    Isolation,
    Stable,
    Fence,
    Markers,
    Cycle,
    Hole,
    Once,
    Compaction,
}

impl Check {
    /// Each with its id, in the order of the report.
    pub const ALL: [(Self, &str); 9] = [
        (Self::Atomic, "C-TXN-ATOM"),
        (Self::Isolation, "C-TXN-ISO"),
        (Self::Stable, "C-TXN-LSO"),
        (Self::Fence, "C-TXN-FENCE"),
        (Self::Markers, "C-TXN-MARK"),
        (Self::Cycle, "C-TXN-CYCLE"),
        (Self::Hole, "C-TXN-V1"),
        (Self::Once, "C-EOS"),
        (Self::Compaction, "C-CMP-TXN"),
    ];
}

#[derive(Default)]
pub struct Tallies([Tally; Check::ALL.len()]);

impl Tallies {
    pub const fn of(&mut self, check: Check) -> &mut Tally {
        &mut self.0[check as usize]
    }
}

/// The place of a record.
pub type Place<'a> = (&'a TopicPartition, Offset);

/// What `read_committed` has shown of a transaction.
#[derive(Clone, Copy, Default)]
pub struct Visibility<'a> {
    /// A record that a consumer got, and when. It has no time if only the final read-back got it.
    pub shown: Option<(Place<'a>, Option<u64>)>,
    /// An acknowledged record that the final read-back passed over, although neither retention nor compaction took it.
    pub hidden: Option<Place<'a>>,
}

pub struct Facts<'a> {
    pub run: &'a Run<'a>,
    pub keyed: Keyed<'a>,
    /// By transaction.
    pub seen: Vec<Visibility<'a>>,
    /// The records of topics with transactions that were acknowledged with acks=all.
    pub acknowledged: SortedMap<&'a TopicPartition, SortedMap<Offset, SendRef<'a>>>,
    /// By transaction.
    pub upsets: Vec<Option<UpsetBy>>,
    of_sends: Vec<Option<usize>>,
}

impl<'a> Facts<'a> {
    pub fn new(run: &'a Run<'a>) -> Self {
        let history = &run.history;
        let seen = vec![Visibility::default(); history.transactions.len()];
        let of_sends = history.transaction_of_sends();
        let upsets = run.upset_transactions();
        let mut facts = Self { run, keyed: Keyed::new(run), seen, acknowledged: SortedMap::new(), upsets, of_sends };
        let live = history.reads.iter().filter(|read| history.reading_committed.contains(&read.load));
        let live = live.map(|read| (history.partition_of(read), read.offset, read.value, Some(read.at_ns)));
        let views = run.read_back.committed.iter();
        let last = views.flat_map(|(partition, view)| {
            view.records.iter().map(move |(offset, value)| (partition, *offset, *value, None))
        });
        for (partition, offset, value, shown_ns) in live.chain(last) {
            if let Some((index, _)) = facts.writer(value) {
                facts.seen[index].shown.get_or_insert(((partition, offset), shown_ns));
            }
        }
        for send in history.sends.iter().filter(|send| send.acks == -1 && run.setup.is_transacted(send.partition)) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            if facts.keyed.mistaken.contains(&send.id) {
                continue;
            }
            facts.acknowledged.entry(send.partition).or_default().insert(offset, send);
            if let Some((index, _)) = facts.writer(Value::Of(send.id))
                && let Some(view) = run.read_back.committed.get(send.partition)
                && let Some(later) = run.read_back.partitions.get(send.partition)
                && view.incomplete.is_none()
                && (later.start.max(view.start)..view.end).contains(&offset)
                && view.at(offset).is_none()
                && !facts.keyed.may_be_gone(send, offset, Time(run.ended_ns))
            {
                facts.seen[index].hidden.get_or_insert((send.partition, offset));
            }
        }
        facts
    }

    /// Counts an item that the transaction with the index `by` has broken, unless something has upset that transaction.
    /// In version 1 of the protocol a late request does so in any broker, and then the violation counts for C-TXN-V1.
    pub fn record_violation(&self, tallies: &mut Tallies, check: Check, by: usize, violation: Violation) {
        let upset = self.upsets[by];
        let violation = described(&self.run.history.transactions[by], violation);
        if upset == Some(UpsetBy::LateRequest) {
            let cause = "allows this with transaction.version 1: a delayed request reached this transaction. Version 2 \
                 prevents it (KIP-890)";
            tallies.of(Check::Hole).record_violation(|| violation.clone().with("the protocol", cause));
        }
        tallies.of(check).count_violation(upset.map(upset_reason), || violation);
    }

    /// Counts a transaction that is open in a partition in the end. `may_be` tells the transactions that it may be.
    pub fn hangs(
        &self,
        tallies: &mut Tallies,
        partition: &TopicPartition,
        may_be: impl Fn(&Transaction) -> bool,
        violation: Violation,
    ) {
        let run = self.run;
        let is_home = |home: &TopicPartition| {
            let mut own = run.history.transactions.iter().filter(|it| may_be(it)).peekable();
            home.topic == TRANSACTIONS_TOPIC
                && (own.peek().is_none() || own.any(|it| may_be_home(run, (TRANSACTIONS_TOPIC, &it.id), home)))
        };
        let obstacle = obstacle(run, |it| it == partition || is_home(it));
        let mut transactions = self.run.history.transactions.iter().zip(&self.upsets);
        match transactions.position(|(it, upset)| upset.is_some() && may_be(it)) {
            Some(by) if obstacle.is_none() => self.record_violation(tallies, Check::Stable, by, violation),
            _ => tallies.of(Check::Stable).count_violation(obstacle, || violation),
        }
    }

    /// The transaction that wrote a value, with its index.
    pub fn writer(&self, value: Value) -> Option<(usize, &'a Transaction)> {
        let Value::Of(id) = value else { return None };
        let index = (*self.of_sends.get(id as usize)?)?;
        Some((index, &self.run.history.transactions[index]))
    }

    /// Whether a transaction is committed: as its producer knows, or else as consumers saw. `None` if nothing shows it.
    pub fn is_committed(&self, index: usize) -> Option<bool> {
        let transaction = &self.run.history.transactions[index];
        let seen = &self.seen[index];
        match (transaction.asked_ns, transaction.committed_ns) {
            (None, _) => Some(false),
            (_, Some(_)) => Some(true),
            _ => seen.shown.map(|_| true).or(seen.hidden.map(|_| false)),
        }
    }
}

/// Adds what the producer knows of its transaction.
fn described(by: &Transaction, mut violation: Violation) -> Violation {
    let outcome = match (by.asked_ns, by.committed_ns) {
        (_, Some(at_ns)) => format!("learned at {} that the commit succeeded", Seconds(at_ns)),
        (Some(at_ns), None) => format!("requested a commit at {}, which was never confirmed", Seconds(at_ns)),
        (None, None) => "never requested a commit".to_owned(),
    };
    let producer = match by.producer {
        (..0, _) => outcome,
        (id, epoch) => format!("{id} in epoch {epoch} {outcome}"),
    };
    if violation.at_ns.is_none() {
        violation.at_ns = by.asked_ns.or(Some(by.began_ns));
        violation = violation.found_at_end();
    }
    violation
        .about_times([by.began_ns])
        .about_times(by.committed_ns.or(by.asked_ns))
        .with("transaction", format!("of {}, begun at {}", by.id, Seconds(by.began_ns)))
        .with("producer", producer)
}
