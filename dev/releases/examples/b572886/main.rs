//! A program for the release b572886: it uses what the crate `wavetank` documents, and nothing that is hidden there.
#![expect(dead_code, reason = "the program is compiled, not run")]

mod clients;
mod paths;
mod runs;
mod worlds;

use wavetank::world::World;
use wavetank::{Error, Scenario};

fn main() -> Result<(), Error> {
    let scenario: Scenario = Scenario::read("shop.toml", &["cluster.brokers=5"])?;
    runs::run(&scenario)?;
    runs::test(scenario)?;
    World::run(7, worlds::kill_a_broker);
    wavetank::run_on_os("data", Some(7), async |env| worlds::serve(env).await?.stop().await)
}
