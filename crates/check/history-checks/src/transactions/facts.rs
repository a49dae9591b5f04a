//! What the history and the final read-back say about each transaction.

use collections::SortedMap;
use history::{ACKS_ALL, Run, Seconds, SendOutcome, SendRef, Transaction, UpsetBy, Value};
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{Offset, TopicPartition};

use crate::compaction_model::CompactionModel;
use crate::data_loss::disruption_exemption;
use crate::judgement::Violation;
use crate::obstacle::{find_obstacle, may_store_state};
use crate::rule::Tag;
use crate::tally::Tally;

/// The transaction checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Check {
    /// `txn-atomic`: all records and offsets of a transaction take effect, or none.
    Atomicity,
    /// `read-committed`: consumers receive exactly the records that their isolation level allows.
    Isolation,
    /// `lso-advances`: no transaction is left hanging.
    LastStableOffset,
    /// `producer-fenced`: a fenced producer can neither write nor commit.
    Fencing,
    /// `markers`: the transaction markers in the logs match the outcomes of the transactions.
    Markers,
    /// `no-cycle`: no transaction depends on its own output.
    Cycle,
    /// `version-1-hole`: the violations that delayed requests can cause with `transaction.version` 1 (KIP-890).
    Version1Anomalies,
    /// `exactly-once`: a consume-transform-produce loop processes each input record once.
    ExactlyOnce,
    /// `compaction-keeps-view`: compaction does not change which records are committed.
    Compaction,
}

impl Check {
    /// Each check with its id, in the order of the report.
    pub const ALL: [(Self, &str); 9] = [
        (Self::Atomicity, "C-TXN-ATOM"),
        (Self::Isolation, "C-TXN-ISO"),
        (Self::LastStableOffset, "C-TXN-LSO"),
        (Self::Fencing, "C-TXN-FENCE"),
        (Self::Markers, "C-TXN-MARK"),
        (Self::Cycle, "C-TXN-CYCLE"),
        (Self::Version1Anomalies, "C-TXN-V1"),
        (Self::ExactlyOnce, "C-EOS"),
        (Self::Compaction, "C-CMP-TXN"),
    ];
}

/// One tally for each transaction check.
#[derive(Default)]
pub struct Tallies([Tally; Check::ALL.len()]);

impl Tallies {
    pub const fn of(&mut self, check: Check) -> &mut Tally {
        &mut self.0[check as usize]
    }
}

/// The partition and offset of a record.
pub type RecordPosition<'a> = (&'a TopicPartition, Offset);

/// What `read_committed` consumers saw of one transaction.
#[derive(Clone, Copy, Default)]
pub struct Visibility<'a> {
    /// The first record of the transaction that a consumer received, and when. The time is `None` if only the final
    /// read-back received a record.
    pub visible: Option<(RecordPosition<'a>, Option<u64>)>,
    /// An acknowledged record of the transaction that the final `read_committed` read-back skipped, although neither
    /// retention nor compaction had removed it.
    pub hidden: Option<RecordPosition<'a>>,
}

/// The data that the transaction checks share.
pub struct Facts<'a> {
    pub run: &'a Run<'a>,
    pub compaction_model: CompactionModel<'a>,
    /// For each transaction, what `read_committed` consumers saw of it.
    pub visibility: Vec<Visibility<'a>>,
    /// The records of transactional topics that were acknowledged with acks=all, by partition and offset.
    pub acknowledged: SortedMap<&'a TopicPartition, SortedMap<Offset, SendRef<'a>>>,
    /// For each transaction, the data loss or delayed request that disrupted it.
    pub disruptions: Vec<Option<UpsetBy>>,
    /// For each send, the index of its transaction.
    transaction_of_send: Vec<Option<usize>>,
}

impl<'a> Facts<'a> {
    pub fn new(run: &'a Run<'a>) -> Self {
        let history = &run.history;
        let visibility = vec![Visibility::default(); history.transactions.len()];
        let transaction_of_send = history.transaction_of_sends();
        let disruptions = run.upset_transactions();
        let mut facts = Self {
            run,
            compaction_model: CompactionModel::new(run),
            visibility,
            acknowledged: SortedMap::new(),
            disruptions,
            transaction_of_send,
        };

        // Find a visible record of each transaction.
        let consumed = history.reads.iter().filter(|read| history.reading_committed.contains(&read.load));
        let consumed = consumed.map(|read| (history.partition_of(read), read.offset, read.value, Some(read.at_ns)));
        let committed_logs = run.read_back.committed.iter();
        let read_back = committed_logs.flat_map(|(partition, committed_log)| {
            committed_log.records.iter().map(move |(offset, value)| (partition, *offset, *value, None))
        });
        for (partition, offset, value, received_ns) in consumed.chain(read_back) {
            if let Some((index, _)) = facts.transaction_of(value) {
                facts.visibility[index].visible.get_or_insert(((partition, offset), received_ns));
            }
        }

        // Find a hidden record of each transaction. The record must be within the offsets of both read-backs.
        for send in history.sends.iter().filter(|send| send.acks == ACKS_ALL && run.setup.is_transacted(send.partition))
        {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            if facts.compaction_model.false_duplicates.contains(&send.id) {
                continue;
            }
            facts.acknowledged.entry(send.partition).or_default().insert(offset, send);
            if let Some((index, _)) = facts.transaction_of(Value::Of(send.id))
                && let Some(committed_log) = run.read_back.committed.get(send.partition)
                && let Some(full_log) = run.read_back.partitions.get(send.partition)
                && committed_log.incomplete.is_none()
                && (full_log.start.max(committed_log.start)..committed_log.end).contains(&offset)
                && committed_log.at(offset).is_none()
                && !facts.compaction_model.may_be_compacted(send, offset, Time(run.ended_ns))
            {
                facts.visibility[index].hidden.get_or_insert((send.partition, offset));
            }
        }
        facts
    }

