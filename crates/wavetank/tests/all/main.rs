//! The tests of `Test`, and the examples that need no madsim. `examples/rust/run` runs `programs` under madsim too.

#![allow(unexpected_cfgs, reason = "the users of madsim set `madsim`")]

mod cases;
mod cost;
#[cfg(madsim)]
mod everything;
#[cfg(not(madsim))]
#[path = "../../../../examples/rust/tests/failover.rs"]
mod failover;
#[cfg(not(madsim))]
mod failures;
mod host;
#[cfg(not(madsim))]
mod inputs;
mod manual;
#[cfg(madsim)]
mod nodes;
#[cfg(not(madsim))]
#[path = "../../../../examples/rust/tests/pipeline/main.rs"]
mod pipeline;
mod programs;
#[cfg(not(madsim))]
mod secure;
mod seeds;
mod support;
