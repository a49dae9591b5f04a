//! AddPartitionsToTxn: partitions join a transaction before data is written to them, and the first of them begins it.
//!
//! A broker that gets the data asks as well, to verify that the partition has joined (KIP-890).

use instrument::inject;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use protocol::{ErrorCode, TopicPartition};

use super::core::Core;
use super::record::{Phase, Transaction};
use super::request::{Response, add_response};
use super::table::Found;
use crate::journal::Token;

pub fn add(core: &mut Core, token: Token, request: &AddPartitionsToTxnTransaction, epoch_each: bool) {
    let response = if request.verify_only {
        match verified(core, request) {
            Ok(transaction) => add_response(request, |topic, partition| {
                let is_there = transaction.partitions.contains(&TopicPartition::new(topic.clone(), partition));
                if is_there { ErrorCode::None } else { ErrorCode::TransactionAbortable }
            }),
            Err(error) => add_response(request, |_, _| error),
        }
    } else {
        let is_missing = |partition: &TopicPartition| core.image.partition_named(partition).is_none();
        // Markers go to the partitions that this coordinator knows, so it takes no others.
        if !partitions(request).any(|partition| is_missing(&partition)) {
            let error = join(core, request, epoch_each).err().unwrap_or(ErrorCode::None);
            add_response(request, |_, _| error)
        } else {
            add_response(request, |topic, partition| {
                let is_missing = is_missing(&TopicPartition::new(topic.clone(), partition));
                if is_missing { ErrorCode::UnknownTopicOrPartition } else { ErrorCode::OperationNotAttempted }
            })
        }
    };
    core.reply(token, Response::Add(response));
}

/// The open transaction to which the request adds a partition. Its last record need not be committed: the leaders of
/// several partitions ask at the same time, and each response waits for a record of its own.
pub fn growing<'a>(core: &'a Core, request: &AddPartitionsToTxnTransaction) -> Option<&'a Transaction> {
    let open = core.table.newest(&request.transactional_id).filter(|it| it.phase == Phase::Ongoing)?;
    let grows = partitions(request).any(|partition| !open.partitions.contains(&partition));
    (core.joins_early && grows && check_producer(open, request).is_ok()).then_some(open)
}

fn join(core: &mut Core, request: &AddPartitionsToTxnTransaction, epoch_each: bool) -> Result<(), ErrorCode> {
    let transaction = match core.table.find(&request.transactional_id) {
        Found::Unknown => return Err(ErrorCode::InvalidProducerIdMapping),
        Found::Changing => growing(core, request).ok_or(ErrorCode::ConcurrentTransactions)?,
        Found::Settled(transaction) => transaction,
    };
    check_producer(transaction, request)?;
    let is_open = transaction.phase == Phase::Ongoing;
    if is_open && partitions(request).all(|partition| transaction.partitions.contains(&partition)) {
        return Ok(());
    }
    let mut next = transaction.clone();
    if !is_open {
        next.started = core.now.wall.0;
    }
    inject!(add_to_committed_state, {
        if let Some(committed) = core.table.committed(&request.transactional_id) {
            next.partitions.clone_from(&committed.partitions);
        }
    });
    inject!(shared_epoch_abort_commits if !epoch_each && next.phase == Phase::CompleteCommit, {
        next.last_epoch = next.producer_epoch;
    });
    next.phase = Phase::Ongoing;
    next.previous_id = next.producer_id;
    for partition in partitions(request) {
        if !next.partitions.contains(&partition) {
            next.partitions.insert(TopicPartition::new(partition.topic.detached(), partition.partition));
        }
    }
    next.updated = core.now.wall.0;
    next.version = if epoch_each { 2 } else { 0 };
    core.write(request.transactional_id.detached(), Some(next));
    Ok(())
}

/// The transaction as of what is committed. A change that is under way does not matter, because the log of the
/// partition decides when the data is appended.
fn verified<'a>(core: &'a Core, request: &AddPartitionsToTxnTransaction) -> Result<&'a Transaction, ErrorCode> {
    if core.may_be_behind(&request.transactional_id) {
        return Err(ErrorCode::ConcurrentTransactions);
    }
    let transaction = core.table.committed(&request.transactional_id).ok_or(ErrorCode::InvalidProducerIdMapping)?;
    check_producer(transaction, request)?;
    if transaction.phase.is_prepared() { Err(ErrorCode::ConcurrentTransactions) } else { Ok(transaction) }
}

fn check_producer(transaction: &Transaction, request: &AddPartitionsToTxnTransaction) -> Result<(), ErrorCode> {
    if request.producer_id != transaction.producer_id {
        Err(ErrorCode::InvalidProducerIdMapping)
    } else if request.producer_epoch != transaction.producer_epoch {
        Err(ErrorCode::ProducerFenced)
    } else {
        Ok(())
    }
}

fn partitions(request: &AddPartitionsToTxnTransaction) -> impl Iterator<Item = TopicPartition> {
    request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| TopicPartition::new(topic.name.clone(), *partition)))
}