    /// Counts a violation that involves the transaction at `transaction_index`, or an exemption if that transaction was
    /// disrupted. If a delayed request of `transaction.version` 1 disrupted it, `version-1-hole` reports the violation
    /// instead, because no broker can prevent that.
    pub fn record_violation(
        &self,
        tallies: &mut Tallies,
        check: Check,
        transaction_index: usize,
        violation: Violation,
    ) {
        let disruption = self.disruptions[transaction_index];
        let violation = with_transaction_evidence(&self.run.history.transactions[transaction_index], violation);
        if disruption == Some(UpsetBy::LateRequest) {
            let cause = "allows this with transaction.version 1: a delayed request reached this transaction. Version 2 \
                 prevents it (KIP-890)";
            tallies.of(Check::Version1Anomalies).record_violation(|| violation.clone().with("the protocol", cause));
        }
        tallies.of(check).count_violation(disruption.map(disruption_exemption), || violation);
    }

    /// Counts a transaction that is still open in a partition at the end of the run. The caller may not know exactly
    /// which transaction that is, so `is_candidate` selects those that it may be.
    pub fn count_hanging_transaction(
        &self,
        tallies: &mut Tallies,
        partition: &TopicPartition,
        is_candidate: impl Fn(&Transaction) -> bool,
        violation: Violation,
    ) {
        let run = self.run;

        // The transaction cannot end while this partition, or its partition of `__transaction_state`, is unavailable.
        let is_needed_by_coordinator = |state_partition: &TopicPartition| {
            let mut candidates = run.history.transactions.iter().filter(|it| is_candidate(it)).peekable();
            state_partition.topic == TRANSACTIONS_TOPIC
                && (candidates.peek().is_none()
                    || candidates.any(|it| may_store_state(run, (TRANSACTIONS_TOPIC, &it.id), state_partition)))
        };
        let obstacle = find_obstacle(run, |it| it == partition || is_needed_by_coordinator(it));

        let mut transactions = self.run.history.transactions.iter().zip(&self.disruptions);
        match transactions.position(|(it, disruption)| disruption.is_some() && is_candidate(it)) {
            Some(index) if obstacle.is_none() => {
                self.record_violation(tallies, Check::LastStableOffset, index, violation)
            }
            _ => tallies.of(Check::LastStableOffset).count_violation(obstacle, || violation),
        }
    }

    /// The transaction that wrote a record, with the index of that transaction.
    pub fn transaction_of(&self, value: Value) -> Option<(usize, &'a Transaction)> {
        let Value::Of(id) = value else { return None };
        let index = (*self.transaction_of_send.get(id as usize)?)?;
        Some((index, &self.run.history.transactions[index]))
    }

    /// Whether a transaction is committed. The producer's knowledge decides. If the producer never learned the outcome,
    /// the visibility to consumers decides. Returns `None` if neither shows the outcome.
    pub fn is_committed(&self, index: usize) -> Option<bool> {
        let transaction = &self.run.history.transactions[index];
        let visibility = &self.visibility[index];
        match (transaction.asked_ns, transaction.committed_ns) {
            (None, _) => Some(false),
            (_, Some(_)) => Some(true),
            _ => visibility.visible.map(|_| true).or(visibility.hidden.map(|_| false)),
        }
    }
}

/// Adds to a violation what the producer knows about its transaction.
fn with_transaction_evidence(transaction: &Transaction, mut violation: Violation) -> Violation {
    let outcome = match (transaction.asked_ns, transaction.committed_ns) {
        (_, Some(at_ns)) => format!("learned at {} that the commit succeeded", Seconds(at_ns)),
        (Some(at_ns), None) => format!("requested a commit at {}, which was never confirmed", Seconds(at_ns)),
        (None, None) => "never requested a commit".to_owned(),
    };

    // A negative producer id means that the history does not record the id.
    let producer = match transaction.producer {
        (..0, _) => outcome,
        (id, epoch) => format!("{id} in epoch {epoch} {outcome}"),
    };

    if violation.at_ns.is_none() {
        violation.at_ns = transaction.asked_ns.or(Some(transaction.began_ns));
        violation = violation.found_at_end();
    }
    violation
        .about_times([transaction.began_ns])
        .about_times(transaction.committed_ns.or(transaction.asked_ns))
        .tagged(Tag::Transaction)
        .with("transaction", format!("of {}, begun at {}", transaction.id, Seconds(transaction.began_ns)))
        .with("producer", producer)
}
