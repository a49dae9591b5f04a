//! The protocol fuzzer: clients that build their own requests, in every API version, and do what ordinary clients never
//! do. A scenario enables them with the key `unusual`.
//!
//! Start reading at [`start`], which spawns one client. A client keeps a model of what the cluster has acknowledged,
//! compares every response with that model, and reports the result to the check C-API. For example, after a successful
//! offset commit, the model expects OffsetFetch to return that offset. After a response that the model does not permit,
//! the client starts over with a new model. The models do no IO. They are `records/log`, and the `model` modules of
//! `offsets`, `groups`, `transactions` and `admin`.
//!
//! Each client uses its own topics, groups and transactional ids, so its traffic is not in the history. The crate is
//! compiled without optimization, because it is large and runs rarely.

#![cfg_attr(not(internal_docs), doc(hidden))]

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
use scenario::{FuzzerKind, Scenario};

use caller::Caller;

/// Starts a client, if its load is an unusual one.
pub fn start(env: &Env, scenario: &Scenario, recorder: &Recorder, id: ClientId, config: ClientConfig, rng: ChaCha8Rng) {
    let scenario::Work::Fuzzer { kind, rate } = scenario.loads[usize::from(id.load)].work else { return };
    let caller = Caller::new(env, scenario, recorder, (id, rate), config, rng);
    match kind {
        FuzzerKind::Groups => env.spawn_detached("unusual members", groups::run(caller)),
        FuzzerKind::Records => env.spawn_detached("unusual records", records::run(caller)),
        FuzzerKind::Transactions => env.spawn_detached("unusual transactions", transactions::run(caller)),
        FuzzerKind::Access => env.spawn_detached("unusual access", access::run(caller)),
        FuzzerKind::Admin => env.spawn_detached("unusual administrator", admin::run(caller)),
    };
}
