//! Draws forced errors between nodes.
//!
//! Only errors are drawn that Kafka gives for a passing cause, so that the node has to ask again. Clients get none:
//! which errors a client must survive is for its scenario to say.

use protocol::ErrorCode::*;
use protocol::{ApiKey, ErrorCode};

use crate::fault::{Action, ForcedError};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, lasting};
use crate::generate::messages::between;
use crate::generate::targets::Targets;
use crate::syntax::term::NodeTerm;

/// The requests of an API, and the errors that they may get.
pub(crate) struct Refusals {
    /// Their frequency relative to the others.
    weight: u64,
    pub api: ApiKey,
    codes: &'static [ErrorCode],
}

const fn refusals(weight: u64, api: ApiKey, codes: &'static [ErrorCode]) -> Refusals {
    Refusals { weight, api, codes }
}

const OF_CONTROLLER: &[ErrorCode] = &[NotController, RequestTimedOut, UnknownServerError];

pub(crate) const OF_ALL_LOADS: &[Refusals] = &[
    refusals(4, ApiKey::AlterPartition, OF_CONTROLLER),
    refusals(2, ApiKey::BrokerHeartbeat, OF_CONTROLLER),
    refusals(
        2,
        ApiKey::BrokerRegistration,
        &[NotController, RequestTimedOut, UnknownServerError, DuplicateBrokerRegistration],
    ),
    refusals(1, ApiKey::AllocateProducerIds, OF_CONTROLLER),
    refusals(1, ApiKey::Envelope, &[NotController]),
    refusals(3, ApiKey::Fetch, &[NotLeaderOrFollower, UnknownLeaderEpoch, UnknownTopicId, InconsistentTopicId]),
    refusals(2, ApiKey::Fetch, &[KafkaStorageError, CorruptMessage, UnknownServerError]),
    refusals(1, ApiKey::Fetch, &[FetchSessionIdNotFound, InvalidFetchSessionEpoch, FetchSessionTopicIdError]),
];

pub(crate) const OF_TRANSACTIONS: &[Refusals] = &[
    refusals(3, ApiKey::WriteTxnMarkers, &[NotLeaderOrFollower, UnknownTopicOrPartition, KafkaStorageError]),
    refusals(2, ApiKey::WriteTxnMarkers, &[NotEnoughReplicas, NotEnoughReplicasAfterAppend, RequestTimedOut]),
    refusals(
        4,
        ApiKey::AddPartitionsToTxn,
        &[NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress, ConcurrentTransactions],
    ),
];

/// One row of a table, by its weight.
pub(crate) fn pick(table: &'static [Refusals], dice: &mut Dice) -> &'static Refusals {
    let weights: Vec<u64> = table.iter().map(|row| row.weight).collect();
    &table[dice.weighted(&weights).expect("no weight is 0")]
}

/// Draws an error by itself. Every second one is of transactions, if a load has any.
pub(crate) fn draw(targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
    let partition = targets.partition(dice)?;
    let table = if targets.transacts() && dice.one_in(2) { OF_TRANSACTIONS } else { OF_ALL_LOADS };
    let leader = NodeTerm::Leader(partition.topic, partition.index);
    Some(pick(table, dice).fault(leader, targets, dice))
}

impl Refusals {
    /// The next few of these requests get an error, or all for a while. `host` is the leader that is asked, or the
    /// broker that asks the controller.
    pub fn fault(&self, host: NodeTerm, targets: &Targets, dice: &mut Dice) -> DrawnFault {
        let brokers = targets.all_brokers();
        let requests = match self.api {
            ApiKey::Fetch => between(&[self.api], false, brokers, vec![host]),
            ApiKey::WriteTxnMarkers | ApiKey::AddPartitionsToTxn => {
                between(&[self.api], false, brokers.clone(), brokers)
            }
            ApiKey::Envelope | ApiKey::AllocateProducerIds => {
                between(&[self.api], false, brokers, targets.all_voters())
            }
            _ => between(&[self.api], false, vec![host], targets.all_voters()),
        };
        let code = *dice.pick(self.codes);
        let times = (!dice.one_in(3)).then(|| dice.log(1, 5));
        let lasts = if times.is_some() { dice.log(2 * S, 6 * S) } else { dice.log(100 * MS, 3 * S) };
        lasting(Action::ForceError(ForcedError { requests, code, times }), lasts)
    }
}
