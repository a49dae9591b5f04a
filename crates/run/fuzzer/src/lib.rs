//! The protocol fuzzer, which scenarios call `unusual` clients. They speak the protocol themselves, in every version,
//! and do what ordinary clients never do. This is much code that runs rarely, so the crate is not optimized.
//!
//! Each works on topics, groups and transactional ids of its own, so nothing of it is in the history. It keeps a model
//! of what it was acknowledged, judges every response by it, and reports its verdicts to the check C-API. The models
//! are pure: `records/log`, and the `model` of `offsets`, `groups`, `transactions` and `admin`. After a response
//! that its model does not permit, a client begins again with a new model.

#![doc(hidden)]

mod access;
mod admin;
mod batches;
mod caller;
pub mod catalog;
mod exchanges;
mod groups;
mod offsets;
mod plain;
mod records;
mod topics;
mod transactions;
mod verdict;

use client::ClientConfig;
use history::ClientId;
use load::record::Recorder;
use rand_chacha::ChaCha8Rng;
use runtime::Env;
use scenario::{Scenario, Unusual};

use caller::Caller;

/// Starts a client, if its load is an unusual one.
pub fn start(env: &Env, scenario: &Scenario, recorder: &Recorder, id: ClientId, config: ClientConfig, rng: ChaCha8Rng) {
    let scenario::Work::Unusual { kind, rate } = scenario.loads[usize::from(id.load)].work else { return };
    let caller = Caller::new(env, scenario, recorder, (id, rate), config, rng);
    match kind {
        Unusual::Groups => env.spawn_detached("unusual members", groups::run(caller)),
        Unusual::Records => env.spawn_detached("unusual records", records::run(caller)),
        Unusual::Transactions => env.spawn_detached("unusual transactions", transactions::run(caller)),
        Unusual::Access => env.spawn_detached("unusual access", access::run(caller)),
        _ => env.spawn_detached("unusual administrator", admin::run(caller)),
    };
}
