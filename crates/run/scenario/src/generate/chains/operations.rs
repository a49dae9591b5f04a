//! Chains around ordinary work that meets an obstacle: an error of another node, a lower limit, or slow heartbeats.

use protocol::ApiKey;

use super::chain::Chain;
use crate::fault::FaultKind::{AddPartitions, ElectLeaders, Reassign};
use crate::fault::ProcessAction;
use crate::generate::configs;
use crate::generate::drawn::{MS, S, returning};
use crate::generate::errors::{self, Refusals};
use crate::generate::events::delay;
use crate::generate::messages::between;
use crate::generate::targets::placeless;

/// A node is made to send a request that then gets an error.
pub fn refused(chain: &mut Chain<'_>) -> Option<()> {
    refuse(chain, errors::OF_ALL_LOADS)
}

/// The same with a marker, or with the verification of a partition.
pub fn refused_transaction(chain: &mut Chain<'_>) -> Option<()> {
    refuse(chain, errors::OF_TRANSACTIONS)
}

fn refuse(chain: &mut Chain<'_>, table: &'static [Refusals]) -> Option<()> {
    let refusals = errors::pick(table, chain.dice);
    let host = match refusals.api {
        ApiKey::BrokerRegistration | ApiKey::BrokerHeartbeat => chain.pick(&chain.targets.all_brokers()),
        _ => chain.leader(),
    };
    let fault = refusals.fault(host.clone(), chain.targets, chain.dice);
    chain.push(None, fault);
    match refusals.api {
        ApiKey::AlterPartition => chain.bounce(chain.follower(), None),
        ApiKey::BrokerRegistration | ApiKey::BrokerHeartbeat | ApiKey::AllocateProducerIds => {
            chain.bounce(host.clone(), None);
        }
        ApiKey::Envelope => {
            let word = chain.pick(&[Reassign, ElectLeaders, AddPartitions]);
            chain.administer(word)?;
        }
        // No log knows a new producer.
        ApiKey::AddPartitionsToTxn if chain.dice.one_in(2) => {
            let (producer, _) = chain.targets.transactor(chain.dice)?;
            chain.bounce(producer, None);
        }
        _ => {}
    }
    if chain.dice.one_in(4) {
        let delay = delay(chain.dice);
        chain.strike(host, Some(chain.struck(delay)));
    }
    Some(())
}

/// A limit goes below what a log holds, and then that log is copied, recovered or loaded.
pub fn lowered_limit(chain: &mut Chain<'_>) -> Option<()> {
    if !chain.dice.one_in(3) {
        chain.remove(chain.follower());
        chain.pass(500 * MS, 1_500 * MS);
    }
    let mut fault = configs::lower(chain.topic.clone(), chain.targets, chain.dice);
    fault.lasts = fault.lasts.max(Some(4 * S));
    chain.push(None, fault);
    chain.pass(50 * MS, S);
    let role = match chain.targets.coordinator(chain.dice) {
        Some(coordinator) if chain.dice.one_in(2) => coordinator,
        _ => chain.leader(),
    };
    if chain.dice.one_in(4) {
        return chain.administer(Reassign);
    }
    let time = chain.dice.log(100 * MS, 2 * S);
    chain.take_away(role, None, time);
    Some(())
}

/// A controlled shutdown takes long, so that the broker still runs when others have its roles.
pub fn slow_shutdown(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += S;
    let role = match chain.targets.coordinator(chain.dice) {
        Some(coordinator) if chain.dice.one_in(3) => coordinator,
        _ => chain.leader(),
    };
    let of = between(&[ApiKey::BrokerHeartbeat], chain.dice.one_in(2), vec![role.clone()], chain.targets.all_voters());
    chain.slow_messages(of);
    if chain.dice.one_in(2) {
        chain.hold_metadata(chain.follower());
    }
    let back = chain.dice.log(S, 2 * S);
    chain.push(None, returning(ProcessAction::Stop(vec![placeless(role)]), back));
    Some(())
}
